# shellcheck shell=bash
# File modes of the CIS benchmark, umask 027, and a directory with drop-ins for the kubelet.

after_init() {
    local host
    for host in $(lab_hosts); do
        on "$host" <<'HOST'
find /etc/kubernetes -type f -exec chmod 600 {} +
chmod 600 /var/lib/kubelet/config.yaml
echo 'session optional pam_umask.so umask=027' >>/etc/pam.d/common-session
mkdir -m 700 /var/lib/kubelet/conf.d
(umask 077; printf '%s\n' 'apiVersion: kubelet.config.k8s.io/v1beta1' 'kind: KubeletConfiguration' 'podPidsLimit: 4096' \
    >/var/lib/kubelet/conf.d/10-hardened.conf)
printf '%s\n' '[Service]' 'ExecStart=' \
    'ExecStart=/usr/bin/kubelet $KUBELET_KUBECONFIG_ARGS $KUBELET_CONFIG_ARGS $KUBELET_KUBEADM_ARGS $KUBELET_EXTRA_ARGS --config-dir=/var/lib/kubelet/conf.d' |
    install -D -m 600 /dev/stdin /etc/systemd/system/kubelet.service.d/20-hardened.conf
HOST
    done
}
