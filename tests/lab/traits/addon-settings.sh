# shellcheck shell=bash
# Edits in the ConfigMaps of CoreDNS and kube-proxy. kubeadm cannot migrate the plugin grpc.

after_init() {
    on cp1 <<'HOST'
kubectl -n kube-system get configmap coredns -o yaml |
    sed -e 's/^    \.:53 {$/    corp.example:53 {\n        grpc . 127.0.0.1:9005\n    }\n&/' \
        -e 's/^\( *\)ready$/&\n\1hosts {\n\1   192.0.2.7 files.example\n\1   fallthrough\n\1}/' | kubectl replace -f -
kubectl -n kube-system get configmap kube-proxy -o yaml |
    sed -e 's/metricsBindAddress: .*/metricsBindAddress: 0.0.0.0:10249/; s/strictARP: false/strictARP: true/' \
        -e 's|^\( *\)server: https://.*|\1server: https://cp1:6443|' | kubectl replace -f -
HOST
}
