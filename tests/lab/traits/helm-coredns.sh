# shellcheck shell=bash
# CoreDNS has the labels and the selector of a release of Helm.

after_init() {
    on cp1 <<'HOST'
labels='"app.kubernetes.io/instance": "coredns"'
kubectl -n kube-system patch deployment coredns --dry-run=client -o yaml --type=merge -p '{
    "metadata": {"uid": null, "resourceVersion": null, "annotations": {"meta.helm.sh/release-name": "coredns"}},
    "spec": {"selector": {"matchLabels": {'"$labels"'}}, "template": {"metadata": {"labels": {'"$labels"'}}}}}' |
    kubectl replace --force -f -
HOST
}
