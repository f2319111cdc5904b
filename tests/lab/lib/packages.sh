# shellcheck shell=bash
# Installs the Debian packages that the lab needs on this machine.

# shellcheck disable=SC2034 # used by commands.sh
LAB_PACKAGES=(debootstrap systemd-container haproxy containerd etcd-server etcd-client apt-utils
    busybox-static openssl iproute2 openssh-client iptables
    gcc libc6-dev procps conntrack docker-registry gpg gpg-agent)

ensure_packages() {
    local package missing=()
    for package in "$@"; do
        dpkg-query -W -f '${Status}' "$package" 2>/dev/null | grep -q 'ok installed' || missing+=("$package")
    done
    ((${#missing[@]})) || return 0
    say "installing ${missing[*]}"
    quietly apt-get update
    # The lab starts the services of these packages itself, if it needs them.
    DEBIAN_FRONTEND=noninteractive RUNLEVEL=1 quietly \
        apt-get install -y --no-install-recommends "${missing[@]}"
}

# Prints the address of Debian's mirror in this machine's apt sources.
debian_mirror() {
    local mirror
    # shellcheck disable=SC2016 # apt's own variables
    mirror=$(apt-get indextargets --format '$(CODENAME) $(REPO_URI)' 'Created-By: Packages' |
        awk '$1 == "bookworm" && !found++ { print $2 }')
    [[ $mirror ]] || die "cannot find a Debian bookworm mirror in the apt sources: run apt-get update"
    echo "$mirror"
}

# unpack_from_suite SUITE DIRECTORY PACKAGE...: unpacks packages of a later Debian, without installing them.
unpack_from_suite() {
    local suite=$1 directory=$2 work apt mirror package
    shift 2
    say "downloading $* of Debian $suite"
    work=$(mktemp -d)
    mkdir "$work/parts" "$work/lists"
    ((EUID != 0)) || quietly apt-get update
    mirror=$(debian_mirror)
    echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg target=Packages] $mirror $suite main" >"$work/parts/suite.list"
    apt=(apt-get -o Dir::Etc::SourceList=/dev/null -o "Dir::Etc::SourceParts=$work/parts"
        -o "Dir::State::Lists=$work/lists" -o "Dir::Cache=$work" -o APT::Sandbox::User=root)
    quietly "${apt[@]}" update
    (cd "$work" && quietly "${apt[@]}" download "${@/%//$suite}")
    rm -rf "$directory.part"
    mkdir -p "$directory.part"
    for package in "$work"/*.deb; do dpkg-deb --extract "$package" "$directory.part"; done
    mv "$directory.part" "$directory"
    rm -rf "$work"
}
