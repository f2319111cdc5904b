argument_specs:
  maintenance:
    short_description: Maintenance
    options:
      maintenance_packages:
        type: bool
        default: true
        description: "Update all packages that are not held (apt, dnf, zypper)."
      maintenance_reboot:
        type: str
        choices: [required, always, never]
        default: required
        description: "Reboot hosts if updates require it (`/var/run/reboot-required`, or `needs-restarting`), always, or never."
      maintenance_confirm:
        type: bool
        default: false
        description: Start at once. Otherwise a run on a terminal leaves ten seconds for Ctrl-C after its plan.
