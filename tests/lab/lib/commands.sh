# shellcheck shell=bash
# Commands of the lab.

usage() {
    cat <<'USAGE'
usage: lab COMMAND [--name NAME] …

  up [--control-planes N] [--workers N] [--programs]
     [--furnish TRAIT,…] [--system ubuntu|rhel]
     [--kubernetes DIR] [--from VERSION] [--to VERSION]
                     create the cluster, by default with 1 control plane and
                     2 workers;
                     --programs makes one without packages, with etcd as a service;
                     --furnish gives it traits of real clusters;
                     --system makes one host with a kernel of its own;
                     --kubernetes uses the programs in DIR instead of the tests'
                     versions: see README.md
  down               remove the cluster
  save [STATE]       keep the cluster as it is under a name; without one, keep a new
                     cluster as the template for others of its kind
  reset [STATE]      restore a saved state, or the first one
  off                power all hosts off, until the next reset
  check              check that clusters can run here, and print the packages
                     that the lab would install
  build              build everything that `up` needs
  furnish TRAIT…     give the cluster more traits, until the next reset
  download [--minors N] [--pinned [--to VERSION]]
                     get the newest minor versions, two by default, or those of the
                     tests, and print their directory for --kubernetes
  status             show hosts and nodes
  versions           print the versions of Kubernetes in the lab, the oldest first
  watch              resolve a name and request Services from each node, until the
                     end of the input: see the file watch
  list               list all labs
  ssh HOST [CMD…]    open a shell or run a command on a host, as root
  cut HOST, heal HOST    disconnect a host from the network, and reconnect it
  kill HOST, start HOST  power a host off without a shutdown, and start it
  stop HOST          shut a host down
  kubectl ARGS…      run kubectl on cp1
  path FILE          print the path of inventory, kubeconfig, known_hosts or key,
                     or the address of the programs or of the archives of containerd and etcd

Files are stored in $KUP_LAB_DIR, by default /var/cache/kup-lab. KUP_LAB_KUBERNETES,
KUP_LAB_FROM and KUP_LAB_TO are defaults for --kubernetes, --from and --to.
KUP_LAB_KUBERNETES_URL, KUP_LAB_ETCD_URL and KUP_LAB_COREDNS_URL are mirrors for download.
KUP_LAB_NETWORK has the first two numbers of the hosts' addresses, by default 10.77.
USAGE
}

main() {
    local command=${1:-} name=lab cps=1 ws=2 programs=no minors=2 pinned=no pinned_to='' system='' traits=() words=()
    local kubernetes=${KUP_LAB_KUBERNETES:-} from=${KUP_LAB_FROM:-} to=${KUP_LAB_TO:-}
    (($#)) && shift
    while (($#)); do
        case $1 in
        --name | --control-planes | --workers | --kubernetes | --from | --to | --furnish | --minors | --system)
            (($# > 1)) || die "$1 requires a value"
            case $1 in
            --name) name=$2 ;;
            --control-planes) cps=$2 ;;
            --workers) ws=$2 ;;
            --kubernetes) kubernetes=$2 ;;
            --from) from=${2#v} ;;
            --to) to=${2#v} pinned_to=$to ;;
            --furnish) mapfile -t traits < <(tr , '\n' <<<"$2" | sort -u) ;;
            --minors) minors=$2 ;;
            --system) system=$2 ;;
            esac
            shift 2
            ;;
        --programs) programs=yes; shift ;;
        --pinned) pinned=yes; shift ;;
        *) words+=("$@"); break ;;
        esac
    done
    case $command in
    up | check | build | download | list | down | off | status | versions | watch)
        ((${#words[@]} == 0)) || die "'$command' has no argument '${words[0]}'; see lab help"
        ;;
    ssh | cut | heal | kill | start | stop)
        ((${#words[@]})) || die "'$command' requires a host"
        ;;
    save | reset)
        [[ ${words[*]} =~ ^[a-z-]*$ ]] || die "invalid state '${words[*]}': use lowercase letters and dashes"
        ;;
    furnish) ((${#words[@]})) || die "'furnish' requires a trait" ;;
    '' | help | -h | --help | kubectl | path) ;;
    *) die "unknown command '$command'; see lab help" ;;
    esac
    [[ $name =~ ^[a-z][a-z0-9-]{0,15}$ ]] || die "invalid name '$name': use lowercase letters, digits and dashes"
    [[ $cps =~ ^[1-9]$ && $ws =~ ^[0-9]$ ]] || die "a lab has 1 to 9 control planes and 0 to 9 workers"
    [[ $minors =~ ^[2-6]$ || $minors == 1 && $pinned_to ]] || die "--minors is 2 to 6, or 1 with --to"
    [[ ! $system || $command != up || $cps$ws$programs == 10no ]] || die "--system needs --workers 0, and makes one host with packages"
    check_network
    LAB=$LAB_CACHE/labs/$name
    SYSTEM=''
    case $command in
    '' | help | -h | --help) usage ;;
    list) list_labs ;;
    check) check_machine ;;
    download) if [[ $pinned == yes ]]; then download_pinned "$minors" "$pinned_to"; else download "$minors"; fi ;;
    versions) choose; printf '%s\n' "${VERSIONS[@]}" ;;
    build) as_root; choose; prepare ;;
    up)
        check_traits "${traits[@]}"
        [[ -e $LAB/ready ]] || refuse_for "$(unmet_needs)"
        as_root; choose; prepare; alone
        up "$cps" "$ws" "$programs" "${traits[*]}"
        ;;
    # It needs no versions, which may have been deleted.
    down) as_root; [[ ! -e $LAB/hosts.list ]] || { alone; down; } ;;
    *)
        as_root
        [[ -e $LAB/hosts.list ]] || die "no lab '$name' exists; create it with lab up --name $name"
        choose
        on_lab "$command" "${words[@]}"
        ;;
    esac
}

# Chooses the versions and the system of an existing lab, or else those of the options in `main`.
choose() {
    local wanted chosen
    if [[ ! -e $LAB/hosts.list ]]; then
        [[ $kubernetes ]] || kubernetes=$("$LAB_HOME/lab" download --pinned --minors "$minors" ${to:+--to "$to"})
        choose_versions "$kubernetes" "$from" "$to"
        choose_system "$system"
        return
    fi

    [[ ! $kubernetes ]] || choose_versions "$kubernetes" "$from" "$to"
    wanted=${kubernetes:+$STORE}
    mapfile -t chosen <"$LAB/kubernetes"
    choose_versions "${chosen[@]}"
    [[ $command != up || $STORE == "${wanted:-$STORE}" ]] || die "this lab has other versions (${VERSIONS[*]}); lab down removes it"
    [[ $command != up || $system == "$(lab_system)" ]] || die "this lab has another system; lab down removes it"
    choose_system "$(lab_system)"
}

on_lab() {
    local command=$1 host=${2:-}
    shift
    case $command in
    save) alone; save "$@" ;;
    reset) alone; reset "$@" ;;
    off) alone; rm -f "$LAB/clean"; kill_all ;;
    furnish) alone; furnish_later "$@" ;;
    status) status ;;
    path) path "$host" ;;
    watch) watch_cluster ;;
    kubectl) host_ssh cp1 kubectl --kubeconfig /etc/kubernetes/admin.conf "$@" ;;
    ssh | cut | heal | kill | start | stop)
        lab_hosts | grep -qx -- "$host" || die "this lab has no host '$host'; it has $(lab_hosts | xargs)"
        shift
        case $command in
        ssh) host_ssh "$host" "$@" ;;
        cut) ip link set "$(host_link "$host")" down ;;
        heal) ip link set "$(host_link "$host")" up ;;
        kill) host_stop "$host" SIGKILL ;;
        stop) host_stop "$host" ;;
        start) host_start "$host" ;;
        esac
        ;;
    esac
}

watch_cluster() {
    local options=()
    ! has_trait network-plugin || options=(--cgroups)
    xargs -a "$LAB/hosts.list" "$LAB_HOME/watch" "${options[@]}" "$LAB/hosts" 10.96.0.10
}

as_root() { ((EUID == 0)) || die "the lab needs root, for namespaces, mounts and bridges"; }

prepare() {
    mkdir -p "$LAB_CACHE/labs"
    exec 9>"$LAB_CACHE/build.lock"
    flock 9
    ensure_packages "${LAB_PACKAGES[@]}"
    raise_limits
    ensure_base
    exec 9>&-
}

# systemd, kubelet and containerd of each host watch files. With the usual limit of 128 inotify
# instances, only a few hosts can start.
raise_limits() {
    local limit
    for limit in max_user_instances=8192 max_user_watches=524288; do
        local file=/proc/sys/fs/inotify/${limit%%=*}
        (($(cat "$file") >= ${limit#*=})) || echo "${limit#*=}" >"$file"
    done
}

# Ensures that only one command at a time creates or removes a lab.
alone() {
    mkdir -p "$LAB_CACHE/labs"
    exec 7>"$LAB.lock"
    flock -n 7 || { say "waiting for another command on this lab"; flock -w 900 7; } ||
        die "waited 15 minutes for $LAB.lock"
}

up() {
    local hosts
    hosts=$(
        for ((n = 1; n <= $1; n++)); do echo "cp$n"; done
        for ((n = 1; n <= $2; n++)); do echo "w$n"; done
    )
    if [[ -e $LAB/hosts.list && $(lab_hosts) != "$hosts" ]]; then
        die "this lab has other hosts ($(lab_hosts | xargs)); lab down removes them"
    fi
    if [[ -e $LAB/programs && $(cat "$LAB/programs") != "$3" ]]; then
        die "this lab was created with$([[ $3 == no ]] || echo out) --programs; lab down removes it"
    fi
    if [[ -e $LAB/hosts.list && $(lab_traits | xargs) != "$4" ]]; then
        die "this lab has other traits ($(lab_traits | xargs)); lab down removes it"
    fi
    require_space "$LAB_GB"
    mkdir -p "$LAB/hosts"
    claim_index
    echo "$hosts" >"$LAB/hosts.list"
    echo "$3" >"$LAB/programs"
    echo "$SYSTEM" >"$LAB/system"
    xargs -r -n 1 <<<"$4" >"$LAB/traits"
    # shellcheck disable=SC2153 # set by choose_versions
    printf '%s\n' "$KUBERNETES" "${VERSIONS[0]}" "${VERSIONS[-1]}" >"$LAB/kubernetes"
    if [[ -e $LAB/ready ]]; then
        start_all
        await_cluster
        return
    fi
    if template_there "$(template)"; then
        restore_template "$(template)"
    else
        create
    fi
    touch "$LAB/ready" "$LAB/clean"
    say "ready: $LAB/inventory.yml"
}

create() {
    remove_hosts
    current_base >"$LAB/base"
    [[ -e $LAB/id_ed25519 ]] || ssh-keygen -q -t ed25519 -N '' -C lab -f "$LAB/id_ed25519"
    bridge_up
    local host traits
    for host in $(lab_hosts); do
        mkdir -p "$(host_dir "$host")"
    done
    mapfile -t traits < <(lab_traits)
    start_all
    run_traits before_init "${traits[@]}"
    cluster_init
    run_traits before_network "${traits[@]}"
    run_traits after_join "${traits[@]}"
    await_cluster ''
    furnish "${traits[@]}"
    write_access
}

start_all() {
    local host dir
    bridge_up
    for host in $(lab_hosts); do
        dir=$(host_dir "$host")
        mkdir -p "$dir"/{upper,work,root}
        host_leader "$host" >/dev/null && continue
        host_mount "$host"
        host_configure "$host" "$dir/root"
    done
    write_known_hosts
    write_ssh_config
    proxy_start
    mirror_start
    for host in $(lab_hosts); do host_start "$host"; done
}

stop_all() {
    local host
    for host in $(lab_hosts); do host_stop "$host" & done
    wait
    proxy_stop
    mirror_stop
}

kill_all() {
    local host
    for host in $(lab_hosts); do host_stop "$host" SIGKILL; done
    proxy_stop
    mirror_stop
}

# Removes the hosts of earlier commands, running or stopped, and their backups: a copy of a cluster has the same UID, so a
# rollback would accept them.
remove_hosts() {
    kill_all
    rm -rf --one-file-system "${LAB:?}"/{hosts,backups,shared}
}

down() {
    if [[ -e $LAB/index ]]; then
        kill_all
        bridge_down
        release_index
    fi
    rm -rf --one-file-system "$LAB"
}

status() {
    local host
    for host in $(lab_hosts); do
        if host_leader "$host" >/dev/null; then
            echo "$host $(host_address "$host") running"
        else
            echo "$host $(host_address "$host") stopped"
        fi
    done
    host_ssh cp1 kubectl --kubeconfig /etc/kubernetes/admin.conf get nodes -o wide || true
}

list_labs() {
    local directory
    for directory in "$LAB_CACHE"/labs/*/; do
        [[ -e $directory/hosts.list ]] && echo "$(basename "$directory"): $(xargs <"$directory/hosts.list")"
    done
    return 0
}

path() {
    case $1 in
    inventory) echo "$LAB/inventory.yml" ;;
    kubeconfig | known_hosts) echo "$LAB/$1" ;;
    key) echo "$LAB/id_ed25519" ;;
    programs) echo "http://$(mirror_address)/release/v{version}/bin/linux/{arch}/{program}" ;;
    archives) publish_archives && echo "http://$(mirror_address)/archives" ;;
    *) die "lab path requires one of inventory, kubeconfig, known_hosts, key, programs and archives" ;;
    esac
}
