# shellcheck shell=bash
# shellcheck disable=SC2034 # used by the other parts
# The versions of Kubernetes in a lab: those of a directory with their programs.

COMPONENTS=(kube-apiserver kube-controller-manager kube-scheduler kube-proxy)

# choose_versions DIRECTORY FROM TO: sets
#   KUBERNETES  the directory with programs
#   VERSIONS    all versions that the lab offers, the oldest first: new clusters have that one
#   STORE       the directory for everything that is built from them
choose_versions() {
    local from=$2 to=$3 version found=()
    KUBERNETES=$(realpath -e "$1") || die "cannot find the directory $1"
    for version in $(find -L "$KUBERNETES" -mindepth 1 -maxdepth 1 -name 'v1.*' -printf '%f\n' | sed 's/^v//' | sort -V); do
        [[ $version =~ ^1\.[0-9]+\.[0-9]+$ ]] || continue
        [[ ! $from ]] || in_order "$from" "$version" || continue
        [[ ! $to ]] || in_order "$version" "$to" || continue
        found+=("$version")
    done
    ((${#found[@]})) || die "$KUBERNETES has no version${from:+ from $from}${to:+ to $to}, such as $KUBERNETES/v1.34.9"
    [[ ! $from || ${found[0]} == "$from" ]] || die "$KUBERNETES has no v$from"
    [[ ! $to || ${found[-1]} == "$to" ]] || die "$KUBERNETES has no v$to"
    VERSIONS=("${found[@]}")
    STORE=$LAB_CACHE/versions/${VERSIONS[0]}-${VERSIONS[-1]}
}

in_order() { printf '%s\n' "$@" | sort -V -C; }
minor() { cut -d. -f2 <<<"$1"; }

# Since 1.24, packages come from pkgs.k8s.io, with other version numbers and paths.
has_old_packages() { (($(minor "$1") < 24)); }
package_version() { if has_old_packages "$1"; then echo "$1-00"; else echo "$1-1.1"; fi; }

# Path of the directory with the programs of a version.
kubernetes_binaries() { dirname "$(find -L "$KUBERNETES/v$1" -type f -name kubeadm | head -n 1)"; }

# Prints a hash of what the chosen versions are built from.
versions_fingerprint() {
    {
        echo "${VERSIONS[*]}"
        find -L "$KUBERNETES" -type f -printf '%P %s %T@\n' | sort
    } | sha256sum | cut -c1-12
}

# Checks that the directory has all programs.
check_programs() {
    local version program directory
    for version in "${VERSIONS[@]}"; do
        directory=$(kubernetes_binaries "$version")
        for program in "${PACKAGES[@]}" "${COMPONENTS[@]}"; do
            [[ -x $directory/$program ]] || die "$KUBERNETES/v$version has no program $program"
        done
    done
}
