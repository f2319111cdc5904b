# shellcheck shell=bash
# Creates a cluster from hosts: its load balancer, kubeadm init, and the joins.

control_planes() { lab_hosts | grep '^cp'; }
workers() { lab_hosts | grep '^w' || true; }

has_moving_address() { has_trait keepalived || has_trait kube-vip; }

# Other clusters with several control planes have haproxy on the bridge as their endpoint.
has_balancer() { (($(control_planes | wc -l) > 1)) && ! has_moving_address; }

proxy_start() {
    has_balancer || return 0
    proxy_running && return
    ensure_packages haproxy
    {
        cat <<CONFIG
global
    maxconn 2000
defaults
    mode tcp
    option redispatch
    retries 1
    timeout connect 3s
    timeout client 10m
    timeout server 10m
frontend api
    bind $(lab_gateway):6443
    default_backend control-planes
backend control-planes
    option httpchk GET /readyz
    http-check expect status 200
    default-server check check-ssl verify none
CONFIG
        local host
        for host in $(control_planes); do echo "    server $host $(host_address "$host"):6443"; done
    } >"$LAB/haproxy.cfg"
    setsid haproxy -D -f "$LAB/haproxy.cfg" -p "$LAB/haproxy.pid" 7>&- 8>&- 9>&- ||
        die "haproxy does not start with $LAB/haproxy.cfg"
}

proxy_running() {
    local pid
    pid=$(cat "$LAB/haproxy.pid" 2>/dev/null) || return 1
    [[ $(tr '\0' ' ' <"/proc/$pid/cmdline" 2>/dev/null) == *"$LAB/haproxy.cfg"* ]]
}

proxy_stop() {
    if proxy_running; then kill "$(cat "$LAB/haproxy.pid")"; fi
    rm -f "$LAB/haproxy.pid"
}

cluster_init() {
    local host key join
    say "kubeadm init on cp1"
    kubeadm_configuration | host_ssh cp1 'cat >/root/kubeadm.yaml'
    quietly host_ssh cp1 kubeadm init --config /root/kubeadm.yaml
    [[ $SYSTEM ]] || quietly request_proxy_cpu
    (($(minor "${VERSIONS[0]}") > 20)) || quietly let_dns_read_slices

    join="$(host_ssh cp1 kubeadm token create --print-join-command 2>/dev/null) --ignore-preflight-errors=$(ignored_checks)"
    for host in $(control_planes | grep -v '^cp1$'); do
        say "$host joins"
        key=$(host_ssh cp1 kubeadm init phase upload-certs --upload-certs --config /root/kubeadm.yaml | tail -n 1)
        quietly host_ssh "$host" "$join --control-plane --certificate-key $key"
    done
    for host in $(workers); do
        say "$host joins"
        quietly host_ssh "$host" "$join"
    done
}

# Gives kube-proxy's pods a share of the CPU, without an edit of kubeadm's DaemonSet, which requests none.
request_proxy_cpu() {
    local kubectl='kubectl --kubeconfig /etc/kubernetes/admin.conf -n kube-system'
    host_ssh cp1 "$kubectl create -f - && $kubectl delete pods -l k8s-app=kube-proxy" <<OBJECT
apiVersion: v1
kind: LimitRange
metadata: {name: cpu}
spec: {limits: [{type: Container, defaultRequest: {cpu: 100m}}]}
OBJECT
}

# conda-forge's CoreDNS reads EndpointSlices, which kubeadm allows only from 1.21 on.
let_dns_read_slices() {
    local create='kubectl --kubeconfig /etc/kubernetes/admin.conf create'
    host_ssh cp1 "$create clusterrole lab-dns --verb=list,watch --resource=endpointslices.discovery.k8s.io &&
        $create clusterrolebinding lab-dns --clusterrole=lab-dns --serviceaccount=kube-system:coredns"
}

# await_cluster [SINCE]: waits until all nodes are Ready. Their kubelets must have renewed their
# leases, and the system containers must have started after SINCE, because a restarted apiserver
# still shows the old state.
# shellcheck disable=SC2120 # given by template.sh
await_cluster() {
    local seconds=180
    # A plugin may compile its eBPF programs on each host, at each boot.
    ! has_trait network-plugin || seconds=600
    wait_for "$seconds" "all nodes and the pods of kube-system to be Ready" \
        cluster_ready "$(now)" "${1:-}" ||
        { cluster_get nodes,pods -A >&2 || true; die "the cluster is not Ready"; }
}

# Prints the current time in the format of the API.
now() { date -u +%FT%TZ; }

cluster_get() { host_ssh cp1 kubectl --kubeconfig /etc/kubernetes/admin.conf get "$@"; }

cluster_ready() {
    local leases_since=$1 since=$2 nodes leases pods
    nodes=$(cluster_get nodes --no-headers) || return 1
    leases=$(cluster_get leases -n kube-node-lease --no-headers -o custom-columns=:.spec.renewTime) || return 1
    pods=$(cluster_get pods -n kube-system --no-headers \
        -o 'custom-columns=:.status.containerStatuses[*].ready,:.status.containerStatuses[*].state.running.startedAt') || return 1
    awk -v want="$(lab_hosts | wc -l)" '$2 ~ /^Ready/ { n++ } END { exit n != want }' <<<"$nodes" &&
        awk -v since="$leases_since" '$1 "" < since "" { exit 1 }' <<<"$leases" &&
        awk -v since="$since" '$1 != "true" || $2 "" < since "" { exit 1 }' <<<"$pods"
}

write_access() {
    local host
    host_ssh cp1 cat /etc/kubernetes/admin.conf >"$LAB/kubeconfig"
    chmod 600 "$LAB/kubeconfig"
    {
        echo "all:"
        echo "  vars:"
        echo "    ansible_user: root"
        echo "    ansible_ssh_private_key_file: $LAB/id_ed25519"
        echo "    ansible_ssh_common_args: -o UserKnownHostsFile=$LAB/known_hosts"
        echo "  children:"
        echo "    kube_control_plane:"
        echo "      hosts:"
        for host in $(control_planes); do echo "        $host: {ansible_host: $(host_address "$host")}"; done
        echo "    kube_node:"
        echo "      hosts:"
        for host in $(workers); do echo "        $host: {ansible_host: $(host_address "$host")}"; done
    } >"$LAB/inventory.yml"
}

# Reads the hosts' public keys from their file systems, so that ssh verifies them from the first
# connection on.
write_known_hosts() {
    local host
    for host in $(lab_hosts); do
        echo "$(host_address "$host") $(cut -d' ' -f1,2 "$(host_dir "$host")/root/etc/ssh/ssh_host_ed25519_key.pub")"
    done >"$LAB/known_hosts"
}
