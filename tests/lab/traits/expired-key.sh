# shellcheck shell=bash
# The key of the repositories was extended, and the copy that the hosts have has expired.

after_init() {
    local host
    for host in $(lab_hosts); do
        host_ssh "$host" "cat >$KEYRING" <"$STORE/repository/expired-key.gpg"
    done
}
