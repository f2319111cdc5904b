argument_specs:
  etcd-replace-member:
    short_description: Replacement of a member of etcd
    options:
      etcd_replace_host:
        type: str
        default: ""
        feeds: [control_plane_join.host]
        description: Control plane node whose member is replaced.
      etcd_replace_confirm:
        type: bool
        default: false
        description: Replace the member without a prompt.
