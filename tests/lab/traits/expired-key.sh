# shellcheck shell=bash
# The copy of the repositories' key that the hosts have has expired. Only the newest repository has the extended one.

after_init() {
    local host
    for host in $(lab_hosts); do
        host_ssh "$host" "cat >$KEYRING" <"$STORE/repository/expired-key.gpg"
    done
}
