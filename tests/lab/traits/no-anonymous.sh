# shellcheck shell=bash
# The API server refuses anonymous requests, so its probes send a token.

after_init() {
    local host
    for host in $(control_planes); do
        on "$host" <<'HOST'
echo 'token-of-probes,probes,probes' | install -m 600 /dev/stdin /etc/kubernetes/pki/tokens.csv
sed -i -e '/^    - kube-apiserver$/a\    - --anonymous-auth=false\n    - --token-auth-file=/etc/kubernetes/pki/tokens.csv' \
    -e '/^      httpGet:$/a\        httpHeaders: [{name: Authorization, value: Bearer token-of-probes}]' \
    /etc/kubernetes/manifests/kube-apiserver.yaml
HOST
    done
}
