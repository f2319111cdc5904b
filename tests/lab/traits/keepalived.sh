# shellcheck shell=bash
# The cluster's endpoint is an address that keepalived moves to a control plane node whose API server is ready.

before_init() {
    local host
    for host in $(control_planes); do
        on "$host" <<HOST
cat >/etc/keepalived/keepalived.conf <<CONFIG
vrrp_script api {
    script "/usr/bin/kubectl --kubeconfig /etc/kubernetes/admin.conf --server https://$(host_address "$host"):6443 --request-timeout 2s get --raw /readyz"
    user root
    interval 3
    weight 50
}
vrrp_instance api {
    interface host0
    virtual_router_id 51
    priority $((120 - $(host_number "$host")))
    virtual_ipaddress {
        $(moving_address)
    }
    track_script {
        api
    }
}
CONFIG
systemctl enable --quiet --now keepalived
HOST
    done
}
