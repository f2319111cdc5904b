# shellcheck shell=bash
# shellcheck disable=SC2034 # used by lib/system.sh
# Like Ubuntu 26.04: AppArmor, sudo-rs, Rust coreutils, needrestart, systemd-resolved, containerd 2, and apt 3 with sqv
# instead of gpg.

KERNEL_OPTIONS=security=apparmor

system_install() {
    local base=$1 name
    debian_install "$base" "$SYSTEM_SUITE" apparmor needrestart
    debian_install "$base" sid sudo-rs rust-coreutils containerd
    # Its link in the place of resolv.conf leaves the root without a name server, so it comes last.
    debian_install "$base" "$SYSTEM_SUITE" systemd-resolved
    install_debs "$base"

    ln -sf /usr/lib/cargo/bin/sudo "$base/usr/bin/sudo"
    for name in "$base"/usr/lib/cargo/bin/coreutils/*; do
        name=${name##*/}
        # Ubuntu keeps GNU's for these.
        [[ $name =~ ^(cp|mv|rm)$ || ! -e $base/usr/bin/$name ]] || ln -sf coreutils "$base/usr/bin/$name"
    done
}

system_finish() { :; }

system_configure_host() {
    printf '%s\n' '[Resolve]' "DNS=$(lab_gateway)" | install -D -m 644 /dev/stdin "$1/etc/systemd/resolved.conf.d/lab.conf"
}
