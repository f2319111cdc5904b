# Signs every certificate of a host again, so that it expired yesterday. The cluster's authority is in /srv/shared/ca.
set -euo pipefail
# expire AUTHORITY KEY: signs the certificate on its input.
expire() {
    openssl x509 -x509toreq -key "$2" -copy_extensions copyall |
        openssl x509 -req -copy_extensions copyall -CA "$1.crt" -CAkey "$1.key" -set_serial "$RANDOM" -days -1
}
expire_file() { text=$(expire "$2" "${1%.crt}.key" <"$1") && echo "$text" >"$1"; }
embedded() { awk "/client-$1-data/ { print \$2 }" "$2" | base64 -d; }

current=/var/lib/kubelet/pki/kubelet-client-current.pem
text=$(expire /srv/shared/ca $current <$current && openssl pkey <$current)
echo "$text" >$current

cd /etc/kubernetes
if [ -e admin.conf ]; then
    for name in apiserver apiserver-kubelet-client; do expire_file pki/$name.crt pki/ca; done
    for name in apiserver-etcd-client etcd/server etcd/peer etcd/healthcheck-client; do expire_file pki/$name.crt pki/etcd/ca; done
    expire_file pki/front-proxy-client.crt pki/front-proxy-ca
    for file in *admin.conf controller-manager.conf scheduler.conf; do
        embedded key "$file" >/root/client.key
        data=$(embedded certificate "$file" | expire pki/ca /root/client.key | base64 -w0)
        sed -i "s|client-certificate-data: .*|client-certificate-data: $data|" "$file"
    done
fi
systemctl restart kubelet
pkill -KILL -f '^(etcd|kube-apiserver|kube-controller-manager|kube-scheduler) ' || true
