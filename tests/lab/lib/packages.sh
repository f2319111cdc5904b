# shellcheck shell=bash
# Installs the Debian packages that the lab needs on this machine.

# shellcheck disable=SC2034 # used by commands.sh
LAB_PACKAGES=(debootstrap debian-archive-keyring systemd-container apt-utils busybox-static curl openssl iproute2
    openssh-client iptables kmod gcc libc6-dev procps conntrack gpg gpg-agent)
PUBLIC_MIRROR=http://deb.debian.org/debian/

missing_packages() {
    local package
    for package in "$@"; do
        dpkg-query -W -f '${Status}' "$package" 2>/dev/null | grep -q 'ok installed' || echo "$package"
    done
}

ensure_packages() {
    local missing
    mapfile -t missing < <(missing_packages "$@")
    ((${#missing[@]})) || return 0
    say "installing ${missing[*]}"
    # Another lab may install packages too.
    quietly flock /run/kup-lab-apt.lock apt-get update
    # apt refuses to work after an interrupted installation.
    [[ ! $(ls /var/lib/dpkg/updates) ]] || DEBIAN_FRONTEND=noninteractive RUNLEVEL=1 flock /run/kup-lab-apt.lock dpkg --configure --pending >&2 || true
    # The lab starts the services of these packages itself, if it needs them.
    DEBIAN_FRONTEND=noninteractive RUNLEVEL=1 quietly flock /run/kup-lab-apt.lock \
        apt-get install -y --no-install-recommends -o DPkg::Lock::Timeout=300 "${missing[@]}"
}

# Prints the mirror of Debian 12 in this machine's apt sources, or else the public one.
debian_mirror() {
    # Other repositories have suites of that name too.
    # shellcheck disable=SC2016 # apt's own variables
    apt-get indextargets --format '$(CODENAME) $(ORIGIN) $(REPO_URI)' 'Created-By: Packages' |
        awk -v public="$PUBLIC_MIRROR" '$1 == "bookworm" && $2 == "Debian" && !own { own = $3 } END { print own ? own : public }'
}

# unpack_from_suite SUITE DIRECTORY PACKAGE...: unpacks packages of a later Debian, without installing them.
unpack_from_suite() {
    local suite=$1 directory=$2 work apt mirror package
    shift 2
    say "downloading $* of Debian $suite"
    work=$(mktemp -d)
    mkdir "$work/parts" "$work/lists"
    ((EUID != 0)) || { ensure_packages debian-archive-keyring; quietly flock /run/kup-lab-apt.lock apt-get update; }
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
