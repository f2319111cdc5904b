# shellcheck shell=bash
# The root file system that all hosts share; each host stores its changes in an overlay.

BASE_PACKAGES=systemd,systemd-sysv,dbus,openssh-server,sudo,iproute2,procps,ca-certificates,containerd,containernetworking-plugins,iptables,conntrack,ethtool,socat,kmod,iputils-ping,keepalived,etcd-client
# Only some hosts get a copy on their PATH.
ETCDCTL=/usr/lib/lab/etcdctl

# Path of the current version of the root. A lab keeps the version that it was created with.
current_base() {
    printf '%s-%s-%s' "$(base_prefix)" "$(fingerprint "$LAB_HOME"/{root,image} \
        "$LAB_HOME"/lib/{common,versions,base,images,repository,mirror}.sh)${SYSTEM:+$(system_fingerprint)}" "$(versions_fingerprint)"
}
base_prefix() { printf '%s/%s' "$STORE" "${SYSTEM:-base}"; }
lab_base() { cat "$LAB/base"; }
debian_suite() { if [[ $SYSTEM ]]; then echo "$SYSTEM_SUITE"; else echo bookworm; fi; }
debian_root() { printf '%s/%s-%s' "$LAB_CACHE" "$(debian_suite)" "$(sha256sum <<<"$BASE_PACKAGES" | cut -c1-12)"; }

ensure_base() {
    local base
    base=$(current_base)
    [[ -e $base/.complete ]] && return
    require_space 6
    check_programs
    ensure_debian
    ensure_repository
    ensure_mirror
    ensure_images
    say "creating the common root of the hosts"
    remove_unused
    rm -rf "$base"
    cp -a "$(debian_root)" "$base"
    configure_base "$base"
    preload_images "$base"
    if [[ $SYSTEM ]]; then
        install_kernel "$base"
        system_finish "$base"
    fi
    touch "$base/.complete"
}

# Removes old versions of the root and their templates, unless a lab uses them.
remove_unused() {
    local directory
    for directory in "$(base_prefix)"-*; do
        [[ -d $directory ]] || continue
        grep -qF "lowerdir=$directory," /proc/mounts && continue
        grep -qsxF "$directory" "$LAB_CACHE"/labs/*/base && continue
        rm -rf "$directory"
    done
    for directory in "$STORE"/templates/*; do
        grep -qsxF "$directory" "$LAB_CACHE"/labs/*/template && continue
        [[ -d $(cat "$directory/base" 2>/dev/null) ]] || rm -rf "$directory"
    done
}

require_space() {
    local free
    mkdir -p "$LAB_CACHE"
    free=$(free_gigabytes "$LAB_CACHE")
    ((free >= $1)) || die "$LAB_CACHE has $free GB free; the lab needs $1 GB (KUP_LAB_DIR names another directory)"
}

ensure_debian() {
    local mirror root
    root=$(debian_root)
    [[ -d $root ]] && return
    mirror=$(debian_mirror)
    say "debootstrap (a minute or two, once on a machine)"
    rm -rf "${root%-*}"-*
    # An interrupted debootstrap would leave its mounts behind.
    quietly unshare --mount debootstrap --variant=minbase --include="$BASE_PACKAGES" "$(debian_suite)" "$root.tmp" "$mirror"
    rm -rf "$root.tmp/var/cache/apt/archives"/*.deb
    mv "$root.tmp" "$root"
}

configure_base() {
    local base=$1 user unit
    [[ $SYSTEM ]] || configure_containerd "$base"
    install -D "$base/usr/bin/etcdctl" "$base$ETCDCTL"
    quietly chroot "$base" dpkg --purge etcd-client
    : >"$base/etc/apt/sources.list"
    if [[ $SYSTEM ]]; then system_install "$base"; else install_debs "$base"; fi
    for user in ops opspw nosudo; do
        chroot "$base" useradd -m -s /bin/bash "$user"
    done
    echo opspw:labpass | chroot "$base" chpasswd
    printf '%s\n' 'ops ALL=(ALL) NOPASSWD: ALL' 'opspw ALL=(ALL) ALL' >"$base/etc/sudoers.d/lab"
    chmod 440 "$base/etc/sudoers.d/lab"
    rm -f "$base"/etc/ssh/ssh_host_* "$base/etc/machine-id"
    touch "$base/etc/machine-id"
    # The lab configures the network from outside, and hosts need no console.
    for unit in systemd-networkd systemd-timesyncd console-getty getty@tty1 \
        apt-daily.timer apt-daily-upgrade.timer systemd-udevd e2scrub_reap; do
        ln -sf /dev/null "$base/etc/systemd/system/${unit%.timer}.$([[ $unit == *.timer ]] && echo timer || echo service)"
    done
    chroot "$base" systemctl enable ssh containerd kubelet >/dev/null 2>&1
    chroot "$base" systemctl disable keepalived >/dev/null 2>&1
    printf '%s\n' '[Journal]' 'Storage=volatile' >"$base/etc/systemd/journald.conf"
}

configure_containerd() {
    sed "s|@PAUSE@|$(image_names "${VERSIONS[0]}" | grep /pause:)|" "$LAB_HOME/root/containerd/config.toml" |
        install -D -m 644 /dev/stdin "$1/etc/containerd/config.toml"
}

# Installs Kubernetes as the guide to installing kubeadm does.
install_debs() {
    local base=$1
    install -D -m 644 "$STORE/repository/key.gpg" "$base$KEYRING"
    echo "deb [signed-by=$KEYRING] $MIRROR_URL/$(repository_of "${VERSIONS[0]}")/ /" \
        >"$base/etc/apt/sources.list.d/kubernetes.list"
    quietly with_mirror "$base" apt-get update --error-on=any
    quietly with_mirror "$base" env DEBIAN_FRONTEND=noninteractive \
        apt-get install -y "${PACKAGES[@]/%/=$(package_version "${VERSIONS[0]}")}"
    chroot "$base" apt-get clean
    quietly chroot "$base" apt-mark hold "${PACKAGES[@]}"
}

# Imports the images into the root's image store, so that hosts share them. That takes the root's own containerd, because
# this machine may have none, or one with another format.
preload_images() {
    # shellcheck disable=SC2016 # for the shell within
    quietly unshare --mount --pid --fork sh -ec '
        mount -t proc proc "$1/proc"
        mount --rbind /dev "$1/dev"
        mount -t tmpfs run "$1/run"
        mount --bind "$2" "$1/mnt"
        chroot "$1" sh -e' sh "$1" "$STORE/images" <<'ROOT'
echo 'version = 2
disabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.btrfs"]' >/run/config.toml
containerd --config /run/config.toml &
timeout 120 sh -c 'until ctr version; do sleep 0.2; done'
for archive in /mnt/*.tar; do ctr -n k8s.io images import "$archive"; done
# A containerd without a configuration has its own version of pause.
pause=$(containerd config dump | grep -oE '[a-z0-9./]+/pause:[0-9.]+')
ctr -n k8s.io images ls -q | grep -qxF "$pause" || ctr -n k8s.io images tag docker.io/library/pause:1 "$pause"
kill $!
wait
ROOT
}
