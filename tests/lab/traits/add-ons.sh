# shellcheck shell=bash
# The hosts have images of Patroni with PostgreSQL, Traefik, Vault and Argo CD, for the manifests in ../add_ons.

PATRONI=4.1.6
POSTGRES=15
CONDA_PROGRAMS=(traefik=3.7.1 vault=1.21.4 argocd-cli=3.1.9)

before_init() {
    local directory host
    directory=$LAB_CACHE/add-ons/$(fingerprint "$LAB_HOME"/{traits/add-ons.sh,add_ons/site.yaml})
    ensure_packages "postgresql-$POSTGRES" python3-pip python3-psycopg2 tzdata redis-server git
    (
        flock 9
        [[ -d $directory ]] || build_images "$directory"
    ) 9>"$LAB_CACHE/add-ons.lock"

    import_images cp1 "$directory/$(archive_name docker.io/library/vault:1)"
    for host in $(workers); do import_images "$host" "$directory"/*.tar; done
}

build_images() {
    # `image` writes to this directory.
    local STORE=$LAB_CACHE/add-ons programs=$LAB_CACHE/conda/add-ons name tree
    conda_install "$programs" "${CONDA_PROGRAMS[@]}"
    say "building the images of the add-ons"
    rm -rf "$STORE"
    mkdir -p "$STORE/images.tmp"

    for name in patroni traefik vault argocd; do
        tree=$STORE/$name
        mkdir -p "$tree"/{bin,etc,tmp}
        chmod 1777 "$tree/tmp"
        printf '%s\n' 'root:x:0:0::/tmp:/bin/sh' 'app:x:999:999::/tmp:/bin/sh' >"$tree/etc/passwd"
        install "$(command -v busybox)" "$tree/bin/"
        chroot "$tree" /bin/busybox --install -s /bin
        "add_$name"
        image "docker.io/library/$name:1" "$tree"
        rm -rf "$tree"
    done
    mv "$STORE/images.tmp" "$1"
}

# add_program FILE: adds a program to the image, in its path.
add_program() {
    install -D -t "$tree/usr/local/bin" "$1"
    copy_libraries "$tree" "$1"
}

add_traefik() { add_program "$programs/bin/traefik"; }
add_vault() { add_program "$programs/bin/vault"; }

add_patroni() {
    local file
    tar -C / -c usr/lib/python3.11 usr/lib/python3/dist-packages/psycopg2 usr/{lib,share}/postgresql/$POSTGRES usr/share/zoneinfo |
        tar -C "$tree" -x
    cp -L --remove-destination /usr/share/postgresql/$POSTGRES/postgresql.conf.sample "$tree/usr/share/postgresql/$POSTGRES/"
    rm -rf "$tree/usr/lib/postgresql/$POSTGRES/lib"/{bitcode,llvmjit*}
    quietly /usr/bin/python3 -m pip install --target "$tree/usr/lib/python3/dist-packages" --upgrade "patroni==$PATRONI"
    install -D /usr/bin/python3.11 "$tree/usr/bin/python3"
    while read -r file; do
        copy_libraries "$tree" "$file" || true
    done < <(find "$tree/usr" -type f \( -name '*.so' -o -path '*/bin/*' \))
}

# It also has Redis, and a repository with the application.
add_argocd() {
    local name work=$STORE/site
    for name in "$programs/bin/argocd" /usr/bin/{redis-server,git}; do add_program "$name"; done
    for name in argocd-{application-controller,repo-server}; do ln -s argocd "$tree/usr/local/bin/$name"; done
    ln -s git "$tree/usr/local/bin/git-upload-pack"

    install -D -t "$work" "$LAB_HOME/add_ons/site.yaml"
    git -C "$work" init --quiet --initial-branch main
    git -C "$work" add .
    git -C "$work" -c user.name=lab -c user.email=lab@lab.example commit --quiet --message 'Add the site'
    git clone --quiet --bare "$work" "$tree/site.git"
}
