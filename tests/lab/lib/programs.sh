# shellcheck shell=bash
# Clusters without packages of Kubernetes (--programs), in the layout of Kubespray: its programs are in /usr/local/bin,
# and etcd is a service of the control planes.

ETCD_CERTIFICATES=/etc/ssl/etcd/ssl

has_programs() { [[ $(cat "$LAB/programs" 2>/dev/null) == yes ]]; }

# programs_configure HOST ROOT: replaces the packages of a stopped host by programs.
programs_configure() {
    local host=$1 root=$2 name
    has_programs || return 0
    [[ $host != cp* ]] || etcd_configure "$host" "$root"
    [[ ! -e $root/usr/local/bin/kubelet ]] || return 0
    quietly chroot "$root" dpkg --purge --force-depends --force-remove-protected "${PACKAGES[@]}"
    rm -rf "$root/etc/apt/sources.list.d/kubernetes.list" \
        "$root/etc/systemd/system/multi-user.target.wants/kubelet.service"
    for name in "${PACKAGES[@]}"; do
        install -m 755 "$(kubernetes_binaries "${VERSIONS[0]}")/$name" "$root/usr/local/bin/$name"
    done
    mkdir -p "$root/etc/systemd/system/kubelet.service.d"
    for name in kubelet.service kubelet.service.d/10-kubeadm.conf; do
        sed 's|/usr/bin/kubelet|/usr/local/bin/kubelet|' "$LAB_HOME/root/kubelet/${name##*/}" \
            >"$root/etc/systemd/system/$name"
    done
    quietly chroot "$root" systemctl enable kubelet
}

# Programs of etcd for the service.
etcd_program() {
    local tag
    tag=$(image_names "${VERSIONS[0]}" | sed -n 's|.*/etcd:||p')
    printf '%s/%s' "$(released etcd "${tag%-*}")" "$1"
}

etcd_configure() {
    local host=$1 root=$2 address certificates=$ETCD_CERTIFICATES
    [[ ! -e $root/etc/etcd.env ]] || return 0
    address=$(host_address "$host")
    etcd_certificates
    mkdir -p "$root$certificates"
    install -m 600 "$LAB"/etcd-ssl/*.pem "$root$certificates"
    rm -f "$root$certificates/ca-key.pem"
    install -m 755 "$(etcd_program etcd)" "$root/usr/local/bin/etcd"
    install -m 755 "$(etcd_program etcdctl)" "$root/usr/local/bin/etcdctl"
    cat >"$root/etc/etcd.env" <<ENV
ETCD_DATA_DIR=/var/lib/etcd
ETCD_ADVERTISE_CLIENT_URLS=https://$address:2379
ETCD_INITIAL_ADVERTISE_PEER_URLS=https://$address:2380
ETCD_INITIAL_CLUSTER_STATE=new
ETCD_LISTEN_CLIENT_URLS=https://$address:2379,https://127.0.0.1:2379
ETCD_INITIAL_CLUSTER_TOKEN=k8s_etcd
ETCD_LISTEN_PEER_URLS=https://$address:2380
ETCD_NAME=etcd${host#cp}
ETCD_INITIAL_CLUSTER=$(etcd_members)

# TLS settings
ETCD_TRUSTED_CA_FILE=$certificates/ca.pem
ETCD_CERT_FILE=$certificates/member-$host.pem
ETCD_KEY_FILE=$certificates/member-$host-key.pem
ETCD_CLIENT_CERT_AUTH=true
ETCD_PEER_TRUSTED_CA_FILE=$certificates/ca.pem
ETCD_PEER_CERT_FILE=$certificates/member-$host.pem
ETCD_PEER_KEY_FILE=$certificates/member-$host-key.pem
ETCD_PEER_CLIENT_CERT_AUTH=true
ENV
    cat >"$root/etc/systemd/system/etcd.service" <<'UNIT'
[Unit]
Description=etcd
After=network.target
StartLimitIntervalSec=0

[Service]
Type=notify
EnvironmentFile=/etc/etcd.env
ExecStart=/usr/local/bin/etcd
NotifyAccess=all
Restart=always
RestartSec=1s
LimitNOFILE=40000

[Install]
WantedBy=multi-user.target
UNIT
    quietly chroot "$root" systemctl enable etcd
}

etcd_members() {
    local host members=()
    for host in $(control_planes); do members+=("etcd${host#cp}=https://$(host_address "$host"):2380"); done
    (IFS=, && echo "${members[*]}")
}

# Creates a certificate authority, and for each control plane a certificate of the member and one for clients.
etcd_certificates() {
    local directory=$LAB/etcd-ssl host name
    [[ ! -e $directory/.complete ]] || return 0
    mkdir -p "$directory"
    quietly openssl req -x509 -newkey rsa:2048 -nodes -days 3650 -subj /CN=etcd-ca \
        -keyout "$directory/ca-key.pem" -out "$directory/ca.pem"
    for host in $(control_planes); do
        for name in "member-$host" "node-$host"; do
            quietly openssl req -newkey rsa:2048 -nodes -subj "/CN=etcd-$name" \
                -keyout "$directory/$name-key.pem" -out "$directory/request"
            quietly openssl x509 -req -in "$directory/request" -days 3650 -CAcreateserial \
                -CA "$directory/ca.pem" -CAkey "$directory/ca-key.pem" -out "$directory/$name.pem" -extfile <(
                    echo "extendedKeyUsage=serverAuth,clientAuth"
                    echo "subjectAltName=DNS:$host,DNS:localhost,IP:127.0.0.1,IP:$(host_address "$host")"
                )
        done
    done
    rm "$directory/request"
    touch "$directory/.complete"
}

# Prints the part of kubeadm's configuration about etcd.
etcd_configuration() {
    local host
    has_programs || return 0
    echo 'etcd:'
    echo '  external:'
    echo '    endpoints:'
    for host in $(control_planes); do echo "    - https://$(host_address "$host"):2379"; done
    echo "    caFile: $ETCD_CERTIFICATES/ca.pem"
    echo "    certFile: $ETCD_CERTIFICATES/node-cp1.pem"
    echo "    keyFile: $ETCD_CERTIFICATES/node-cp1-key.pem"
}
