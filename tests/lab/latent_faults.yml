# Changes that leave a cluster working until a program restarts, by what each program reads at its start. The scenario
# latent_faults makes one on cp1 or w1, runs a procedure up to its first change, and then really restarts the program.
#
#   restart  the program: see `Program` in tests/latent_faults.rs
#   change   a script for the host. `edit OBJECT SED` edits an object of kube-system, and NET is the hosts' network
#   cause    text that the refusal contains. An entry without it is a harmless look-alike

# containerd reads its unit, config.toml and the files that this imports.
containerd-without-cri:
  restart: containerd
  host: w1
  change: sed -i '1a disabled_plugins = ["io.containerd.grpc.v1.cri"]' /etc/containerd/config.toml
  cause: disabled_plugins
containerd-syntax-error:
  restart: containerd
  host: w1
  change: echo '[plugins."io.containerd.grpc.v1.cri".registry' >>/etc/containerd/config.toml
  cause: config.toml
containerd-broken-import:
  restart: containerd
  host: w1
  change: |
    sed -i '1a imports = ["/etc/containerd/conf.d/*.toml"]' /etc/containerd/config.toml
    systemctl restart containerd
    mkdir /etc/containerd/conf.d && echo 'version = two' >/etc/containerd/conf.d/gpu.toml
  cause: gpu.toml
containerd-other-root:
  restart: containerd
  host: w1
  change: sed -i '1a root = "/srv/containerd"' /etc/containerd/config.toml
  cause: /srv/containerd
containerd-other-socket:
  restart: containerd
  host: w1
  change: printf '[grpc]\naddress = "/run/k3s/containerd.sock"\n' >>/etc/containerd/config.toml
  cause: /run/k3s/containerd.sock
containerd-missing-snapshotter:
  restart: containerd
  host: w1
  change: printf '[plugins."io.containerd.grpc.v1.cri".containerd]\nsnapshotter = "zfs"\n' >>/etc/containerd/config.toml
  cause: zfs
containerd-unknown-default-runtime:
  restart: containerd
  host: w1
  change: printf '[plugins."io.containerd.grpc.v1.cri".containerd]\ndefault_runtime_name = "nvidia"\n' >>/etc/containerd/config.toml
  cause: nvidia
containerd-mirrors-twice:
  restart: containerd
  host: w1
  change: |
    cat >>/etc/containerd/config.toml <<TOML
    [plugins."io.containerd.grpc.v1.cri".registry]
    config_path = "/etc/containerd/certs.d"
    mirrors."docker.io".endpoint = ["http://$NET.1:5000"]
    TOML
  cause: mirrors
containerd-other-sandbox-image:
  restart: containerd
  host: w1
  change: sed -i 's|sandbox_image = .*|sandbox_image = "localhost/pause:3.6"|' /etc/containerd/config.toml
  cause: localhost/pause:3.6
containerd-other-plugin-directory:
  restart: containerd
  host: w1
  change: sed -i 's|/usr/lib/cni|/opt/network/bin|' /etc/containerd/config.toml
  cause: /opt/network/bin
containerd-unit-without-binary:
  restart: containerd
  host: w1
  change: drop_in containerd 'ExecStart=' 'ExecStart=/usr/local/bin/containerd'
  cause: /usr/local/bin/containerd
containerd-other-log-level:
  restart: containerd
  host: w1
  change: printf '[debug]\nlevel = "warn"\n' >>/etc/containerd/config.toml
containerd-without-unused-plugin:
  restart: containerd
  host: w1
  change: sed -i '1a disabled_plugins = ["io.containerd.snapshotter.v1.zfs"]' /etc/containerd/config.toml
containerd-unused-runtime-without-binary:
  restart: containerd
  host: w1
  change: |
    cat >>/etc/containerd/config.toml <<TOML
    [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.nvidia]
    runtime_type = "io.containerd.runc.v2"
    options = {BinaryName = "/usr/bin/nvidia-container-runtime"}
    TOML

# A new pod needs the sandbox image, runc, the network plugins and the host's resolv.conf.
sandbox-image-collected:
  restart: pod
  host: cp1
  change: |
    ctr -n k8s.io images tag docker.io/library/pause:1 localhost/pause:3.6
    sed -i 's|sandbox_image = .*|sandbox_image = "localhost/pause:3.6"|' /etc/containerd/config.toml
    ctr -n k8s.io images rm localhost/pause:3.6
    systemctl restart containerd
  cause: localhost/pause:3.6
runc-removed:
  restart: pod
  host: w1
  change: rm "$(command -v runc)"
  cause: runc
network-plugin-removed:
  restart: pod
  host: w1
  change: rm /usr/lib/cni/portmap
  cause: portmap
leftover-network-configuration:
  restart: pod
  host: w1
  change: |
    echo '{"cniVersion": "0.4.0", "name": "old", "plugins": [{"type": "weave-net"}]}' >/etc/cni/net.d/00-weave.conflist
  cause: weave-net
resolv-conf-dangles:
  restart: pod
  host: w1
  change: ln -sf /run/systemd/resolve/stub-resolv.conf /etc/resolv.conf
  cause: resolv.conf
later-network-configuration:
  restart: pod
  host: w1
  change: |
    echo '{"cniVersion": "0.4.0", "name": "old", "plugins": [{"type": "weave-net"}]}' >/etc/cni/net.d/99-weave.conflist

# The kubelet reads its unit, two files of flags, config.yaml, its kubeconfig with the certificate, the CA, the host's name,
# and the checkpoints of its managers.
host-renamed:
  restart: kubelet
  host: w1
  change: hostname w1.corp.example && echo w1.corp.example >/etc/hostname
  cause: w1.corp.example
kubelet-old-server:
  restart: kubelet
  host: w1
  change: sed -i "s|$NET.11:6443|$NET.99:6443|" /etc/kubernetes/kubelet.conf
  cause: .99:6443
kubelet-certificate-removed:
  restart: kubelet
  host: w1
  change: rm /var/lib/kubelet/pki/kubelet-client-2*.pem
  cause: kubelet-client-current.pem
kubelet-other-ca:
  restart: kubelet
  host: w1
  change: |
    sed -i "s|\(certificate-authority-data:\).*|\1 $(base64 -w0 /var/lib/kubelet/pki/kubelet.crt)|" /etc/kubernetes/kubelet.conf
  cause: kubelet.conf
kubelet-client-ca-removed:
  restart: kubelet
  host: w1
  change: rm /etc/kubernetes/pki/ca.crt
  cause: ca.crt
kubelet-syntax-error:
  restart: kubelet
  host: w1
  change: printf '\tmaxPods:\ 200\n' >>/var/lib/kubelet/config.yaml
  cause: config.yaml
kubelet-unknown-gate:
  restart: kubelet
  host: w1
  change: "echo 'featureGates: {NodeSwapp: true}' >>/var/lib/kubelet/config.yaml"
  cause: NodeSwapp
kubelet-invalid-value:
  restart: kubelet
  host: w1
  change: "sed -i 's/^imageGCLowThresholdPercent:.*/imageGCLowThresholdPercent: 101/' /var/lib/kubelet/config.yaml"
  cause: imageGCLowThresholdPercent
kubelet-misspelt-flag:
  restart: kubelet
  host: w1
  change: echo 'KUBELET_EXTRA_ARGS=--max-pod=200' >/etc/default/kubelet
  cause: --max-pod
kubelet-other-cgroup-driver:
  restart: kubelet
  host: w1
  change: "sed -i 's/^cgroupDriver:.*/cgroupDriver: cgroupfs/' /var/lib/kubelet/config.yaml"
  cause: cgroupfs
kubelet-other-cpu-policy:
  restart: kubelet
  host: w1
  change: "printf 'cpuManagerPolicy: static\\nsystemReserved: {cpu: 100m}\\n' >>/var/lib/kubelet/config.yaml"
  cause: cpu_manager_state
kubelet-other-runtime:
  restart: kubelet
  host: w1
  change: echo 'KUBELET_EXTRA_ARGS=--container-runtime-endpoint=unix:///run/crio/crio.sock' >/etc/default/kubelet
  cause: crio.sock
kubelet-old-address:
  restart: kubelet
  host: w1
  change: echo "KUBELET_EXTRA_ARGS=--node-ip=$NET.98" >/etc/default/kubelet
kubelet-other-manifests:
  restart: kubelet
  host: cp1
  change: "sed -i 's|^staticPodPath:.*|staticPodPath: /etc/kubelet.d|' /var/lib/kubelet/config.yaml"
  cause: /etc/kubelet.d
kubelet-unit-with-failing-step:
  restart: kubelet
  host: w1
  change: drop_in kubelet 'ExecStartPre=/usr/local/bin/fetch-node-labels'
  cause: fetch-node-labels
kubelet-behind-dead-proxy:
  restart: kubelet
  host: w1
  change: drop_in kubelet "Environment=HTTPS_PROXY=http://$NET.11:3128 NO_PROXY=localhost"
  cause: ":3128"
host-renamed-with-override:
  restart: kubelet
  host: w1
  change: hostname w1.corp.example && echo 'KUBELET_EXTRA_ARGS=--hostname-override=w1' >/etc/default/kubelet
host-name-in-capitals:
  restart: kubelet
  host: w1
  change: hostname W1
kubelet-unknown-field:
  restart: kubelet
  host: w1
  change: "printf 'maxPod: 200\\nmaxPods: 120\\n' >>/var/lib/kubelet/config.yaml"
kubelet-server-by-name:
  restart: kubelet
  host: w1
  change: sed -i "s|$NET.11:6443|cp1:6443|" /etc/kubernetes/kubelet.conf

# A static pod reads its image, and the files that its flags name.
service-account-key-removed:
  restart: kube-apiserver
  host: cp1
  change: rm /etc/kubernetes/pki/sa.pub
  cause: sa.pub
key-of-another-certificate:
  restart: kube-apiserver
  host: cp1
  change: cp /etc/kubernetes/pki/front-proxy-client.key /etc/kubernetes/pki/apiserver-kubelet-client.key
  cause: apiserver-kubelet-client
etcd-data-moved:
  restart: etcd
  host: cp1
  change: mv /var/lib/etcd /var/lib/etcd.moved
  cause: /var/lib/etcd
etcd-peer-key-emptied:
  restart: etcd
  host: cp1
  change: truncate -s 0 /etc/kubernetes/pki/etcd/peer.key
  cause: peer.key
scheduler-old-server:
  restart: kube-scheduler
  host: cp1
  change: sed -i "s|$NET.11:6443|$NET.99:6443|" /etc/kubernetes/scheduler.conf
  cause: .99:6443
controller-manager-kubeconfig-removed:
  restart: kube-controller-manager
  host: cp1
  change: rm /etc/kubernetes/controller-manager.conf
  cause: controller-manager.conf
certificates-renewed:
  restart: kube-apiserver
  host: cp1
  change: kubeadm certs renew apiserver && kubeadm certs renew apiserver-kubelet-client

# kube-proxy reads its ConfigMap.
proxy-old-server:
  restart: kube-proxy
  host: cp1
  change: edit configmap/kube-proxy "s|$NET.11:6443|$NET.99:6443|"
  cause: .99:6443
proxy-unknown-mode:
  restart: kube-proxy
  host: cp1
  change: edit configmap/kube-proxy 's|mode:\ ""|mode:\ iptable|'
  cause: iptable
proxy-other-metrics-address:
  restart: kube-proxy
  host: cp1
  change: edit configmap/kube-proxy 's|metricsBindAddress:\ ""|metricsBindAddress:\ 0.0.0.0:10249|'

# CoreDNS reads its Corefile, and the resolv.conf that the kubelet gives it. The lab's build drops a line that is only `loop`.
resolver-on-loopback:
  restart: coredns
  host: cp1
  change: |
    edit configmap/coredns 's/^\( *loop\)$/\1 # on/'
    echo nameserver 127.0.0.53 >/etc/resolv.conf
  cause: 127.0.0.53
resolver-without-server:
  restart: coredns
  host: cp1
  change: echo search corp.example >/etc/resolv.conf
  cause: resolv.conf
corefile-unknown-plugin:
  restart: coredns
  host: cp1
  change: edit configmap/coredns 's/^\( *\)errors$/&\n\1rewrit name a.example b.example/'
  cause: rewrit
resolver-on-loopback-but-not-for-pods:
  restart: coredns
  host: cp1
  change: |
    cp /etc/resolv.conf /etc/upstream.conf
    echo 'KUBELET_EXTRA_ARGS=--resolv-conf=/etc/upstream.conf' >/etc/default/kubelet && systemctl restart kubelet
    echo nameserver 127.0.0.53 >/etc/resolv.conf
resolver-on-loopback-but-unused:
  restart: coredns
  host: cp1
  change: |
    edit configmap/coredns "s|forward . /etc/resolv.conf|forward . $NET.1|"
    echo nameserver 127.0.0.53 >/etc/resolv.conf

# kubeadm writes the manifests and the add-ons from its ClusterConfiguration.
stored-old-endpoint:
  restart: kubeadm
  host: cp1
  change: edit configmap/kubeadm-config "s/^\( *\)clusterName:.*/&\n\1controlPlaneEndpoint:\ $NET.99:6443/"
  cause: .99:6443
stored-other-domain:
  restart: kubeadm
  host: cp1
  change: edit configmap/kubeadm-config 's/dnsDomain:.*/dnsDomain:\ corp.local/'
  cause: corp.local
stored-other-service-network:
  restart: kubeadm
  host: cp1
  change: edit configmap/kubeadm-config 's|serviceSubnet:.*|serviceSubnet:\ 10.112.0.0/16|'
  cause: 10.112.0.0/16
stored-endpoint-by-name:
  restart: kubeadm
  host: cp1
  change: edit configmap/kubeadm-config 's/^\( *\)clusterName:.*/&\n\1controlPlaneEndpoint:\ cp1:6443/'

# A host reads its enabled units, /etc/hostname and sshd's configuration, and loses /run.
kubelet-disabled:
  restart: host
  host: w1
  change: systemctl disable kubelet
  cause: kubelet
containerd-disabled:
  restart: host
  host: w1
  change: systemctl disable containerd
  cause: containerd
host-renamed-at-boot:
  restart: host
  host: w1
  change: echo w1.corp.example >/etc/hostname
  cause: w1.corp.example
sshd-misspelt-option:
  restart: host
  host: w1
  change: echo 'PermitRootLogn yes' >/etc/ssh/sshd_config.d/50-hardening.conf
  cause: PermitRootLogn
sshd-other-option:
  restart: host
  host: w1
  change: echo 'X11Forwarding no' >/etc/ssh/sshd_config.d/50-hardening.conf
