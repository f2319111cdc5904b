# shellcheck shell=bash
# The hosts do not have the key of the cluster's CA, so the controller manager signs nothing.

after_init() {
    local host
    for host in $(control_planes); do
        on "$host" <<'HOST'
rm /etc/kubernetes/pki/ca.key
sed -i -E 's/(--cluster-signing-(cert|key)-file=).*/\1/' /etc/kubernetes/manifests/kube-controller-manager.yaml
HOST
    done
}
