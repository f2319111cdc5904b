# shellcheck shell=bash
# Signed apt repositories with packages of kubeadm, kubelet and kubectl, one for each minor version and
# with the paths of pkgs.k8s.io.

# Path of the repositories' key on the hosts.
# shellcheck disable=SC2034 # used by the other parts
KEYRING=/etc/apt/keyrings/kubernetes-apt-keyring.gpg

# Path of the repository for a version, below $STORE/repository and $MIRROR_URL.
repository_of() { printf 'core:/stable:/v%s/deb' "${1%.*}"; }

ensure_repository() {
    local repository=$STORE/repository version package directory
    local made
    made=$(fingerprint "$LAB_HOME"/root/{bin,kubelet} "$LAB_HOME"/lib/{common,versions,repository}.sh)$(versions_fingerprint)
    [[ $(cat "$repository/.made" 2>/dev/null) == "$made" ]] && return
    say "building the .deb packages"
    rm -rf "$repository" "$repository.tmp"
    for version in "${VERSIONS[@]}"; do
        directory=$repository.tmp/$(repository_of "$version")
        mkdir -p "$directory"
        for package in "${PACKAGES[@]}"; do
            pack "$package" "$version" "$directory"
        done
        pack_dependencies "$directory"
        (cd "$directory" && apt-ftparchive packages . >Packages && gzip -kf Packages)
    done
    quietly sign_with_extended_key "$repository.tmp" sign_repository
    echo "$made" >"$repository.tmp/.made"
    mv "$repository.tmp" "$repository"
}

# sign_with_extended_key DIRECTORY FUNCTION: calls the function with the directory, each version, and a command of gpg. As
# on pkgs.k8s.io, the key was extended only for the newest version, and has expired for the others. Writes its first copy
# to expired-key.gpg, and both to key.gpg.
sign_with_extended_key() (
    local version fingerprint gpg=(gpg --quiet --batch)
    GNUPGHOME=$(mktemp -d)
    export GNUPGHOME
    trap 'gpgconf --kill gpg-agent; rm -rf "$GNUPGHOME"' EXIT

    "${gpg[@]}" --passphrase '' --faked-system-time 20240101T000000 --quick-generate-key lab@example.com ed25519 sign 1y
    "${gpg[@]}" --export >"$1/expired-key.gpg"
    for version in "${VERSIONS[@]:0:${#VERSIONS[@]}-1}"; do
        "$2" "$1" "$version" "${gpg[@]}" --faked-system-time 20240601T000000
    done

    fingerprint=$("${gpg[@]}" --with-colons --list-keys | awk -F: '/^fpr/ { print $10 }')
    "${gpg[@]}" --quick-set-expire "$fingerprint" 10y
    "${gpg[@]}" --export | cat - "$1/expired-key.gpg" >"$1/key.gpg"
    "$2" "$1" "${VERSIONS[-1]}" "${gpg[@]}"
)

# sign_repository DIRECTORY VERSION GPG...
sign_repository() {
    local directory
    directory=$1/$(repository_of "$2")
    apt-ftparchive release "$directory" | "${@:3}" --clearsign >"$1/InRelease"
    mv "$1/InRelease" "$directory/"
    "${@:3}" --armor --export >"$directory/Release.key"
}

pack() {
    local package=$1 version=$2 repository=$3 tree units=lib depends=''
    tree=$(mktemp -d)
    install -D "$(kubernetes_binaries "$version")/$package" "$tree/usr/bin/$package"
    has_old_packages "$version" || units=usr/lib
    case $package in
    kubelet) depends='iptables (>= 1.4.21), kubernetes-cni (>= 1.2.0), mount, util-linux' ;;
    kubeadm) (($(minor "$version") >= 32)) || depends='cri-tools (>= 1.30.0)' ;;
    esac
    if [[ $package == kubelet ]]; then
        install -D -m 644 "$LAB_HOME/root/kubelet/kubelet.service" "$tree/$units/systemd/system/kubelet.service"
    fi
    if ! has_old_packages "$version" && [[ $package == kubelet ]]; then
        echo KUBELET_EXTRA_ARGS= | install -D -m 644 /dev/stdin "$tree/etc/default/kubelet"
        echo /etc/default/kubelet | install -D -m 644 /dev/stdin "$tree/DEBIAN/conffiles"
    fi
    # Since the packages of pkgs.k8s.io, the drop-in belongs to kubeadm, and is not a configuration file.
    if ! has_old_packages "$version" && [[ $package == kubeadm ]]; then
        install -D -m 644 "$LAB_HOME/root/kubelet/10-kubeadm.conf" \
            "$tree/usr/lib/systemd/system/kubelet.service.d/10-kubeadm.conf"
    elif has_old_packages "$version" && [[ $package == kubelet ]]; then
        install -D -m 644 "$LAB_HOME/root/kubelet/10-kubeadm.conf" \
            "$tree/etc/systemd/system/kubelet.service.d/10-kubeadm.conf"
        mkdir -p "$tree/DEBIAN"
        echo /etc/systemd/system/kubelet.service.d/10-kubeadm.conf >"$tree/DEBIAN/conffiles"
    fi
    build_package "$tree" "$package" "$(package_version "$version")" "$repository" "$depends"
}

# Packages that those of pkgs.k8s.io depend on, and that each of its repositories has. The network plugins
# themselves come from Debian.
pack_dependencies() {
    local tree
    tree=$(mktemp -d)
    build_package "$tree" kubernetes-cni 1.6.0-1.1 "$1" ''
    tree=$(mktemp -d)
    install -D -m 755 "$LAB_HOME/root/bin/crictl" "$tree/usr/bin/crictl"
    build_package "$tree" cri-tools 1.33.0-1.1 "$1" ''
}

# build_package TREE NAME VERSION REPOSITORY DEPENDS: builds a package of the files in TREE.
build_package() {
    mkdir -p "$1/DEBIAN"
    cat >"$1/DEBIAN/control" <<CONTROL
Package: $2
Version: $3
Architecture: amd64
Maintainer: lab <root@localhost>
Section: admin
Priority: optional${5:+
Depends: $5}
Description: $2 ${3%-*}
CONTROL
    quietly dpkg-deb --root-owner-group -Znone -b "$1" "$4/${2}_${3}_amd64.deb"
    rm -rf "$1"
}
