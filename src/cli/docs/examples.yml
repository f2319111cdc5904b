# For each module for clusters: the arguments of a typical task, and the modules that are used with it or in its place.
apt_hold:
  arguments: '{packages: [kubelet, kubectl], version: "1.34.*", state: installed}'
  neighbours: [kube_repository, kubeadm, kube_packages]
backup_check:
  arguments: '{path: "{{ backup }}"}'
  neighbours: [recovery_trial, etcd_snapshot]
etcd_cluster:
  neighbours: [etcd_status, etcd_snapshot]
etcd_downgrade:
  arguments: '{version: "3.5"}'
  neighbours: [etcd_snapshot, etcd_cluster]
etcd_snapshot:
  arguments: '{state: copied, dest: backups/etcd.db}'
  neighbours: [etcd_status, host_state, k8s_export]
etcd_status:
  neighbours: [etcd_cluster, etcd_snapshot]
helm:
  arguments: '{name: shop, namespace: shop, chart_ref: ours/shop, chart_version: 2.1.0, wait: true}'
  neighbours: [helm_repository, helm_info, helm_rollback]
helm_info:
  arguments: '{name: shop, namespace: shop}'
  neighbours: [helm, helm_rollback]
helm_repository:
  arguments: '{repo_name: ours, repo_url: "https://charts.example.org"}'
  neighbours: [helm]
helm_rollback:
  arguments: '{name: shop, namespace: shop, wait: true}'
  neighbours: [helm_info, rollout]
host_state:
  arguments: '{state: saved}'
  neighbours: [etcd_snapshot, stored_files]
host_updates:
  arguments: '{exclude: ["nvidia-*"]}'
  neighbours: [kubectl_drain, reboot]
image_pull:
  arguments: '{images: ["registry.example.org/shop:2.1"]}'
  neighbours: [kube_images]
k8s:
  arguments: '{src: shop.yml, namespace: shop, apply: true, wait: true}'
  neighbours: [k8s_info, k8s_json_patch, rollout]
k8s_cluster_info:
  neighbours: [k8s_versions, k8s_info]
k8s_convert:
  arguments: '{path: export, version: 1.34.9}'
  neighbours: [k8s_export, k8s_restore]
k8s_cp:
  arguments: '{namespace: shop, pod: db-0, remote_path: /tmp/dump.sql, local_path: dump.sql, state: from_pod}'
  neighbours: [k8s_exec]
k8s_drain:
  arguments: '{name: "{{ inventory_hostname }}", delete_options: {ignore_daemonsets: true}}'
  neighbours: [kubectl_drain, k8s_taint]
k8s_exec:
  arguments: '{namespace: shop, pod: db-0, command: pg_isready}'
  neighbours: [k8s_cp, k8s_log]
k8s_export:
  arguments: '{dest: export}'
  neighbours: [k8s_restore, k8s_convert, etcd_snapshot]
k8s_health:
  arguments: '{timeout: 300}'
  neighbours: [upgrade_guard, verify_versions]
k8s_info:
  arguments: '{kind: Pod, namespace: shop, label_selectors: [app=web], wait: true}'
  neighbours: [k8s, k8s_log]
k8s_json_patch:
  arguments: '{kind: ConfigMap, name: web, namespace: shop, patch: [{op: replace, path: /data/mode, value: read-only}]}'
  neighbours: [k8s]
k8s_log:
  arguments: '{namespace: shop, name: db-0, tail_lines: 50}'
  neighbours: [k8s_info, k8s_exec]
k8s_restore:
  arguments: '{src: export}'
  neighbours: [k8s_export, k8s_convert]
k8s_rollback:
  arguments: '{api_version: apps/v1, kind: Deployment, name: web, namespace: shop}'
  neighbours: [rollout, helm_rollback]
k8s_scale:
  arguments: '{api_version: apps/v1, kind: Deployment, name: web, namespace: shop, replicas: 3}'
  neighbours: [rollout, k8s]
k8s_service:
  arguments: '{name: web, namespace: shop, selector: {app: web}, ports: [{port: 80}]}'
  neighbours: [k8s]
k8s_taint:
  arguments: '{name: "{{ inventory_hostname }}", taints: [{key: maintenance, effect: NoSchedule}]}'
  neighbours: [kubectl_drain]
k8s_versions:
  neighbours: [verify_versions, kube_versions]
k8s_watch:
  arguments: '{once: true}'
  neighbours: [k8s_versions, k8s_health]
kube_images:
  arguments: '{version: 1.34.9}'
  neighbours: [image_pull]
kube_packages:
  arguments: '{packages: [kubeadm], version: "1.34.9-*", state: installed}'
  neighbours: [kube_repository, kubeadm, apt_hold, rpm_hold]
kube_repository:
  arguments: '{version: 1.34.9}'
  neighbours: [apt_hold, rpm_hold, kube_versions]
kube_repository_migration:
  arguments: "{version: v1.24}"
  neighbours: [kube_repository, kube_versions]
kube_versions:
  arguments: '{minors: [34, 35]}'
  neighbours: [kube_repository, k8s_versions]
kubeadm:
  arguments: '{command: apply, version: 1.34.9}'
  neighbours: [kube_repository, apt_hold, etcd_snapshot, kubectl_drain]
kubectl_drain:
  arguments: '{state: drained, delete_emptydir_data: true}'
  neighbours: [upgrade_guard, systemd, node_ready]
kubelet_status:
  neighbours: [node_ready, systemd]
lock_cluster:
  neighbours: [maintenance_window]
maintenance_window:
  arguments: '{days: [sat], start: "22:00", end: "04:00", timezone: UTC}'
  neighbours: [upgrade_guard]
node_ready:
  arguments: '{kubelet_version: 1.34.9}'
  neighbours: [systemd, kubectl_drain, node_test]
node_test:
  arguments: '{state: measured}'
  neighbours: [kubectl_drain, node_ready]
precheck:
  arguments: '{version: 1.34.9}'
  neighbours: [trial, upgrade_guard]
proxy_sync:
  neighbours: [kubeadm, upgrade_guard]
recovery_trial:
  arguments: '{path: "{{ backup }}"}'
  neighbours: [backup_check]
rollout:
  arguments: '{command: undo, kind: Deployment, name: web, namespace: shop}'
  neighbours: [helm_rollback, k8s_scale]
rpm_hold:
  arguments: '{packages: [kubelet, kubectl], version: "1.34.*"}'
  neighbours: [kube_repository, kubeadm, kube_packages]
static_pods:
  arguments: '{names: [kube-apiserver], state: stopped}'
  neighbours: [etcd_snapshot]
stored_files:
  arguments: '{state: listed}'
  neighbours: [host_state]
trial:
  arguments: '{version: 1.34.9}'
  neighbours: [precheck, kubeadm]
upgrade_guard:
  arguments: '{max_unavailable: 1}'
  neighbours: [kubectl_drain, k8s_health]
verify_versions:
  arguments: '{version: 1.34.9}'
  neighbours: [k8s_health, k8s_versions]
