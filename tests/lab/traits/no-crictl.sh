# shellcheck shell=bash
# No host has crictl, as with the packages of kubeadm from 1.32 on.

after_init() {
    local host
    for host in $(lab_hosts); do host_ssh "$host" rm -f /usr/bin/crictl; done
}
