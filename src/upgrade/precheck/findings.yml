# Describes each finding for `kup-play doc` and docs/reference/findings.md. The keys are `severity` (error, warning or
# info, and when), `seen` (what the precheck observed), `why` (why that matters) and `fix` (what to do). `loss` says
# whether it can predict that something is destroyed for good: `none`, or else what a run with default settings does about
# that, `refused` or `awaited`. A loss that only a setting asks for, such as `drop_edits`, does not count.

target-older:
  severity: error; warning for a kubelet that has only a later patch version
  loss: none
  seen: The target version is older than the oldest API server, or than a kubelet.
  why: >-
    A cluster cannot be downgraded with kubeadm, and a kubelet must not be newer than the API server. A kubelet with a
    later patch version would be downgraded to the target.
  fix: Choose a newer target. To restore the previous version, run `kup-play rollback` (`rollback.yml`).

minor-skipped:
  severity: info; error in a playbook that upgrades by only one minor version
  loss: none
  seen: The target is more than one minor version ahead of the cluster. The finding lists every step.
  why: Kubernetes can be upgraded only one minor version at a time.
  fix: >-
    Nothing: `kup-play upgrade` takes one minor version at a time. With your own playbook, upgrade the whole cluster to
    each step in turn.

kubelet-too-old:
  severity: error
  loss: none
  seen: A kubelet is more than two minor versions behind the target (more than three from 1.28 on).
  why: Kubernetes does not support so large a difference between a kubelet and the API server.
  fix: Upgrade that kubelet to the cluster's current version first.

kubelet-ahead:
  severity: warning
  loss: none
  seen: >-
    A kubelet has a newer minor version than the oldest API server. This can happen when packages that were not held are
    updated.
  why: >-
    Kubernetes does not support a kubelet that is newer than the API server, and a rollback cannot restore this
    kubelet's previous version.
  fix: Upgrade the control plane soon, and hold the Kubernetes packages.

apiservers-differ:
  severity: warning
  loss: none
  seen: The static pods of the API servers run different versions.
  why: An earlier upgrade was not completed, so only some control plane nodes have its version.
  fix: Finish the interrupted upgrade first, with the same target version.

components-differ:
  severity: warning
  loss: none
  seen: >-
    The API server, the controller manager and the scheduler on a control plane node do not all run the same version.
  why: An earlier `kubeadm upgrade` replaced only some of the node's components.
  fix: No separate repair is needed. An upgrade to the newest of these versions completes what `kubeadm upgrade` began.

control-plane-left-out:
  severity: error
  loss: none
  seen: >-
    `--limit` or the inventory leaves out a control plane node that has to be upgraded before the selected nodes.
  why: The nodes would be upgraded in the wrong order, and a kubelet could become newer than an API server.
  fix: >-
    Upgrade that control plane node in the same run: add it to the inventory and to `--limit`.

nothing-to-do:
  severity: info
  loss: none
  seen: >-
    All API servers and kubelets already run the target version. In `rollback --trial`, the finding means that there is
    nothing to roll back.
  why: No version would change.
  fix: You do not need to do anything. If you expected an upgrade, check the target version.

target-unknown:
  severity: warning
  loss: none
  seen: >-
    The target is newer than kup-play's tables of removed settings and API versions, which are complete up to 1.38.
  why: The target may refuse settings or lack API versions that the precheck does not report.
  fix: >-
    Use a newer version of kup-play, or run `kup-play trial --to VERSION`, which starts the target on a copy of the
    cluster.

target-defect:
  severity: error
  loss: none
  seen: The target has a known defect that a later patch version fixes.
  why: >-
    The upgrade would expose the cluster to one of these defects: kubeadm 1.24.0 taints all control plane nodes; kubeadm
    1.35.0 fails if `kubeadm-flags.env` has no flags; the kubelet of 1.36.0 to 1.36.2 leaks memory; kubeadm 1.35.0 to
    1.35.10, 1.36.0 to 1.36.6, and 1.37.0 to 1.37.2 restore etcd's data to the wrong directory after a failure.
  fix: Upgrade to the patch version in the finding, or to a later one.

emulation-active:
  severity: error; warning if the kubelets stay within the emulated version; info with `--finish`
  loss: none
  seen: >-
    The API servers [emulate an earlier version](../guides/two-steps.md), or the ConfigMap `kubeadm-config` tells them
    to.
  why: An upgrade without `--finish` would keep the emulation, and kubelets must not be newer than the emulated version.
  fix: End the emulation first with `kup-play upgrade --finish`.

emulation-unsupported:
  severity: error
  loss: none
  seen: >-
    `--soak` was given, but the target is older than 1.33, or is not the next minor version.
  why: >-
    An upgrade in two steps needs the new control plane to emulate the cluster's current version, which this target
    cannot do.
  fix: Upgrade in one step, without `--soak`.

kubelet-too-new:
  severity: error; warning with `--finish`
  loss: none
  seen: A kubelet has a newer minor version than the one that the API servers emulate.
  why: The API servers behave like the emulated version, and a kubelet must not be newer than the API server.
  fix: End the emulation with `kup-play upgrade --finish`, or install an older kubelet.

cluster-unreachable:
  severity: error
  loss: none
  seen: The precheck cannot reach the Kubernetes API.
  why: The cluster's state is unknown, and only a healthy cluster can be upgraded.
  fix: >-
    Repair the API server first. If no control plane node answers either, check SSH and the kubeconfig;
    `precheck --no-hosts` needs only the kubeconfig.

not-kubeadm:
  severity: warning
  loss: none
  seen: >-
    A check without hosts found no ConfigMap `kubeadm-config` in `kube-system`, so kubeadm does not manage this cluster.
  why: Only kubeadm clusters can be upgraded with kup-play. The findings about APIs and drains still apply.
  fix: Upgrade the cluster with its own tools.

run-under-way:
  severity: warning
  loss: none
  seen: Another run holds the cluster lock.
  why: That run may be changing the cluster, so the findings can soon be out of date.
  fix: Run `kup-play status` to see how far that run has got.

node-missing:
  severity: error; warning for a worker that `--limit` leaves out, or that has left the cluster and does not answer
  loss: none
  seen: A host in the inventory is not a node of the cluster, or it has the name of another host's node.
  why: The upgrade cannot drain a node that does not exist. With another node's name, it would drain the wrong node.
  fix: Join the host to the cluster, correct its name or address in the inventory, or remove it from the inventory.

node-not-in-inventory:
  severity: error; warning for a worker that has the target or has joined during the run, and for any worker with `--limit`
  loss: none
  seen: The cluster has a node that the inventory does not list. `verify` fails for such a node if its kubelet is older.
  why: The node would stay at the old version. On a control plane node, so would the API server.
  fix: >-
    Add the node to the group `kube_control_plane` or `kube_node` in the inventory. If an autoscaler replaces it, ignore the
    finding. The summary and `verify` then still say that the cluster is not completely upgraded.

node-in-other-group:
  severity: error
  loss: none
  seen: >-
    A node's host is in the inventory, but in neither `kube_control_plane` nor `kube_node` (in `kube-node`, for
    example). Or a host lacks the role that [the name of its group](inventory.md#groups-with-other-names) suggests.
  why: The upgrade would leave the node at its old version, or treat the host in the wrong role.
  fix: Add the host or its group to the right group, or list the groups of your nodes in the setting `kube_groups`.

node-windows:
  severity: warning
  loss: none
  seen: >-
    The node runs Windows.
  why: >-
    kup-play upgrades only Linux nodes. A Windows node in the inventory comes last in the plan and is never the canary,
    but the run cannot work on it.
  fix: >-
    Leave it out with `--limit`, and upgrade it by hand after the control plane.

node-not-ready:
  severity: error; warning for a worker that `--limit` leaves out
  loss: none
  seen: The node's condition Ready is not true.
  why: Pods cannot move to this node, and the upgrade would wait for it in vain.
  fix: >-
    Repair the node, starting with `kubectl describe node` and `journalctl -u kubelet`. To upgrade the others first,
    [leave the worker out](../guides/large-clusters.md#a-dead-worker).

node-cordoned:
  severity: warning
  loss: none
  seen: The node is cordoned. The finding says whether a kup-play run cordoned it.
  why: >-
    A cordoned node accepts no pods from drained nodes. If somebody else cordoned it, it stays cordoned after the
    upgrade.
  fix: >-
    Run `kubectl uncordon NODE`, unless the cordon is intended. If kup-play cordoned the node, leave that to the next
    run, but repair the node first if it has failed its test.

node-pressure:
  severity: warning
  loss: none
  seen: The node reports DiskPressure, MemoryPressure, PIDPressure or NetworkUnavailable.
  why: >-
    Pods that move to this node may be rejected or evicted. A node that comes under pressure during the downloads stops
    the run.
  fix: >-
    Free up disk space, memory or processes on the node, or repair its network. A kubelet keeps reporting pressure for
    five more minutes.

control-plane-unstable:
  severity: error
  loss: none
  seen: A static pod of the control plane crash-loops.
  why: During the upgrade, kubeadm would wait in vain for this pod to become ready.
  fix: Find the cause with `kubectl -n kube-system logs --previous POD`, and fix it.

pod-start-fails:
  severity: error
  loss: none
  seen: >-
    Before its first change, or before the turn of a node, a run has found that a test pod does not start there, or that
    the container runtime lacks its sandbox image and cannot pull it.
  why: The static pods and the DaemonSets that the run replaces could not start again, and neither could evicted pods.
  fix: >-
    Fix the cause in the message. To load an image by hand, run `ctr -n k8s.io images import FILE` on the host.

restart-fails:
  severity: error; warning if the program does not work now either, or if the cause is not certain
  loss: none
  seen: >-
    The run restarts a program that works, but that [would not start again](precheck.md#the-next-start), because a file,
    a name, an address or an image has changed since its last start.
  why: The program would stay down. Without its kubelet or its runtime, a node is lost, and without etcd, the API.
  fix: Undo or complete the change that the finding names.

dns-resolver:
  severity: error; warning if CoreDNS does not work now either
  loss: none
  seen: >-
    CoreDNS forwards lookups to the name servers of its node. A new pod on this node would get none, one on a loopback
    address, or only ones that do not answer.
  why: A pod keeps the name servers of its start. The run replaces the pods, which would then crash, or resolve no outside name.
  fix: >-
    Correct the node's resolv.conf, set the kubelet's `resolvConf` to a file with the upstream servers, or name those
    servers in the Corefile.

apiserver-not-ready:
  severity: error; warning for an API server that has been down for less than five minutes
  loss: none
  seen: >-
    An API server does not report ready at its own address, where [the gate](guard.md#before-each-node-the-gate) checks
    it.
  why: The gate makes the same check before each control plane node, so the upgrade would wait there.
  fix: >-
    Repair the API server; its log is in `/var/log/pods` on the node. If it works on its host, correct its certificate
    or the address in its manifest.

mirror-pod-missing:
  severity: error if the kubelet has logged a refusal, otherwise warning
  loss: none
  seen: A control plane node has the manifest of a static pod, but the API has no mirror pod for it.
  why: During the upgrade, kubeadm would look for this pod in the API in vain.
  fix: >-
    Fix the cause in the kubelet's message, and restart the kubelet. If there is no message and the pod is still missing
    after a minute, read `journalctl -u kubelet`.

node-manager:
  severity: warning
  loss: none
  seen: The cluster runs a workload that drains or reboots nodes by itself, such as kured or Cluster Autoscaler.
  why: That workload could take a node down while the upgrade has another one out of service.
  fix: Pause the workload during the upgrade. The run takes [the lock of kured](guard.md#kured) itself.

single-control-plane:
  severity: info
  loss: none
  seen: The cluster has only one control plane node, and so only one API server.
  why: The Kubernetes API is unavailable while that API server restarts.
  fix: Choose a time at which the API can be unavailable for a minute.

kubelet-through-balancer:
  severity: info
  loss: none
  seen: The cluster has several control plane nodes, and `server` in their `kubelet.conf` points to a load balancer.
  why: >-
    An upgraded kubelet may reach an API server that is older than itself, which the version skew policy does not allow.
  fix: >-
    Upgrade these kubelets after all API servers, as `playbooks/upgrade-cp.yml` does, or set `server` in each control
    plane node's `kubelet.conf` to its own address.

kubelet-single-server:
  severity: warning
  loss: none
  seen: Some kubelets connect to only one of several control plane nodes.
  why: These kubelets cannot reach the API while that node's API server restarts.
  fix: Set `server` in their `/etc/kubernetes/kubelet.conf` to the load balancer, and restart them.

budget-blocks-drain:
  severity: error; warning if the drain policy resolves it
  loss: none
  seen: >-
    A PodDisruptionBudget blocks an eviction when the drains are simulated in the order of the batches. The finding
    lists the owner of the pods and its replicas. A single replica that is
    [replaced first](drains.md#the-last-pod-of-a-service) is not reported.
  why: The drain would wait for the budget, unless the drain policy skips the node or deletes the pod anyway.
  fix: >-
    Run the command in the finding, which adds replicas or lets the budget allow a disruption. If the pods have no other
    node, add one, or accept their downtime with the option in the finding.

budgets-overlap:
  severity: error
  loss: none
  seen: More than one PodDisruptionBudget selects the same pod.
  why: Kubernetes refuses every eviction of such a pod, so its node cannot be drained.
  fix: Narrow the selectors so that only one budget selects the pod.

bare-pod:
  severity: >-
    error; warning with `drain_force`, and for [pods that end by themselves](drains.md#pods-without-a-controller)
  loss: refused
  seen: A pod on a node that will be drained has no controller, and `drain_wait_for` does not select it.
  why: >-
    Nothing would recreate the pod, so the drain refuses to evict it. With `drain_force`, the drain deletes it
    permanently.
  fix: >-
    Delete the pod, or manage it with a controller such as a Deployment or Job. If it finishes by itself, list it in
    `drain_wait_for`.

pod-stuck:
  severity: error
  loss: none
  seen: >-
    A pod is still Terminating after its grace period: a minute later if it has finalizers, or five minutes later if it
    has none.
  why: The drain of its node would wait for the pod to disappear.
  fix: >-
    Repair the controller that owns the finalizer, or remove the finalizer if that controller is gone. For a pod without
    finalizers, look for the cause in the kubelet's log.

pod-cannot-return:
  severity: error if a workload would certainly lose its last working pod, otherwise warning
  loss: none
  seen: >-
    A workload's evicted pods [would not come back](drains.md#pods-that-cannot-come-back), or might not. The precheck
    tries a dry run through admission, and checks the pods' images and the objects that they refer to.
  why: A drain would remove working pods that the workload cannot replace.
  fix: Repair the workload. If you ignore this finding, you accept the outage, and the drain accepts it too.

job-ended:
  severity: warning; if you ignore it, the drain evicts the pod
  loss: awaited
  seen: >-
    A node that will be drained runs a Job that has no retry left, or a step of another controller, such as Argo
    Workflows, Tekton or Spark.
  why: >-
    An eviction would end that work for good, so [the drain waits](drains.md#jobs) until it has finished, and stops at
    its time limit. It does not wait for the pods of a controller that it does not know.
  fix: >-
    Start the run when the work has finished, or accept its end with the option in the finding. For an unknown
    controller, add the entry from the finding to `drain_wait_for`.

pod-empty-dir:
  severity: >-
    error if a known database loses its data, or if you set `drain_delete_emptydir_data: false`; warning if the precheck
    cannot tell; otherwise info
  loss: refused
  seen: >-
    Pods on the drained nodes have emptyDir volumes. A workload has its own finding if [its data seem to be
    there](drains.md#data-in-an-emptydir).
  why: >-
    An eviction deletes the files in these volumes for good.
  fix: >-
    Back up the data, or move it to a persistent volume. If you ignore this finding, you accept the loss. Nothing needs
    to be done for a cache.

pod-local-volume:
  severity: warning
  loss: none
  seen: >-
    Pods on this node have volumes that no other node can use.
  why: >-
    Each of them stays Pending from its eviction until the node is uncordoned.
  fix: >-
    Plan for the downtime, or check that their other replicas can take over.

pod-leaves-data:
  severity: error for a claim, a StatefulSet and a single replica; warning otherwise, or if the precheck cannot tell
  loss: refused
  seen: A drain could move pods away from [their data in a directory of the node](drains.md#data-and-ports-of-a-node).
  why: The data stays on the old node, so the pods would start on another node without it.
  fix: >-
    Pin the volume or the workload to the node with the command in the finding. Give a system component a network
    volume instead. If you ignore this finding, you accept the move.

database-last-pod:
  severity: error
  loss: refused
  seen: >-
    All ready pods of a StatefulSet with volumes are on nodes that are drained together, and other pods keep them from
    the remaining nodes.
  why: >-
    After the first eviction, [the last pod](drains.md#the-last-pod-of-a-statefulset) can be promoted, and accept writes
    that no peer receives. They can be lost when it is evicted too.
  fix: >-
    Add a node for its pods, or move one of them to another node. If you ignore this finding, you accept the loss.

host-port-moves:
  severity: error for the only pod of a workload on port 80 or 443, otherwise warning
  loss: refused
  seen: >-
    A drain moves a pod with a host port to another node. Ports for probes and metrics do not count, nor do those of
    system components, except 80 and 443.
  why: >-
    Clients that use the node's address lose the connection for good.
  fix: >-
    If there are such clients, pin the workload with the command in the finding. Run a system component as a DaemonSet
    or behind a load balancer instead.

pod-loses-neighbour:
  severity: error
  loss: none
  seen: A pod has a required affinity to other pods, which a drain can move to nodes where it cannot follow.
  why: After its own eviction, the pod would find no node that satisfies its affinity.
  fix: Limit both workloads to the same nodes, or make the affinity a preference.

pod-no-place:
  severity: warning
  loss: none
  seen: >-
    During the drain, no other node accepts these pods, because of taints, selectors, cordons or spread constraints.
    Their workloads have no other ready pod.
  why: >-
    They stay Pending until the node is uncordoned.
  fix: >-
    Add or uncordon a node that they accept, or plan for the downtime.

pod-no-room:
  severity: warning
  loss: none
  seen: >-
    No other node has enough free CPU, memory or other resources for the requests of some pods while their node is
    drained.
  why: The pods stay Pending until their node is uncordoned, or they preempt pods of a lower priority.
  fix: Add a node, lower the requests, or drain fewer nodes at once with `worker_serial`.

webhook-blocks-pods:
  severity: error; warning if the webhook can return by itself, or has `matchConditions`
  loss: none
  seen: >-
    An admission webhook for pods has `failurePolicy: Fail`, and either no ready pod serves it, or a drain would evict
    all of its pods at once.
  why: While the webhook is unavailable, no pod that it covers can be created, so evicted pods are not replaced.
  fix: >-
    Repair its pods if they are down. Otherwise, run more replicas on different nodes, exclude its own pods with an
    `objectSelector`, or set `failurePolicy: Ignore` during the upgrade.

eviction-refused:
  severity: error; warning if the webhook asks to try again (429, 500)
  loss: none
  seen: >-
    An admission webhook refused a dry run of a pod's eviction. If a webhook decides about evictions, the precheck tries
    one pod of each controller.
  why: The drain would fail. If the webhook asks to try again, the drain retries until the pod is gone.
  fix: >-
    Repair the webhook, or move the pod yourself. If the webhook asks to try again, check that its controller moves the
    pod.

operator-budget:
  severity: info
  loss: none
  seen: >-
    An [operator](../guides/databases.md) has PodDisruptionBudgets that deliberately allow no disruption until the node
    is cordoned.
  why: These budgets only delay the drain, because the operator lets it proceed after the cordon.
  fix: You do not need to do anything.

operator-blocks-drain:
  severity: error; warning with the drain policy `skip`
  loss: none
  seen: >-
    An operator manages an object whose pods it would never release for a drain, such as a database with no instance
    that could take over.
  why: The drain would wait in vain. With the policy `skip`, the node is skipped.
  fix: Apply the remedy for this operator that the finding gives, such as running an instance on another node.

operator-risk:
  severity: warning
  loss: none
  seen: A workload that an operator manages needs attention during the upgrade. The finding says which risk applies.
  why: >-
    Patroni without `failsafe_mode` accepts no writes while a single API server restarts. Other risks are servers that
    come back sealed, machines that are shut down, and data whose state the operator does not report.
  fix: Follow the advice in the finding. For Patroni, turn on `failsafe_mode`.

data-degraded:
  severity: error; warning for objects in `health_ignore`
  loss: none
  seen: A database or a volume is missing a replica.
  why: A drain could take away another replica, so no node is drained until the object has recovered.
  fix: Repair the database or volume. To proceed without waiting for it, add it to `health_ignore`.

condition-doubtful:
  severity: warning
  loss: none
  seen: >-
    `wait_for_objects` or a drain setting refers to a namespace or PodDisruptionBudget that does not exist, or uses a
    variable that no object has.
  why: The setting may never have an effect.
  fix: Correct the setting that the finding reports.

removed-api-object:
  severity: error if the kind itself is removed, otherwise warning
  loss: none
  seen: >-
    Objects are written in an API version that the target does not serve, according to their field managers or their
    last-applied configuration.
  why: >-
    The objects remain, but clients that write the old version fail after the upgrade. If the kind itself is removed,
    its objects stop working.
  fix: >-
    Change the manifests to the API version in the finding. If the kind is removed, replace its objects and delete them
    first.

removed-api-requested:
  severity: warning
  loss: none
  seen: >-
    A client has requested an API version that the target does not serve, according to the API server's metric
    `apiserver_requested_deprecated_apis`.
  why: That client's requests will fail after the upgrade.
  fix: >-
    Find the client in the audit log, where its requests have the annotation `k8s.io/deprecated=true`, and change it to
    an API version that the target serves.

removed-api-helm:
  severity: error
  loss: none
  seen: The manifest of an installed Helm release contains an API version that the target does not serve.
  why: After the cluster's upgrade, every `helm upgrade` and `helm uninstall` of this release would fail.
  fix: Upgrade the release now to a chart without that API version, or run `helm mapkubeapis`.

still-broken:
  severity: error; warning if the object's pod template has changed since, or while a run has left a node cordoned
  loss: none
  seen: An object [worked before an earlier run](../guides/failed-upgrade.md#a-second-try), and does not work now.
  why: The earlier run may have broken it, and continuing could spread the damage to more nodes.
  fix: Repair, delete or scale down the workload, or roll back. To accept it as it is, add it to `health_ignore`.

workload-failing:
  severity: info
  loss: none
  seen: >-
    These workloads have pods that crash-loop, or that have not been ready for five minutes.
  why: >-
    The upgrade does not wait for what was broken before it, and cannot tell whether the new version harms these
    workloads.
  fix: >-
    Repair them first if they matter to you. Otherwise, nothing needs to be done.

api-not-read:
  severity: warning
  loss: none
  seen: The precheck could not read some objects from the API, or some files on a host.
  why: The checks that need them did not run, so problems may go unreported.
  fix: >-
    Use a kubeconfig with more permissions, or repair the API that failed. For files, check those that the finding
    lists.

not-checked:
  severity: info
  loss: none
  seen: >-
    The precheck lacked the permissions for some of its [dry runs and probes](precheck.md#dry-runs-and-probes),
    or admission refuses the test pod.
  why: >-
    A problem may then show only during the run. Without the test pod, pods and the network are not checked before a
    node is uncordoned.
  fix: >-
    For a complete check, grant the missing permissions, or exempt pods with the label `kup-play.dev/test-pod` in
    `kube-system` from the admission policy.

setting-removed:
  severity: >-
    error; warning for flags that the upgrade removes from a manifest, and for containerd;
    info for kubeadm's feature gates
  loss: none
  seen: >-
    The target does not accept a flag (also of etcd), feature gate, admission plugin or API version, or locks a feature
    gate to the other value; the precheck reads kubeadm's `extraArgs`, the ConfigMaps `kubelet-config` and `kube-proxy`,
    and the kubelet's files. It also reports a ClusterConfiguration in `kubeadm.k8s.io/v1beta3` before an upgrade to
    1.37, a pinned etcd 3.5 before an upgrade to 1.36, and kubeadm's own removed feature gates. With
    `containerd_version`, it reports what the host's containerd calls deprecated and that version removes.
  why: >-
    A component does not start with a setting that it refuses. Removed feature gates of kubeadm are ignored, and
    containerd may ignore its removed settings.
  fix: >-
    Change or remove the setting with `kup-play reconfigure`, or as the finding says. Edit the files of the kubelet and
    of containerd manually.

runtime-unsupported:
  severity: error; warning for CRI-O, for runc, and for containerd 1.6 or later
  loss: none
  seen: >-
    The target does not support the node's container runtime: Docker without cri-dockerd from 1.24 on, containerd before
    1.6 from 1.26 on, containerd before 2.3 from 1.35 on, or CRI-O of another minor version than the target. The finding
    also reports a runc that stays older than the one that the new containerd is tested with, and refuses to install
    containerd 2.4.0, whose `ctr` cannot restore etcd.
  why: The new kubelet may not start with this runtime. Other minor versions of CRI-O usually work.
  fix: >-
    Upgrade or migrate the container runtime. Set `containerd_version` to upgrade containerd in the same run, and
    also `containerd_programs` if it is not from a package. For Docker, install cri-dockerd or migrate to containerd.

runtime-step-unsupported:
  severity: warning
  loss: none
  seen: >-
    The step from the installed containerd to `containerd_version`, or to the version in the host's updates, is too
    large.
  why: >-
    The containerd project supports upgrades only to the next minor version, or from one LTS version to the next, such
    as 1.7 to 2.3.
  fix: Set `containerd_version` to a version between the two first.

runtime-kept:
  severity: warning; error if containerd is not from a package
  loss: none
  seen: >-
    `containerd_version` is set, but a node already has a later version. Or its containerd is not from a package, and
    `containerd_programs` is missing or cannot be used.
  why: The upgrade does not install the requested version on that node.
  fix: >-
    Name the release archive in `containerd_programs`, or leave containerd alone with `-e containerd_version=`. If the
    node has a later version, you can also raise the setting.

runtime-major-version:
  severity: warning
  loss: none
  seen: >-
    `containerd_version` or the host's updates would install a new major version of containerd.
  why: >-
    A rollback does not restore the old version. The configuration of containerd and the containers' limit of open files
    are kept.
  fix: >-
    Read the release notes of the new version. To keep the old one, empty `containerd_version`, and add `containerd*` to
    `maintenance_exclude`.

runtime-breaks-mirrors:
  severity: error
  loss: none
  seen: The version of containerd that would be installed has a defect that affects this host's registry mirrors.
  why: >-
    That version either does not start with `registry.mirrors`, or ignores the mirrors if `config_path` has several
    directories.
  fix: Choose containerd 2.2.2 or later, or add `containerd*` to `maintenance_exclude`.

host-updates-unknown:
  severity: error; warning if only the host's package lists are old
  loss: none
  seen: >-
    `--update-hosts` was given, but the precheck cannot list a host's updates, or cannot refresh its package lists.
  why: The plan cannot show all the updates that this host would get.
  fix: Fix the cause that the finding reports, and run the precheck again.

packages-excluded:
  severity: info; warning if a pattern matches no installed package
  loss: none
  seen: >-
    The finding lists the installed packages that a pattern in `maintenance_exclude` holds back, or says that there are
    none.
  why: These packages are not updated. A pattern that matches nothing may be misspelled, and holds nothing back.
  fix: If the list is what you expect, do nothing. Otherwise, write the package's whole name, with `*` for any text.

app-check-fails:
  severity: error
  loss: none
  seen: An entry of `app_checks` already fails before the upgrade.
  why: An upgrade stops at a failing entry, so this finding cannot be ignored.
  fix: Repair the application, or correct the entry in `app_checks`.

backup-password-missing:
  severity: warning
  loss: none
  seen: >-
    `backup_encrypt` is set, but no vault password was given.
  why: An upgrade would stop, because it cannot encrypt the backup.
  fix: Add `--vault-password-file FILE` or `--ask-vault-pass` to the command.

own-host-reboot:
  severity: warning
  loss: none
  seen: >-
    A reboot is needed on [the host on which kup-play runs](../guides/maintenance.md#the-host-on-which-kup-play-runs).
  why: >-
    Because kup-play does not reboot its own machine, the reboot is left to you. The run fails at its end if the reboot
    is still due.
  fix: Run kup-play on another machine, or drain, reboot and uncordon the node yourself.

own-node-only:
  severity: error
  loss: none
  seen: >-
    The [operator's](../guides/operator.md) pod, in which kup-play runs, is on a node that will be drained, and no other
    node can take that pod.
  why: The run could not continue while its own node is drained.
  fix: Run kup-play outside the cluster, or add a node.

boot-swap:
  severity: error; warning if the swap does not exist, or a script may turn it off
  loss: none
  seen: >-
    The check [before a reboot](../guides/maintenance.md#before-a-reboot) found swap that the next boot would turn on.
  why: The host's kubelet refuses to start with swap, so the node would not return after the reboot.
  fix: Run the command in the finding as root on the host, so that swap stays off.

boot-unit:
  severity: error; warning for firewalld, or if a script may start the service
  loss: none
  seen: >-
    The host may be rebooted, and the next boot would not start the kubelet or the container runtime, or would start a
    firewalld that is now stopped.
  why: The node cannot return without its kubelet and runtime, and firewalld may block the cluster's traffic.
  fix: Run the command in the finding as root on the host.

boot-kernel-setting:
  severity: warning
  loss: none
  seen: >-
    The host may be rebooted, and no file sets `br_netfilter`, forwarding, the sysctls of `protectKernelDefaults` or
    SELinux's permissive mode as they are now.
  why: A setting that was made manually is lost in the reboot, after which the pod network or the kubelet may not work.
  fix: Run the command in the finding as root on the host, to make the setting persistent.

boot-mount:
  severity: error; warning if a script may mount it
  loss: none
  seen: >-
    The host may be rebooted, and the next boot would not mount a file system with the data of etcd, the kubelet, the
    runtime or local volumes. Or fstab lists a device that does not exist.
  why: The node would start without that data, or might not finish booting.
  fix: Run the command in the finding as root on the host.

boot-kernel:
  severity: error; warning for lack of space with dnf and zypper
  loss: none
  seen: The host may be rebooted, and its new kernel has no initramfs, or `/boot` has no room for one.
  why: The host may not boot without an initramfs.
  fix: Run the command in the finding as root on the host.

cgroup-v1:
  severity: error
  loss: none
  seen: The host uses cgroup v1, and the target is 1.35 or later.
  why: From 1.35 on, the kubelet does not start with cgroup v1 unless `failCgroupV1` is false.
  fix: >-
    Boot the host with cgroup v2 (`systemd.unified_cgroup_hierarchy=1`). Alternatively, set `failCgroupV1: false` in the
    ConfigMap `kubelet-config` and in `/var/lib/kubelet/config.yaml`.

cgroup-driver-changes:
  severity: error
  loss: none
  seen: The upgrade goes from 1.21 to 1.22, and a kubelet has no `cgroupDriver` setting, so it uses cgroupfs.
  why: >-
    The new kubeadm would switch the kubelet to systemd, but not the container runtime, and the two must use the same
    driver.
  fix: >-
    Set `cgroupDriver: cgroupfs` for the kubelet with `kup-play reconfigure`.

node-label-removed:
  severity: error for a workload; info about the label itself
  loss: none
  seen: >-
    Nodes have the label `node-role.kubernetes.io/master`, which kubeadm removes in the upgrade to 1.24. Each workload
    or CronJob that needs the label is reported.
  why: Pods that select this label could no longer be scheduled on those nodes.
  fix: >-
    Select `node-role.kubernetes.io/control-plane` instead. Also look for the old label in your scripts and in other
    selectors, such as those of Calico's BGP peers.

node-taint-added:
  severity: error; warning for a DaemonSet, whose pods stay until they terminate
  loss: none
  seen: A workload or CronJob needs a control plane node, but tolerates only its old taint.
  why: >-
    In the upgrade to 1.24, kubeadm adds the taint `node-role.kubernetes.io/control-plane`, which keeps the workload's
    new pods off these nodes.
  fix: Add a toleration for `node-role.kubernetes.io/control-plane` with the effect `NoSchedule`, and keep the old one.

volume-plugin-removed:
  severity: error
  loss: none
  seen: >-
    Pods use volumes whose plugin the target lacks, such as `glusterfs` from 1.26 on, `rbd` and `cephfs` from 1.31 on,
    or `gitRepo` from 1.33 on.
  why: >-
    The new kubelet cannot mount these volumes, so the pods would not start again.
  fix: >-
    Move the data to volumes of a CSI driver. Replace a `gitRepo` volume with an init container that clones into an
    emptyDir.

feature-changed:
  severity: error if the failure is certain, otherwise warning
  loss: none
  seen: >-
    Objects of the cluster use a feature that [works differently in the
    target](precheck.md#what-the-target-changes-for-your-objects).
  why: >-
    Their pods may not start again after the upgrade. The finding names the version and the effect.
  fix: >-
    Change the objects before the upgrade, as the finding says.

feature-deprecated:
  severity: info
  loss: none
  seen: >-
    Objects of the cluster use a feature that is [deprecated in the
    target](precheck.md#what-the-target-changes-for-your-objects).
  why: >-
    It still works in the target, but a later version may switch it off.
  fix: >-
    Plan the move to the replacement that the finding names.

alert-firing:
  severity: warning
  loss: none
  seen: The Prometheus at `prometheus_url` reports alerts that match `prometheus_query`, or it cannot be queried.
  why: The gate before each node stays closed while this lasts, so no node is taken down.
  fix: Resolve the alerts, or exclude them in `prometheus_query`. If the query fails, check `prometheus_url`.

addon-unsupported:
  severity: error for a network plugin that is two or more minor versions beyond its range; otherwise warning
  loss: none
  seen: >-
    The installed release of an [add-on](precheck.md#add-ons) does not support the target, is much older than all
    releases that kup-play knows, or belongs to a project that has ended.
  why: >-
    The add-on may stop working with the new version. An unsupported network plugin [stops the
    run](../guides/old-clusters.md#the-network-plugin) between two minor versions.
  fix: >-
    Upgrade the add-on to the release that the finding names, or replace it if there is none.

release-unsupported:
  severity: warning
  loss: none
  seen: >-
    The `kubeVersion` of an installed Helm chart excludes the target.
  why: >-
    The chart's authors do not support that version. After the upgrade, Helm also refuses to upgrade the release with
    the same chart, for example to change a value.
  fix: >-
    Upgrade the release to a chart that allows the target, before you upgrade the cluster.

addon-unknown:
  severity: info
  loss: none
  seen: >-
    The cluster has add-ons, operators, Helm releases or custom APIs that the precheck has not judged.
  why: >-
    kup-play does not know whether they support the target version, so the lack of a warning says nothing about them.
  fix: >-
    Check their release notes before you upgrade. The setting `precheck_addons` tells the precheck [which versions they
    support](precheck.md#add-ons).

etcd-unreachable:
  severity: error
  loss: none
  seen: >-
    The etcd member of a control plane node does not answer etcdctl, or the host has no client with which to query it.
  why: The member may be down, and etcd could then lose its quorum when another member restarts.
  fix: >-
    Read the member's log in `/var/log/pods`, and start it again. If its data is lost or corrupt and there are other
    members, run `kup-play etcd replace-member HOST`. If the client is missing, install `cri-tools` or etcdctl.

etcd-split:
  severity: error
  loss: none
  seen: >-
    The etcd members of the control plane nodes belong to different etcd clusters, as after a restore that left some
    nodes out.
  why: Each etcd cluster has its own data, so the API servers can disagree about the state of Kubernetes.
  fix: Before you upgrade, [choose the data to keep](../guides/repair.md#there-are-two-clusters-of-etcd).

etcd-member-unhealthy:
  severity: error
  loss: none
  seen: An etcd member fails `etcdctl endpoint health`.
  why: The upgrade takes members down in turn, and etcd needs a healthy majority throughout.
  fix: >-
    Start the member again. If its data is lost or corrupt, run `kup-play etcd replace-member HOST`; if it reports
    NOSPACE, run `kup-play etcd defragment`.

etcd-quorum-at-risk:
  severity: error
  loss: none
  seen: Too few etcd members are healthy to keep the quorum when the next control plane node goes down.
  why: Without a quorum, etcd accepts no writes, and the Kubernetes API stops working.
  fix: Start the members that are down. If a member's data is lost or corrupt, run `kup-play etcd replace-member HOST`.

etcd-even-members:
  severity: warning
  loss: none
  seen: The etcd cluster has an even number of voting members.
  why: >-
    An even number tolerates no more failures than one member fewer would. With two members, etcd cannot write while
    either of them restarts.
  fix: Add a member, or remove one. If there are two, add a third.

etcd-learner:
  severity: error
  loss: none
  seen: An etcd member is a learner, and does not vote yet.
  why: A learner does not count towards the quorum. Its node is either still joining, or did not finish joining.
  fix: If the node is joining now, wait for it. Otherwise, complete the join with `kup-play etcd replace-member HOST`.

etcd-member-unknown:
  severity: warning
  loss: none
  seen: An etcd member has a name that no control plane node in the inventory has.
  why: >-
    The upgrade does not cover this member. If its host is gone, the member still counts when etcd computes its quorum.
  fix: If the host is gone for good, run `kup-play etcd remove-member NAME`.

etcd-member-missing:
  severity: error
  loss: none
  seen: A control plane node has no static pod manifest for etcd, although other control plane nodes have one.
  why: The node runs no etcd member, so etcd may tolerate fewer failures during the upgrade than you expect.
  fix: Restore the manifest. If the host was reset or reinstalled, run `kup-play etcd replace-member HOST`.

etcd-external:
  severity: info; warning if etcd is too old, or no control plane node can query it
  loss: none
  seen: >-
    The cluster uses an etcd that kubeadm does not manage. The finding gives the version of etcd that the target needs.
  why: >-
    The upgrade leaves an external etcd alone. Without etcdctl on the control plane nodes, kup-play can neither check it
    nor take snapshots.
  fix: >-
    If etcd is too old, upgrade it first: with `upgrade-etcd.yml` and `etcd_programs` if it runs as `etcd.service`,
    or else with its own tools. Install etcdctl on the control plane nodes if it is missing.

etcd-not-local:
  severity: error
  loss: none
  seen: >-
    The ConfigMap `kubeadm-config` has `etcd.local`, but no control plane node has a static pod for etcd: the API
    servers use an external one.
  why: During the upgrade, kubeadm would look for etcd's static pods, and fail.
  fix: >-
    In `kubeadm-config`, replace the section `etcd` with the `etcd.external` section from the finding, which has the
    values of the API servers' flags.

etcd-alarm:
  severity: error
  loss: none
  seen: An etcd member has raised the alarm NOSPACE or CORRUPT.
  why: While the alarm is active, etcd refuses writes, so the upgrade cannot proceed.
  fix: >-
    For NOSPACE, run `kup-play etcd defragment`. For CORRUPT, run `kup-play etcd replace-member HOST`, which gives the
    member the data of the others.

etcd-database-large:
  severity: warning
  loss: none
  seen: An etcd member's database uses more than 80% of its quota.
  why: If the database reaches the quota, etcd raises the alarm NOSPACE and refuses writes.
  fix: Run `kup-play etcd defragment` before you upgrade.

etcd-disk-slow:
  severity: warning
  loss: none
  seen: >-
    The 99th percentile of etcd's disk latency exceeds a limit in etcd's documentation: 10 ms for its log, or 25 ms for
    its database.
  why: The upgrade may time out, because kubeadm waits only a few minutes for the new components.
  fix: Move etcd to a faster disk, or reduce the other load on its disk.

etcd-version-gate:
  severity: >-
    error; info if the upgrade installs the patch version itself; warning if etcd is pinned, if the member list of a
    single-member etcd is unreadable, or while another upgrade comes first
  loss: none
  seen: >-
    The target is 1.34 or later, which brings etcd 3.6, and members are older than 3.5, or are older than 3.5.26 and
    still have removed members or former learners in the list that 3.6 uses. Or the target is 1.37 or later, which
    brings etcd 3.7, and members are older than 3.6.11, or `etcd.local.imageTag` keeps them at 3.6.
  why: A rolling upgrade of etcd is not safe from these versions. With etcd 3.6, the outdated members would return.
  fix: >-
    After an error, upgrade etcd first with `upgrade-etcd.yml`, as the finding shows; see
    [etcd 3.6 and 3.7](precheck.md#etcd-36-and-37). If members are older than 3.5, upgrade Kubernetes one minor version
    at a time.

restore-program-missing:
  severity: warning
  loss: none
  seen: >-
    Neither the host nor an image in containerd or CRI-O has a binary that restores etcd snapshots. containerd 2.4.0
    cannot run the one in an image.
  why: A rollback could not restore etcd on this host.
  fix: Copy `etcdutl` of etcd's minor version to `/usr/local/bin` on the host.

host-unreachable:
  severity: error
  loss: none
  seen: The precheck cannot connect to a host with SSH, or privilege escalation (`become`) fails there.
  why: The host can be neither checked nor upgraded.
  fix: Make sure that SSH and privilege escalation work on every host of the upgrade.

certificate-expired:
  severity: error; warning for the kubelet's own serving certificate (`kubelet.crt`)
  loss: none
  seen: A certificate in `/etc/kubernetes` or one of the kubelet's certificates has expired.
  why: Connections that depend on this certificate fail. The exception is `kubelet.crt`, which clients do not verify.
  fix: >-
    Run `kup-play renew-certificates -e renew_within_days=30`. Replace a CA manually, with all the certificates that it
    has signed. For `kubelet-server-current.pem`, approve the kubelet's request (`kubectl get csr`).

certificate-expires-soon:
  severity: warning
  loss: none
  seen: A certificate expires within `precheck_certificate_days` (30 days by default).
  why: Once it has expired, connections that depend on it fail.
  fix: >-
    Run `kup-play renew-certificates -e renew_within_days=30`. Replace a CA manually, with all the certificates that it
    has signed. For `kubelet-server-current.pem`, approve the kubelet's request (`kubectl get csr`).

certificate-not-yet-valid:
  severity: error
  loss: none
  seen: A certificate is not valid yet, often because a clock is wrong.
  why: Connections that depend on this certificate fail until it becomes valid.
  fix: Check the clocks of this host and of the host that signed the certificate, and correct the one that is wrong.

certificate-unreadable:
  severity: warning
  loss: none
  seen: A file that should contain a certificate cannot be read or parsed.
  why: Components that need this certificate cannot start.
  fix: Inspect the file that the finding reports, and restore it if it is damaged.

kubelet-identity:
  severity: error on a control plane node that kubeadm has to upgrade, otherwise warning
  loss: none
  seen: >-
    The node's `kubelet.conf` has the certificate of another client, for example because it is a copy of `admin.conf`.
  why: During an upgrade, kubeadm takes the node's name from this certificate, and fails if no node has that name.
  fix: >-
    On a control plane node, run `kubeadm kubeconfig user --org system:nodes --client-name system:node:NODE`. Replace
    the file with the output, and restart the kubelet.

certificate-not-renewable:
  severity: error
  loss: none
  seen: A certificate that kubeadm renews has no extended key usage, like many that are made with openssl.
  why: Renewing such a certificate makes kubeadm fail in the middle of the upgrade.
  fix: >-
    Sign the certificate again with the extended key usage that the finding gives. Alternatively, move it and its key
    away, and recreate them with `kubeadm init phase certs` (`kubeadm init phase kubeconfig` for a `.conf` file).

disk-space:
  severity: error
  loss: none
  seen: >-
    A host has too little [room above the kubelet's thresholds](precheck.md#disk-space) for the packages, images,
    updates and copies of etcd that it will get. Or `backup_root` on this machine has too little room for the snapshot.
  why: A download or the backup could fail, or the kubelet could start to evict pods.
  fix: Free up space. For backups, you can also set `host_backup_dir` or `backup_root` to another directory.

kubeadm-tmp-elsewhere:
  severity: error
  loss: none
  seen: >-
    `/etc/kubernetes/tmp` is on a different file system from the static pod manifests.
  why: During the upgrade, kubeadm moves manifests there by renaming them, which works only within one file system.
  fix: Remove the mount or symbolic link at `/etc/kubernetes/tmp`.

path-read-only:
  severity: error
  loss: none
  seen: >-
    The Kubernetes binaries, their configuration or a backup directory is on a read-only file system, or you cannot
    write to `backup_root` on this machine.
  why: The upgrade has to write to these paths, and would fail.
  fix: >-
    Mount the file system for writing, or choose another directory. Move binaries that are in a system image or
    extension to a directory such as `/opt/bin`.

swap-active:
  severity: error if the kubelet refuses swap, otherwise info
  loss: none
  seen: >-
    `/proc/swaps` shows that swap is active on the host.
  why: Unless `failSwapOn` is false, the kubelet does not start with swap, and the upgrade restarts the kubelet.
  fix: >-
    Run `swapoff -a`, and remove the swap from `/etc/fstab`. If the kubelet accepts swap, you do not need to do
    anything.

kubelet-checkpoint:
  severity: error; warning if the run does not restart that kubelet
  loss: none
  seen: >-
    The policy in the kubelet's `cpu_manager_state` or `memory_manager_state` conflicts with
    [the settings of its next start](precheck.md#the-kubelets-state-files).
  why: The kubelet does not start while its state file and its settings disagree.
  fix: Restore the previous setting, or drain the node and delete the state file as the finding shows.

kubelet-change-pending:
  severity: warning for flags; info for a configuration file
  loss: none
  seen: >-
    The kubelet's unit has other flags than the running kubelet, or one of its configuration files was written after it
    started.
  why: >-
    The upgrade restarts the kubelet, which applies that change together with the new version. If the change is wrong,
    the node does not come back.
  fix: >-
    Undo the change if nobody wants it. Otherwise, restart the kubelet of one node before the upgrade, to see that it
    works.

clock-skew:
  severity: error from 30 s, warning from 2 s
  loss: none
  seen: A host's clock differs from those of the other hosts by 2 seconds or more.
  why: A small difference can disturb etcd and leases. A large one breaks certificates and tokens.
  fix: Synchronize the clock with NTP, for example with `timedatectl set-ntp true` or `chronyc makestep`.

foreign-manifest:
  severity: error if the file is a copy of a component's manifest, otherwise warning
  loss: none
  seen: The directory of static pod manifests contains a file that kubeadm does not manage.
  why: >-
    The kubelet runs these files too, and may run a copy instead of the upgraded component. The upgrade does not change
    other static pods.
  fix: >-
    Move backups and stray files out of the directory. For a static pod of your own, make sure that it works with the
    target, then ignore this finding.

manifest-missing:
  severity: error
  loss: none
  seen: A control plane node has no static pod manifest for the API server, the controller manager or the scheduler.
  why: Only components that run as static pods can be upgraded by kubeadm.
  fix: Restore the manifest. If the host is not a control plane node, remove it from that group in the inventory.

package-missing:
  severity: error
  loss: none
  seen: On this host, kubeadm or the kubelet is not installed as a package.
  why: >-
    The upgrade works by replacing the packages of kubeadm, the kubelet and kubectl. Of these, only kubectl can be
    missing, because the upgrade installs it.
  fix: Install the missing packages at the version that the host runs now.

program-hidden:
  severity: error for kubeadm, unless it is a script; otherwise warning
  loss: none
  seen: A kubeadm, kubelet or kubectl comes earlier in `PATH` than the binary that the upgrade replaces.
  why: The earlier binary keeps its version. The upgrade runs the first kubeadm in `PATH`, so it would run the old one.
  fix: >-
    Remove the earlier file with the command in the finding. If it is a script, make sure that it runs the binary that
    the upgrade replaces.

package-not-held:
  severity: warning
  loss: none
  seen: >-
    Kubernetes packages are not held: `apt-mark showhold` does not list them, or, with dnf and zypper, no exclude or
    lock hides them.
  why: Any routine update of the host could upgrade them, without a drain and ahead of the control plane.
  fix: Hold the packages with `apt-mark hold`, with `exclude=` in the repository's file, or with a lock.

packages-not-checked:
  severity: warning
  loss: none
  seen: >-
    Your own `kubeadm/packages.yml` replaces the package manager, so the precheck does not query the package manager.
  why: The precheck cannot tell whether your tasks can install the target, or restore the current version in a rollback.
  fix: Make sure that your file can fetch both the new version and the current one.

tools-held:
  severity: info
  loss: none
  seen: The package `cri-tools` is held or excluded, and has an older minor version than the target.
  why: Neither the upgrade nor an update of the host replaces it, so crictl stays at the old version.
  fix: Update `cri-tools` after the upgrade, or stop holding it.

package-manager-broken:
  severity: error
  loss: none
  seen: >-
    `dpkg --audit` reports a problem with the host's packages. Hosts with dnf or zypper are not checked.
  why: The installation of the new packages can fail until this is repaired.
  fix: Run `dpkg --configure -a` and `apt-get -f install` on the host.

package-manager-busy:
  severity: warning
  loss: none
  seen: Another process holds the dpkg lock on the host.
  why: The upgrade cannot install packages while the lock is held, and waits two minutes for it.
  fix: Let that process finish before you upgrade.

target-repository-missing:
  severity: error
  loss: none
  seen: >-
    No repository of the host offers any package of the target's minor version. The finding says so if the host still
    uses one of the [former repositories](../guides/old-clusters.md#the-former-package-repositories).
  why: The upgrade cannot install the target's packages on this host.
  fix: >-
    Add the repository of that minor version, or replace the former repository as the finding shows. If the repository
    does not answer, check the host's proxy, DNS and firewall.

package-version-missing:
  severity: error
  loss: none
  seen: >-
    The host's repositories offer the target's minor version, but not the target itself. Or `kube_package_version` does
    not match an available package of the target.
  why: The upgrade cannot install the requested version.
  fix: >-
    Run `apt-get update`, `dnf makecache --refresh` or `zypper refresh`, or choose an available version. If you have set
    `kube_package_version`, correct or remove it.

package-not-installable:
  severity: error
  loss: none
  seen: The target's packages are available, but a simulated installation of them fails.
  why: The real installation would fail in the same way during the upgrade.
  fix: Fix the problem that the package manager reports in the finding.

rollback-package-missing:
  severity: warning; error in a rollback and in `rollback --trial`
  loss: none
  seen: >-
    The packages that a rollback would install are neither in the repository of their minor version nor in the package
    manager's cache.
  why: Without these packages, the host cannot be rolled back.
  fix: Add the packages to that repository, or copy them to the package manager's cache on the host.

rollback-state-missing:
  severity: warning
  loss: none
  seen: >-
    Somebody has begun to upgrade a control plane node without a backup: a component already runs the target, and the
    host has no saved state of the previous version.
  why: A backup taken now has only the current state, so a rollback cannot restore this node's previous version.
  fix: This cannot be fixed afterwards. Continue the upgrade, but do not count on a rollback.

image-missing:
  severity: info; error with `precheck_require_images`
  loss: none
  seen: The host's container runtime does not have all the images of the target yet.
  why: The images are pulled during the upgrade, so the host has to reach the registry then.
  fix: >-
    To pull them in advance, add `--pull`, or run `kubeadm config images pull --kubernetes-version VERSION` on the host.

image-not-pullable:
  severity: error; warning if the kubelet [may have other means](precheck.md#images)
  loss: none
  seen: >-
    With `--pull` or in `rollback --trial`, an image could not be pulled. The finding has the runtime's last message.
  why: The component that needs this image cannot start on the host without it.
  fix: >-
    Check the route to the registry, its mirror and the credentials, or import the image on the host. Test the result
    with `crictl pull IMAGE`.

image-name-short:
  severity: warning
  loss: none
  seen: Pods use images without a registry in their name, and a host with CRI-O searches several registries.
  why: On such a host, [CRI-O 1.34](../guides/cri-o.md#short-image-names) refuses to pull these images.
  fix: >-
    Write full image names, such as `docker.io/library/nginx`, or leave only one registry in
    `unqualified-search-registries`.

crictl-missing:
  severity: warning
  loss: none
  seen: The host needs crictl, but does not have it.
  why: >-
    Without crictl, kup-play cannot pull images in advance with a runtime other than containerd, or test whether a new
    containerd still uses the host's mirrors.
  fix: Install the package `cri-tools` on the host.

repository-key:
  severity: error if apt refuses the repository, otherwise warning
  loss: none
  seen: >-
    The [key of the repository](precheck.md#the-key-of-the-repository) with the Kubernetes packages is missing, has
    expired, or expires within a month.
  why: Without a valid key, the package manager can refuse the repository, and the target cannot be installed.
  fix: >-
    If the finding says that the upgrade renews the key, you do not need to do anything. Otherwise, download the key
    with the command in the finding.

configuration-missing:
  severity: error
  loss: none
  seen: The ConfigMap `kubeadm-config` or `kubelet-config` is missing or unusable.
  why: The upgrade needs both, because kubeadm generates the new manifests and the kubelet's configuration from them.
  fix: >-
    Upload the file with which the cluster was created, updated to the cluster's current version: run
    `kubeadm init phase upload-config kubeadm --config FILE`. For `kubelet-config`, use `upload-config kubelet`.

configuration-stale:
  severity: error; warning if the upgrade does not apply the value
  loss: none
  seen: >-
    The ConfigMap `kubeadm-config` has a `controlPlaneEndpoint` that does not answer, or other networks or another domain
    than those in use.
  why: kubeadm writes kube-proxy's server and the flags of the control plane from these values.
  fix: Store the values that are in use, with `kubectl -n kube-system edit configmap kubeadm-config`.

configuration-pending:
  severity: info; warning for `serverTLSBootstrap`, whose certificates somebody has to approve
  loss: none
  seen: The ConfigMap `kubeadm-config` or `kubelet-config`, or a patch, has changes that a node does not have yet.
  why: >-
    The upgrade applies these changes. With `serverTLSBootstrap`, logs, exec and metrics of the node fail until its
    certificate request is approved.
  fix: >-
    Check that you want the listed changes. For `serverTLSBootstrap`, run an approver, or run
    `kubectl certificate approve NAME` after the node's upgrade.

configuration-managed:
  severity: warning
  loss: none
  seen: A tool such as Argo CD or Flux manages the ConfigMap `kubeadm-config` or `kubelet-config`.
  why: That tool may revert what the upgrade writes to the ConfigMap.
  fix: Suspend its synchronization during the upgrade, and copy the ConfigMap's new content to its source afterwards.

manifest-edited:
  severity: info; warning if the edits are not kept, or an entry of `drop_edits` matches nothing
  loss: none
  seen: >-
    One of the four static pod manifests of the control plane has [manual edits](../guides/edits.md), or an entry of
    `drop_edits` matches no edit.
  why: The upgrade writes new manifests, and the finding says whether it keeps the edits or discards them.
  fix: >-
    Edits that are kept need no action. To keep the others, set `keep_edits: true`, and remove them from `drop_edits`.
    Write entries of `drop_edits` as `COMPONENT:NAME`, such as `kube-apiserver:--v`.

kubelet-edited:
  severity: info; warning if the edits are not kept
  loss: none
  seen: The kubelet's configuration or its systemd unit has manual edits.
  why: The upgrade replaces these files, and the finding says whether it keeps the edits or discards them.
  fix: >-
    Edits that are kept need no action. To keep the others, set `keep_edits: true`, and remove them from `drop_edits`.

addon-edited:
  severity: info; warning if the edits are not kept
  loss: none
  seen: The objects of CoreDNS or kube-proxy have manual edits.
  why: The upgrade writes these objects again, and the finding says whether it keeps the edits or discards them.
  fix: >-
    Edits that are kept need no action. To keep the others, set `keep_edits: true`, and remove them from `drop_edits`.

addon-left-alone:
  severity: info; error if the upgrade cannot disable the add-on; warning for a newer CoreDNS with a target before 1.32
  loss: none
  seen: >-
    CoreDNS or kube-proxy is absent, turned off or managed by something else, or CoreDNS is newer than kubeadm knows.
  why: >-
    Unless the add-on is disabled, kubeadm installs its own. Before 1.32, kubeadm refuses a CoreDNS that it does not
    know.
  fix: >-
    If the upgrade leaves the add-on alone, do nothing. Otherwise, set `dns.disabled` or `proxy.disabled` in the
    ClusterConfiguration, or follow the finding if the configuration is older than v1beta4. Before 1.32, downgrade a
    newer CoreDNS for the upgrade.

patches-found:
  severity: info; warning if the patches are not used; error if no host has the directory `kubeadm_patches`
  loss: none
  seen: A host has your patches for kubeadm, or no host has the directory that `kubeadm_patches` specifies.
  why: The upgrade writes new manifests, which lack the changes of any patch that it does not use.
  fix: >-
    If the upgrade uses the patches, do nothing. Otherwise, correct `kubeadm_patches`, or create the directory. A copy
    of the playbooks needs `edits.yml` to use patches; see `kup-play init --diff`.

edit-lost:
  severity: error
  loss: refused
  seen: >-
    A manual edit [cannot be kept](../guides/edits.md#edits-that-cannot-be-kept), or `keep_edits` is off and an edit
    protects the cluster.
  why: The upgrade would remove the edit. For some edits, that would cost the cluster its data or a security setting.
  fix: >-
    Apply the remedy in the finding, or turn on `keep_edits` if it is off. If the finding offers it, you can discard the
    edit with `drop_edits`.

edits-unknown:
  severity: error
  loss: none
  seen: >-
    A host's kubeadm refuses the configuration or a patch, so the precheck cannot compare the host's files with those
    that kubeadm writes.
  why: The host's manual edits cannot be detected. If you ignore this finding, the upgrade may lose them.
  fix: Fix the problem that kubeadm reports in the finding.

host-proxy:
  severity: info
  loss: none
  seen: A control plane node has proxy variables that its components do not have.
  why: The upgrade does not add these variables, so the components keep running without them.
  fix: You do not need to do anything, unless the components should use the proxy.

kubeadm-refuses:
  severity: error; warning if the refusal is not certain
  loss: none
  seen: >-
    One of [the precheck's probes](precheck.md#dry-runs-and-probes) failed: a dry run of what kubeadm and the
    kubelets write, or a check of the addresses of the runtime and etcd that kubeadm uses. After the download and in a
    trial, kubeadm's preflight checks are reported here too.
  why: The same problem would stop kubeadm during the upgrade.
  fix: >-
    Fix the problem that the finding reports. To skip one of kubeadm's preflight checks, add it to
    `kubeadm_ignore_preflight_errors`.

kubeadm-unchecked:
  severity: warning
  loss: none
  seen: The target's kubeadm could not run its preflight checks in advance on a host.
  why: The checks still run during the upgrade, so a problem would show only then.
  fix: To have the checks run early, fix the cause that the finding reports.

component-refuses:
  severity: error
  loss: none
  seen: >-
    In a [trial](../guides/trial.md), a component of the target does not start with the cluster's settings. In
    `rollback --trial`, the component is one of the previous version.
  why: The component would fail in the same way in the real upgrade or rollback.
  fix: >-
    Change the setting with `kup-play reconfigure`, or in the file that the finding lists. Before a rollback, undo the
    change, or discard all changes since the upgrade with `rollback_keep_changes: false`.

object-unreadable:
  severity: error
  loss: none
  seen: In a trial, the API server of the version being tried cannot read a stored object.
  why: With that version, no client could list the objects of this kind.
  fix: Repair or delete the object that the finding reports while the cluster still runs its current version.

manifest-refused:
  severity: error
  loss: none
  seen: In a trial, the new API server refuses an object from the manifests that you supplied.
  why: Applying this manifest would fail after the upgrade.
  fix: Change the manifest before you upgrade. `kup-play deprecations --fix` converts old API versions.

trial-skipped:
  severity: warning
  loss: none
  seen: The trial did not take place, did not stay within its memory, or does not work even for the current version.
  why: The trial does not show whether the version being tried works with the cluster's settings and data.
  fix: Fix the cause that the finding reports, and repeat the trial.

rollback-refused:
  severity: error
  loss: none
  seen: >-
    The command [`rollback --trial`](../guides/rollback.md#can-i-still-roll-back) cannot plan a rollback of the cluster.
  why: A real rollback would be refused for the same reason.
  fix: Read the reason in the finding, and resolve it if you need to be able to roll back.

rollback-restores-etcd:
  severity: error
  loss: refused
  seen: >-
    `rollback --trial` found that a rollback would have to restore etcd from its snapshot.
  why: Everything written to the cluster since that snapshot would be lost.
  fix: Read the reasons in the finding. If it lists objects as the reason, delete them before you roll back.

rollback-conflict:
  severity: warning
  loss: none
  seen: >-
    `rollback --trial` found a value that both the upgrade and somebody else have changed.
  why: A rollback cannot tell whether to restore the previous value or keep the current one.
  fix: Choose with `--prefer previous` or `--prefer current` when you roll back.

rollback-kind-lost:
  severity: error
  loss: refused
  seen: >-
    `rollback --trial` found an object of a kind that the previous version does not serve.
  why: After a rollback, the object has no effect, and no client can see it.
  fix: Replace the object with something that the previous version supports, and delete it before you roll back.

rollback-field-lost:
  severity: error
  loss: refused
  seen: >-
    `rollback --trial` found an object with fields that the previous version drops.
  why: After a rollback, these fields have no effect, and the next write to the object loses them.
  fix: Remove the fields that the finding lists before you roll back.

snapshot-other-version:
  severity: error
  loss: none
  seen: >-
    `etcd restore` found that the snapshot's backup is of another minor version than the manifests of the API servers.
  why: >-
    The restore would bring back the kube-proxy, the configuration and the stored objects of that version, but not its
    components.
  fix: >-
    Choose a backup of the current version, or first give the cluster the snapshot's version with `kup-play rollback` or
    `upgrade`. If the API is down, `kup-play recover` restores the version together with the data.
