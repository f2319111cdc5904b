# shellcheck shell=bash
# Keeps each new cluster as a template. The next cluster of the same size on the same addresses is a
# copy of it that only has to boot.

template() {
    printf '%s/templates/%s-%s%s%s' "$STORE" "$(lab_index)" "$(lab_hosts | tr '\n' '-')" \
        "$(has_programs && echo programs- || true)$(lab_traits | tr '\n' -)" \
        "$(fingerprint "$LAB_HOME"/{lib,root,image,traits})-$(versions_fingerprint)"
}

template_there() { [[ -d $1/hosts && -d $(cat "$1/base" 2>/dev/null) ]]; }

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

save() {
    local to since
    to=$(template)
    say "saving the new cluster as a template"
    stop_all
    rm -rf "$to" "$to.tmp"
    copy_cluster "$LAB" "$to.tmp"
    mv "$to.tmp" "$to"
    echo "$to" >"$LAB/template"
    since=$(now)
    start_all
    await_cluster "$since"
}

# restore TEMPLATE: replaces the lab with a copy of the template.
restore() {
    local since
    remove_hosts
    copy_cluster "$1" "$LAB"
    echo "$1" >"$LAB/template"
    since=$(now)
    start_all
    await_cluster "$since"
    write_access
}
