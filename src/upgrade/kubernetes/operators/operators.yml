# Operators of databases and storage. The setting stateful_operators has the same format: docs/guides/databases.md.
# The comment above an entry names the source in which its fields are defined.

# cloudnative-pg/cloudnative-pg: api/v1/cluster_types.go, pkg/specs/poddisruptionbudget.go
CloudNativePG:
  pods: {cnpg.io/cluster: "*", cnpg.io/podRole: instance}
  apart: {group: cnpg.io/cluster}
  budgets:
    - {name: "*-primary", selector: {cnpg.io/cluster: "*"}}
  needs_standby: true
  hangs:
    - kind: clusters.postgresql.cnpg.io
      when: >-
        spec.instances | default(1) == 1 and spec.enablePDB | default(true)
        and not (spec.nodeMaintenanceWindow.inProgress | default(false) and spec.nodeMaintenanceWindow.reusePVC | default(true))
        and metadata.annotations['cnpg.io/hibernation'] | default('') != 'on'
      reason: it has one instance, so that no other can be promoted, and its budget never opens
      fix: >-
        add an instance, or accept the outage: kubectl -n {metadata.namespace} patch clusters.postgresql.cnpg.io {metadata.name}
        --type=merge -p '{"spec":{"enablePDB":false}}'
  wait_for:
    - kind: clusters.postgresql.cnpg.io
      when: status is defined and metadata.annotations['cnpg.io/hibernation'] | default('') != 'on'
      until: >-
        status.readyInstances | default(0) >= spec.instances | default(1)
        and status.currentPrimary | default('') == status.targetPrimary | default(status.currentPrimary) | default('')
        and (status.phase is undefined
             or status.phase in ['Cluster in healthy state', 'Waiting for user action', 'Cluster upgrade delayed'])
      reason: "{status.readyInstances | default(0)} of {spec.instances} instances are ready, and its phase is '{status.phase}'"
      fix: kubectl cnpg status -n {metadata.namespace} {metadata.name} shows the cause

# longhorn/longhorn-manager: k8s/pkg/apis/longhorn/v1beta2, controller/instance_manager_controller.go, controller/kubernetes_pdb_controller.go
Longhorn:
  pods: {longhorn.io/component: instance-manager}
  apart: {}
  budgets:
    - selector: {longhorn.io/component: instance-manager}
    # It deletes these when all volumes are detached. Only older releases have the webhooks.
    - {name: csi-attacher, selector: {app: csi-attacher}}
    - {name: csi-provisioner, selector: {app: csi-provisioner}}
    - name: longhorn-*-webhook
  hangs:
    - kind: volumes.longhorn.io
      with:
        replicas: {kind: replicas.longhorn.io, by: spec.volumeName}
        policy: {kind: settings.longhorn.io, name: node-drain-policy}
      when: >-
        policy[0].value | default('block-if-contains-last-replica') == 'block-if-contains-last-replica'
        and spec.dataLayout.type | default('') != 'sharded'
        and ((replicas | map(attribute='spec.healthyAt', default='') | zip(replicas | map(attribute='spec.failedAt', default=''))
              | selectattr('0') | rejectattr('1') | list | length == 1)
             if replicas else (spec.numberOfReplicas == 1 or spec.dataLocality == 'strict-local'))
      reason: it has one replica, and Longhorn does not let the node of a last replica go
      fix: >-
        raise its numberOfReplicas, or set Longhorn's node-drain-policy to block-for-eviction-if-contains-last-replica, which moves the
        replica, or to allow-if-replica-is-stopped, which accepts the outage
    # A shared volume is attached for its share manager, not for the pods that use it.
    - kind: volumes.longhorn.io
      when: >-
        status.state == 'attached' and (spec.accessMode | default('') != 'rwx' or spec.migratable | default(false))
        and status.kubernetesStatus.workloadsStatus | selectattr('workloadType', 'eq', 'DaemonSet') | list
      reason: a pod of a DaemonSet uses it, which no drain evicts, so that it is never detached
      fix: stop the DaemonSet for the time of the drains
    - kind: volumeattachments.longhorn.io
      with:
        detach: {kind: settings.longhorn.io, name: detach-manually-attached-volumes-when-cordoned}
      when: >-
        detach[0].value | default('false') != 'true'
        and (spec.attachmentTickets or {}).values() | selectattr('type', 'eq', 'longhorn-api') | list
      reason: the volume was attached by hand, and stays attached during a drain
      fix: detach it, or switch on Longhorn's setting detach-manually-attached-volumes-when-cordoned
  wait_for:
    - kind: volumes.longhorn.io
      with:
        engines: {kind: engines.longhorn.io, by: spec.volumeName}
        replicas: {kind: replicas.longhorn.io, by: spec.volumeName}
        nodes: {kind: nodes.longhorn.io}
      when: status.state | default('attached') == 'attached' and status.robustness is defined
      # With fewer nodes than replicas it is always degraded, and is complete with a replica on each node.
      until: >-
        status.robustness == 'healthy' or status.robustness == 'degraded' and
        [2, nodes | map(attribute='spec.allowScheduling', default=true) | select | list | length or spec.numberOfReplicas] | max
        <= replicas | map(attribute='spec.healthyAt', default='') | zip(replicas | map(attribute='spec.failedAt', default=''))
           | selectattr('0') | rejectattr('1') | list | length
        < spec.numberOfReplicas
      reason: it is {status.robustness}
      progress: engines | map(attribute='status.rebuildStatus', default={}) | to_json
      fix: wait until Longhorn has rebuilt it, or lower its numberOfReplicas to the number of nodes that can have one
    # The robustness of a detached volume is unknown, and nothing rebuilds it.
    - kind: volumes.longhorn.io
      when: status.state == 'detached'
      until: status.robustness | default('') != 'faulted'
      reason: it has no healthy replica
      fix: salvage it, or restore it from a backup

# rook/rook: pkg/apis/ceph.rook.io/v1/types.go, pkg/operator/ceph/disruption/clusterdisruption/osd.go
Rook-Ceph:
  pods: {app: rook-ceph-osd|rook-ceph-mon}
  apart: {domain: topology-location-host}
  budgets:
    - name: rook-ceph-osd*
  warnings:
    - kind: cephclusters.ceph.rook.io
      when: >-
        spec.storage is defined and not spec.external.enable | default(false)
        and not spec.disruptionManagement.managePodBudgets | default(false)
      reason: Rook manages no budgets for it, and does not set noout during a drain
      fix: set spec.disruptionManagement.managePodBudgets to true
    - kind: cephclusters.ceph.rook.io
      when: status.ceph.health == 'HEALTH_ERR' and status.ceph.details | select('match', 'AUTH_') | list
      reason: "Ceph reports {status.ceph.details | select('match', 'AUTH_') | sort | join(', ')}, which is about its keys, not its data"
      fix: rotate Ceph's keys, as Rook's documentation describes
  wait_for:
    # Other warnings, such as one about an old crash, say nothing about the copies of the data. Nor do errors about keys.
    - kind: cephclusters.ceph.rook.io
      when: status.ceph is defined
      until: >-
        status.ceph.health == 'HEALTH_OK' or status.ceph.details
        and (status.ceph.health == 'HEALTH_WARN' or status.ceph.details | select('match', 'AUTH_') | list
             and status.ceph.details | dict2items | rejectattr('key', 'match', 'AUTH_')
                 | map(attribute='value.severity', default='') | reject('eq', 'HEALTH_WARN') | list | length == 0)
        and not status.ceph.details | select('match', 'OSD_.*DOWN|MON_DOWN|PG_(AVAIL|DEGR|DAMAGED|RECOV|BACKF)|OBJECT_UNF|FS_DEGR') | list
      reason: "Ceph reports {status.ceph.health}: {status.ceph.details | default([]) | sort | join(', ')}"
      progress: status.ceph.details.PG_DEGRADED.message | regex_search('[0-9]+ pgs? degraded')
      checked_at: status.ceph.lastChecked
      fix: ceph health detail shows the cause
    - kind: ConfigMap
      with:
        clusters: {kind: cephclusters.ceph.rook.io, by: metadata.namespace, is: metadata.namespace}
      name: rook-ceph-pdbstatemap
      optional: true
      when: clusters | selectattr('spec.disruptionManagement.managePodBudgets', 'defined') | selectattr('spec.disruptionManagement.managePodBudgets') | list
      until: not data['draining-failure-domain'] | default('')
      reason: Rook still drains the failure domain {data['draining-failure-domain']}
    - kind: poddisruptionbudgets.policy
      when: metadata.name is match('rook-ceph-(osd|mon-pdb)')
      until: metadata.name in ['rook-ceph-osd', 'rook-ceph-mon-pdb'] and status.disruptionsAllowed > 0
      reason: it allows no disruption yet

# strimzi/strimzi-kafka-operator: PodDisruptionBudgetUtils.java, StrimziPodSetStatus.java; strimzi/drain-cleaner
Strimzi:
  pods: {strimzi.io/kind: Kafka, strimzi.io/name: "*-kafka|*-zookeeper"}
  apart: {group: strimzi.io/cluster}
  budgets:
    - {selector: {strimzi.io/name: "*-kafka|*-zookeeper"}, requires_all: true}
  hangs:
    - kind: poddisruptionbudgets.policy
      with: &cleaner
        webhooks: {kind: validatingwebhookconfigurations.admissionregistration.k8s.io}
      when: >-
        spec.selector.matchLabels['strimzi.io/name'] is match('.*-(kafka|zookeeper)$')
        and status.expectedPods > 0 and status.desiredHealthy >= status.expectedPods
        and 'strimzi-drain-cleaner.strimzi.io' not in webhooks | map(attribute='webhooks', default=[]) | flatten | map(attribute='name') | list
      reason: it requires all pods, and Strimzi's Drain Cleaner, which would have them restarted, is not installed
      fix: install Drain Cleaner, or set podDisruptionBudget.maxUnavailable to 1 in the template of the Kafka object
  warnings:
    - kind: kafkas.kafka.strimzi.io
      with: *cleaner
      when: "'strimzi-drain-cleaner.strimzi.io' not in webhooks | map(attribute='webhooks', default=[]) | flatten | map(attribute='name') | list"
      reason: no object tells whether its partitions are in sync, so the next broker may go too early
      fix: install Strimzi's Drain Cleaner, or set prometheus_query to kafka_server_replicamanager_underreplicatedpartitions > 0
  wait_for:
    - kind: strimzipodsets.core.strimzi.io
      when: status is defined
      until: status.readyPods | default(0) == status.pods | default(0)
      reason: "{status.readyPods | default(0)} of {status.pods} pods are ready"

# elastic/cloud-on-k8s: pkg/apis/elasticsearch/v1/status.go, pkg/controller/elasticsearch/pdb
ECK:
  pods: {elasticsearch.k8s.elastic.co/cluster-name: "*", common.k8s.elastic.co/type: elasticsearch}
  apart: {group: elasticsearch.k8s.elastic.co/cluster-name}
  lag: 30
  fix: >-
    ECK allows a disruption while the cluster is green, and has more than one master, data and ingest node: add nodes, or lower the
    number of replicas of its indices
  wait_for:
    # With one node, an index with a replica is always yellow.
    - kind: elasticsearches.elasticsearch.k8s.elastic.co
      when: status is defined
      until: >-
        status.phase | default('Ready') == 'Ready'
        and (status.health == 'green' or status.health == 'yellow' and spec.nodeSets | sum(attribute='count') == 1)
      reason: it is {status.health}, and its phase is {status.phase}
      fix: GET _cluster/allocation/explain shows why shards are not assigned

# kubevirt/kubevirt: staging/src/kubevirt.io/api/core/v1/types.go, pod-eviction-admitter.go
KubeVirt:
  pods: {kubevirt.io: virt-launcher|hotplug-disk}
  budgets:
    - owner: VirtualMachineInstance
    - selector: {kubevirt.io/created-by: "*"}
  hangs:
    - kind: virtualmachineinstances.kubevirt.io
      with: &kubevirt
        installations: {kind: kubevirts.kubevirt.io}
      when: >-
        status.phase | default('Running') == 'Running'
        and spec.evictionStrategy | default(installations[0].spec.configuration.evictionStrategy) == 'LiveMigrate'
        and status.conditions | selectattr('type', 'eq', 'LiveMigratable') | selectattr('status', 'eq', 'False') | list
      reason: its evictionStrategy is LiveMigrate, and it cannot migrate
      fix: give it volumes with ReadWriteMany, stop it, or accept its shutdown with the evictionStrategy LiveMigrateIfPossible
  warnings:
    - kind: virtualmachineinstances.kubevirt.io
      with: *kubevirt
      when: status.phase == 'Running'
      until: >-
        spec.evictionStrategy | default(installations[0].spec.configuration.evictionStrategy) | default('None') in
        ['LiveMigrate', 'External'] + ['LiveMigrateIfPossible'] * (status.conditions | default([])
        | selectattr('type', 'eq', 'LiveMigratable') | selectattr('status', 'eq', 'True') | list | length)
      reason: the drain of its node shuts it down
      fix: plan for the downtime, or make it migratable, with the evictionStrategy LiveMigrate
    - kind: virtualmachineinstances.kubevirt.io
      with: *kubevirt
      when: spec.evictionStrategy | default(installations[0].spec.configuration.evictionStrategy) == 'External'
      reason: its evictionStrategy is External, so the drain waits until another controller moves it
      fix: check that this controller runs
  wait_for:
    - kind: virtualmachineinstances.kubevirt.io
      until: not status.evacuationNodeName | default('')
      reason: it is leaving {status.evacuationNodeName}
    - kind: virtualmachines.kubevirt.io
      when: spec.running | default(false) or spec.runStrategy == 'Always'
      until: status.printableStatus | default('Running') in ['Running', 'Paused']
      reason: it is {status.printableStatus}

# zalando/postgres-operator: pkg/cluster/k8sres.go, pkg/controller/node.go
Zalando's Postgres operator:
  pods: {application: spilo}
  apart: {group: cluster-name}
  # The budget for pods with critical-operation has to be obeyed.
  budgets:
    - selector: {spilo-role: master|primary}
  hangs:
    - kind: Pod
      labels: {application: spilo, spilo-role: master|primary}
      with:
        nodes: {kind: Node, by: metadata.name, is: spec.nodeName}
        configurations: {kind: operatorconfigurations.acid.zalan.do}
      when: >-
        nodes[0].metadata.labels.master | default('') == 'true'
        or configurations[0].configuration.kubernetes.node_readiness_label
        and configurations[0].configuration.kubernetes.node_readiness_label | dict2items is subset(nodes[0].metadata.labels | dict2items)
      reason: the operator does not move a primary from {spec.nodeName} while that has its node_readiness_label, or master=true
      fix: remove the label in the hook before_node, set it in after_node, and ignore this finding
  warnings:
    - kind: postgresqls.acid.zalan.do
      when: spec.maintenanceWindows
      reason: the operator may move its primary only within its maintenanceWindows
      fix: set maintenance_window to the same times
  wait_for:
    # An operator that has another pod_role_label sets none of these.
    - kind: Pod
      with:
        labelled: {kind: Pod, labels: {application: spilo, spilo-role: "*"}}
        members: {kind: Pod, labels: {application: spilo, spilo-role: master|primary}, by: "metadata.labels['cluster-name']", is: "metadata.labels['cluster-name']"}
      when: labelled
      until: members and metadata.labels['spilo-role'] in ['master', 'primary', 'replica']
      reason: "{('Patroni has not given it a role' if members else 'its cluster has no primary')}"
      fix: patronictl list shows the cause

# percona/percona-xtradb-cluster-operator: pkg/apis/pxc/v1/pxc_types.go
Percona XtraDB:
  pods: {app.kubernetes.io/managed-by: percona-xtradb-cluster-operator, app.kubernetes.io/component: pxc}
  apart: {group: app.kubernetes.io/instance}
  fix: set spec.pxc.podDisruptionBudget.maxUnavailable to 1, with three members on different nodes
  wait_for:
    - kind: perconaxtradbclusters.pxc.percona.com
      when: status is defined and not spec.pause | default(false)
      until: status.state == 'ready' and status.pxc.ready | default(0) == status.pxc.size | default(0)
      reason: it is {status.state}, with {status.pxc.ready | default(0)} of {status.pxc.size} members ready

# openbao/openbao-helm: server-statefulset.yaml, server-config-configmap.yaml, server-disruptionbudget.yaml
OpenBao:
  pods: {app.kubernetes.io/name: openbao, component: server}
  apart: &instance {group: app.kubernetes.io/instance}
  fix: &quorum in HA mode, the chart allows a disruption from three servers on; run three, or set server.ha.disruptionBudget.maxUnavailable
  warnings: &sealed
    - kind: Pod
      with:
        configurations:
          kind: ConfigMap
          labels: {app.kubernetes.io/name: openbao|vault}
          by: &release "metadata.labels['app.kubernetes.io/instance']"
          is: *release
      # The charts' default configurations have a seal in a comment.
      until: >-
        configurations | map(attribute='data', default={}) | map('dict2items') | flatten | map(attribute='value')
        | select('search', '(?m)^[ ]*seal +.?[a-z]|"seal" *:') | list
        or spec.containers | to_json is search('_SEAL_TYPE|_DEV_ROOT_TOKEN_ID')
      reason: it has no automatic unsealing, so it returns sealed, and the run waits until somebody has entered the keys
      fix: have the keys ready, or configure a seal
    - kind: Pod
      with:
        sets: {kind: statefulsets.apps, labels: {app.kubernetes.io/name: openbao|vault}, by: *release, is: *release}
      when: sets[0].status.updateRevision != metadata.labels['controller-revision-hash']
      reason: its StatefulSet has a change that waits for the pod's deletion, which the drain applies too
      fix: delete the pods yourself first, the standby servers before the active one
  wait_for: &unsealed
    - kind: Pod
      until: status.conditions | selectattr('type', 'eq', 'Ready') | selectattr('status', 'eq', 'True') | list
      reason: it is not ready; if it is sealed, enter the keys
      fix: kubectl -n {metadata.namespace} exec -it {metadata.name} -- sh, and there 'operator unseal' of bao or vault
    - kind: Pod
      with:
        servers: {kind: Pod, labels: {app.kubernetes.io/name: openbao|vault, component: server}, by: *release, is: *release}
      when: metadata.labels['openbao-active'] is defined or metadata.labels['vault-active'] is defined
      until: servers | map(attribute='metadata.labels') | to_json is search('-active.. .true')
      reason: none of its servers is active

# hashicorp/vault-helm, from which OpenBao's chart is derived
Vault:
  pods: {app.kubernetes.io/name: vault, component: server}
  apart: *instance
  fix: *quorum
  warnings: *sealed
  wait_for: *unsealed

# piraeusdatastore/piraeus-operator: pkg/resources/satellite
Piraeus:
  pods: {app.kubernetes.io/component: linstor-satellite}
  apart: {}
  manual_check: linstor resource list --faulty lists nothing

# openebs/mayastor-extensions: chart/templates/mayastor/io
Mayastor:
  pods: {app: io-engine}
  apart: {}
  manual_check: kubectl mayastor get volumes shows no volume that is Degraded or Faulted
