# Signatures of RSA and Ed25519 are not random, so the requests are compared byte for byte.
- hosts: web1
  gather_facts: false
  ignore_errors: true
  module_defaults:
    community.crypto.openssl_csr: {path: web.csr, privatekey_path: rsa.key, return_content: true}
  tasks:
    - community.crypto.openssl_csr: {privatekey_path: not-yet.key, common_name: web.example}
      check_mode: true
    - community.crypto.openssl_csr:
    - community.crypto.openssl_csr: {common_name: 192.0.2.1, organization_name: ""}
    - community.crypto.openssl_csr: &web
        subject: {O: ["system:nodes", "Müller & Söhne, \"$x\" "], CN: web, DC: example, serialNumber: "7"}
        country_name: DE
        email_address: web@example.org
        subject_alt_name: [DNS:web.example, "DNS:*.web.example", IP:192.0.2.1, "IP:2001:db8::1", email:web@example.org, "URI:spiffe://web", RID:1.2.3.4]
        key_usage: [Digital Signature, keyEncipherment]
        key_usage_critical: true
        extended_key_usage: [serverAuth, TLS Web Client Authentication, 1.2.3.5]
        basic_constraints: CA:FALSE
        ocsp_must_staple: true
        digest: sha384
    - community.crypto.openssl_csr: *web
    - name: Another order is no change
      community.crypto.openssl_csr:
        <<: *web
        subject: {serialNumber: "7", domainComponent: example, commonName: web, O: ["Müller & Söhne, \"$x\" ", "system:nodes"]}
        subject_alt_name: [RID:1.2.3.4, "DNS:*.web.example", IP:192.0.2.1, "IP:2001:db8::1", email:web@example.org, "URI:spiffe://web", DNS:web.example]
        extended_key_usage: [1.2.3.5, clientAuth, serverAuth]
        digest: sha256
    - community.crypto.openssl_csr: {<<: *web, key_usage_critical: false}
      check_mode: true
    - community.crypto.openssl_csr: {<<: *web, extended_key_usage: null}
    - community.crypto.openssl_csr: {subject_ordered: [CN: a, O: b], use_common_name_for_san: false}
    - community.crypto.openssl_csr: {subject_ordered: [O: b, CN: a], use_common_name_for_san: false}
    - community.crypto.openssl_csr: &authority
        privatekey_path: ed.key
        privatekey_passphrase: word
        common_name: Own CA
        subject_alt_name: ["otherName:1.3.6.1.4.1.311.20.2.3;UTF8:ca@example.org", "dirName:CN=ca,O=Own"]
        basic_constraints: [CA:TRUE, pathlen:0]
        basic_constraints_critical: true
        key_usage: [keyCertSign, cRLSign]
        name_constraints_permitted: [DNS:.example, IP:192.0.2.0/23]
        name_constraints_excluded: ["IP:2001:db8::/32"]
        name_constraints_critical: true
        create_subject_key_identifier: true
        authority_key_identifier: "00:11:ab"
        authority_cert_issuer: [DNS:root.example]
        authority_cert_serial_number: 200
        crl_distribution_points:
          - {full_name: ["URI:https://ca.example/revoked.crl"], reasons: [key_compromise, superseded]}
          - {relative_name: [CN=list], crl_issuer: [DNS:ca.example]}
    - community.crypto.openssl_csr: *authority
    - community.crypto.openssl_csr: {<<: *authority, crl_distribution_points: [full_name: [DNS:ca.example]]}
    - community.crypto.openssl_csr:
        {privatekey_content: "{{ lookup('file', 'rsa.key') }}", subject_key_identifier: "0102", mode: "600"}
      module_defaults: {community.crypto.openssl_csr: {path: web.csr, return_content: true}}
    - command: stat -c %a web.csr
    - community.crypto.openssl_csr: {subject_alt_name: web.example}
    - community.crypto.openssl_csr: {key_usage: signing}
    - community.crypto.openssl_csr: {extended_key_usage: serving}
    - community.crypto.openssl_csr: {basic_constraints: "CA:yes"}
    - community.crypto.openssl_csr: {subject: {Name: web}}
    - community.crypto.openssl_csr: {digest: sha2}
    - community.crypto.openssl_csr: {common_name: a, subject_ordered: [O: b]}
    - community.crypto.openssl_csr: {privatekey_path: ed.key, privatekey_passphrase: wort}
    - community.crypto.openssl_csr: {privatekey_content: key}
    - community.crypto.openssl_csr: {path: no/web.csr}
    - community.crypto.openssl_csr: {state: absent}
    - community.crypto.openssl_csr: {state: absent}
