# shellcheck shell=bash
# Hosts with a kernel of their own, User-Mode Linux, and with a root that imitates a current distribution. A system is a
# file in ../systems that sets KERNEL_OPTIONS and defines:
#   system_install         installs its packages and those of Kubernetes into a root
#   system_finish          completes the root
#   system_configure_host  completes the files of a host

# shellcheck disable=SC2034 # used by the other parts
SYSTEM_SUITE=trixie

# choose_system NAME: sets SYSTEM, which is empty for hosts on this machine's kernel.
choose_system() {
    SYSTEM=$1
    [[ $SYSTEM ]] || return 0
    [[ -e $LAB_HOME/systems/$SYSTEM.sh ]] ||
        die "unknown system '$SYSTEM'; the lab has $(basename -s .sh "$LAB_HOME"/systems/*.sh | xargs)"
    # shellcheck source=/dev/null
    . "$LAB_HOME/systems/$SYSTEM.sh"
}

lab_system() { cat "$LAB/system" 2>/dev/null || true; }

# Prints the hash of what a system's root is built from.
system_fingerprint() { fingerprint "$LAB_HOME"/systems/{boot,lab-boot.service,"$SYSTEM.sh"} "$LAB_HOME/lib/system.sh"; }

# in_root ROOT COMMAND...: runs a command in a root, with /proc and /dev.
in_root() {
    # shellcheck disable=SC2016 # for the shell within
    quietly unshare --mount --pid --fork sh -ec 'mount -t proc proc "$1/proc"; mount --rbind /dev "$1/dev"; chroot "$@"' sh "$@"
}

# debian_install ROOT SUITE PACKAGE...
debian_install() {
    local root=$1 suite=$2 dates
    shift 2
    say "installing $*"
    echo "deb $(debian_mirror) $suite main" >"$root/etc/apt/sources.list"
    cp /etc/resolv.conf /etc/hosts "$root/etc/"
    # This machine's mirror may be a snapshot, for which its apt is set up.
    mapfile -t dates < <(apt-config dump --format='-o%f=%v%n' Acquire::Check-Valid-Until Acquire::Check-Date)
    in_root "$root" apt-get -o Acquire::Languages=none "${dates[@]}" update
    in_root "$root" env DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 \
        apt-get install -y --no-install-recommends -o Dpkg::Options::=--force-unsafe-io "$@"
    : >"$root/etc/apt/sources.list"
    in_root "$root" apt-get distclean
}

# Adds the kernel to a root, and the settings for it.
install_kernel() {
    local base=$1 kernel=$LAB_CACHE/kernel modules
    [[ -d $kernel ]] || unpack_from_suite sid "$kernel" user-mode-linux
    install -m 755 "$kernel/usr/bin/linux.uml" "$base/usr/bin/"
    for modules in "$kernel"/usr/lib/uml/modules/*; do
        mkdir -p "$base/usr/lib/modules"
        cp -a "$modules" "$base/usr/lib/modules/"
        quietly chroot "$base" depmod "${modules##*/}"
    done

    install -m 755 "$LAB_HOME/systems/boot" "$base/usr/local/sbin/lab-boot"
    install -m 644 "$LAB_HOME/systems/lab-boot.service" "$base/etc/systemd/system/"
    quietly chroot "$base" systemctl enable lab-boot
    # Otherwise a shutdown waits two minutes for the pods.
    printf '%s\n' '[Scope]' TimeoutStopSec=5 |
        install -D -m 644 /dev/stdin "$base/etc/systemd/system/cri-containerd-.scope.d/stop.conf"
}

# Prints the CPU for this lab's kernel. Each system call switches between two processes, which is faster on one CPU.
kernel_cpu() {
    local range cpus=()
    for range in $(sed -n 's/^Cpus_allowed_list://p' /proc/self/status | tr , ' '); do
        mapfile -t -O "${#cpus[@]}" cpus < <(seq "${range%-*}" "${range#*-}")
    done
    echo "${cpus[$(lab_index) % ${#cpus[@]}]}"
}

# Boots a host from its disk, which the first start makes of its files. The kernel is a process in the host's own root,
# because it needs that C library.
kernel_start() {
    local host=$1 dir link
    dir=$(host_dir "$host")
    link=$(host_link "$host")
    if [[ ! -e $dir/disk.img ]]; then
        printf '%s\n' "ADDRESS=$(host_address "$host")" "GATEWAY=$(lab_gateway)" >"$dir/root/etc/lab-network"
        system_configure_host "$dir/root"
        quietly mke2fs -q -t ext4 -d "$dir/root" "$dir/disk.part" 16G
        mv "$dir/disk.part" "$dir/disk.img"
    fi

    ip link del "$link" 2>/dev/null || true
    ip tuntap add "$link" mode tap
    ip link set "$link" master "$(lab_bridge)" up
    # Without gro, uploads crawl.
    local options="mem=4G seccomp=on noreboot ubd0=/disk.img root=/dev/ubda rw con=null con0=null,fd:1 $KERNEL_OPTIONS"
    options+=" vec0:transport=tap,ifname=$link,gro=1,mac=02:00:00:00:00:$(host_number "$host")"
    # The kernel cannot open the tap again after its own reboot, so it ends, and the loop starts it anew.
    # shellcheck disable=SC2016 # for the shell within
    setsid taskset --cpu-list "$(kernel_cpu)" unshare --mount --pid --fork --kill-child sh -ec '
        cd "$1"
        touch root/disk.img
        mount --bind disk.img root/disk.img
        mount -t proc proc root/proc
        mount --rbind /dev root/dev
        mount -t tmpfs -o size=5G shm root/dev/shm
        while chroot root linux.uml $2 || true; tail -n 3 console.log | grep -q "Restarting system"; do :; done
    ' sh "$dir" "$options" </dev/null >"$dir/console.log" 2>&1 7>&- 8>&- 9>&- &
    echo "$! $(start_time $!)" >"$dir/leader"
    disown $!
    wait_for 180 "ssh on $host" host_ssh "$host" true || { tail -n 20 "$dir/console.log" >&2; die "no ssh on $host"; }
}
