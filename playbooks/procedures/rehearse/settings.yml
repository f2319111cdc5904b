argument_specs:
  rehearse:
    short_description: Rehearsals
    options:
      rehearse_backup:
        type: path
        default: ""
        description: Directory of a backup of the original cluster.
      rehearse_dir:
        type: path
        default: "{{ inventory_dir | default(kup_play_dir) }}/rehearsals"
        description: Directory on this machine for the backups and the hooks of rehearsals.
      rehearse_hooks:
        type: bool
        default: false
        description: Run the hooks, `node_tasks` and `app_checks` that the rehearsal shares with the original cluster.
      rehearse_delete:
        type: list
        elements: str
        default: []
        feeds: [rehearsal_plan.delete]
        description: Names of the clusters on the hosts of the rehearsal that can be deleted although they have workloads.
      rehearse_drop_edits:
        type: list
        elements: str
        default: []
        feeds: [rehearsal_plan.drop_edits, rehearsal_setup.drop_edits]
        description: More flags and edits to leave out, as in `drop_edits`.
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
        feeds: [rehearsal_plan.replaces_original]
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
          - _cluster/namespaces/kube-system
          - _cluster/namespaces/kube-public
          - _cluster/namespaces/kube-node-lease
          - _cluster/clusterrole*/system:*
          - _cluster/*webhookconfigurations*
          - _cluster/apiservices*
          - _cluster/flowschemas*
          - _cluster/prioritylevelconfigurations*
        description: >-
          Patterns of objects that belong to the original cluster, or would call workloads that are only placeholders here.
