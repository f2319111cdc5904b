# shellcheck shell=bash
# The network plugin in the directory $KUP_LAB_PLUGIN, instead of the lab's own: its archives of images and its manifests.

before_init() {
    local host
    [[ -d ${KUP_LAB_PLUGIN:-} ]] || die "the trait network-plugin needs a directory with *.tar and *.yaml in KUP_LAB_PLUGIN"
    for host in $(lab_hosts); do
        import_images "$host" "$KUP_LAB_PLUGIN"/*.tar
        # Plugins install their binaries there, and Debian's containerd has another directory.
        host_ssh "$host" 'mkdir -p /opt/cni && ln -sfn /usr/lib/cni /opt/cni/bin'
        prepare_kernel "$host"
    done
}

# Gives a host a mount point for eBPF objects, and a read-only /proc/sys/kernel, whose settings are those of the whole
# machine. containerd requires the unit, so no pod starts without that.
prepare_kernel() {
    on "$1" <<'HOST'
cat >/etc/systemd/system/lab-kernel.service <<'UNIT'
[Unit]
Description=Prepare /sys and /proc for a network plugin
Before=containerd.service

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=mkdir -p /sys/fs/bpf
# Recursive, because the host's boot ID is a mount.
ExecStart=mount --rbind /proc/sys/kernel /proc/sys/kernel
# The kubelet does not start unless it can set these.
ExecStart=mount --bind /proc/sys/kernel/panic /proc/sys/kernel/panic
ExecStart=mount --bind /proc/sys/kernel/panic_on_oops /proc/sys/kernel/panic_on_oops
ExecStart=mount --bind /proc/sys/kernel/keys /proc/sys/kernel/keys
ExecStart=mount -o remount,bind,ro /proc/sys/kernel

[Install]
RequiredBy=containerd.service
UNIT
systemctl --quiet enable --now lab-kernel
HOST
}

after_join() {
    local file
    for file in "$KUP_LAB_PLUGIN"/*.yaml; do
        quietly host_ssh cp1 kubectl --kubeconfig /etc/kubernetes/admin.conf apply -f - <"$file"
    done
}
