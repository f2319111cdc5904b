# shellcheck shell=bash
# Furnishes a cluster with traits of real ones. A trait is a file in ../traits that defines some of these functions:
#   before_init     changes the hosts before kubeadm creates the cluster
#   before_network  changes the cluster after the joins, before a network plugin starts
#   after_join      adds what the nodes need to become Ready
#   after_init      changes the cluster, without waiting for it

lab_traits() { cat "$LAB/traits" 2>/dev/null || true; }
has_trait() { lab_traits | grep -qx "$1"; }

check_traits() {
    local trait
    for trait in "$@"; do
        [[ -e $LAB_HOME/traits/$trait.sh ]] ||
            die "unknown trait '$trait'; the lab has $(basename -s .sh "$LAB_HOME"/traits/*.sh | xargs)"
    done
}

# run_traits FUNCTION TRAIT...: runs this function of each trait that has it.
run_traits() {
    local function=$1 trait
    shift
    for trait in "$@"; do
        (
            # shellcheck source=/dev/null
            . "$LAB_HOME/traits/$trait.sh"
            if declare -F "$function" >/dev/null; then "$function"; fi
        )
    done
}

# on HOST: runs the script on the standard input.
on() { host_ssh "$1" 'export KUBECONFIG=/etc/kubernetes/admin.conf; bash -euo pipefail -s' >/dev/null; }

# furnish TRAIT...: applies the traits. The kubelets are stopped meanwhile, so that each pod restarts only once.
furnish() {
    local host since
    (($#)) || return 0
    say "furnishing the cluster: $*"
    for host in $(lab_hosts); do host_ssh "$host" systemctl stop kubelet; done
    run_traits after_init "$@"
    since=$(now)
    for host in $(lab_hosts); do host_ssh "$host" 'systemctl daemon-reload; systemctl start kubelet'; done
    for host in $(control_planes); do
        wait_for 180 "the edited manifests of $host" has_current_pods "$host" || die "the control plane does not start"
    done
    await_cluster ''
    # A restarted controller manager begins a rollout only when it has its Lease. Until then, the old pods are ready.
    wait_for 180 "the rollouts of the add-ons" has_current_addons || die "the add-ons do not roll out"
    say "furnished in $(($(date +%s) - $(date -d "$since" +%s))) s"
}

# Succeeds if the static pods in the API have all flags and paths of their manifests.
has_current_pods() {
    on "$1" <<'HOST'
pods=$(kubectl --request-timeout=5s -n kube-system get pods --field-selector "spec.nodeName=$(hostname)" -o yaml)
grep -hoE -e '--[a-z-]+=.*' -e '(path|memory): .*' /etc/kubernetes/manifests/*.yaml | while read -r line; do
    grep -qF -e "$line" <<<"$pods"
done
HOST
}

has_current_addons() {
    on cp1 <<'HOST'
kubectl -n kube-system get daemonset/kube-proxy deployment/coredns --ignore-not-found -o name |
    xargs -rn1 kubectl -n kube-system rollout status --timeout=10s
HOST
}

# Furnishes a cluster that exists.
furnish_later() {
    local trait
    check_traits "$@"
    for trait in "$@"; do
        ! grep -q '^before_init()' "$LAB_HOME/traits/$trait.sh" || die "'$trait' is only for new clusters: lab up --furnish $trait"
    done
    rm -f "$LAB/clean"
    furnish "$@"
}

# import_images HOST ARCHIVE...
import_images() {
    local host=$1 archive
    shift
    for archive in "$@"; do quietly host_ssh "$host" ctr -n k8s.io images import - <"$archive"; done
}
