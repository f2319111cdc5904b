# shellcheck shell=bash
# Container images as docker-archive files with one layer; the lab has no registry.

APP_IMAGE=docker.io/library/app:1
ETCD_PATCH=registry.k8s.io/etcd:3.6.11-0
PROXY_TOOLS=(/usr/sbin/{iptables,ip6tables}{,-save,-restore} /usr/sbin/conntrack)

archive_name() { printf '%s.tar' "$(tr -c 'a-zA-Z0-9.\n' - <<<"$1")"; }

# image NAME TREE: creates the archive of an image with the root TREE.
image() {
    local name=$1 tree=$2 work layer entrypoint=''
    [[ -e $tree/pause ]] && entrypoint='"Entrypoint":["/pause"],'
    [[ -e $tree/coredns ]] && entrypoint='"Entrypoint":["/coredns"],'
    work=$(mktemp -d)
    tar -C "$tree" --owner=0 --group=0 --mtime=@0 --sort=name -cf "$work/layer.tar" .
    layer=$(sha256sum "$work/layer.tar" | cut -d' ' -f1)
    printf '{"architecture":"amd64","os":"linux","config":{%s"Env":["PATH=/usr/local/bin:/bin"]},"rootfs":{"type":"layers","diff_ids":["sha256:%s"]}}' \
        "$entrypoint" "$layer" >"$work/config.json"
    printf '[{"Config":"config.json","RepoTags":["%s"],"Layers":["layer.tar"]}]' "$name" >"$work/manifest.json"
    tar -C "$work" -cf "$STORE/images.tmp/$(archive_name "$name")" \
        manifest.json config.json layer.tar
    rm -rf "$work"
}

# copy_libraries TREE FILE: copies the shared libraries that FILE needs, and its loader, which ldd omits if there are none.
copy_libraries() {
    local library
    while read -r library; do
        [[ -e $1$library ]] || install -D "$library" "$1$library"
    done < <(
        { ldd "$2"; readelf --program-headers "$2" | sed -n 's/.*interpreter: \(.*\)]/\1/p'; } 2>/dev/null | grep -oE '/[^ ]+'
    )
}

# image_of NAME PROGRAM...: creates an image with programs in /usr/local/bin and their libraries.
image_of() {
    local name=$1 tree program library
    shift
    tree=$(mktemp -d)
    chmod 755 "$tree"
    mkdir -p "$tree/tmp" "$tree/bin"
    for program in "$@"; do
        install -D "$program" "$tree/usr/local/bin/$(basename "$program")"
        copy_libraries "$tree" "$program"
    done
    if [[ -e $tree/usr/local/bin/iptables ]]; then
        # iptables loads its matches and targets at run time.
        while read -r library; do
            install -D "$library" "$tree$library"
            copy_libraries "$tree" "$library"
        done < <(dpkg -L libxtables12 iptables | grep '/xtables/.*\.so$')
    fi
    if [[ -x $tree/usr/local/bin/busybox ]]; then
        local applet
        for applet in sh httpd sleep wget cat ls; do ln -s /usr/local/bin/busybox "$tree/bin/$applet"; done
        mkdir -p "$tree/www" && echo ok >"$tree/www/index.html"
    fi
    image "$name" "$tree"
    rm -rf "$tree"
}

# Prints the images that a version of Kubernetes uses. For 1.37, they include the patch of etcd that it needs first.
image_names() {
    "$(kubernetes_binaries "$1")/kubeadm" config images list --kubernetes-version "v$1" 2>/dev/null || return
    (($(minor "$1") != 37)) || echo "$ETCD_PATCH"
}

ensure_images() {
    local made version name
    made=$(fingerprint "$LAB_HOME/image" "$LAB_HOME"/lib/{common,versions,images}.sh)$(versions_fingerprint)
    [[ $(cat "$STORE/images/.made" 2>/dev/null) == "$made" ]] && return
    say "building the container images"
    rm -rf "$STORE/images.tmp"
    mkdir -p "$STORE/images.tmp/pause"
    cc -Os -static -o "$STORE/images.tmp/pause/pause" "$LAB_HOME/image/pause.c"
    for version in "${VERSIONS[@]}"; do
        for name in $(image_names "$version"); do
            kubernetes_image "$name" "$version"
        done
    done
    image docker.io/library/pause:1 "$STORE/images.tmp/pause"
    rm -rf "$STORE/images.tmp/pause"
    image_of "$APP_IMAGE" "$(command -v busybox)"
    echo "$made" >"$STORE/images.tmp/.made"
    rm -rf "$STORE/images"
    mv "$STORE/images.tmp" "$STORE/images"
}

# kubernetes_image NAME VERSION: creates an image of Kubernetes, or copies its archive.
kubernetes_image() {
    local name=$1 binaries archive component=${1##*/} tag=${1##*:}
    [[ ! -e $STORE/images.tmp/$(archive_name "$name") ]] || return 0
    binaries=$(kubernetes_binaries "$2")
    component=${component%%:*}
    for archive in "$KUBERNETES"/images/*.tar; do
        if [[ -e $archive ]] && tar -xOf "$archive" manifest.json | grep -qF "\"$name\""; then
            cp "$archive" "$STORE/images.tmp/$(archive_name "$name")"
            return
        fi
    done
    case $component in
    kube-proxy) image_of "$name" "$binaries/kube-proxy" "${PROXY_TOOLS[@]}" ;;
    kube-*) image_of "$name" "$binaries/$component" ;;
    pause) image "$name" "$STORE/images.tmp/pause" ;;
    etcd) etcd_image "$name" "${tag%-*}" ;;
    coredns) dns_image "$name" "${tag#v}" ;;
    *) die "unknown image $name: put its archive into $KUBERNETES/images" ;;
    esac
}

etcd_image() {
    local directory name programs=()
    directory=$(released etcd "$2")
    # As the published images: no shell. etcdutl is new in 3.5, and a wrapper also needs the etcd that it starts.
    for name in etcd etcdctl etcdutl etcd-3.5; do
        [[ ! -e $directory/$name ]] || programs+=("$directory/$name")
    done
    image_of "$1" "${programs[@]}"
}

dns_image() {
    local tree=$STORE/images.tmp/dns
    install -D -t "$tree" "$(released coredns "$2")"/coredns*
    image "$1" "$tree"
    rm -rf "$tree"
}

# released NAME VERSION: prints the directory of an unpacked release, such as etcd-v3.6.5-linux-amd64.
released() {
    local directory
    for directory in "$KUBERNETES/$1"[-_]{,v}"$2"{,[-_]*}; do
        [[ ! -x $directory/$1 ]] || { echo "$directory"; return; }
    done
    die "$KUBERNETES has neither $1-$2/$1 nor an archive of its image in images/"
}
