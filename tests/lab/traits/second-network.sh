# shellcheck shell=bash
# The default route leads through another interface than that of the cluster, as on VirtualBox. It lasts until a reboot.

after_init() {
    local host
    for host in $(lab_hosts); do
        on "$host" <<'HOST'
ip link add nat0 type veth peer nat1
ip address add 10.0.2.15/24 dev nat0
ip link set nat0 up
ip link set nat1 up
ip route replace default via 10.0.2.2 dev nat0
ip route add 10.96.0.0/12 dev host0
HOST
    done
}
