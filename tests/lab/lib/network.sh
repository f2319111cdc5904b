# shellcheck shell=bash
# Bridge and addresses of a lab: NETWORK.INDEX.0/24. Hosts are reachable from this machine.

NETWORK=${KUP_LAB_NETWORK:-10.77}

# Clusters have 10.96.0.0/12 for Services, and 10.244.0.0/16 for pods.
check_network() {
    local second=${NETWORK#*.}
    [[ $NETWORK =~ ^(10\.(0|[1-9][0-9]{0,2})|172\.(1[6-9]|2[0-9]|3[01])|192\.168)$ ]] &&
        ((second < 256 && second != 244 && (second < 96 || second > 111))) && return
    die "invalid KUP_LAB_NETWORK '$NETWORK': give the first two numbers of a private network, except 10.96 to 10.111 and 10.244"
}

lab_index() { cat "$LAB/index"; }
lab_subnet() { printf '%s.%s' "$(cat "$LAB/network" 2>/dev/null || echo "$NETWORK")" "$(lab_index)"; }
lab_bridge() { printf 'kup%s' "$(lab_index)"; }
lab_gateway() { printf '%s.1' "$(lab_subnet)"; }
moving_address() { printf '%s.10' "$(lab_subnet)"; }

# Prints the last part of a host's address: cp1 is .11, cp2 .12, w1 .21.
host_number() {
    case $1 in
    cp*) echo $((10 + ${1#cp})) ;;
    w*) echo $((20 + ${1#w})) ;;
    esac
}
host_address() { printf '%s.%s' "$(lab_subnet)" "$(host_number "$1")"; }
host_link() { printf 'vb-%s-%s' "$(lab_index)" "$1"; }

# Records which lab uses which index. In /run, because all labs of this machine share the indexes,
# also those in other cache directories.
INDEXES=/run/kup-lab

# Reserves the lowest index that no other lab uses.
claim_index() {
    local index=0
    mkdir -p "$INDEXES"
    exec 8>"$INDEXES/lock"
    flock -w 60 8 || die "waited 60 s for $INDEXES/lock"
    if [[ -e $LAB/index ]]; then
        index=$(lab_index)
        index_free "$index" || die "this lab's network $(lab_subnet).0/24 was taken by $(cat "$INDEXES/$index"); lab down, then up"
    else
        while ((index < 200)) && ! index_free "$index"; do index=$((index + 1)); done
        ((index < 200)) || die "this machine has too many labs"
        echo "$NETWORK" >"$LAB/network"
        echo "$index" >"$LAB/index"
    fi
    echo "$LAB" >"$INDEXES/$index"
    exec 8>&-
}

# An index is also free if this lab has it, or a lab that no longer exists.
index_free() {
    local owner directory
    owner=$(cat "$INDEXES/$1" 2>/dev/null || true)
    [[ $owner == "$LAB" ]] && return 0
    [[ $owner && $(cat "$owner/index" 2>/dev/null) == "$1" ]] && return 1
    for directory in "$LAB_CACHE"/labs/*; do
        [[ $directory != "$LAB" && $(cat "$directory/index" 2>/dev/null) == "$1" ]] && return 1
    done
    [[ -e $LAB/index ]] || ! ip link show "kup$1" >/dev/null 2>&1
}

release_index() {
    local file
    file=$INDEXES/$(lab_index)
    [[ $(cat "$file" 2>/dev/null) == "$LAB" ]] && rm -f "$file"
    return 0
}

bridge_up() {
    local bridge
    bridge=$(lab_bridge)
    firewall_open
    ip link show "$bridge" >/dev/null 2>&1 || ip link add "$bridge" type bridge
    ip addr replace "$(lab_gateway)/24" dev "$bridge"
    ip link set "$bridge" up
}

bridge_down() {
    ip link del "$(lab_bridge)" 2>/dev/null || true
    firewall_close
}
