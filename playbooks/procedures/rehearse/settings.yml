argument_specs:
  rehearse:
    short_description: Rehearsals
    options:
      rehearse_backup:
        type: path
        default: ""
        description: An unencrypted backup of the cluster.
      rehearse_options:
        type: str
        default: ""
        description: More options for `kubeadm init` and `join`.
      rehearse_init_options:
        type: str
        default: ""
        description: More options for `kubeadm init` alone.
      rehearse_confirm:
        type: bool
        default: false
        description: Rehearse without a prompt.
      rehearse_replaces_original:
        type: bool
        default: false
        description: Rehearse even on the hosts of the original cluster, which is deleted.
      rehearse_real:
        type: list
        elements: str
        default: []
        description: >-
          Patterns of workloads that run with their real images, next to known parts of the pod network. Those in
          `kube-system`, and those that act outside of the cluster, have to be named: a pattern for their namespace is not
          enough. All others get `rehearse_image`.
      rehearse_image:
        type: str
        default: registry.k8s.io/pause:3.10
        description: Image of the placeholders.
      rehearse_exclude:
        type: list
        elements: str
        default: []
        description: Patterns of objects that are not restored.
      rehearse_system:
        type: list
        elements: str
        default:
          - kube-public/*
          - kube-node-lease/*
          - kube-system/secrets/bootstrap-*
          - default/services/kubernetes
          - default/endpoints*/kubernetes
          - _cluster/namespaces/kube-*
          - _cluster/clusterrole*/system:*
          - _cluster/*webhookconfigurations*
          - _cluster/apiservices*
          - _cluster/flowschemas*
          - _cluster/prioritylevelconfigurations*
        description: >-
          Patterns of objects that belong to the original cluster, or would call workloads that are only placeholders here.
