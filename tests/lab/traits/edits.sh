# shellcheck shell=bash
# Manual edits in everything that an upgrade writes anew: some on all nodes, some on one.

after_init() {
    local host key
    key=$(head -c 32 /dev/urandom | base64)
    for host in $(control_planes); do
        on "$host" <<HOST
mkdir -p /etc/kubernetes/enc
cat >/etc/kubernetes/enc/enc.yaml <<CONFIG
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources: [{resources: [secrets], providers: [{aescbc: {keys: [{name: first, secret: "$key"}]}}, {identity: {}}]}]
CONFIG
cd /etc/kubernetes/manifests
sed -i -e '/^    - kube-apiserver$/a\    - --encryption-provider-config=/etc/kubernetes/enc/enc.yaml\n    - --service-node-port-range=20000-32767' \
    -e '/^    volumeMounts:$/a\    - {mountPath: /etc/kubernetes/enc, name: enc, readOnly: true}' \
    -e '/^  volumes:$/a\  - name: enc\n    hostPath:\n      path: /etc/kubernetes/enc\n      type: DirectoryOrCreate' kube-apiserver.yaml
sed -i 's/--bind-address=127.0.0.1/--bind-address=0.0.0.0/' kube-scheduler.yaml
sed -i -e '/^    - etcd$/a\    - --quota-backend-bytes=8589934592' \
    -e 's|--listen-metrics-urls=.*|&,http://$(host_address "$host"):2381|' etcd.yaml
HOST
    done
    on cp1 <<'HOST'
sed -i -e '/^    - kube-scheduler$/a\    - --kube-api-burst=123' -e 's/cpu: 100m/cpu: 110m/' /etc/kubernetes/manifests/kube-scheduler.yaml
kubectl -n kube-system set resources deployment coredns --limits=memory=222Mi
kubectl -n kube-system set env daemonset kube-proxy EDITED=yes
kubectl -n kube-system annotate service kube-dns example.com/edited=yes
HOST
    for host in $(lab_hosts); do
        host_ssh "$host" 'echo "containerLogMaxFiles: 7" >>/var/lib/kubelet/config.yaml'
    done
    on "$(lab_hosts | tail -n 1)" <<'HOST'
printf '%s\n' 'maxPods: 250' 'allowedUnsafeSysctls: [net.core.somaxconn]' >>/var/lib/kubelet/config.yaml
sed -i '/^\[Service\]$/a Environment="EDITED=yes"' /usr/lib/systemd/system/kubelet.service.d/10-kubeadm.conf
HOST
}
