argument_specs:
  recover:
    short_description: Recovery from a backup
    options:
      recover_backup:
        type: path
        default: ""
        feeds: [recovery_plan.origin]
        description: Directory of the backup on this machine.
      recover_gone:
        type: list
        elements: str
        default: []
        feeds: [recovery_plan.gone]
        description: Hosts, and members of etcd, that never return.
      recover_from:
        type: str
        default: ""
        feeds: [recovery_plan.from]
        description: "Data to restore: `backup`, or the name of a control plane node. Empty: the newest that can be used."
      recover_confirm:
        type: bool
        default: false
        description: Recover without a prompt.
