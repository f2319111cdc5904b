# shellcheck shell=bash
# containerd 2, from the first suite of Debian that has it, with another snapshotter than the default. Or the binaries
# in the directory $KUP_LAB_CONTAINERD, with the default one.

before_init() {
    local host directory=$LAB_CACHE/containerd-2 binaries=${KUP_LAB_CONTAINERD:-} snapshotter=overlayfs
    if [[ $binaries ]]; then
        [[ -x $binaries/containerd ]] || die "KUP_LAB_CONTAINERD must be a directory with containerd, ctr and containerd-shim-runc-v2"
    else
        (
            flock 9
            [[ -d $directory ]] || unpack_from_suite sid "$directory" containerd
        ) 9>"$directory.lock"
        binaries=$directory/usr/bin snapshotter=native
    fi
    for host in $(lab_hosts); do
        host_ssh "$host" systemctl stop containerd
        tar -C "$binaries" -c . | host_ssh "$host" tar -C /usr/bin -x --no-overwrite-dir
        on "$host" <<HOST
containerd config migrate 2>/dev/null | sed "s/snapshotter = 'overlayfs'/snapshotter = '$snapshotter'/; /registry\]\$/,+1d" >/root/containerd.toml
mv /root/containerd.toml /etc/containerd/config.toml
systemctl start containerd
HOST
    done
}
