# Keys are random, so the results are compared without what they have of the key.
- hosts: web1
  gather_facts: false
  vars:
    rsa: {path: rsa.key, size: 1024}
    secret: {path: ec.key, type: ECC, curve: secp256r1, passphrase: word}
  tasks:
    - include_tasks: key.yml
      loop:
        - {arguments: "{{ rsa }}", check: true}
        - arguments: "{{ rsa }}"
        - arguments: "{{ rsa }}"
        - {arguments: "{{ rsa }}", more: {mode: "640", return_content: true}}
        - {arguments: "{{ rsa }}", more: {size: 2048}, check: true}
        - {arguments: "{{ rsa }}", more: {size: 2048, regenerate: never}}
        - {arguments: "{{ rsa }}", more: {size: 2048, regenerate: fail}}
        - {arguments: "{{ rsa }}", more: {format: pkcs8, regenerate: fail}}
        - {arguments: "{{ rsa }}", more: {format: pkcs8, format_mismatch: convert}}
        - arguments: "{{ rsa }}"
        - {arguments: "{{ rsa }}", more: {format: auto}}
        - {arguments: "{{ rsa }}", more: {passphrase: word, regenerate: never}}
        - {arguments: "{{ rsa }}", more: {force: true, backup: true}}
        - {arguments: "{{ rsa }}", more: {type: DSA, regenerate: partial_idempotence}}
        - {arguments: "{{ rsa }}", more: {type: DSA}}
        - {arguments: "{{ rsa }}", more: {state: absent}, check: true}
        - {arguments: "{{ rsa }}", more: {state: absent}}
        - {arguments: "{{ rsa }}", more: {state: absent}}
        - arguments: "{{ secret }}"
        - arguments: "{{ secret }}"
        - {arguments: "{{ secret }}", more: {passphrase: wort, regenerate: partial_idempotence}}
        - {arguments: "{{ secret }}", more: {format: pkcs8, format_mismatch: convert}}
        - {arguments: "{{ secret }}", more: {curve: secp384r1}}
        - {arguments: "{{ secret }}", more: {passphrase: wort}}
        - arguments: {path: ec.key, type: Ed25519}
        - arguments: {path: ec.key, type: Ed25519, format: auto}
        - arguments: {path: ec.key, type: X448}
        - arguments: {path: ec.key, type: ECC}
        - arguments: {path: no/ec.key}
      loop_control: {label: ""}
