# shellcheck shell=bash
# The images of later versions are only in a registry on cp1. containerd has it as a mirror, and knows its password.
# It removes the crictl of older versions, because the lab's cannot pull.

# The password is labpass.
# shellcheck disable=SC2016 # a hash
ACCOUNT='lab:$2b$04$/7iSgA2YUFWldKigemc/yem7s18PjygBb.Ai6m2K/pmtBs1BnG.nK'

before_init() {
    local host version image images='' registry plugin=io.containerd.grpc.v1.cri
    ! has_trait containerd-2 || plugin=io.containerd.cri.v1.images
    registry=$(host_address cp1):5000
    for version in "${VERSIONS[@]:1}"; do images+=" $(image_names "$version" | grep -e "v$version$" -e "$ETCD_PATCH" | xargs)"; done
    ensure_packages docker-registry
    host_ssh cp1 'install -m 755 /dev/stdin /usr/local/bin/registry' <"$(command -v docker-registry)"
    on cp1 <<HOST
echo '$ACCOUNT' >/etc/registry.htpasswd
cat >/etc/registry.yml <<CONFIG
version: 0.1
log: {level: error, accesslog: {disabled: true}}
storage: {filesystem: {rootdirectory: /var/lib/registry}}
http: {addr: ":5000"}
auth: {htpasswd: {realm: lab, path: /etc/registry.htpasswd}}
CONFIG
printf '%s\n' '[Service]' 'ExecStart=/usr/local/bin/registry serve /etc/registry.yml' '[Install]' 'WantedBy=multi-user.target' \
    >/etc/systemd/system/registry.service
systemctl enable --quiet --now registry
timeout 30 bash -c 'until (: </dev/tcp/127.0.0.1/5000) 2>/dev/null; do sleep 0.2; done'
for image in $images; do
    ctr -n k8s.io images push --plain-http --user lab:labpass "$registry/\${image#*/}" "\$image"
done
HOST
    image=${images##* }
    for host in $(lab_hosts); do
        on "$host" <<HOST
rm -f /usr/bin/crictl
for image in $images; do
    digest=\$(ctr -n k8s.io images ls "name==\$image" | awk 'NR == 2 { print \$3 }')
    ctr -n k8s.io images ls | awk -v digest="\$digest" '\$3 == digest { print \$1 }' | xargs ctr -n k8s.io images rm --sync
done
printf '%s\n' 'server = "http://$registry"' '[host."http://$registry"]' |
    install -D -m 644 /dev/stdin "/etc/containerd/certs.d/${image%%/*}/hosts.toml"
cat >>/etc/containerd/config.toml <<CONFIG

[plugins."$plugin".registry]
  config_path = "/etc/containerd/certs.d"
[plugins."$plugin".registry.configs."$registry".auth]
  username = "lab"
  password = "labpass"
CONFIG
systemctl restart containerd
HOST
    done
}
