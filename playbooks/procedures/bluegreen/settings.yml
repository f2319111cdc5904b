argument_specs:
  bluegreen:
    short_description: Blue-green upgrades
    options:
      bluegreen_from:
        type: str
        default: blue
        description: Inventory group with the hosts of the old cluster, control plane nodes first.
      bluegreen_to:
        type: str
        default: green
        description: Inventory group with the hosts of the new cluster, control plane nodes first.
      bluegreen_dir:
        type: path
        default: "{{ inventory_dir | default(kup_play_dir) }}/{{ kup_play_hidden.bluegreen | default('bluegreen') }}"
        description: Directory on this machine for the exported objects.
      bluegreen_secrets:
        type: bool
        default: false
        description: Copy Secrets.
      bluegreen_volumes:
        type: bool
        default: false
        description: Copy volumes with their claims, not their data.
      bluegreen_include:
        type: list
        elements: str
        default: []
        description: "Patterns (`NAMESPACE/KIND.GROUP/NAME`) of objects to copy. Empty: all."
      bluegreen_exclude:
        type: list
        elements: str
        default: []
        description: Patterns of objects to leave out.
      bluegreen_accept:
        type: list
        elements: str
        default: []
        description: Patterns of workloads, Secrets, claims and nodes that can be missing or broken in the new cluster.
      bluegreen_system:
        type: list
        elements: str
        default:
          - kube-system/*
          - kube-public/*
          - kube-node-lease/*
          - kube-flannel/*
          - default/services/kubernetes
          - default/endpoints*/kubernetes
          - _cluster/namespaces/kube-system
          - _cluster/namespaces/kube-public
          - _cluster/namespaces/kube-node-lease
          - _cluster/namespaces/kube-flannel
          - _cluster/clusterrole*/system:*
          - _cluster/clusterrole*/kubeadm:*
          - _cluster/clusterrole*/cluster-admin
          - _cluster/clusterroles*/admin
          - _cluster/clusterroles*/edit
          - _cluster/clusterroles*/view
          - _cluster/flowschemas*
          - _cluster/prioritylevelconfigurations*
          - _cluster/priorityclasses*/system-*
        description: Patterns of objects that belong to the cluster itself, and are copied only if `bluegreen_include` has their name.
      bluegreen_switch:
        type: path
        default: ""
        description: File of tasks that sends the traffic to the cluster `active` (blue or green).
      bluegreen_watch:
        type: seconds
        default: 60
        description: >-
          Seconds for which `app_checks` are repeated after the switch. If they fail, the traffic is switched back.
      bluegreen_confirm:
        type: bool
        default: false
        description: Copy and switch without a prompt.
