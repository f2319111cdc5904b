# shellcheck shell=bash
# kubeadm has written the controller manager's manifest with a patch.

after_init() {
    local host
    for host in $(control_planes); do
        on "$host" <<'HOST'
mkdir -p /etc/kubernetes/patches
cat >/etc/kubernetes/patches/kube-controller-manager+strategic.yaml <<PATCH
spec:
  containers:
    - name: kube-controller-manager
      resources:
        requests: {memory: 123Mi}
PATCH
sed -i '/^        cpu: 200m$/a\        memory: 123Mi' /etc/kubernetes/manifests/kube-controller-manager.yaml
HOST
    done
}
