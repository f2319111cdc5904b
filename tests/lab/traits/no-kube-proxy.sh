# shellcheck shell=bash
# kube-proxy was deleted, as with a pod network that replaces it. Its ConfigMap is still there. The lab has no such
# network: Services keep the endpoints that they have.

after_init() { on cp1 <<<'kubectl -n kube-system delete daemonset kube-proxy'; }
