# shellcheck shell=bash
# All images come from a cache with another name, in which CoreDNS has kept its longer path.

CACHE=images.example:8082/cache

after_init() {
    local host version images=''
    for version in "${VERSIONS[@]}"; do images+=" $(image_names "$version" | xargs)"; done
    for host in $(lab_hosts); do
        on "$host" <<HOST
for image in $images; do ctr -n k8s.io images tag --force "\$image" "$CACHE/\${image#*/}"; done
find /etc/kubernetes -path '*/manifests/*.yaml' | xargs -r sed -i 's|image: registry.k8s.io/|image: $CACHE/|'
HOST
    done
    on cp1 <<HOST
kubectl -n kube-system get configmap/kubeadm-config daemonset/kube-proxy deployment/coredns -o yaml |
    sed -e 's|registry.k8s.io|$CACHE|; s|dns: {}|dns: {imageRepository: $CACHE/coredns}|' | kubectl replace -f -
HOST
}
