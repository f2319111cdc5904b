argument_specs:
  maintenance:
    short_description: Maintenance
    options:
      update_hosts:
        type: bool
        default: false
        feeds: [host_work.update_hosts]
        description: >-
          An upgrade also [updates each host](../guides/maintenance.md#in-the-same-drain-as-the-upgrade) while its node is drained,
          with the settings below, as `--update-hosts` does.
      maintenance_packages:
        type: bool
        default: true
        feeds: [host_work.packages]
        description: "Update all packages (apt, dnf, zypper), except held ones and kubeadm, kubelet and kubectl."
      maintenance_exclude:
        type: list
        elements: str
        default: []
        feeds: [host_work.exclude]
        description: "Packages that are neither updated nor removed, with `*` as a wildcard, such as `[linux-*, nvidia-*]`."
      maintenance_reboot:
        type: str
        choices: [required, always, never]
        default: required
        feeds: [host_work.reboot, host_reboot.reboot, own_host.reboot]
        description: "Reboot hosts if [updates require it](../guides/maintenance.md#before-a-reboot), always, or never."
      maintenance_reboot_timeout:
        type: seconds
        default: 600
        feeds: [host_reboot.timeout]
        description: Seconds to wait for a host after its reboot.
      maintenance_autoremove:
        type: bool
        default: false
        description: "Remove the packages that nothing needs any more, such as old kernels, once the node has passed its test (apt, dnf)."
      maintenance_confirm:
        type: bool
        default: false
        description: Start without a prompt. A run without a terminal needs this only if its cluster comes from `$KUBECONFIG`.
