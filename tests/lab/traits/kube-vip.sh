# shellcheck shell=bash
# The cluster's endpoint is an address that a stand-in for kube-vip holds: a static pod on each control plane node.

before_init() {
    local host
    cc -Os -static -o "$LAB/kube-vip" "$LAB_HOME/stand_ins/kube-vip.c"
    for host in $(control_planes); do
        host_ssh "$host" 'install -m 755 /dev/stdin /opt/kube-vip' <"$LAB/kube-vip"
        on "$host" <<HOST
ctr -n k8s.io images tag $APP_IMAGE docker.io/library/kube-vip:1
install -D -m 600 /dev/stdin /etc/kubernetes/manifests/kube-vip.yaml <<POD
apiVersion: v1
kind: Pod
metadata: {name: kube-vip, namespace: kube-system}
spec:
  hostNetwork: true
  containers:
    - name: kube-vip
      image: docker.io/library/kube-vip:1
      command: [/kube-vip]
      env: [{name: vip_arp, value: "true"}, {name: address, value: $(moving_address)}]
      resources: {requests: {cpu: 100m}}
      securityContext: {capabilities: {add: [NET_ADMIN, NET_RAW]}}
      volumeMounts:
        - {name: program, mountPath: /kube-vip}
        - {name: shared, mountPath: /shared}
        - {name: kubeconfig, mountPath: /etc/kubernetes/admin.conf}
  volumes:
    - name: program
      hostPath:
        path: /opt/kube-vip
    - name: shared
      hostPath:
        path: /srv/shared
    - name: kubeconfig
      hostPath:
        path: /etc/kubernetes/admin.conf
        type: File
POD
HOST
    done
}
