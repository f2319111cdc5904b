# shellcheck shell=bash
# shellcheck disable=SC2034 # used by the other parts
# Functions and settings for all parts of the lab. Sourced by ../lab.

PACKAGES=(kubeadm kubelet kubectl)

# Other users than root can only download.
LAB_CACHE=/var/cache/kup-lab
((EUID == 0)) || LAB_CACHE=${XDG_CACHE_HOME:-$HOME/.cache}/kup-lab
LAB_CACHE=${KUP_LAB_DIR:-$LAB_CACHE}

say() { printf '%s\n' "lab: $*" >&2; }
die() { say "$*"; exit 1; }

# Runs a command, and shows its output only if it fails.
quietly() {
    local log
    log=$(mktemp)
    if ! "$@" >"$log" 2>&1; then
        tail -n 40 "$log" >&2
        rm -f "$log"
        die "failed: $*"
    fi
    rm -f "$log"
}

# wait_for SECONDS WHAT COMMAND...: repeats the command until it succeeds or the time limit expires.
wait_for() {
    local seconds=$1 what=$2 end
    shift 2
    end=$((SECONDS + seconds))
    until "$@" >/dev/null 2>&1; do
        ((SECONDS < end)) || { say "waited $seconds s for $what"; return 1; }
        sleep 0.5
    done
}

# Prints a hash of the files below these paths, for the names of cached files. It is the same in each checkout.
fingerprint() {
    find "$@" -type f -print0 | sort -z | xargs -0 sha256sum | sed "s|  $LAB_HOME/|  |" | sha256sum | cut -c1-12
}
