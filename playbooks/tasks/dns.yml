# kup-play: tasks/dns.yml
# Waits for CoreDNS after a restore or a repair. One that does not become ready does not stop the run; a rollback verifies it at its end.
- name: Check whether the cluster runs CoreDNS
  k8s_info: &dns {api_version: apps/v1, kind: Deployment, namespace: kube-system, name: coredns}
  register: kup_dns
  run_once: true

- name: Wait until the restored CoreDNS runs
  k8s_info: *dns
  args: {wait: true, wait_timeout: 60}
  register: kup_restored_dns
  failed_when: false
  run_once: true
  when: kup_dns.resources | length > 0

- name: Report that CoreDNS is not ready
  debug:
    msg: "warning: lookups in the cluster can fail: {{ kup_restored_dns.msg }}"
  run_once: true
  when: kup_restored_dns.msg is defined
