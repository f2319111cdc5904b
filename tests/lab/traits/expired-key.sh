# shellcheck shell=bash
# The repositories are signed. Their key was extended, and the copy that the hosts have has expired.

after_init() {
    local host version directory keyring=/etc/apt/keyrings/kubernetes.gpg gpg=(gpg --quiet --batch --passphrase '')
    GNUPGHOME=$(mktemp -d)
    export GNUPGHOME
    trap 'gpgconf --kill gpg-agent; rm -rf "$GNUPGHOME"' EXIT
    quietly "${gpg[@]}" --faked-system-time 20240101T000000 --quick-generate-key lab@example.com ed25519 sign 1y
    "${gpg[@]}" --export >"$GNUPGHOME/expired"
    quietly "${gpg[@]}" --quick-set-expire "$("${gpg[@]}" --with-colons --list-keys | awk -F: '/^fpr/ { print $10 }')" 2y
    for host in $(lab_hosts); do
        "${gpg[@]}" --export | host_ssh "$host" "install -D -m 644 /dev/stdin $keyring"
        for version in "${VERSIONS[@]}"; do
            directory=repository/$(repository_of "$version")
            apt-ftparchive release "$STORE/$directory" | "${gpg[@]}" --clearsign | host_ssh "$host" "cat >/srv/$directory/InRelease"
            "${gpg[@]}" --armor --export | host_ssh "$host" "cat >/srv/$directory/Release.key"
        done
        host_ssh "$host" "sed -i 's|trusted=yes|signed-by=$keyring|' /etc/apt/sources.list.d/kubernetes.list"
        # The lists are from the time when the key was valid.
        quietly host_ssh "$host" apt-get update
        host_ssh "$host" "cat >$keyring" <"$GNUPGHOME/expired"
    done
}
