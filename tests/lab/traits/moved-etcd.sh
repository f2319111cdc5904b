# shellcheck shell=bash
# etcd runs on a copy of its data in another directory, as after a restore. The old data are still there, and the
# ClusterConfiguration still names them.

after_init() {
    local host
    for host in $(control_planes); do
        on "$host" <<'HOST'
pkill -STOP -x etcd
cp -a /var/lib/etcd /var/lib/etcd-from-backup
sed -i 's|^      path: /var/lib/etcd$|      path: /var/lib/etcd-from-backup|' /etc/kubernetes/manifests/etcd.yaml
# An API server without etcd holds the kubelet up for minutes, and the old components keep the ports of the new ones.
pkill -KILL -f '^(etcd|kube-(apiserver|controller-manager|scheduler)) '
HOST
    done
}
