# shellcheck shell=bash
# Saved clusters, which only have to boot. A template is a new cluster, for all labs of its kind on the same addresses.
# Other states belong to their lab.

template() {
    printf '%s/templates/%s-%s%s%s' "$STORE" "$(lab_subnet)" "$(lab_hosts | tr '\n' '-')" \
        "$(! has_programs || echo programs-)$(lab_traits | tr '\n' -)" \
        "$(fingerprint "$LAB_HOME"/{lib,root,image,traits})-$(versions_fingerprint)"
}

template_there() { [[ ! $SYSTEM && -d $1/hosts && -d $(cat "$1/base" 2>/dev/null) ]]; }

# copy_cluster FROM TO: copies the files of a cluster whose hosts are stopped.
copy_cluster() {
    local host
    for host in $(lab_hosts); do
        mkdir -p "$2/hosts/$host"
        cp -a --reflink=auto "$1/hosts/$host/upper" "$2/hosts/$host/"
        cp -al "$1/hosts/$host/snapshots" "$2/hosts/$host/"
    done
    cp -a "$1"/{base,id_ed25519,id_ed25519.pub,kubeconfig} "$2/"
}

# save [STATE]: keeps the cluster with its backups and its shared directory, or a new cluster as the template.
# shellcheck disable=SC2120 # given by commands.sh
save() {
    [[ ! $SYSTEM ]] || die "cannot save a host with a kernel of its own"
    if (($#)); then
        save_as "$LAB/saved/$1" backups shared
    elif ! template_there "$(template)"; then
        [[ -e $LAB/clean ]] || die "cannot save a template: the cluster has been used; lab reset creates one"
        save_as "$(template)"
        template >"$LAB/template"
    fi
}

# save_as DIRECTORY [NAME...]: copies the hosts, which restart for that, and these directories of the lab.
save_as() {
    local to=$1 name since
    shift
    say "saving the cluster"
    stop_all
    rm -rf "$to" "$to.tmp"
    copy_cluster "$LAB" "$to.tmp"
    for name in "$@"; do
        [[ ! -e $LAB/$name ]] || cp -a "$LAB/$name" "$to.tmp/"
    done
    mv "$to.tmp" "$to"

    since=$(now)
    start_all
    await_cluster "$since"
}

# reset [STATE]: without a template, creates the cluster anew and keeps it as one, because most clusters are used only once.
reset() {
    local from
    rm -f "$LAB/clean"
    if (($#)); then
        [[ -d $LAB/saved/$1 ]] || die "this lab has no state '$1'; lab save $1 creates it"
        restore "$LAB/saved/$1"
        return
    fi

    from=$(cat "$LAB/template" 2>/dev/null || template)
    if template_there "$from"; then
        restore_template "$from"
        touch "$LAB/clean"
    else
        create
        touch "$LAB/clean"
        [[ $SYSTEM ]] || save
    fi
}

restore_template() {
    restore "$1"
    echo "$1" >"$LAB/template"
}

# restore DIRECTORY: replaces the lab with a copy of a template or a saved state.
restore() {
    local name since
    remove_hosts
    copy_cluster "$1" "$LAB"
    for name in backups shared; do
        [[ ! -e $1/$name ]] || cp -a "$1/$name" "$LAB/"
    done

    since=$(now)
    start_all
    await_cluster "$since"
    write_access
}
