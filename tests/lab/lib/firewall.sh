# shellcheck shell=bash
# The lab's part in this machine's packet filter. A pod reaches a Service's pod on its own node only with the kernel module
# br_netfilter. That module sends the packets of every bridge through the chain FORWARD, in which Docker and ufw drop them.

has_bridge_filter() { [[ -d /proc/sys/net/bridge ]]; }
has_bridge_filter_module() { grep -qs /br_netfilter.ko "/lib/modules/$(uname -r)/modules.dep"; }

# Prints the variants of iptables that can have rules. Asking the legacy one would load its tables.
firewalls() {
    if iptables-nft -S INPUT &>/dev/null; then echo iptables-nft; fi
    if grep -qsx filter /proc/net/ip_tables_names && command -v iptables-legacy >/dev/null; then echo iptables-legacy; fi
}

# accepts_all IPTABLES CHAIN
accepts_all() { [[ $("$1" -w -S "$2" 2>/dev/null) == "-P $2 ACCEPT" ]]; }

# Hosts reach each other, and the mirror and the load balancer on the bridge's address.
lab_rules() {
    echo "FORWARD -i $(lab_bridge) -o $(lab_bridge) -j ACCEPT"
    echo "INPUT -i $(lab_bridge) -d $(lab_gateway) -j ACCEPT"
}

firewall_open() {
    local iptables rule
    if ! has_bridge_filter; then
        refuse_for "$(bridge_filter_needs)"
        say "loading the kernel module br_netfilter, which stays until the next reboot"
        quietly modprobe br_netfilter
    fi

    for iptables in $(firewalls); do
        while read -ra rule; do
            if accepts_all "$iptables" "${rule[0]}" || "$iptables" -w -C "${rule[@]}" 2>/dev/null; then continue; fi
            say "adding a rule until lab down: $iptables -I ${rule[*]}"
            quietly "$iptables" -w -I "${rule[@]}"
        done < <(lab_rules)
    done
}

# The module stays, because other programs may have come to rely on it.
firewall_close() {
    local iptables rule
    for iptables in $(firewalls); do
        while read -ra rule; do
            while "$iptables" -w -D "${rule[@]}" 2>/dev/null; do :; done
        done < <(lab_rules)
    done
}

# Prints the reasons why the lab cannot load br_netfilter.
bridge_filter_needs() {
    local iptables rules bridge
    ! has_bridge_filter || return 0
    if ! has_bridge_filter_module; then
        unmet "the kernel module br_netfilter is neither loaded nor installed" \
            "install the modules of the running kernel; for a container, run 'modprobe br_netfilter' on its host"
        return
    fi

    for iptables in $(firewalls); do
        rules=$("$iptables" -w -S 2>/dev/null)
        grep -qE '^-P FORWARD DROP|^-A FORWARD .*-j (DROP|REJECT)' <<<"$rules" || continue
        for bridge in $(other_bridges); do
            grep -qE -e "^-A [^ ]+ (-i $bridge( -o $bridge)?|-m physdev --physdev-is-bridged)( -m comment .*)? -j ACCEPT$" <<<"$rules" ||
                unmet "loading br_netfilter would cut off the bridge $bridge, because the chain FORWARD drops its packets" \
                    "accept them, and load the module: $iptables -I FORWARD -i $bridge -o $bridge -j ACCEPT && modprobe br_netfilter"
        done
    done

    if [[ $(other_bridges) && $(dropping_chains) == *forward$'\t'* ]]; then
        unmet "loading br_netfilter could cut off the bridges $(other_bridges | xargs), because nftables drops forwarded packets" \
            "check that its rules accept their packets, and load the module: modprobe br_netfilter"
    fi
}

other_bridges() { ip -brief link show type bridge 2>/dev/null | awk '$1 !~ /^kup[0-9]+$/ { print $1 }' || true; }

# Prints the hook and the name of each chain of nftables that drops packets by default, except the chains of iptables.
dropping_chains() {
    nft list chains 2>/dev/null | awk '
        $1 == "table" { table = $2 " " $3 }
        $1 == "chain" { chain = $2 }
        /hook (forward|input) .*policy drop/ && table ~ /^(ip|inet) / && (table != "ip filter" || chain != toupper($4)) {
            print $4 "\t" table " " chain
        }' || true
}

# A rule of iptables cannot overrule another table.
nftables_needs() {
    local hook chain
    while IFS=$'\t' read -r hook chain; do
        [[ $(nft "list chain $chain") == *'"kup*"'* ]] ||
            unmet "the chain '$chain' of nftables would drop the lab's packets" \
                "accept them: nft 'insert rule $chain iifname \"kup*\"$([[ $hook == input ]] || echo ' oifname "kup*"') accept'"
    done < <(dropping_chains)
}
