# shellcheck shell=bash
# Kubernetes and CoreDNS as conda-forge builds them, with etcd from Debian, for machines that reach no released programs.

CONDA_COREDNS=1.8.4
# For Kubernetes up to 1.21.
CONDA_ETCD=3.4.13
# The first suite with etcd 3.5. Its programs also run on bookworm.
ETCD_SUITE=trixie

# conda_directory VERSION...: sets KUBERNETES to a directory with these versions.
conda_directory() {
    local versions=("$@") programs=$LAB_CACHE/conda version image tag
    KUBERNETES=$programs/${versions[0]}-${versions[-1]}
    [[ ! -e $KUBERNETES/.complete ]] || return 0
    require_space "$FIRST_LAB_GB"
    rm -rf "$KUBERNETES"
    mkdir -p "$KUBERNETES"
    conda_etcd "$programs/etcd"
    conda_coredns "$programs/coredns"
    for version in "${versions[@]}"; do
        conda_install "$programs/v$version" kubernetes-{server,node,client}"=$version"
        ln -s "../v$version/bin" "$KUBERNETES/v$version"
        # One etcd and one CoreDNS serve under each tag that a kubeadm asks for.
        for image in $(image_names "$version"); do
            tag=${image##*:}
            case $image in
            */etcd:3.4.*)
                conda_install "$programs/etcd-$CONDA_ETCD" "etcd=$CONDA_ETCD"
                ln -sfn "../etcd-$CONDA_ETCD/bin" "$KUBERNETES/etcd-v${tag%-*}"
                ;;
            */etcd:3.5.*) ln -sfn ../etcd/usr/bin "$KUBERNETES/etcd-v${tag%-*}" ;;
            */etcd:*) wrap_etcd "$programs/etcd/usr/bin" "$KUBERNETES/etcd-v${tag%-*}" ;;
            */coredns:*) ln -sfn ../coredns/image "$KUBERNETES/coredns_${tag#v}" ;;
            esac
        done
    done
    touch "$KUBERNETES/.complete"
}

# conda_install DIRECTORY PACKAGE...
conda_install() {
    local directory=$1
    shift
    [[ ! -e $directory/.complete ]] || return 0
    say "installing $*"
    rm -rf "$directory"
    quietly micromamba create --yes --no-deps --prefix "$directory" --override-channels --channel conda-forge "$@"
    touch "$directory/.complete"
}

conda_etcd() { [[ -d $1 ]] || unpack_from_suite "$ETCD_SUITE" "$1" etcd-server etcd-client; }

# wrap_etcd FROM TO: no package has etcd 3.6, so 3.5 stands in for it, behind a wrapper for the flags.
wrap_etcd() {
    mkdir -p "$2"
    ln -sf "$1/etcd" "$2/etcd-3.5"
    ln -sf "$1"/{etcdctl,etcdutl} "$2/"
    quietly cc -Os -static -DPROGRAM='"/usr/local/bin/etcd-3.5"' -o "$2/etcd" "$LAB_HOME/image/etcd.c"
}

conda_coredns() {
    conda_install "$1" "coredns=$CONDA_COREDNS"
    ((EUID != 0)) || ensure_packages gcc libc6-dev
    [[ ! -e $1/image/coredns ]] || return 0
    install -D "$1/bin/coredns" "$1/image/coredns-$CONDA_COREDNS"
    quietly cc -Os -static -DPROGRAM="\"/coredns-$CONDA_COREDNS\"" -o "$1/image/coredns" "$LAB_HOME/image/coredns.c"
}
