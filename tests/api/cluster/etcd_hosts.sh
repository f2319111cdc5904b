#!/bin/bash
# Hosts that run etcd as a service, in one user namespace. Each has a directory with its /etc, its /var and its binaries.
# Links to this script take the place of their sudo and their systemctl.
set -eu
top=$(dirname "$(readlink -f "$0")")
members=(w1 e2 e3)

# create ETCD ADDRESS...: takes the addresses for clients, and then those for peers.
create() {
    local etcd=$1 clients=("${@:2:3}") peers=("${@:5:3}") host index version cluster=
    cp "$etcd" "$(dirname "$etcd")/etcdctl" .
    # No package has two patch versions, so the later one differs only in its number.
    version=$(./etcd --version | sed -n 's/etcd Version: //p')
    echo "${version%.*}.99" >version
    LC_ALL=C sed "s/${version//./\\.}/$(<version)/g" etcd >later
    # shellcheck disable=SC2016
    printf '#!/bin/sh\n[ "$1" = --version ] && echo etcd Version: %s\n' "$(<version)" >broken
    sha256sum later broken >SHA256SUMS
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=etcd \
        -addext subjectAltName=IP:127.0.0.1 -keyout key.pem -out cert.pem

    printf '[kube_control_plane]\ncp1\ncp2\n[kube_node]\nw1\n[etcd]\nw1\ne2\ne3\n[all]\n' >inventory
    for host in cp1 cp2 "${members[@]}"; do
        mkdir -p "$host"/{bin,etc,var/lib}
        echo root:x:0:0::/var/lib:/bin/sh >"$host/etc/passwd"
        ln -s ../../hosts "$host/bin/sudo"
        ln -s ../../hosts "$host/bin/systemctl"
        echo "$host ansible_become_exe=$top/$host/bin/sudo" >>inventory
    done
    printf '[all:vars]\nansible_connection=local\nverify_settle=0\n' >>inventory

    for host in cp1 cp2; do
        mkdir -p "$host/etc/kubernetes/manifests"
        cp kubeconfig "$host/etc/kubernetes/admin.conf"
        cat >"$host/etc/kubernetes/manifests/kube-apiserver.yaml" <<MANIFEST
spec:
  containers:
  - command:
    - kube-apiserver
    - --etcd-servers=https://${clients[0]},https://${clients[1]},https://${clients[2]}
    - --etcd-cafile=$top/cert.pem
    - --etcd-certfile=$top/cert.pem
    - --etcd-keyfile=$top/key.pem
MANIFEST
    done

    for index in 0 1 2; do cluster+=,etcd$index=http://${peers[index]}; done
    for index in 0 1 2; do
        host=${members[index]}
        cp etcd "$host/bin"
        ln -s ../../etcdctl "$host/bin"
        cat >"$host/etc/etcd.env" <<ENV
ETCD_NAME=etcd$index
ETCD_DATA_DIR=$top/$host/var/lib/etcd
ETCD_LISTEN_CLIENT_URLS=https://${clients[index]}
ETCD_ADVERTISE_CLIENT_URLS=https://${clients[index]}
ETCD_LISTEN_PEER_URLS=http://${peers[index]}
ETCD_INITIAL_ADVERTISE_PEER_URLS=http://${peers[index]}
ETCD_INITIAL_CLUSTER=${cluster#,}
ETCD_TRUSTED_CA_FILE=$top/cert.pem
ETCD_CERT_FILE=$top/cert.pem
ETCD_KEY_FILE=$top/key.pem
ETCD_CLIENT_CERT_AUTH=true
ETCD_UNSAFE_NO_FSYNC=true
ETCD_SNAPSHOT_COUNT=700
ENV
    done
}

# The first process of the namespace.
boot() {
    local host
    for host in "${members[@]}"; do "$host/bin/systemctl" restart; done
    : >restarts
    until ./etcdctl --endpoints "https://$1" --cacert cert.pem --cert cert.pem --key key.pem endpoint health --cluster; do
        sleep 0.1
    done
    echo the members are healthy
    exec sleep infinity
}

systemctl() {
    local pid=0 variables
    [[ -e bin/etcd ]] || return 0
    [[ ! -e pid ]] || pid=$(<pid)
    case "$1 ${3:-}" in
    stop* | restart*)
        [[ ! -e /proc/$pid/exe ]] || kill "$pid"
        while [[ -e /proc/$pid/exe ]]; do sleep 0.02; done
        [[ $1 == restart ]] || return 0
        basename "$PWD" >>../restarts
        mapfile -t variables <etc/etcd.env
        setsid env -i "${variables[@]}" "$PWD/bin/etcd" </dev/null >>log 2>&1 &
        echo $! >pid
        while [[ -e /proc/$!/exe && ! /proc/$!/exe -ef bin/etcd ]]; do sleep 0.02; done
        ;;
    "start ")
        # A second service with the same binary. It needs no port, because it waits for its configuration.
        mkfifo events.yaml
        setsid "$PWD/bin/etcd" --config-file events.yaml </dev/null >>log 2>&1 &
        while [[ -e /proc/$!/exe && ! /proc/$!/exe -ef bin/etcd ]]; do sleep 0.02; done
        ;;
    "show ExecStart") echo "$3={ path=$PWD/bin/etcd ; }" ;;
    "show EnvironmentFiles") echo "$3=/etc/etcd.env (ignore_errors=no)" ;;
    "show MainPID" | "show ExecMainStartTimestampMonotonic") echo "$3=$pid" ;;
    "show SubState") if [[ -e /proc/$pid/exe ]]; then echo "$3=running"; else echo "$3=failed"; fi ;;
    esac
}

case "${0##*/} $1" in
"hosts start")
    # The namespace has to belong to the user as whom tests/support/unprivileged runs kup-play.
    if ((EUID == 0)); then
        chown -hR 65534:65534 "${TEST_DIRECTORY:?}"
        exec setpriv --reuid 65534 --regid 65534 --clear-groups "$0" "$@"
    fi
    create "${@:2}"
    echo "/proc/$$/ns" >namespaces
    exec setpriv --pdeathsig KILL unshare --map-root-user --pid --kill-child --mount-proc "$0" boot "$3"
    ;;
"hosts boot") boot "$2" ;;
systemctl*) cd "${0%/bin/*}" && systemctl "$@" ;;
sudo*)
    own=$(<"$top/namespaces")
    # The last three arguments are the command.
    # shellcheck disable=SC2016
    exec nsenter --preserve-credentials --user="$own/user" --mount="$own/mnt" --pid="$own/pid_for_children" \
        unshare --mount bash -ec '
            mount --bind "$0/etc" /etc
            mount --bind "$0/var" /var
            export PATH=$0/bin:/usr/bin:/bin
            exec "$@"' "${0%/bin/*}" "${@: -3}"
    ;;
esac
