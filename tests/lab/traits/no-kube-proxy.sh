# shellcheck shell=bash
# kube-proxy was deleted, as with a pod network that replaces it. Its ConfigMap is still there. The lab has no such
# network: Services keep the endpoints that they have.
#
# With the trait network-plugin, the plugin has to replace it, so its ConfigMap and its rules are removed too.

before_network() {
    local host
    has_trait network-plugin || return 0
    # A pod that is still running would write the rules again.
    on cp1 <<<'kubectl -n kube-system delete daemonset,configmap kube-proxy --cascade=foreground --timeout=180s'
    for host in $(lab_hosts); do
        on "$host" <<'HOST'
for tables in iptables ip6tables; do
    # The kubelet's chains stay.
    rules=$("$tables-save" | sed -E '/KUBE-(FIREWALL|KUBELET-CANARY|IPTABLES-HINT)/b; /KUBE-/d')
    "$tables-restore" <<<"$rules"
done
HOST
    done
}

after_init() { on cp1 <<<'kubectl -n kube-system delete daemonset kube-proxy --ignore-not-found'; }
