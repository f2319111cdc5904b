# shellcheck shell=bash
# containerd and runc are in /usr/local/bin without their packages, as with Kubespray.

before_init() {
    local host
    publish_archives
    for host in $(lab_hosts); do
        # The released runc is static. The lab's build needs a later libseccomp.
        host_ssh "$host" 'cat >/usr/local/lib/libseccomp.so.2 && ldconfig' <"$LAB_CACHE/archives/libseccomp.so.2"
        on "$host" <<'HOST'
systemctl disable --now containerd 2>&1
cp /usr/bin/{containerd,containerd-shim-runc-v2,ctr} /usr/sbin/runc /usr/local/bin
cp /etc/containerd/config.toml /root/containerd.toml
sed 's|/usr/bin/containerd|/usr/local/bin/containerd|' /lib/systemd/system/containerd.service >/root/containerd.service
dpkg --remove --force-depends containerd runc 2>&1
rm -f /etc/systemd/system/containerd.service
mv /root/containerd.service /etc/systemd/system
mv /root/containerd.toml /etc/containerd/config.toml
systemctl daemon-reload
systemctl enable --now containerd 2>&1
HOST
    done
}
