# Waits for a restored CoreDNS. One that does not become ready is left to the verification.
- name: Check whether the cluster runs CoreDNS
  k8s_info: &dns {api_version: apps/v1, kind: Deployment, namespace: kube-system, name: coredns}
  register: dns
  run_once: true

- name: Wait until the restored CoreDNS runs
  k8s_info: *dns
  args: {wait: true, wait_timeout: 60}
  failed_when: false
  run_once: true
  when: dns.resources | length > 0
