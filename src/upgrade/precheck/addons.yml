# Versions of Kubernetes that releases of add-ons support, as their projects say. The setting precheck_addons has the
# same format: a release with its leading v, and the first and last minor version of Kubernetes, or the first one with +.
# `images` are the last parts of the names of images whose tag is the release. `consecutive` marks those whose projects support
# upgrades only from one minor release to the next.
# `network` marks network plugins, and `retired` those add-ons whose projects have ended. `checked` is the day on which the rows
# were last compared with their source.

# Tested versions. Those of v3.33 are from later quotations of the page. Those up to
# v3.24 are from the last patch of each release, and those of v3.25 to v3.28 from their last pages in tigera/docs.
Calico:
  network: true
  images: [calico/node]
  source: https://docs.tigera.io/calico/latest/getting-started/kubernetes/requirements
  checked: 2026-08-21
  releases:
    v3.15: 1.16-1.18
    v3.16: 1.16-1.19
    v3.17: 1.17-1.19
    v3.18: 1.18-1.20
    v3.19: 1.19-1.21
    v3.20: 1.19-1.21
    v3.21: 1.20-1.22
    v3.22: 1.21-1.23
    v3.23: 1.21-1.23
    v3.24: 1.22-1.25
    v3.25: 1.23-1.28
    v3.26: 1.24-1.28
    v3.27: 1.27-1.29
    v3.28: 1.27-1.30
    v3.29: 1.29-1.32
    v3.30: 1.31-1.35
    v3.31: 1.32-1.35
    v3.32: 1.34-1.36
    v3.33: 1.35-1.37

# Tested versions, from the documentation of v1.9.18, v1.10.20, v1.11.20, v1.12.16, v1.13.9, v1.14.4, v1.16.7 and
# v1.18.14. Those of the other releases are from quotations of the page.
Cilium:
  network: true
  consecutive: true
  images: [cilium/cilium]
  source: https://docs.cilium.io/en/stable/network/kubernetes/compatibility/
  checked: 2027-01-08
  releases:
    v1.9: 1.12-1.19
    v1.10: 1.16-1.21
    v1.11: 1.16-1.23
    v1.12: 1.16-1.24
    v1.13: 1.16-1.26
    v1.14: 1.19-1.27
    v1.15: 1.26-1.29
    v1.16: 1.27-1.30
    v1.17: 1.29-1.32
    v1.18: 1.30-1.33
    v1.19: 1.32-1.35
    v1.20: 1.33-1.36

Flannel:
  network: true
  images: [flannel/flannel, flannel-io/flannel]
  source: https://github.com/flannel-io/flannel#deploying-flannel-manually
  releases:
    v0.1: 1.17+

# The repository was archived in 2024.
Weave Net:
  network: true
  retired: true
  images: [weaveworks/weave-kube]
  source: https://github.com/weaveworks/weave

# The project states no supported versions.
kube-router:
  network: true
  images: [cloudnativelabs/kube-router]
  source: https://github.com/cloudnativelabs/kube-router/blob/master/docs/upgrading.md

# Minimum versions, from the README of the last patch of each release up to v2.7.0. A row holds until the next one.
Antrea:
  network: true
  images: [antrea/antrea-agent-ubuntu, antrea/antrea-ubuntu]
  source: https://github.com/antrea-io/antrea#prerequisites
  releases:
    v1.0: 1.16+
    v2.0: 1.19+
    v2.5: 1.23+

# From the documentation of each release.
Kube-OVN:
  network: true
  images: [kubeovn/kube-ovn]
  source: https://kubeovn.github.io/docs/stable/en/start/prepare/
  checked: 2026-07-21
  releases:
    v1.10: 1.16-1.23
    v1.11: 1.16+
    v1.12: 1.23+
    v1.13: 1.23+
    v1.14: 1.29+
    v1.15: 1.29+
    v1.16: 1.29+

cert-manager:
  consecutive: true
  images: [cert-manager-controller]
  source: https://cert-manager.io/docs/releases/
  checked: 2027-01-08
  releases:
    v1.0: 1.11-1.21
    v1.1: 1.11-1.21
    v1.2: 1.16-1.21
    v1.3: 1.16-1.21
    v1.4: 1.16-1.21
    v1.5: 1.16-1.22
    v1.6: 1.17-1.22
    v1.7: 1.18-1.23
    v1.8: 1.19-1.24
    v1.9: 1.20-1.24
    v1.10: 1.20-1.26
    v1.11: 1.21-1.27
    v1.12: 1.22-1.32
    v1.13: 1.21-1.27
    v1.14: 1.24-1.31
    v1.15: 1.25-1.32
    v1.16: 1.25-1.32
    v1.17: 1.29-1.33
    v1.18: 1.29-1.33
    v1.19: 1.31-1.35
    v1.20: 1.32-1.35
    v1.21: 1.33-1.36
    v1.22: 1.34-1.38

# The project has ended in March 2026, so there will be no later release.
ingress-nginx:
  retired: true
  images: [ingress-nginx/controller]
  source: https://github.com/kubernetes/ingress-nginx#supported-versions-table
  releases:
    v1.3: 1.20-1.24
    v1.4: 1.22-1.25
    v1.5: 1.23-1.25
    v1.6: 1.23-1.26
    v1.7: 1.24-1.27
    v1.8: 1.24-1.27
    v1.9: 1.25-1.29
    v1.10: 1.26-1.30
    v1.11: 1.26-1.30
    v1.12: 1.28-1.32
    v1.13: 1.29-1.33
    v1.14: 1.30-1.34
    v1.15: 1.31-1.35

metrics-server:
  images: [metrics-server/metrics-server]
  source: https://github.com/kubernetes-sigs/metrics-server#compatibility-matrix
  checked: 2026-08-04
  releases:
    v0.3: 1.8-1.21
    v0.4: 1.8+
    v0.5: 1.8+
    v0.6: 1.25+
    v0.7: 1.27+
    v0.8: 1.31+
    v0.9: 1.34+

NFS CSI driver:
  images: [sig-storage/nfsplugin]
  source: https://github.com/kubernetes-csi/csi-driver-nfs#container-images--kubernetes-compatibility
  releases:
    v4.11: 1.21+

# Tested versions.
Ceph CSI:
  images: [cephcsi/cephcsi]
  source: https://github.com/ceph/ceph-csi#known-to-work-co-platforms
  checked: 2024-10-22
  releases:
    v3.11: 1.26-1.29
    v3.12: 1.29-1.31

# From https://endoflife.date/istio.
Istio:
  consecutive: true
  images: [istio/pilot, istio-release/pilot, release/pilot]
  source: https://istio.io/latest/docs/releases/supported-releases/
  checked: 2027-01-02
  releases:
    v1.20: 1.25-1.29
    v1.21: 1.26-1.29
    v1.22: 1.27-1.30
    v1.23: 1.27-1.30
    v1.24: 1.28-1.31
    v1.25: 1.29-1.32
    v1.26: 1.29-1.33
    v1.27: 1.29-1.33
    v1.28: 1.30-1.34
    v1.29: 1.31-1.35
    v1.30: 1.32-1.36
    v1.31: 1.32-1.37
    v1.32: 1.33-1.37

# Minimum versions, from the release notes up to v1.13.1. Unlike the other patches of v1.11, v1.11.3 needs 1.34.
Longhorn:
  consecutive: true
  images: [longhornio/longhorn-manager]
  source: https://github.com/longhorn/longhorn/releases
  releases:
    v1.6: 1.21+
    v1.7: 1.21+
    v1.8: 1.25+
    v1.9: 1.25+
    v1.10: 1.25+
    v1.11: 1.25+
    v1.12: 1.25+
    v1.13: 1.34+

# From the documentation of the last patch of each release. The versions of v1.20 and v1.21
# are from quotations of the page in November 2026.
Rook:
  consecutive: true
  images: [rook/ceph]
  source: https://rook.io/docs/rook/latest-release/Getting-Started/Prerequisites/prerequisites/
  checked: 2026-08-21
  releases:
    v1.13: 1.23-1.29
    v1.14: 1.25-1.30
    v1.15: 1.26-1.31
    v1.16: 1.27-1.32
    v1.17: 1.28-1.33
    v1.18: 1.29-1.34
    v1.19: 1.30-1.35
    v1.20: 1.31-1.37
    v1.21: 1.32-1.37

# Supported versions, without those that are only tested.
CloudNativePG:
  images: [cloudnative-pg/cloudnative-pg]
  source: https://github.com/cloudnative-pg/cloudnative-pg/blob/main/docs/src/supported_releases.md
  checked: 2027-01-08
  releases:
    v1.22: 1.26-1.28
    v1.23: 1.27-1.29
    v1.24: 1.28-1.31
    v1.25: 1.29-1.32
    v1.26: 1.30-1.33
    v1.27: 1.31-1.33
    v1.28: 1.32-1.35
    v1.29: 1.33-1.35
    v1.30: 1.34-1.36
    v1.31: 1.35-1.37

# Minimum version, from the Helm chart of v0.14.9.
MetalLB:
  images: [metallb/controller, metallb/speaker]
  source: https://github.com/metallb/metallb/blob/main/charts/metallb/Chart.yaml
  releases:
    v0.14: 1.19+

# The project states no supported versions, so the precheck only names the installed release.
kube-vip:
  images: [kube-vip/kube-vip]
  source: https://kube-vip.io/docs/

# From the documentation of the releases, and from v1.19 on from https://endoflife.date/kyverno.
Kyverno:
  images: [kyverno/kyverno]
  source: https://kyverno.io/docs/installation/releases/
  checked: 2027-01-02
  releases:
    v1.4: 1.16-1.21
    v1.5: 1.16-1.21
    v1.6: 1.16-1.23
    v1.7: 1.21-1.23
    v1.8: 1.23-1.25
    v1.9: 1.24-1.26
    v1.10: 1.24-1.26
    v1.11: 1.25-1.28
    v1.12: 1.26-1.29
    v1.13: 1.28-1.31
    v1.14: 1.29-1.32
    v1.15: 1.30-1.33
    v1.16: 1.31-1.34
    v1.17: 1.32-1.35
    v1.18: 1.33-1.35
    v1.19: 1.33-1.35
    v1.20: 1.34-1.37

# The project states no versions by release: it assumes that its maintained releases work with those of Kubernetes.
Gatekeeper:
  images: [openpolicyagent/gatekeeper]
  source: https://github.com/open-policy-agent/gatekeeper/blob/master/docs/Release_Management.md#supported-kubernetes-versions

# Tested versions, from the documentation of the last patch of each release. Those of v2.6
# and v2.7 are from that of v2.8.
Argo CD:
  images: [argoproj/argocd]
  source: https://argo-cd.readthedocs.io/en/stable/operator-manual/installation/#tested-versions
  checked: 2027-01-08
  releases:
    v2.6: 1.22-1.24
    v2.7: 1.23-1.26
    v2.8: 1.24-1.27
    v2.9: 1.25-1.28
    v2.10: 1.25-1.28
    v2.11: 1.25-1.29
    v2.12: 1.26-1.29
    v2.13: 1.27-1.30
    v2.14: 1.28-1.31
    v3.0: 1.29-1.32
    v3.1: 1.31-1.34
    v3.2: 1.31-1.34
    v3.3: 1.32-1.35
    v3.4: 1.32-1.35
    v3.5: 1.33-1.36
    v3.6: 1.34-1.37

# The controllers of Flux have their own release numbers: Flux v2.7 runs source-controller v1.7.
Flux source-controller:
  images: [fluxcd/source-controller]
  source: https://fluxcd.io/flux/installation/

# Minimum versions, from the README of v0.60.0 and the page on 2026-08-08. A row holds until the next one.
Prometheus Operator:
  images: [prometheus-operator/prometheus-operator]
  source: https://github.com/prometheus-operator/prometheus-operator/blob/main/Documentation/getting-started/compatibility.md
  checked: 2026-08-08
  releases:
    v0.39: 1.16+
    v0.84: 1.25+

# Versions on Ubuntu 22.04, from the documentation of the last patch of each release.
# Upgrades may not skip a release, but `consecutive` does not fit numbers that are a year and a month.
NVIDIA GPU Operator:
  images: [nvidia/gpu-operator]
  source: https://docs.nvidia.com/datacenter/cloud-native/gpu-operator/latest/platform-support.html
  checked: 2026-08-21
  releases:
    v22.9: 1.21-1.26
    v23.3: 1.21-1.27
    v23.6: 1.21-1.27
    v23.9: 1.22-1.29
    v24.3: 1.22-1.30
    v24.6: 1.23-1.30
    v24.9: 1.24-1.31
    v25.3: 1.29-1.33
    v25.10: 1.30-1.35
    v26.3: 1.32-1.36
    v26.7: 1.33-1.36

# The project states only minimum versions. Releases up to 0.45.0 do not start on 1.33 (strimzi/strimzi-kafka-operator#11386).
Strimzi:
  images: [strimzi/operator]
  source: https://strimzi.io/downloads
  releases:
    v0.39: 1.21-1.32
    v0.40: 1.23-1.32
    v0.44: 1.25-1.32
    v0.45: 1.25-1.32
    v0.45.1: 1.25+
    v0.48: 1.27+
    v0.51: 1.30+

# Tested versions. Those of v2.21 are from https://endoflife.date/keda.
KEDA:
  images: [kedacore/keda]
  source: https://keda.sh/docs/latest/operate/cluster/
  checked: 2027-01-02
  releases:
    v2.8: 1.17-1.25
    v2.9: 1.23-1.25
    v2.10: 1.24-1.26
    v2.11: 1.25-1.27
    v2.12: 1.26-1.28
    v2.13: 1.27-1.29
    v2.14: 1.27-1.29
    v2.15: 1.28-1.30
    v2.16: 1.29-1.31
    v2.17: 1.30-1.32
    v2.18: 1.31-1.33
    v2.19: 1.32-1.34
    v2.20: 1.33-1.35
    v2.21: 1.34-1.36

KubeVirt:
  images: [kubevirt/virt-operator]
  source: https://github.com/kubevirt/sig-release/blob/main/releases/k8s-support-matrix.md
  checked: 2027-01-08
  releases:
    v1.0: 1.25-1.27
    v1.1: 1.26-1.28
    v1.2: 1.27-1.29
    v1.3: 1.28-1.30
    v1.4: 1.29-1.31
    v1.5: 1.30-1.32
    v1.6: 1.31-1.33
    v1.7: 1.32-1.34
    v1.8: 1.33-1.35
    v1.9: 1.34-1.36

Envoy Gateway:
  images: [envoyproxy/gateway]
  source: https://gateway.envoyproxy.io/news/releases/matrix/
  checked: 2027-01-08
  releases:
    v0.6: 1.26-1.28
    v1.0: 1.26-1.29
    v1.1: 1.27-1.30
    v1.2: 1.28-1.31
    v1.3: 1.29-1.32
    v1.4: 1.30-1.33
    v1.5: 1.30-1.33
    v1.6: 1.30-1.33
    v1.7: 1.32-1.35
    v1.8: 1.32-1.35
    v1.9: 1.33-1.36
    v1.10: 1.34-1.37
