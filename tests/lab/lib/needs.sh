# shellcheck shell=bash
# The lab's needs on this machine, which it checks before it downloads or installs anything.

MEMORY_GB=3
# Space for the downloads and the hosts' root, for a further cluster, and for a first build of kup-play.
FIRST_LAB_GB=9
LAB_GB=3
BUILD_GB=5

has_cgroup_v2() { [[ -e /sys/fs/cgroup/cgroup.controllers ]]; }

# Fails with all reasons why clusters cannot run here. Otherwise prints the packages that the lab would install.
check_machine() {
    refuse_for "$(unmet_needs)"
    missing_packages "${LAB_PACKAGES[@]}" | xargs
}

# unmet REASON HINT
unmet() { printf '  %s\n    hint: %s\n' "$@"; }

# refuse_for REASONS: fails unless there are none.
refuse_for() {
    [[ ! $1 ]] || die "cannot run clusters on this machine:
$1
Without a cluster, you can run 'make test', and watch a recorded upgrade in docs/demo/upgrade.svg."
}

unmet_needs() {
    local other='use a virtual machine with Debian or Ubuntu on x86-64'
    [[ $(uname -sm) == 'Linux x86_64' ]] || { unmet "it is $(uname -sm), not Linux on x86_64" "$other"; return; }
    command -v apt-get >/dev/null || unmet "it has no apt" "$other"
    memory_needs
    disk_needs
    address_needs

    if ((EUID != 0)); then
        unmet "the lab needs root, for namespaces, mounts and bridges" "run it with sudo"
    elif ! unshare --mount --net --pid --fork true 2>/dev/null; then
        unmet "root cannot create namespaces" "start the container with --privileged --cgroupns=host"
    else
        cgroup_needs
        kernel_needs
        bridge_filter_needs
        nftables_needs
    fi
}

memory_needs() {
    local field=MemAvailable megabytes
    # The memory of a cluster that exists becomes free when it is replaced.
    [[ ! $(list_labs) ]] || field=MemTotal
    megabytes=$(meminfo | awk -v field="$field:" '$1 == field { print int($2 / 1024) }')
    ((megabytes >= MEMORY_GB << 10)) ||
        unmet "it has $megabytes MB of memory available, and a cluster needs $MEMORY_GB GB" "close other programs, or add memory"
}

meminfo() { cat /proc/meminfo; }

# disk FIELD PATH: prints a field of df for a path that need not exist yet.
disk() {
    local path=$2
    until [[ -e $path ]]; do path=$(dirname "$path"); done
    df -BG --output="$1" "$path" | tail -n 1 | tr -d ' '
}

free_gigabytes() { disk avail "$1" | tr -dc 0-9; }

disk_needs() {
    local lab=$FIRST_LAB_GB build=$BUILD_GB target
    target=$(realpath -m "${CARGO_TARGET_DIR:-$LAB_HOME/../../target}")
    ! compgen -G "$LAB_CACHE/versions/*/*/.complete" >/dev/null || lab=$LAB_GB
    ! compgen -G "$target/*/debug/kup-play" >/dev/null || build=0
    [[ $(disk source "$LAB_CACHE") != "$(disk source "$target")" ]] || lab=$((lab + build)) build=0

    (($(free_gigabytes "$LAB_CACHE") >= lab)) ||
        unmet "$LAB_CACHE has $(free_gigabytes "$LAB_CACHE") GB free, and $lab GB are needed" "free some space, or set KUP_LAB_DIR to another disk"
    (($(free_gigabytes "$target") >= build)) ||
        unmet "$target has $(free_gigabytes "$target") GB free, and $build GB are needed" "free some space, or set CARGO_TARGET_DIR to another disk"
}

address_needs() {
    local range=$NETWORK.0.0/16 route
    # VPNs split the default route into halves.
    route=$({ ip -4 route show table all root "$range"; ip -4 route show table all match "$range"; } 2>/dev/null |
        grep -vE '(^| )(default|[0-9.]+/[1-7]|dev kup[0-9]+)( |$)' | head -n 1 | xargs) || true
    [[ ! $route ]] || unmet "the route '$route' overlaps the lab's addresses, $range" \
        "choose a free private network, such as KUP_LAB_NETWORK=172.29 for 172.29.0.0/16"
}

cgroup_needs() {
    local controller
    [[ -w /sys/fs/cgroup/cgroup.procs || -w /sys/fs/cgroup/pids/cgroup.procs ]] ||
        unmet "/sys/fs/cgroup is not writable" "start the container with --privileged --cgroupns=host"
    # Only the real root of the hierarchy has no type. Any other has processes, and cannot pass controllers on.
    [[ ! -e /sys/fs/cgroup/cgroup.type ]] || unmet "it has a cgroup namespace" "start the container with --cgroupns=host"

    for controller in cpu cpuset memory pids; do
        [[ -e /sys/fs/cgroup/$controller/cgroup.procs ]] || grep -qsw "$controller" /sys/fs/cgroup/cgroup.controllers ||
            unmet "it lacks the cgroup controller $controller" "boot the distribution's own kernel, without cgroup_disable"
    done
}

kernel_needs() {
    [[ -e /dev/kmsg ]] || unmet "it has no /dev/kmsg, which kubelets read" "start the container with --privileged"
    can_mount_overlay 2>/dev/null ||
        unmet "overlays cannot be mounted in $LAB_CACHE" "set KUP_LAB_DIR to a directory on ext4, XFS or Btrfs"

    network_feature bridges ip link add probe type bridge
    network_feature "veth devices" ip link add probe type veth peer name peer0
    network_feature "the NAT rules of kube-proxy" iptables -w -t nat -A OUTPUT -m comment --comment probe -m conntrack --ctstate NEW \
        -m mark --mark 1 -m statistic --mode random --probability 0.5 -j DNAT --to-destination 127.0.0.1
}

# network_feature NAME COMMAND...: tries a command in a network of its own. A command that is not installed yet proves nothing.
network_feature() {
    ! command -v "$2" >/dev/null || unshare --net "${@:2}" &>/dev/null ||
        unmet "its kernel does not support $1" "install the modules of the running kernel, or boot the distribution's own"
}

can_mount_overlay() (
    mkdir -p "$LAB_CACHE" && work=$(mktemp -d -p "$LAB_CACHE") || exit
    trap 'rm -rf "$work"' EXIT
    mkdir "$work"/{lower,upper,work}
    unshare --mount mount -t overlay overlay -o "lowerdir=$work/lower,upperdir=$work/upper,workdir=$work/work" "$work/lower"
)
