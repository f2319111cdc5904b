# shellcheck shell=bash
# Later versions of containerd, runc and etcd, with the names and the checksums of their releases.

ARCHIVES_RUNC=1.4.1

# Creates the archives once, and adds them to the web server.
publish_archives() {
    local directory=$LAB_CACHE/archives
    (
        flock 9
        [[ -d $directory ]] || create_archives "$directory"
    ) 9>"$directory.lock"
    ln -sfn "$directory" "$STORE/mirror/archives"
}

create_archives() {
    local work=$1.work version
    unpack_from_suite sid "$work" containerd etcd-server etcd-client
    conda_install "$work/runc" "runc=$ARCHIVES_RUNC" libseccomp=2.6
    mkdir -p "$work/archives/broken" "$work/broken"
    (
        cd "$work/archives" || exit
        install "$work/runc/bin/runc" runc.amd64
        sha256sum runc.amd64 >runc.sha256sum
        cp -L "$work/runc/lib/libseccomp.so.2" .

        version=$("$work/usr/bin/containerd" --version | grep -oE '[0-9]+\.[0-9]+\.[0-9]+' | head -n 1)
        pack_archive "containerd-$version" "$work/usr/bin" containerd containerd-shim-runc-v2 ctr
        echo "$version" >containerd.version

        version=$("$work/usr/bin/etcd" --version | sed -n 's/etcd Version: //p')
        pack_archive "etcd-v$version" "$work/usr/bin" etcd etcdctl etcdutl
        echo "$version" >etcd.version

        # These pass every check beforehand, and then do not start.
        cd broken || exit
        printf '#!/bin/sh\ncase $* in --version) echo "%s" ;; *dump) ;; *) echo "%s" >&2; exit 1 ;; esac\n' \
            "etcd Version: $version" "this etcd is broken" | install /dev/stdin "$work/broken/etcd"
        pack_archive "etcd-v$version" "$work/broken" etcd

        version=$(cat ../containerd.version)
        sed "s/etcd Version: [0-9.]*/containerd v$version/; s/this etcd/this containerd/" "$work/broken/etcd" |
            install /dev/stdin "$work/broken/containerd"
        pack_archive "containerd-$version" "$work/broken" containerd
    )
    mv "$work/archives" "$1"
    rm -rf "$work"
}

# pack_archive NAME DIRECTORY BINARY...
pack_archive() {
    local file=$1-linux-amd64.tar.gz directory=$2
    shift 2
    tar -C "$directory" --transform 's|^|bin/|' -c "$@" | gzip -1 >"$file"
    sha256sum "$file" | tee "$file.sha256sum" >>SHA256SUMS
}
