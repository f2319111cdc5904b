argument_specs:
  clean:
    short_description: Cleaning up
    options:
      clean_backups:
        type: bool
        default: false
        description: "`clean.yml`: also delete saved states and snapshots, which a rollback needs."
      clean_confirm:
        type: bool
        default: false
        description: Delete them without a prompt.
