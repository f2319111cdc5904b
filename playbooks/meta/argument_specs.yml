# The settings of the built-in playbooks, in the form of Ansible's argument specifications. Defaults, checks,
# `kup-play schema vars` and docs/reference/variables.md come from this file, so a new setting needs only an
# entry here; one with keys also names the module that reads it, in src/upgrade/settings/readers.rs.
# Settings of a single procedure are in procedures/NAME/settings.yml, in the same form.
#
# Additions to Ansible's form: the type `seconds` also takes `10m`, a mapping with `elements: dict` has the same `options` for each of its values, and
# values of a setting with `no_log` are never shown. `placeholders` has those of a string, and whether they are required.
# `feeds` lists the arguments of modules that get the value in the playbooks, unless a task has them. Those in
# `feeds_when_set` get it only if the user has set it, and those in `enables_when_unset` are true if the user has not.
argument_specs:
  version:
    short_description: Version
    options:
      kube_version:
        type: str
        default: ""
        feeds:
          - upgrade_path.version
          - upgrade_plan.version
          - precheck.version
          - network_plugin.version
          - trial.version
          - keep_edits.version
          - kubeadm_preflight.version
          - cluster_changes.version
          - kube_repository.version
          - kube_packages.repository.version
          - kube_images.version
          - kubeadm.version
        description: >-
          Version to upgrade to: `1.34.9`, `1.34` for its newest patch version, or `patch` or `minor` for the newest patch
          version of the current or the next minor version. A target several minor versions ahead is reached one minor
          version at a time. Empty: `upgrade.yml` lists the available versions.
      kube_package_version:
        type: str
        default: "{{ kube_version }}-*"
        feeds:
          - precheck.package_version
          - trial.package_version
          - keep_edits.package_version
          - kubeadm_preflight.package_version
          - kube_packages.version
          - kube_images.package_version
        description: >-
          Package version, as a pattern: the part after the dash differs between repositories (`1.21.2-00`, `1.30.2-1.1`).
      kube_repository:
        type: str
        default: switch
        feeds:
          - upgrade_path.repository
          - rehearsal_plan.repository
          - precheck.repository
          - trial.repository
          - rollback_trial.repository
          - kube_repository.address
          - kube_repository_key.repository
          - kube_packages.repository.address
        description: >-
          Package repository. Since 1.24, each minor version has its own: `switch` replaces its `/v1.N/` on each host before
          kubeadm is installed, `keep` changes nothing, and an address replaces the configured one, such as
          `https://mirror.example/v{{ kube_version.split('.')[:2] | join('.') }}/deb/`.
      renew_repository_key:
        type: bool
        default: true
        feeds: [precheck.renew_repository_key]
        description: >-
          Renew the key of the package repository if it expires within a month: only the key with the same fingerprint, from
          that repository or those of later versions.
      kube_package_names:
        type: dict
        default: {}
        description: >-
          Names of the new packages, if they do not follow from the installed ones. Without it, each program comes from
          the package that has installed it, with the new minor version in its name if that has one. It can differ between hosts.
        options:
          kubeadm: {type: str, placeholders: {minor: false}, description: "Package of kubeadm, such as `kubernetes{minor}-kubeadm`, where `{minor}` is `1.34` for example."}
          kubelet: {type: str, placeholders: {minor: false}, description: Package of the kubelet.}
          kubectl: {type: str, placeholders: {minor: false}, description: Package of kubectl.}
      kube_programs:
        type: dict
        default: {}
        feeds:
          - upgrade_path.programs
          - rehearsal_plan.programs
          - precheck.programs
          - trial.programs
          - keep_edits.programs
          - kubeadm_preflight.programs
          - rollback_trial.programs
          - kube_packages.programs
          - kube_images.programs
        description: >-
          Source of kubeadm, kubelet and kubectl on hosts that have them as plain binaries instead of packages.
        options:
          url:
            type: str
            placeholders: {version: true, arch: false, program: true}
            description: >-
              URL with `{version}`, `{arch}` and `{program}`. Default:
              `https://dl.k8s.io/release/v{version}/bin/linux/{arch}/{program}`.
          checksums:
            type: dict
            elements: str
            description: >-
              SHA-256 checksums by program, version and architecture, such as `{kubelet-1.34.9-amd64: 3f2a…}`. Default:
              those at the URL with the suffix `.sha256`.
      containerd_version:
        type: str
        default: ""
        feeds: [precheck.containerd_version, upgrade_plan.containerd_version, host_work.containerd_version]
        description: >-
          Version of containerd that each node gets while it is drained, such as `2.1.4`, or `2.1` for its newest patch
          version. Empty: containerd is not changed, nor is a later one. A rollback keeps the new version.
      containerd_programs:
        type: dict
        default: {}
        feeds: [host_work.containerd_programs, containerd_archive.source]
        description: >-
          Source of `containerd_version` for hosts on which no package owns containerd. Without it, the precheck refuses to
          replace their containerd.
        options:
          url:
            type: str
            placeholders: {version: false, arch: false}
            description: >-
              URL of the release archive, with `{version}` and `{arch}`. Required.
          checksums:
            type: dict
            elements: str
            description: >-
              SHA-256 checksums by name, version and architecture, such as `{containerd-2.1.4-amd64: 3f2a…, runc-1.3.6-amd64:
              9c1e…}`. Default: the published ones, from the archive's URL with the suffix `.sha256sum` and from
              `runc.sha256sum` next to runc.
          runc_version:
            type: str
            description: >-
              Version of runc that replaces an older one. Default: the version that containerd is tested with, if the host's
              runc is too old for it.
          runc_url:
            type: str
            placeholders: {version: false, arch: false}
            description: "URL of runc, with `{version}` and `{arch}`. Default: its release on GitHub."

  run:
    short_description: Start, time and notifications
    options:
      required_groups:
        type: list
        elements: str
        default: [kube_control_plane, kube_node]
        description: >-
          Inventory groups that the playbooks use. A playbook that finds no hosts in them (a group has another name,
          `--limit` excludes everything) fails.
      kube_groups:
        type: dict
        default: {}
        description: >-
          Groups of the inventory with the nodes of the cluster, if they are not called `kube_control_plane` and
          `kube_node`. Set it for all hosts.
        options:
          control_plane:
            type: list
            elements: str
            description: One or several groups with the control plane nodes.
          workers:
            type: list
            elements: str
            description: One or several groups with the workers.
      cluster_name:
        type: str
        default: ""
        description: >-
          Name of the cluster in prompts, reports, notifications and backups. Empty: what the inventory is called.
      wave:
        type: int
        default: null
        description: >-
          With `--clusters`, upgrade this cluster after those with a lower number, when they run its version and are healthy.
      wave_delay:
        type: seconds
        default: 0
        description: Seconds for which the earlier waves have to run a version before this cluster gets it.
      upgrade_confirm:
        type: bool
        default: true
        description: >-
          Start without a prompt. If false, the upgrade shows its plan and asks once; `kup-play upgrade` does that, and so
          does `upgrade.yml` if its cluster comes from `$KUBECONFIG`, unless you set this yourself.
      ask_before_batch:
        type: bool
        default: false
        feeds: [upgrade_guard.ask]
        description: >-
          Ask before each control plane node and each batch of workers, as `--ask-before-batch` does. Any answer but yes
          [stops the run](../guides/large-clusters.md#stop-between-batches).
      maintenance_window:
        type: dict
        default: {}
        description: >-
          Times at which nodes may be taken out of service. An upgrade does not start outside of them, and waits between
          two nodes when they end. Empty: always.
        options:
          days:
            type: list
            elements: str
            description: "Days on which the window opens, such as `[sat, sun]`. Default: every day."
          wait:
            type: bool
            description: "Let an upgrade wait for the window before its precheck, instead of refusing to start. Default: false."
          start:
            type: str
            description: Time at which it opens, such as `22:00`, or `22`.
          end:
            type: str
            description: Time at which it closes; on the next day if it is not later than `start`.
          except:
            type: list
            elements: raw
            description: >-
              Dates on which it stays closed, each as `2026-12-24` or `{from: 2026-12-24, to: 2027-01-01}`. With them, `start`
              and `end` are optional.
          timezone:
            type: str
            description: "Time zone, such as `Europe/Berlin`. Default: that of this machine."
      notifications:
        type: list
        elements: dict
        default: []
        no_log: true
        description: Webhooks and commands that are told when a run starts, ends a phase, fails and ends.
        options: &targets
          url:
            type: str
            description: Address of a webhook.
          command:
            type: str
            description: Command line on this machine, which gets the notification as JSON on stdin.
          format:
            type: str
            choices: [json, slack]
            description: "`slack` also suits Mattermost and Rocket.Chat. Default: `json`."
          events:
            type: list
            elements: str
            choices: [start, phase, failure, end]
            description: "Events to report. Default: all."
      rehearse_notifications:
        type: list
        elements: dict
        default: []
        no_log: true
        description: "The same for a [rehearsal](../guides/rehearsal.md), which ignores `notifications`."
        options: *targets
      hooks_dir:
        type: path
        default: "{{ inventory_dir | default(kup_play_dir) }}/hooks"
        description: >-
          Directory with your own tasks: `before_upgrade.yml`, `before_node.yml`, `before_uncordon.yml`, `after_node.yml`,
          `after_upgrade.yml` and `on_failure.yml`. Missing files are skipped.

  edits:
    short_description: Manual edits
    options:
      keep_edits:
        type: bool
        default: true
        feeds: [precheck.keep_edits, trial.keep_edits, keep_edits.keep]
        description: >-
          Keep edits in manifests, in the kubelet's configuration and in add-ons. Without it, the precheck lists what is
          lost, and stops at edits that protect the cluster or its data.
      drop_edits:
        type: list
        elements: str
        default: []
        feeds: [precheck.drop_edits, trial.drop_edits, keep_edits.drop]
        description: Edits to discard, as patterns of `COMPONENT:NAME`, such as `kube-apiserver:--v` or `kubelet:*`.
      kubeadm_patches:
        type: str
        default: /etc/kubernetes/patches
        feeds: [precheck.patches, trial.patches, keep_edits.patches, control_plane_join.patches]
        description: >-
          Directory on the hosts with patches for kubeadm. The patches that keep edits are added to it. A list, as Kubespray has
          it, stands for `kubeadm_patches_dir` or the default.

  checks:
    short_description: Checks
    options:
      app_checks:
        type: list
        elements: dict
        default: []
        no_log: true
        description: >-
          Checks of your own applications, before an upgrade or a maintenance and after each batch, from this machine or the host `from`. Each needs
          `http`, `tcp` or `command`.
        options: &checks
          name:
            type: str
            description: Name for the output.
          http:
            type: str
            description: URL to request.
          status:
            type: raw
            description: "Expected status, or a list of them. Default: 200."
          contains:
            type: str
            description: Text that the response must contain.
          validate_certs:
            type: bool
            description: "Verify the certificate. Default: true."
          tcp:
            type: str
            description: Address and port that must accept a connection.
          command:
            type: raw
            description: Command that must succeed.
          from:
            type: str
            description: "Host that runs the check. Default: the controller."
      bluegreen_checks:
        type: list
        elements: dict
        default: []
        no_log: true
        description: "`bluegreen.yml`: checks of the applications in the new cluster, as in `app_checks`."
        options: *checks
      health_ignore:
        type: list
        elements: str
        default: []
        feeds:
          - precheck.health_ignore
          - bluegreen_readiness.ignore
          - drain_plan.health_ignore
          - upgrade_guard.health_ignore
          - k8s_health.ignore
          - node_test.ignore
          - cluster_test.ignore
        description: Patterns (`NAMESPACE/KIND.GROUP/NAME`) of objects whose health does not matter, such as `test/*`.
      precheck_ignore:
        type: list
        elements: str
        default: []
        feeds:
          - precheck.ignore
          - k8s_health.ignore_findings
          - trial.ignore
          - keep_edits.ignore
          - kubeadm_preflight.ignore
          - drain_plan.ignore
          - upgrade_guard.ignore
          - kubectl_drain.ignore
          - rollback_plan.ignore
          - rollback_trial.ignore
          - host_reboot.ignore
          - network_plugin.ignore
          - next_start.ignore
          - node_pressure.ignore
          - node_test.ignore_findings
          - own_host.ignore
          - pod_start.ignore
          - snapshot_version.ignore
          - verify_versions.ignore
        description: "Findings to ignore: an id, or `ID:OBJECT` for one object, such as `budget-blocks-drain:shop/web`. `*` matches any text."
      trial:
        type: bool
        default: true
        description: >-
          Start the new version on a copy of the cluster before the first node is drained. An upgrade continues without
          the trial if the control plane has too little free memory.
      precheck_certificate_days:
        type: int
        default: 30
        feeds: [precheck.certificate_days]
        description: Days for which every certificate must still be valid.
      precheck_require_images:
        type: bool
        default: false
        feeds: [precheck.require_images]
        description: Require the images of `kube_version` to be on the hosts already, for sites without a registry.
      precheck_pull_images:
        type: bool
        default: false
        feeds: [precheck.pull_images]
        description: Pull missing images during the precheck, to find out before the upgrade whether that works.
      precheck_settle:
        type: seconds
        default: 60
        description: Seconds to wait for nodes and pods to become healthy before the precheck fails.
      precheck_addons:
        type: dict
        elements: dict
        default: {}
        feeds: [precheck.addons, network_plugin.addons]
        description: >-
          Versions of Kubernetes that releases of add-ons support, in addition to [those that the precheck
          knows](precheck.md#add-ons), such as `{Calico: {releases: {v3.34: 1.36-1.38}}}`.
        options:
          images:
            type: list
            elements: str
            description: Last parts of the names of its images, such as `calico/node`. Their tag is the release.
          source:
            type: str
            description: Page that lists the supported versions.
          releases:
            type: dict
            description: "First and last minor version by release, such as `{v3.30: 1.31-1.35}`, or only the first one: `1.31+`."
          consecutive:
            type: bool
            description: "Whether it has to be upgraded one minor release at a time. Default: false."
          network:
            type: bool
            description: "Whether it is a network plugin, for which an upgrade [stops](../guides/old-clusters.md#the-network-plugin). Default: false."
          retired:
            type: bool
            description: "Whether its project has ended. Default: false."
      verify_version:
        type: str
        default: "{{ kube_version }}"
        description: "Version that `verify.yml` expects, such as `1.34.9` or `1.34`. Empty: that of the first control plane node."
      verify_image:
        type: str
        default: ""
        description: >-
          Image of the test pod that `verify.yml` starts; it must have the command `sleep`. Empty: no test pod.
      verify_pod:
        type: bool
        default: true
        description: Start the test pod. Off after an automatic rollback, which the pod may have caused.

  nodes:
    short_description: Nodes
    options:
      worker_serial:
        type: raw
        default: [1, "25%"]
        feeds: [precheck.serial]
        description: >-
          Workers that are upgraded at the same time: a number, a percentage, or a list with the size of each batch. The last
          size applies to all further batches. `100%` takes all workers at once. Workers whose pods
          [must not be away together](../guides/databases.md#batches) are in different batches.
      worker_pools:
        type: list
        default: []
        feeds: [precheck.pools]
        description: >-
          [Pools of workers](../guides/large-clusters.md#pools), in their order: patterns of the inventory, or mappings with `hosts` and
          `serial`, such as `[general, {hosts: gpu, serial: 1}]`. Each begins with one node. Workers in no pool come last.
      worker_order:
        type: str
        choices: [room, inventory]
        default: room
        feeds: [precheck.order, drain_plan.order]
        description: >-
          `room` starts with the workers that have the most free capacity, so that fewer pods move twice. `inventory` keeps their order. With
          `room`, a worker with [a known primary](drains.md#the-majority-of-a-statefulset) follows its peers, also in a maintenance.
      worker_canary:
        type: str
        default: ""
        feeds: [precheck.canary]
        description: Worker that is upgraded or maintained first, whatever the order is. Its pool comes first too.
      worker_max_unavailable:
        type: str
        default: ""
        feeds: [upgrade_guard.max_unavailable]
        description: >-
          Number or percentage (`25%`) of workers that may be unavailable at the same time, including those that are not
          Ready. Empty: only those of the batch.
      upgrade_step:
        type: str
        choices: [whole, soak, finish]
        default: whole
        feeds: [upgrade_path.step, upgrade_plan.step, precheck.step, trial.step, keep_edits.step, kubeadm.step]
        description: >-
          Part of the upgrade, as `--soak` and `--finish` set it. `soak` upgrades only the components of the control plane,
          which emulate the current version. `finish` ends that, and upgrades everything else to their version.
      kubelets:
        type: str
        choices: [last, every]
        default: last
        description: >-
          Steps of an upgrade over several minor versions for which nodes are drained and get a new kubelet: every one, or
          only the last. A kubelet can be three minor versions older than its control plane; kubeadm before 1.29 accepts one.
          With `rollback_automatically`, every step upgrades the kubelets.
      soak_seconds:
        type: seconds
        default: 0
        feeds: [precheck.soak]
        description: Seconds between two batches of workers in an upgrade or a maintenance, after which the cluster has to be healthy again. Unrelated to the option `--soak`.
      guard_timeout:
        type: seconds
        default: 300
        feeds: [upgrade_guard.timeout]
        enables_when_unset: [upgrade_guard.extend_timeout]
        description: >-
          Seconds to wait for [the gate](guard.md#before-each-node-the-gate) before a node is taken down. Unless you set it, they
          count from the last progress, and databases and storage have an hour.
      wait_for_objects:
        type: list
        elements: dict
        default: []
        feeds: [precheck.wait_for_objects, drain_plan.wait_for_objects, upgrade_guard.wait_for_objects]
        description: >-
          [Conditions](../guides/databases.md#your-own-conditions) that have to hold before each drain, such as
          `[{kind: Job, namespace: batch, until: "not status.active | default(0)"}]`.
        options:
          kind:
            type: str
            required: true
            description: "Kind or plural name, optionally with its group: `Job`, `volumes.longhorn.io`."
          until:
            type: str
            required: true
            description: Expression that has to be true for each object, whose fields are its variables.
          api_version:
            type: str
            description: "Default: the version that the cluster prefers."
          namespace:
            type: str
            description: "Default: all."
          name:
            type: str
            description: "Name of an object, which has to exist. Default: all."
          labels:
            type: dict
            elements: str
            description: Labels of the objects.
          when:
            type: str
            description: Expression that selects the objects.
          reason:
            type: str
            description: "Text to show while it waits, with expressions in single braces: `it is {status.phase}`."
          progress:
            type: str
            description: Expression whose value changes while the object makes progress.
      stateful_operators:
        type: dict
        default: {}
        feeds: [precheck.operators, drain_plan.operators, upgrade_guard.operators, kubectl_drain.operators]
        description: >-
          [Operators of databases and storage](../guides/databases.md#your-own-operator) by name, in addition to the known ones. An
          entry replaces that of the same name.
      prometheus_url:
        type: str
        default: ""
        no_log: true
        feeds: [upgrade_guard.prometheus_url, precheck.prometheus_url]
        description: >-
          Address of Prometheus, as the control plane nodes use it. No node is taken down while `prometheus_query` has a
          result. Empty: alerts are not checked.
      prometheus_query:
        type: str
        default: 'ALERTS{alertstate="firing", severity="critical"}'
        feeds: [upgrade_guard.prometheus_query, precheck.prometheus_query]
        description: Query that must have no result.
      ready_timeout:
        type: seconds
        default: 300
        feeds:
          - api_ready.timeout
          - containerd_archive.timeout
          - etcd_archive.timeout
          - network_plugin.timeout
          - kubeadm.ready_timeout
          - node_ready.timeout
          - verify_versions.timeout
          - node_test.timeout
          - cluster_test.timeout
          - proxy_rollout.timeout
          - proxy_test.timeout
          - proxy_waves.timeout
          - bluegreen_readiness.timeout
          - bluegreen_nodes.timeout
          - rehearsal_setup.timeout
        feeds_when_set: [upgrade_guard.health_timeout]
        enables_when_unset: [k8s_health.extend_timeout, node_test.extend_timeout, bluegreen_readiness.extend_timeout]
        description: >-
          Seconds to wait for a node to be Ready with the new version, for its DaemonSet pods and devices, and for objects to be healthy again. Unless you set it,
          those for pods and objects count from the last progress.
      verify_settle:
        type: seconds
        default: 30
        description: >-
          Seconds between the start of the last moved pod and the final check of [the verification](guard.md#the-verification). A pod that crashes
          later is not noticed.
      shorten_outages:
        type: bool
        default: true
        feeds:
          - kubeadm.shorten_outages
          - host_state.shorten_outages
          - kubelet_status.shorten_outages
          - node_settings.shorten_outages
          - proxy_waves.enabled
          - static_pods.shorten_outages
        description: >-
          Take [the shortcuts](guard.md#shorter-outages-of-the-api) that shorten an outage of the API server while
          static pods are replaced, and replace kube-proxy [in batches](guard.md#the-rollout-of-kube-proxy).
      node_test:
        type: bool
        default: true
        feeds: [node_test.enabled, k8s_health.exercise, cluster_test.enabled, bluegreen_nodes.enabled, pod_start.test_pod]
        description: >-
          [Test each drained node](guard.md#the-node-test), and keep one cordoned that fails. Without it, a node is uncordoned when it
          is Ready, and after any failure, and the verification tries no lookups, connections or kubelets.
      node_tasks:
        type: path
        default: ""
        feeds: [host_work.tasks]
        description: >-
          File of your own tasks that run on each node while it is drained, such as an update of its
          firmware. A relative path begins at the inventory.
      kubeadm_ignore_preflight_errors:
        type: list
        elements: str
        default: []
        feeds:
          - precheck.ignore_preflight_errors
          - kubeadm_preflight.ignore_preflight_errors
          - trial.ignore_preflight_errors
          - kubeadm.ignore_preflight_errors
          - control_plane_join.ignore_preflight_errors
        description: kubeadm preflight checks to ignore, by name.
      kubeadm_backups_keep:
        type: int
        default: 3
        description: "Number of kubeadm's own backups to keep in `/etc/kubernetes/tmp`; 0: all."

  drain:
    short_description: Drains
    options:
      drain_timeout:
        type: seconds
        default: 300
        feeds: [kubectl_drain.timeout]
        enables_when_unset: [kubectl_drain.extend_timeout]
        description: >-
          Seconds until a drain fails. Unless you set it, they count from the last progress, and pods of databases and storage
          have an hour.
      drain_replace_first:
        type: bool
        default: true
        feeds: [precheck.replace_first, drain_plan.replace_first, kubectl_drain.replace_first]
        description: >-
          [Start the replacement](drains.md#the-last-pod-of-a-service) of a Service's last ready pod before its eviction. The
          annotation `kup-play.dev/replace-first: "false"` switches that off for one Deployment.
      drain_replacement_timeout:
        type: seconds
        default: 180
        feeds: [precheck.replacement_timeout, drain_plan.replacement_timeout, kubectl_drain.replacement_timeout]
        description: "Seconds for which the last ready pod of a Service waits for another one, after that one's pull and startup probe; 0: all pods are evicted at once, also those that cannot come back."
      drain_grace_period:
        type: seconds
        default: -1
        feeds: [kubectl_drain.grace_period]
        description: "Grace period of pods in seconds; -1: that of each pod."
      drain_delete_emptydir_data:
        type: bool
        default: true
        feeds: [precheck.delete_emptydir_data, drain_plan.delete_emptydir_data, kubectl_drain.delete_emptydir_data]
        description: Evict pods with emptyDir volumes, whose data is lost.
      drain_force:
        type: bool
        default: false
        feeds: [precheck.force, drain_plan.force, kubectl_drain.force]
        description: Also evict pods without a controller, which are lost.
      drain_budget_policy:
        type: str
        choices: [wait, skip, force]
        default: wait
        feeds: [precheck.budget_policy, drain_plan.budget_policy, kubectl_drain.budget_policy]
        description: >-
          Action when a PodDisruptionBudget has blocked an eviction for `drain_budget_timeout` seconds: `wait` until
          `drain_timeout`, `skip` (uncordon the node and keep its kubelet), or `force` (delete the pod).
      drain_budget_timeout:
        type: seconds
        default: 120
        feeds: [kubectl_drain.budget_timeout]
        description: Seconds after which `drain_budget_policy` applies.
      drain_budget_policies:
        type: dict
        elements: dict
        default: {}
        feeds: [precheck.budget_policies, drain_plan.budget_policies, kubectl_drain.budget_policies]
        description: "Exceptions by namespace, or by budget (`NAMESPACE/NAME`), such as `{batch: {policy: force, timeout: 60}}`."
        options:
          policy:
            type: str
            choices: [wait, skip, force]
            required: true
            description: As `drain_budget_policy`.
          timeout:
            type: seconds
            description: "Seconds. Default: `drain_budget_timeout`."
      drain_order:
        type: list
        elements: dict
        default: []
        feeds: [precheck.drain_order, drain_plan.drain_order, kubectl_drain.order]
        description: >-
          Groups of pods that are evicted one after another, such as `[{labels: {app: web}}, {max_priority: 1000}]`. Pods in
          none of them are evicted last. Each group has [the usual order](drains.md#the-order).
        options:
          namespace:
            type: str
            description: Namespace of the pods.
          labels:
            type: dict
            elements: str
            description: Labels of the pods.
          max_priority:
            type: int
            description: Highest priority of the pods.
      drain_wait_for:
        type: list
        elements: dict
        default: []
        feeds: [precheck.wait_for, drain_plan.wait_for, kubectl_drain.wait_for]
        description: >-
          Pods that are not evicted, such as `[{labels: {kind: report}}]` for jobs: the drain begins when they have finished.
          `drain_timeout` includes this time.
        options:
          namespace:
            type: str
            description: Namespace of the pods.
          labels:
            type: dict
            elements: str
            description: Labels of the pods.
          max_priority:
            type: int
            description: Highest priority of the pods.
      drain_volume_timeout:
        type: seconds
        default: 60
        feeds: [kubectl_drain.volume_timeout]
        description: >-
          Seconds to wait until the volumes of evicted pods are detached from the node. A warning names those that stay
          attached.

  backup:
    short_description: Backups
    options:
      backup_root:
        type: path
        default: "{{ inventory_dir | default(kup_play_dir) }}/{{ kup_play_hidden.backups | default('backups') }}"
        feeds: [precheck.backup_dir, rollback_plan.backups]
        description: >-
          Directory of the backups on this machine; each run has a subdirectory. The default is `.backups` within
          [an inventory that is a directory](../guides/existing-project.md#an-inventory-that-is-a-directory).
      backup_dir:
        type: path
        default: "{{ backup_root }}/{{ lookup('pipe', 'date -u +%Y%m%dT%H%M%SZ') }}"
        description: Directory of the run's backup.
      backups_keep:
        type: int
        default: 0
        description: "Number of backups to keep in `backup_root` on this machine; 0: all. For the snapshots on a host, see `backup_keep`."
      backup_encrypt:
        type: bool
        default: false
        description: >-
          Encrypt each backup with the vault password (`--vault-password-file`, `--ask-vault-pass`). The restore playbooks
          decrypt it for as long as they run.
      backup_keep:
        type: int
        default: 5
        description: Number of etcd snapshots to keep on the control plane node that takes them. For the backups on this machine, see `backups_keep`.
      host_backup_dir:
        type: path
        default: /var/lib/kup-play/backup
        feeds:
          - upgrade_plan.folder
          - precheck.backup_folder
          - trial.folder
          - keep_edits.folder
          - kubeadm_preflight.folder
          - rollback_plan.folder
          - rollback_trial.folder
          - kube_packages.folder
          - kube_images.folder
        description: Directory on each host with the state that `rollback.yml` restores.

  rollback:
    short_description: Rollback
    options:
      rollback_backup:
        type: path
        default: ""
        feeds: [rollback_plan.backup]
        description: "Backup directory. Default: the newest that matches."
      rollback_version:
        type: str
        default: ""
        feeds: [rollback_plan.version]
        description: "Version to restore. Default: the newest that matches."
      rollback_case:
        type: str
        default: ""
        description: "`C` restores etcd even if it is not necessary. Without a prompt, that also needs `rollback_may_restore`."
      rollback_confirm:
        type: bool
        default: false
        description: Roll back without a prompt, as with `--yes`. A restore of etcd also needs `rollback_may_restore`.
      rollback_keep_changes:
        type: bool
        default: true
        description: >-
          Restore only what the upgrade has changed. Otherwise files and objects are restored as they were saved, also
          certificates and keys that were replaced since.
      rollback_prefer:
        type: str
        choices: ["", previous, current]
        default: ""
        description: >-
          Value that wins where the upgrade and somebody else have changed a setting. Default: the previous one, but with
          `rollback_confirm` such a conflict is an error.
      rollback_objects:
        type: list
        elements: str
        default:
          - kube-system/configmaps/kubeadm-config
          - kube-system/configmaps/kubelet-config*
          - kube-system/configmaps/kube-proxy
          - kube-system/configmaps/coredns
          - kube-system/daemonsets.apps/kube-proxy
          - kube-system/deployments.apps/coredns
          - kube-system/services/kube-dns
          - kube-system/serviceaccounts/kube-proxy
          - kube-system/serviceaccounts/coredns
          - kube-system/roles.rbac.authorization.k8s.io/kube-proxy
          - kube-system/roles.rbac.authorization.k8s.io/kubeadm:*
          - kube-system/rolebindings.rbac.authorization.k8s.io/kube-proxy
          - kube-system/rolebindings.rbac.authorization.k8s.io/kubeadm:*
          - _cluster/clusterroles.rbac.authorization.k8s.io/kubeadm:*
          - _cluster/clusterroles.rbac.authorization.k8s.io/system:coredns
          - _cluster/clusterrolebindings.rbac.authorization.k8s.io/kubeadm:*
          - _cluster/clusterrolebindings.rbac.authorization.k8s.io/system:coredns
        feeds: [rollback_plan.objects, cluster_changes.include]
        description: >-
          Objects that kubeadm changes during an upgrade. A rollback undoes these changes, and deletes the objects that
          the upgrade has created.
      rollback_automatically:
        type: bool
        default: false
        feeds: [rollback_decision.enabled]
        description: Roll back a failed upgrade, under the conditions in `rollback_on`. `upgrade-or-rollback.yml` sets it.
      rollback_on:
        type: dict
        default: {verify_failed: true, nodes_failed: 1, minutes: 0}
        feeds: [rollback_decision.conditions]
        description: Conditions of an automatic rollback. A failed control plane always suffices.
        options:
          verify_failed:
            type: bool
            description: "If the verification failed. Default: true."
          nodes_failed:
            type: int
            description: "If this many workers failed. Default: 1."
          minutes:
            type: int
            description: "If this many minutes have passed since the backup; 0: no limit. Default: 0."
      rollback_may_restore:
        type: bool
        default: false
        description: >-
          Allow a rollback without a prompt, also an automatic one, to restore etcd, which loses everything written since the backup.

  restore:
    short_description: Restore of etcd and of objects
    options:
      restore_snapshot:
        type: path
        default: ""
        description: "`kup-play etcd restore`: the snapshot on this machine, or the directory of its backup."
      restore_resources:
        type: path
        default: ""
        description: "`restore-resources.yml`: the directory of the export."
      restore_include:
        type: list
        elements: str
        default: []
        description: "Patterns (`NAMESPACE/KIND.GROUP/NAME`) of objects to restore. Empty: all."
      restore_exclude:
        type: list
        elements: str
        default: []
        description: Patterns of objects to leave out.
      restore_confirm:
        type: bool
        default: false
        description: Restore without a prompt.
      restore_far:
        type: bool
        default: false
        description: >-
          Restore a snapshot even if it is too old for API watchers to notice the restore. Everything that watches the API
          then has to be restarted by hand.
      restore_other_cluster:
        type: bool
        default: false
        description: Restore a backup of another cluster, into this one.
      restore_folder:
        type: path
        default: /var/backups/kup-play
        description: Directory on the control plane nodes that holds the snapshot during the restore.
      etcd_upgrade_confirm:
        type: bool
        default: false
        description: >-
          `upgrade-etcd.yml`: start without a prompt. A run without a terminal needs this only if its cluster comes from `$KUBECONFIG`.
      etcd_image:
        type: str
        default: ""
        description: "`upgrade-etcd.yml`: image of etcd, with its tag, for members that are static pods."
      etcd_programs:
        type: dict
        default: {}
        feeds: [etcd_archive.source]
        description: "`upgrade-etcd.yml`: release of etcd, for members that run as `etcd.service` on control plane nodes or in the group `etcd`."
        options:
          version:
            type: str
            description: Version of etcd, such as `3.5.26`. Required.
          url:
            type: str
            placeholders: {version: false, arch: false}
            description: "URL of the release archive, with `{version}` and `{arch}`. Default: its release on GitHub."
          checksums:
            type: dict
            elements: str
            description: >-
              SHA-256 checksums by name, version and architecture, such as `{etcd-3.5.26-amd64: 3f2a…}`. Default: the
              published ones, from `SHA256SUMS` next to the archive.
