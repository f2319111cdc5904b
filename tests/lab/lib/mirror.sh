# shellcheck shell=bash
# The lab's web server: it has the apt repositories with the paths of pkgs.k8s.io, and the programs with those of dl.k8s.io.

# Each lab resolves this name to its own bridge, so that all of them can share one root.
MIRROR_NAME=packages.lab
MIRROR_PORT=18080
# shellcheck disable=SC2034 # used by the other parts
MIRROR_URL=http://$MIRROR_NAME:$MIRROR_PORT

mirror_address() { printf '%s:%s' "$(lab_gateway)" "$MIRROR_PORT"; }

# Creates the directory that mirror_start serves.
ensure_mirror() {
    local version directory name made
    # The same for all checkouts: a server that runs would lose a directory that is made anew.
    made=$(versions_fingerprint)
    [[ $(cat "$STORE/mirror/.made" 2>/dev/null) == "$made" && -L $STORE/mirror/core: ]] && return
    rm -rf "$STORE/mirror"
    for version in "${VERSIONS[@]}"; do
        directory=$STORE/mirror/release/v$version/bin/linux/amd64
        mkdir -p "$directory"
        for name in "${PACKAGES[@]}"; do
            ln "$(kubernetes_binaries "$version")/$name" "$directory/$name" 2>/dev/null ||
                cp "$(kubernetes_binaries "$version")/$name" "$directory/$name"
            sha256sum "$directory/$name" | cut -d' ' -f1 | tr -d '\n' >"$directory/$name.sha256"
        done
        # The newest patch version of each minor version.
        printf 'v%s' "$version" >"$STORE/mirror/release/stable-${version%.*}.txt"
    done
    ln -s ../repository/core: "$STORE/mirror/core:"
    echo "$made" >"$STORE/mirror/.made"
}

mirror_start() {
    mirror_running && return
    setsid busybox httpd -f -p "$(mirror_address)" -h "$STORE/mirror" </dev/null >"$LAB/mirror.log" 2>&1 7>&- 8>&- 9>&- &
    echo $! >"$LAB/mirror.pid"
    disown $!
    wait_for 30 "the web server" bash -c ": </dev/tcp/$(lab_gateway)/$MIRROR_PORT" ||
        die "cannot serve the packages: $(cat "$LAB/mirror.log")"
}

mirror_running() {
    local pid
    pid=$(cat "$LAB/mirror.pid" 2>/dev/null) || return 1
    [[ $(tr '\0' ' ' 2>/dev/null <"/proc/$pid/cmdline") == *"httpd -f -p $(mirror_address) "* ]]
}

mirror_stop() {
    if mirror_running; then kill "$(cat "$LAB/mirror.pid")"; fi
    rm -f "$LAB/mirror.pid"
}

# with_mirror ROOT COMMAND...: runs a command in a root that belongs to no lab, in a network that has only the server.
with_mirror() {
    local root=$1
    shift
    echo "127.0.0.1 localhost $MIRROR_NAME" >"$root/etc/hosts"
    # Without -f, httpd returns when it listens. It ends with its namespace of processes.
    # shellcheck disable=SC2016 # for the shell within
    env -u http_proxy unshare --net --pid --fork sh -ec \
        'ip link set lo up; busybox httpd -p "127.0.0.1:$1" -h "$2"; shift 2; chroot "$@"' \
        sh "$MIRROR_PORT" "$STORE/mirror" "$root" "$@"
}
