- hosts: web1
  gather_facts: false
  ignore_errors: true
  environment: {PATH: "{{ playbook_dir }}/bin:/usr/bin:/bin"}
  tasks:
    - kubernetes.core.helm_repository: &own {name: own, url: "https://charts.example"}
      check_mode: true
    - kubernetes.core.helm_repository: *own
    - kubernetes.core.helm_repository: *own
    - kubernetes.core.helm_repository: *own
      check_mode: true
    - kubernetes.core.helm_repository: {name: own, url: "https://new.example"}
    - kubernetes.core.helm_repository: {name: own, url: "https://new.example", force_update: true, insecure_skip_tls_verify: true}
    - kubernetes.core.helm_repository: {repo_name: other, repo_url: "https://other.example", binary_path: "{{ playbook_dir }}/bin/helm"}
    - kubernetes.core.helm_repository: {name: third, url: "https://gone.example"}
    - kubernetes.core.helm_repository: {name: own, state: absent}
      check_mode: true
    - kubernetes.core.helm_repository: {name: own, state: absent}
    - kubernetes.core.helm_repository: {name: own, state: absent}
    - kubernetes.core.helm_repository: {name: other}
    - kubernetes.core.helm_repository: {name: other, url: "https://other.example", username: me}
    - command: helm repo list
