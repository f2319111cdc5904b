# shellcheck shell=bash
# Downloads the released programs of the newest or the pinned versions of Kubernetes, and the etcd and CoreDNS that they
# ask for. A file gets its name after its checksum was compared, so an interrupted download continues with the next one.

# The versions of the tests, which conda-forge has too.
PINNED_VERSIONS=(1.20.3 1.21.2 1.22.4 1.23.6 1.24.3 1.25.3 1.31.4 1.32.3 1.33.4 1.34.3)
# Two releases of one minor version.
PINNED_PATCHES=(1.32.2 1.32.3)
# Target of most tests. The next one needs etcd 3.6, which no package has.
PINNED_TARGET=1.33.4

# Mirrors have the same paths below these addresses.
KUBERNETES_URL=${KUP_LAB_KUBERNETES_URL:-https://dl.k8s.io}
ETCD_URL=${KUP_LAB_ETCD_URL:-https://github.com/etcd-io/etcd/releases/download}
COREDNS_URL=${KUP_LAB_COREDNS_URL:-https://github.com/coredns/coredns/releases/download}
HAS_MIRROR=${KUP_LAB_KUBERNETES_URL:-}${KUP_LAB_ETCD_URL:-}${KUP_LAB_COREDNS_URL:-}

# download MINORS: prints the directory for --kubernetes. If the released programs cannot be downloaded, that is the last
# complete download.
download() {
    local last
    begin_download
    if download_newest "$1"; then
        remove_downloads
        echo "$KUBERNETES"
        return
    fi
    refuse_broken_mirror
    last=$(find "$DOWNLOADS" -mindepth 2 -maxdepth 2 -name .complete -printf '%h\n' | sort -V | tail -n 1)
    [[ $last ]] || die "cannot download $FAILURE: the newest versions need a network, or a mirror in KUP_LAB_KUBERNETES_URL"
    say "cannot download $FAILURE: using an earlier download of Kubernetes $(basename "$last" | sed 's/-/ to /')"
    echo "$last"
}

# pinned_versions MINORS TO: prints this number of the tests' versions, up to one of them.
pinned_versions() {
    if (($1 == 1)); then
        [[ $2 == "${PINNED_PATCHES[-1]}" ]] || die "with --minors 1, --to is ${PINNED_PATCHES[-1]}"
        printf '%s\n' "${PINNED_PATCHES[@]}"
        return
    fi
    [[ " ${PINNED_VERSIONS[*]} " == *" $2 "* ]] || die "with --pinned, --to is one of ${PINNED_VERSIONS[*]}"
    local first=1.$(($(minor "$2") - $1 + 1))
    [[ " ${PINNED_VERSIONS[*]}" == *" $first."* ]] || die "the tests have no version $first, from which $2 could be reached"
    printf '%s\n' "${PINNED_VERSIONS[@]}" | grep -xF -B $(($1 - 1)) "$2"
}

# download_pinned MINORS [TO]: prints the directory with some of the tests' versions. It has the released programs, or
# else conda-forge's builds of the same versions.
download_pinned() {
    local versions name
    name=$(pinned_versions "$1" "${2:-$PINNED_TARGET}") || exit
    mapfile -t versions <<<"$name"
    begin_download
    name=${versions[0]}-${versions[-1]}
    if [[ -e $LAB_CACHE/conda/$name/.complete && ! $HAS_MIRROR ]]; then
        KUBERNETES=$LAB_CACHE/conda/$name
    elif ! download_versions "$LAB_CACHE/pinned/$name" "${versions[@]}"; then
        refuse_broken_mirror
        command -v micromamba >/dev/null ||
            die "cannot download $FAILURE: set KUP_LAB_KUBERNETES_URL to a mirror, or install micromamba"
        say "cannot download $FAILURE: using conda-forge's builds"
        conda_directory "${versions[@]}"
    fi
    echo "$KUBERNETES"
}

begin_download() {
    DOWNLOADS=$LAB_CACHE/downloads
    mkdir -p "$DOWNLOADS"
    exec 9>"$DOWNLOADS/lock"
    flock -n 9 || { say "waiting for another download"; flock 9; }
    command -v curl >/dev/null || ensure_packages curl
}

refuse_broken_mirror() {
    [[ ! $HAS_MIRROR ]] ||
        die "cannot download $FAILURE; the mirrors are KUP_LAB_KUBERNETES_URL, KUP_LAB_ETCD_URL and KUP_LAB_COREDNS_URL"
}

# download_newest MINORS: sets KUBERNETES, or FAILURE.
download_newest() {
    local versions
    read_url "$KUBERNETES_URL/release/stable.txt" '^v(1\.[0-9]+\.[0-9]+)$' || return
    versions=("$TEXT")
    while ((${#versions[@]} < $1)); do
        read_url "$KUBERNETES_URL/release/stable-1.$(($(minor "${versions[0]}") - 1)).txt" '^v(1\.[0-9]+\.[0-9]+)$' || return
        versions=("$TEXT" "${versions[@]}")
    done
    download_versions "$DOWNLOADS/${versions[0]}-${versions[-1]}" "${versions[@]}"
}

# download_versions DIRECTORY VERSION...: sets KUBERNETES, or FAILURE.
download_versions() {
    local version
    KUBERNETES=$1
    shift
    [[ ! -e $KUBERNETES/.complete ]] || return 0
    require_space "$FIRST_LAB_GB"
    for version in "$@"; do
        say "downloading Kubernetes $version"
        download_version "$version" || return
    done
    touch "$KUBERNETES/.complete"
}

download_version() {
    local url=$KUBERNETES_URL/release/v$1/bin/linux/amd64 program images image tag archive
    for program in "${PACKAGES[@]}" "${COMPONENTS[@]}"; do
        [[ ! -e $KUBERNETES/v$1/$program ]] || continue
        read_url "$url/$program.sha256" '^([0-9a-f]{64})' || return
        fetch "$url/$program" "$TEXT" "$KUBERNETES/v$1/$program" || return
    done
    images=$(image_names "$1") || die "kubeadm $1 does not run on this machine: $KUBERNETES/v$1/kubeadm"
    for image in $images; do
        tag=${image##*:}
        case $image in
        */etcd:*)
            tag=v${tag%-*}
            archive=etcd-$tag-linux-amd64.tar.gz
            fetch_archive "$ETCD_URL/$tag/$archive" "$ETCD_URL/$tag/SHA256SUMS" 1 || return
            ;;
        */coredns:*)
            archive=coredns_${tag#v}_linux_amd64.tgz
            fetch_archive "$COREDNS_URL/v${tag#v}/$archive"{,.sha256} 0 || return
            ;;
        esac
    done
}

# read_url URL PATTERN: sets TEXT to the first group of the pattern in a small file.
read_url() {
    local text
    text=$(curl --fail --silent --show-error --location --connect-timeout 5 --max-time 15 "$1" 2>&1 | tr -d '\0') ||
        { FAILURE="$1 (${text#curl: (*) })"; return 1; }
    [[ $text =~ $2 ]] || { FAILURE="$1 (unexpected content)"; return 1; }
    TEXT=${BASH_REMATCH[1]}
}

# fetch URL CHECKSUM FILE
fetch() {
    local error actual
    mkdir -p "$(dirname "$3")"
    error=$(curl --fail --silent --show-error --location --connect-timeout 5 --speed-time 30 --speed-limit 1000 \
        --output "$3.part" "$1" 2>&1) || { FAILURE="$1 (${error#curl: (*) })"; return 1; }
    actual=$(sha256sum "$3.part" | cut -d' ' -f1)
    if [[ $actual != "$2" ]]; then
        rm -f "$3.part"
        die "$1 has the checksum $actual instead of $2: it was not used; try again, or use another mirror"
    fi
    chmod 755 "$3.part"
    mv "$3.part" "$3"
}

# fetch_archive URL CHECKSUMS LEVELS: downloads and unpacks a release, without this number of leading directories.
fetch_archive() {
    local name=${1##*/} directory
    directory=$KUBERNETES/${name%.t*gz}
    [[ ! -d $directory ]] || return 0
    read_url "$2" "([0-9a-f]{64}) [ *]?([^ ]*/)?$name" || return
    fetch "$1" "$TEXT" "$KUBERNETES/$name" || return
    rm -rf "$directory.part"
    mkdir "$directory.part"
    quietly tar -xzf "$KUBERNETES/$name" -C "$directory.part" --no-same-owner --strip-components "$3"
    mv "$directory.part" "$directory"
    rm "$KUBERNETES/$name"
}

# Removes downloads up to an earlier version, and what was built from them, unless a lab uses them.
remove_downloads() {
    local directory name
    for directory in "$DOWNLOADS"/*-*/; do
        name=$(basename "$directory")
        [[ ${name#*-} != "${KUBERNETES##*-}" ]] || continue
        grep -qsF -e "$DOWNLOADS/$name" -e "/versions/$name/" "$LAB_CACHE"/labs/*/{kubernetes,base} ||
            rm -rf "$directory" "$LAB_CACHE/versions/$name"
    done
}
