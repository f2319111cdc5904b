# shellcheck shell=bash
# containerd 2, from the first suite of Debian that has it, with another snapshotter than the default.

before_init() {
    local host directory=$LAB_CACHE/containerd-2
    (
        flock 9
        [[ -d $directory ]] || unpack_from_suite sid "$directory" containerd
    ) 9>"$directory.lock"
    for host in $(lab_hosts); do
        host_ssh "$host" systemctl stop containerd
        tar -C "$directory" -c usr/bin | host_ssh "$host" tar -C / -x
        on "$host" <<'HOST'
containerd config migrate 2>/dev/null | sed "s/snapshotter = 'overlayfs'/snapshotter = 'native'/; /registry\]$/,+1d" >/root/containerd.toml
mv /root/containerd.toml /etc/containerd/config.toml
systemctl start containerd
HOST
    done
}
