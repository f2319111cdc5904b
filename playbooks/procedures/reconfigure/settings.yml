argument_specs:
  reconfigure:
    short_description: Change of settings
    options:
      reconfigure_file:
        type: path
        default: ""
        description: File with the settings, as `kup-play reconfigure --export` writes it.
      reconfigure_timeout:
        type: seconds
        default: 120
        description: Seconds after which a node gets its previous settings again, if a component does not work with the new ones.
      reconfigure_confirm:
        type: bool
        default: false
        description: Change the settings without a prompt.
