# kup-play: procedures/renew-certificates/kubelet.yml
# Steps on a node whose kubelet can restart.
- name: Renew the kubelet's certificates
  kubelet_certificates: {state: renewed, signer: "{{ kup.renewal.signer }}", configuration: "{{ kup.renewal.configuration }}"}

- import_tasks: ../../tasks/restart-kubelet.yml

- name: Check the certificate that the kubelet serves
  kubelet_certificates: {state: served}
