# shellcheck shell=bash
# The lab's needs on this machine, which it checks before it downloads or installs anything.

MEMORY_GB=3

has_cgroup_v2() { [[ -e /sys/fs/cgroup/cgroup.controllers ]]; }

# Fails with all reasons why clusters cannot run here. Otherwise prints the packages that the lab would install.
check_machine() {
    local reasons
    reasons=$(unmet_needs)
    [[ ! $reasons ]] || die "cannot run clusters on this machine:"$'\n'"$reasons"
    [[ -d $LAB_CACHE/versions ]] || require_space 9
    missing_packages "${LAB_PACKAGES[@]}" | xargs
}

unmet_needs() {
    [[ $(uname -sm) == 'Linux x86_64' ]] || echo "  it is $(uname -sm), not Linux on x86_64"
    command -v apt-get >/dev/null || echo "  it has no apt: the lab needs Debian or Ubuntu"
    (($(awk '/^MemTotal/ { print $2 }' /proc/meminfo) >= MEMORY_GB << 20)) || echo "  it has less than $MEMORY_GB GB of memory"

    if ((EUID != 0)); then
        echo "  the lab needs root, for namespaces, mounts and bridges"
    elif ! unshare --mount --net --pid --fork true 2>/dev/null; then
        echo "  root cannot create namespaces: a container needs --privileged"
    else
        [[ -w /sys/fs/cgroup/cgroup.procs || -w /sys/fs/cgroup/memory/cgroup.procs ]] || echo "  /sys/fs/cgroup is not writable"
        # Only the real root of the hierarchy has no type. Any other has processes, and cannot pass controllers on.
        [[ ! -e /sys/fs/cgroup/cgroup.type ]] || echo "  it has a cgroup namespace: a container needs --cgroupns=host"
        [[ -e /dev/kmsg ]] || echo "  it has no /dev/kmsg, which kubelets read"
        can_mount_overlay 2>/dev/null || echo "  overlays cannot be mounted in $LAB_CACHE: set KUP_LAB_DIR to a directory on ext4, XFS or Btrfs"
    fi
}

can_mount_overlay() (
    mkdir -p "$LAB_CACHE" && work=$(mktemp -d -p "$LAB_CACHE") || exit
    trap 'rm -rf "$work"' EXIT
    mkdir "$work"/{lower,upper,work}
    unshare --mount mount -t overlay overlay -o "lowerdir=$work/lower,upperdir=$work/upper,workdir=$work/work" "$work/lower"
)
