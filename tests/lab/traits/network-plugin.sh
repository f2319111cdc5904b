# shellcheck shell=bash
# The network plugin in the directory $KUP_LAB_PLUGIN, instead of the lab's own: its archives of images and its manifests.

before_init() {
    local host
    [[ -d ${KUP_LAB_PLUGIN:-} ]] || die "the trait network-plugin needs a directory with *.tar and *.yaml in KUP_LAB_PLUGIN"
    for host in $(lab_hosts); do
        import_images "$host" "$KUP_LAB_PLUGIN"/*.tar
        # Plugins install their binaries there, and Debian's containerd has another directory.
        host_ssh "$host" 'mkdir -p /opt/cni && ln -sfn /usr/lib/cni /opt/cni/bin'
    done
}

after_join() {
    local file
    for file in "$KUP_LAB_PLUGIN"/*.yaml; do
        quietly host_ssh cp1 kubectl --kubeconfig /etc/kubernetes/admin.conf apply -f - <"$file"
    done
}
