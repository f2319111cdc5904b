# shellcheck shell=bash
# The configuration for kubeadm init. "Overrides" in ../README.md has the reason for each value that is not a default.

# First minor version whose kubelet refuses cgroup v1.
WITHOUT_CGROUP_V1=35

has_swap() { [[ ! $SYSTEM ]] && (($(wc -l </proc/swaps) > 1)); }

ignored_checks() {
    local checks=SystemVerification
    [[ ! $SYSTEM ]] || checks+=,NumCPU
    ! has_swap || checks+=,Swap
    echo "$checks"
}

kubeadm_configuration() {
    local version=${VERSIONS[0]} api=v1beta4
    (($(minor "$version") > 30)) || api=v1beta3
    (($(minor "$version") > 21)) || api=v1beta2
    cat <<CONFIG
apiVersion: kubeadm.k8s.io/$api
kind: InitConfiguration
nodeRegistration: {ignorePreflightErrors: [$(ignored_checks)]}
---
apiVersion: kubeadm.k8s.io/$api
kind: ClusterConfiguration
kubernetesVersion: v$version
$(cluster_overrides)
---
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
$(if [[ $SYSTEM ]]; then own_kernel_overrides; else shared_kernel_overrides; fi)
---
apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
conntrack: {maxPerCore: 0}
CONFIG
}

cluster_overrides() {
    if has_moving_address; then
        echo "controlPlaneEndpoint: $(moving_address):6443"
    elif has_balancer; then
        echo "controlPlaneEndpoint: $(lab_gateway):6443"
    fi
    etcd_configuration
    ! has_trait network-plugin || echo 'networking: {podSubnet: 10.244.0.0/16}'

    [[ $SYSTEM ]] || return 0
    echo 'proxy: {disabled: true}'
    printf '%s: {extraArgs: [{name: leader-elect, value: "false"}]}\n' controllerManager scheduler
}

own_kernel_overrides() {
    (($(minor "${VERSIONS[-1]}") >= WITHOUT_CGROUP_V1)) || echo 'failCgroupV1: true'
}

shared_kernel_overrides() {
    has_cgroup_v2 || (($(minor "${VERSIONS[-1]}") < WITHOUT_CGROUP_V1)) || echo 'failCgroupV1: false'
    ! has_swap || echo 'failSwapOn: false'
    # kubeadm's default from 1.21 on.
    (($(minor "${VERSIONS[0]}") > 20)) || echo 'cgroupDriver: systemd'
    cat <<CONFIG
evictionHard: {nodefs.available: "1%", imagefs.available: "1%", memory.available: 100Mi}
imageGCHighThresholdPercent: 100
imageGCLowThresholdPercent: 99
CONFIG
}
