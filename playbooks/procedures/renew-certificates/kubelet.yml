# Steps on a node whose kubelet can restart.
- name: Renew the kubelet's certificates
  kubelet_certificates: {state: renewed, signer: "{{ renewal.signer }}", configuration: "{{ renewal.configuration }}"}

- import_tasks: ../../tasks/restart-kubelet.yml

- name: Check the certificate that the kubelet serves
  kubelet_certificates: {state: served}
