- hosts: web1
  gather_facts: false
  tasks:
    - community.crypto.openssl_csr: &web {path: web.csr, privatekey_path: ed.key, privatekey_passphrase: word, common_name: web}
    - community.crypto.openssl_csr: *web
    - community.crypto.openssl_csr: {<<: *web, key_usage: digitalSignature, name_constraints_permitted: IP:192.0.2.0/24}
    - shell: echo broken > web.csr
    - community.crypto.openssl_csr: *web
    - community.crypto.openssl_csr: {path: web.csr, state: absent}
    - community.crypto.openssl_privatekey: {path: ed.key, type: Ed25519, passphrase: word, force: true}
      check_mode: true
