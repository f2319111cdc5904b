# Objects of operators, and patterns of the findings about them: "NAME: REASON; PROGRESS; FIX".

CloudNativePG:
  objects:
    clusters.postgresql.cnpg.io:
      - {metadata: {name: new}, spec: {instances: 2}}
      - metadata: {name: healthy}
        spec: {instances: 3, enablePDB: true}
        status: {readyInstances: 3, currentPrimary: a, targetPrimary: a, phase: Cluster in healthy state}
      - metadata: {name: switching}
        spec: {instances: 2}
        status: {readyInstances: 2, currentPrimary: a, targetPrimary: b, phase: Cluster in healthy state}
      - {metadata: {name: lacking}, spec: {instances: 3}, status: {readyInstances: 2, phase: Waiting}}
      - {metadata: {name: asleep, annotations: {cnpg.io/hibernation: "on"}}, spec: {instances: 1}, status: {}}
      - {metadata: {name: single, namespace: db}, spec: {instances: 1}}
      - {metadata: {name: unprotected}, spec: {instances: 1, enablePDB: false}}
      - {metadata: {name: window}, spec: {instances: 1, nodeMaintenanceWindow: {inProgress: true}}}
  hangs: ['single: it has one instance*-n db patch * single *{"spec":{"enablePDB":false}}']
  wait_for: [switching, "lacking: 2 of 3 instances are ready, and its phase is 'Waiting'"]

Longhorn:
  objects:
    volumes.longhorn.io:
      - {metadata: {name: healthy}, spec: {numberOfReplicas: 3}, status: {state: attached, robustness: healthy}}
      - {metadata: {name: rebuilt}, spec: {numberOfReplicas: 3}, status: {state: attached, robustness: degraded}}
      - {metadata: {name: single}, spec: {numberOfReplicas: 1}, status: {state: detached, robustness: unknown}}
      - {metadata: {name: unused}, spec: {numberOfReplicas: 1}, status: {state: detached, robustness: unknown}}
      - {metadata: {name: last}, spec: {numberOfReplicas: 2}, status: {state: detached, robustness: unknown}}
      - metadata: {name: daemon}
        spec: {numberOfReplicas: 3}
        status: {state: attached, robustness: healthy, kubernetesStatus: {workloadsStatus: [{workloadType: DaemonSet}]}}
      - metadata: {name: shared}
        spec: {numberOfReplicas: 3, accessMode: rwx, migratable: false}
        status: {state: attached, robustness: healthy, kubernetesStatus: {workloadsStatus: [{workloadType: DaemonSet}]}}
    replicas.longhorn.io:
      - {spec: {volumeName: unused, healthyAt: ""}}
      - {spec: {volumeName: last, healthyAt: today, failedAt: ""}}
      - {spec: {volumeName: last, healthyAt: today, failedAt: today}}
    engines.longhorn.io:
      - {spec: {volumeName: rebuilt}, status: {rebuildStatus: {a: {progress: 42}}}}
    volumeattachments.longhorn.io:
      - {metadata: {name: csi}, spec: {attachmentTickets: {a: {type: csi-attacher}}}}
      - {metadata: {name: none}, spec: {attachmentTickets: null}}
      - {metadata: {name: manual}, spec: {attachmentTickets: {a: {type: longhorn-api}}}}
  hangs: ["single: it has one replica", last, "daemon: a pod of a DaemonSet", manual]
  wait_for: ["rebuilt: it is degraded; *42"]

Longhorn on two nodes:
  objects:
    nodes.longhorn.io: [{spec: {allowScheduling: true}}, {spec: {allowScheduling: true}}, {spec: {allowScheduling: false}}]
    settings.longhorn.io: [{metadata: {name: node-drain-policy}, value: block-for-eviction}]
    volumes.longhorn.io:
      - {metadata: {name: complete}, spec: {numberOfReplicas: 3}, status: {state: attached, robustness: degraded}}
      - {metadata: {name: rebuilt}, spec: {numberOfReplicas: 3}, status: {state: attached, robustness: degraded}}
    replicas.longhorn.io: &two
      - {spec: {volumeName: complete, healthyAt: today}}
      - {spec: {volumeName: complete, healthyAt: today}}
      - {spec: {volumeName: complete, healthyAt: ""}}
      - {spec: {volumeName: rebuilt, healthyAt: today}}
      - {spec: {volumeName: rebuilt, healthyAt: today, failedAt: today}}
  wait_for: ["rebuilt: it is degraded"]

Longhorn on three nodes:
  objects:
    nodes.longhorn.io: [{spec: {allowScheduling: true}}, {spec: {allowScheduling: true}}, {spec: {allowScheduling: true}}]
    volumes.longhorn.io: [{metadata: {name: complete}, spec: {numberOfReplicas: 3}, status: {state: attached, robustness: degraded}}]
    replicas.longhorn.io: *two
  wait_for: ["complete: it is degraded"]

Longhorn moves last replicas:
  objects:
    volumes.longhorn.io: [{metadata: {name: single}, spec: {numberOfReplicas: 1}}]
    settings.longhorn.io: [{metadata: {name: node-drain-policy}, value: block-for-eviction}]

Rook:
  objects:
    cephclusters.ceph.rook.io:
      - metadata: {name: healthy, namespace: a}
        spec: {storage: {}, disruptionManagement: {managePodBudgets: true}}
        status: {ceph: {health: HEALTH_OK}}
      - {metadata: {name: crashed}, spec: {storage: {}}, status: {ceph: {health: HEALTH_WARN, details: {RECENT_CRASH: {}}}}}
      - metadata: {name: recovering}
        status: {ceph: {health: HEALTH_WARN, details: {PG_DEGRADED: {message: "1/9 objects degraded, 7 pgs degraded"}}}}
    configmaps:
      - {metadata: {name: rook-ceph-pdbstatemap, namespace: a}, data: {draining-failure-domain: w1}}
    poddisruptionbudgets.policy:
      - {metadata: {name: rook-ceph-osd}, status: {disruptionsAllowed: 1}}
      - {metadata: {name: rook-ceph-osd-host-w2}, status: {disruptionsAllowed: 0}}
      - {metadata: {name: web}, status: {disruptionsAllowed: 0}}
  warnings: ["crashed: Rook manages no budgets"]
  wait_for: ["recovering: Ceph reports HEALTH_WARN: PG_DEGRADED; 7 pgs degraded;", "rook-ceph-pdbstatemap: *w1", rook-ceph-osd-host-w2]

Rook with old keys:
  objects:
    cephclusters.ceph.rook.io:
      - metadata: {name: healthy}
        status: {ceph: {health: HEALTH_ERR, details: {AUTH_INSECURE_SERVICE_KEY_TYPE: &error {severity: HEALTH_ERR}, RECENT_CRASH: &warning {severity: HEALTH_WARN}}}}
      - metadata: {name: recovering}
        status: {ceph: {health: HEALTH_ERR, details: {AUTH_INSECURE_SERVICE_KEY_TYPE: *error, PG_DEGRADED: *warning}}}
      - metadata: {name: full}
        status: {ceph: {health: HEALTH_ERR, details: {AUTH_INSECURE_SERVICE_KEY_TYPE: *error, OSD_FULL: *error}}}
  warnings: ["healthy: Ceph reports AUTH_INSECURE_SERVICE_KEY_TYPE, which", recovering, full]
  wait_for: [recovering, full]

Strimzi without Drain Cleaner:
  objects:
    kafkas.kafka.strimzi.io: [{metadata: {name: events}}]
    poddisruptionbudgets.policy: &legacy
      - metadata: {name: events-kafka}
        spec: {selector: {matchLabels: {strimzi.io/name: events-kafka}}}
        status: {expectedPods: 3, desiredHealthy: 3}
    strimzipodsets.core.strimzi.io:
      - {metadata: {name: brokers}, status: {pods: 3, readyPods: 2}}
      - {metadata: {name: controllers}, status: {pods: 3, readyPods: 3}}
  hangs: ["events-kafka: it requires all pods"]
  warnings: [events]
  wait_for: ["brokers: 2 of 3 pods are ready"]

Strimzi with Drain Cleaner:
  objects:
    kafkas.kafka.strimzi.io: [{metadata: {name: events}}]
    poddisruptionbudgets.policy: *legacy
    validatingwebhookconfigurations.admissionregistration.k8s.io:
      - {metadata: {name: empty}}
      - {webhooks: [{name: strimzi-drain-cleaner.strimzi.io}]}

ECK and Percona:
  objects:
    elasticsearches.elasticsearch.k8s.elastic.co:
      - {metadata: {name: green}, status: {health: green, phase: Ready}}
      - {metadata: {name: single}, spec: {nodeSets: [{count: 1}]}, status: {health: yellow, phase: Ready}}
      - {metadata: {name: yellow}, spec: {nodeSets: [{count: 1}, {count: 2}]}, status: {health: yellow, phase: Ready}}
    perconaxtradbclusters.pxc.percona.com:
      - {metadata: {name: ready}, status: {state: ready, pxc: {ready: 3, size: 3}}}
      - {metadata: {name: paused}, spec: {pause: true}, status: {state: paused}}
      - {metadata: {name: joining}, status: {state: initializing, pxc: {ready: 2, size: 3}}}
  wait_for: ["yellow: it is yellow", "joining: it is initializing, with 2 of 3"]

KubeVirt:
  objects:
    kubevirts.kubevirt.io: [{spec: {configuration: {evictionStrategy: LiveMigrate}}}]
    virtualmachineinstances.kubevirt.io:
      - {metadata: {name: mobile}, spec: {}, status: &mobile {phase: Running, conditions: [{type: LiveMigratable, status: "True"}]}}
      - {metadata: {name: fixed}, spec: {}, status: &fixed {phase: Running, conditions: [{type: LiveMigratable, status: "False"}]}}
      - {metadata: {name: possible}, spec: {evictionStrategy: LiveMigrateIfPossible}, status: *mobile}
      - {metadata: {name: impossible}, spec: {evictionStrategy: LiveMigrateIfPossible}, status: *fixed}
      - {metadata: {name: none}, spec: {evictionStrategy: None}, status: *mobile}
      - {metadata: {name: external}, spec: {evictionStrategy: External}, status: *fixed}
      - {metadata: {name: leaving}, spec: {}, status: {phase: Running, evacuationNodeName: w1}}
    virtualmachines.kubevirt.io:
      - {metadata: {name: stopped}, spec: {running: false}, status: {printableStatus: Stopped}}
      - {metadata: {name: starting}, spec: {runStrategy: Always}, status: {printableStatus: Starting}}
  hangs: [fixed]
  warnings: ["impossible: the drain of its node shuts it down", none, "external: its evictionStrategy is External"]
  wait_for: ["leaving: it is leaving w1", starting]

Zalando:
  objects:
    pods:
      - {metadata: {name: a-0, labels: {application: spilo, cluster-name: a, spilo-role: master}}, spec: {nodeName: w1}}
      - {metadata: {name: a-1, labels: {application: spilo, cluster-name: a}}}
      - {metadata: {name: b-0, labels: {application: spilo, cluster-name: b, spilo-role: replica}}}
      - {metadata: {name: c-0, namespace: c, labels: {application: spilo, cluster-name: c, spilo-role: master}}, spec: {nodeName: w2}}
    nodes:
      - {metadata: {name: w1, labels: {}}}
      - {metadata: {name: w2, labels: {lifecycle-status: ready}}}
    operatorconfigurations.acid.zalan.do: [{configuration: {kubernetes: {node_readiness_label: {lifecycle-status: ready}}}}]
    postgresqls.acid.zalan.do: [{metadata: {name: a}, spec: {}}, {metadata: {name: b}, spec: {maintenanceWindows: ["01:00-06:00"]}}]
  hangs: ["c-0: the operator does not move a primary from w2"]
  warnings: [b]
  wait_for: ["a-1: Patroni has not given it a role", "b-0: its cluster has no primary"]

OpenBao and Vault:
  objects:
    pods:
      - metadata:
          name: bao-0
          labels: {app.kubernetes.io/name: openbao, app.kubernetes.io/instance: bao, component: server, openbao-active: "false"}
        spec: {containers: []}
        status: {conditions: [{type: Ready, status: "False"}]}
      - metadata:
          name: vault-0
          labels:
            {app.kubernetes.io/name: vault, app.kubernetes.io/instance: vault, component: server, vault-active: "true", controller-revision-hash: a}
        spec: {containers: []}
        status: {conditions: [{type: Ready, status: "True"}]}
    configmaps:
      - metadata: {labels: {app.kubernetes.io/name: openbao, app.kubernetes.io/instance: bao}}
        data: {extraconfig-from-values.hcl: "ui = true\n# To unseal the server:\n#seal \"gcpckms\" {\n"}
      - metadata: {labels: {app.kubernetes.io/name: vault, app.kubernetes.io/instance: vault}}
        data: {extraconfig-from-values.hcl: "ui = true\n  seal \"awskms\" {\n"}
    statefulsets.apps:
      - {metadata: {labels: {app.kubernetes.io/name: vault, app.kubernetes.io/instance: vault}}, status: {updateRevision: b}}
  warnings: ["bao-0: it has no automatic unsealing", "vault-0: its StatefulSet has a change"]
  wait_for: ["bao-0: it is not ready", "bao-0: none of its servers is active"]
