argument_specs:
  etcd-defragment:
    short_description: Defragmentation of etcd
    options:
      etcd_defragment_confirm:
        type: bool
        default: false
        description: Defragment without a prompt.
