# shellcheck shell=bash
# The only member of etcd was restored from a snapshot without its name and its peer URL, as in etcd's own example.

after_init() {
    host_ssh cp1 'install -m 755 /dev/stdin /usr/lib/lab/etcdutl' <"$(released etcd "$(etcd_tag)")/etcdutl"
    on cp1 <<'HOST'
cd /etc/kubernetes/pki/etcd
/usr/lib/lab/etcdctl --cacert ca.crt --cert server.crt --key server.key snapshot save /root/snapshot.db 2>/dev/null
/usr/lib/lab/etcdutl snapshot restore /root/snapshot.db --data-dir /var/lib/etcd-restored 2>/dev/null
sed -i 's|^      path: /var/lib/etcd$|      path: /var/lib/etcd-restored|' /etc/kubernetes/manifests/etcd.yaml
pkill -KILL -x etcd
HOST
}

etcd_tag() { image_names "${VERSIONS[0]}" | sed -n 's|.*/etcd:\(.*\)-.*|\1|p'; }
