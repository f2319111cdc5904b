# Serial numbers are random, so certificates are compared by their other properties.
- hosts: web1
  gather_facts: false
  vars:
    ca:
      path: ca.crt
      provider: selfsigned
      csr_path: ca.csr
      privatekey_path: ed.key
      privatekey_passphrase: word
      selfsigned_not_before: 20200102030405Z
      selfsigned_not_after: 20991231235959Z
    web:
      path: web.crt
      provider: ownca
      csr_path: web.csr
      ownca_path: ca.crt
      ownca_privatekey_path: ed.key
      ownca_privatekey_passphrase: word
      ownca_not_before: 202001020304+0100
      ownca_not_after: 202101020304Z
    other: {path: other.crt, provider: selfsigned, privatekey_path: rsa.key, selfsigned_not_before: 20200102030405Z, selfsigned_not_after: 99991231235959Z}
    rotated: {ownca_path: new.crt, ownca_privatekey_path: new.key, ownca_privatekey_passphrase: null, ownca_create_authority_key_identifier: false}
  tasks:
    - community.crypto.openssl_csr:
        {path: ca.csr, privatekey_path: ed.key, privatekey_passphrase: word, common_name: ca, basic_constraints: CA:TRUE, subject_key_identifier: "0102"}
    - community.crypto.openssl_privatekey: {path: new.key, type: Ed25519}
    - community.crypto.x509_certificate: {path: new.crt, provider: selfsigned, csr_path: ca.csr, privatekey_path: new.key}
    - community.crypto.openssl_csr: {path: other.csr, privatekey_path: rsa.key, common_name: ca, basic_constraints: CA:TRUE}
    - community.crypto.openssl_csr:
        {path: web.csr, privatekey_path: rsa.key, subject: {O: [a, b], CN: web}, key_usage: digitalSignature, key_usage_critical: true}
    - include_tasks: certificate.yml
      loop:
        - {arguments: "{{ ca }}", check: true}
        - {arguments: "{{ ca }}", show: true}
        - arguments: "{{ ca }}"
        - {arguments: "{{ web }}", show: true}
        - {arguments: "{{ web }}", more: {ownca_not_after: 20990101000000Z}}
        - {arguments: "{{ web }}", more: {ignore_timestamps: false}}
        - {arguments: "{{ web }}", more: {ownca_not_after: 20990101000000Z, ignore_timestamps: false}}
        - {arguments: "{{ ca }}", more: {selfsigned_create_subject_key_identifier: always_create}}
        - {arguments: "{{ web }}", more: {backup: true, mode: "600"}}
        - {arguments: "{{ web }}", more: {ownca_create_authority_key_identifier: false}}
        - {arguments: "{{ other }}", more: {selfsigned_create_subject_key_identifier: never_create, selfsigned_digest: sha512}, show: true}
        - {arguments: "{{ other }}", more: {csr_path: other.csr}}
        # The authority has the same name and another key.
        - {arguments: "{{ web }}", more: "{{ rotated }}"}
        - {arguments: "{{ web }}", more: "{{ rotated }}"}
        - {arguments: "{{ web }}", more: {ownca_path: other.crt}}
        - {arguments: "{{ web }}", more: {ownca_path: none.crt}}
        - {arguments: "{{ web }}", more: {csr_path: null}}
        - {arguments: "{{ web }}", more: {ownca_privatekey_passphrase: wort}}
        - {arguments: "{{ web }}", more: {ownca_not_after: 90d}}
        - {arguments: "{{ other }}", more: {privatekey_path: none.key}}
        - {arguments: "{{ other }}", more: {csr_path: none.csr}}
        - {arguments: "{{ other }}", more: {state: absent}}
      loop_control: {label: ""}
    - community.crypto.openssl_privatekey: {path: ec.key, type: ECC, curve: secp384r1}
    - community.crypto.openssl_csr: {path: ec.csr, privatekey_path: ec.key, common_name: ec, basic_constraints: CA:TRUE}
    - community.crypto.x509_certificate: &relative
        {path: ec.crt, provider: selfsigned, csr_path: ec.csr, privatekey_path: ec.key, selfsigned_not_before: -1d, selfsigned_not_after: +1w2h}
    - community.crypto.x509_certificate: *relative
      register: relative
    - community.crypto.x509_certificate: {path: api.crt, provider: ownca, csr_path: web.csr, ownca_path: ec.crt, ownca_privatekey_path: ec.key}
    - command: openssl verify -check_ss_sig -CAfile ec.crt api.crt
    - name: The certificate follows a key in its file
      debug:
        msg:
          - "{{ (lookup('file', 'ec.key') ~ '\n' ~ lookup('file', 'ec.crt')) | community.crypto.x509_certificate_info | dict2items | selectattr('key', 'in', ['subject', 'signature_algorithm', 'expired']) | items2dict }}"
          - "{{ ((relative.notAfter | to_datetime(time) - relative.notBefore | to_datetime(time)).total_seconds() / 60) | round | int | string }}"
      vars: {time: "%Y%m%d%H%M%SZ"}
