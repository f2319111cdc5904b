argument_specs:
  etcd-remove-member:
    short_description: Removal of a member of etcd
    options:
      etcd_remove_host:
        type: str
        default: ""
        description: Control plane node that is gone, or the name or the ID of its member.
      etcd_remove_confirm:
        type: bool
        default: false
        description: Remove the member without a prompt.
