apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: clusterupgrades.kup-play.dev
spec:
  group: kup-play.dev
  names:
    kind: ClusterUpgrade
    plural: clusterupgrades
    singular: clusterupgrade
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.phase
      name: Phase
      type: string
    - jsonPath: .status.nodes
      name: Nodes
      type: string
    - jsonPath: .status.nextStart
      name: Next start
      priority: 1
      type: string
    - jsonPath: .status.message
      name: Message
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: An upgrade of a cluster with kup-play
        properties:
          spec:
            description: An upgrade of a cluster with kup-play.
            properties:
              backupBeforeUpgrade:
                default: true
                description: Back up etcd, all objects and the state of every host before the upgrade.
                type: boolean
              batches:
                description: 'Workers that are upgraded at the same time, as numbers or percentages. Default: `[1, "25%"]`.'
                items:
                  x-kubernetes-int-or-string: true
                type: array
              channel:
                description: |-
                  Versions to follow: `patch` for the newest patch version of the current minor version, `minor` for
                  that of the next one.
                enum:
                - patch
                - minor
                type: string
              healthCheckAfterUpgrade:
                default: true
                description: |-
                  Check nodes, components and applications after the upgrade. Required for upgrades over several minor
                  versions.
                type: boolean
              hooks:
                description: 'Your own tasks: a ConfigMap with before_upgrade.yml, after_node.yml and so on.'
                nullable: true
                type: string
              inventory:
                description: 'The hosts of the cluster: files of an inventory. Default: the nodes of the cluster.'
                nullable: true
                properties:
                  configMap:
                    description: Name of a ConfigMap.
                    nullable: true
                    type: string
                  secret:
                    description: Name of a Secret.
                    nullable: true
                    type: string
                type: object
              kubeconfig:
                description: |-
                  Name of a Secret with the kubeconfig of another cluster, as its key `kubeconfig`. Default: the cluster of
                  the operator.
                nullable: true
                type: string
              paused:
                default: false
                description: Do not start, and stop a running upgrade after its current tasks. It continues when this is false.
                type: boolean
              rollback:
                description: Conditions for an automatic rollback. Without them, a failed upgrade stops where it is.
                nullable: true
                properties:
                  mayRestoreEtcd:
                    default: false
                    description: Allow the rollback to restore etcd, which loses everything written since the backup.
                    type: boolean
                  minutes:
                    default: 0
                    description: 'Roll back if the upgrade takes longer; 0: no limit.'
                    format: uint32
                    minimum: 0.0
                    type: integer
                    maximum: 4294967295.0
                  nodesFailed:
                    default: 1
                    description: Roll back if this many workers fail. A failed control plane always suffices.
                    format: uint32
                    minimum: 0.0
                    type: integer
                    maximum: 4294967295.0
                  verifyFailed:
                    default: true
                    description: Roll back if the checks after the upgrade fail.
                    type: boolean
                type: object
              runAsRoot:
                description: 'Run the Jobs as root. Default: only if the volume requires it.'
                type: boolean
              schedule:
                description: |-
                  Times at which the upgrade starts. Without a schedule, it starts at once, and again when `version` or
                  `channel` changes, or after a failure when anything in the spec changes.
                nullable: true
                properties:
                  cron:
                    description: |-
                      Minute, hour, day of the month, month and day of the week, such as `0 2 * * sat`, or `@daily`. As in
                      crontab(5), also with `L`, `W` and `#`.
                    type: string
                  timeZone:
                    description: 'Time zone, such as `Europe/Berlin`. Default: UTC.'
                    nullable: true
                    type: string
                required:
                - cron
                type: object
              soak:
                description: |-
                  Upgrade in two steps, with this time between them, such as `72h`. The cluster is checked meanwhile, and rolled back if a
                  check fails. A change also applies to a soak that has begun.
                nullable: true
                type: string
              ssh:
                description: Credentials for the hosts.
                properties:
                  secret:
                    description: 'Name of a Secret with the files of ~/.ssh: a key such as id_ed25519, known_hosts, and config if needed.'
                    minLength: 1
                    type: string
                  user:
                    description: 'User on the hosts, unless the inventory names one. Default: root.'
                    nullable: true
                    type: string
                required:
                - secret
                type: object
              storage:
                description: |-
                  Name of a PersistentVolumeClaim for backups and journals. Its volume must be usable on every node that
                  can run the upgrade.
                minLength: 1
                type: string
              variables:
                description: More variables of the playbooks. Secrets belong in the inventory.
                type: object
                x-kubernetes-preserve-unknown-fields: true
              version:
                description: |-
                  Kubernetes version to upgrade to: 1.36.2, or 1.36 for its newest patch version. Not together with
                  `channel`.
                nullable: true
                pattern: ^v?1\.\d+(\.\d+)?$
                type: string
              wave:
                description: |-
                  Upgrade this cluster after those of the same namespace with a lower wave, when they run its version and are healthy.
                  With a minor version or a channel, it gets their patch version.
                format: uint32
                minimum: 0.0
                nullable: true
                type: integer
                maximum: 4294967295.0
              waveDelay:
                description: Time for which the earlier waves have to run a version before this cluster gets it, such as `48h`.
                nullable: true
                type: string
              window:
                description: 'Times at which nodes may be taken out of service. Default: always.'
                nullable: true
                properties:
                  days:
                    description: 'Days on which the window opens, such as `[sat, sun]`. Default: every day.'
                    items:
                      type: string
                    type: array
                  end:
                    description: Time at which it closes; on the next day if it is not later than `start`.
                    nullable: true
                    type: string
                  except:
                    description: |-
                      Dates on which it stays closed, each as `2026-12-24` or `{from: 2026-12-24, to: 2027-01-01}`. With them, `start` and
                      `end` are optional.
                    items:
                      x-kubernetes-preserve-unknown-fields: true
                    nullable: true
                    type: array
                  start:
                    description: Time at which it opens, such as `22:00`.
                    nullable: true
                    type: string
                  timeZone:
                    description: 'Time zone, such as `Europe/Berlin`. Default: UTC.'
                    nullable: true
                    type: string
                  timezone:
                    description: The same as `timeZone`, spelt as in the setting `maintenance_window`.
                    nullable: true
                    type: string
                type: object
            required:
            - ssh
            - storage
            type: object
          status:
            nullable: true
            properties:
              changed:
                description: Time at which this generation was first seen.
                format: date-time
                nullable: true
                type: string
              conditions:
                default: []
                items:
                  description: A condition in the format of Kubernetes.
                  properties:
                    lastTransitionTime:
                      format: date-time
                      nullable: true
                      type: string
                    message:
                      nullable: true
                      type: string
                    reason:
                      type: string
                    status:
                      description: True, False or Unknown.
                      type: string
                    type:
                      type: string
                  required:
                  - lastTransitionTime
                  - reason
                  - status
                  - type
                  type: object
                type: array
              failed:
                default: 0
                description: Number of runs that failed.
                format: uint32
                minimum: 0.0
                type: integer
                maximum: 4294967295.0
              message:
                description: Reason for the phase.
                nullable: true
                type: string
              nextStart:
                format: date-time
                nullable: true
                type: string
              nodes:
                description: Numbers of nodes by version.
                nullable: true
                type: string
              observedGeneration:
                description: Generation of the spec to which the status belongs.
                format: int64
                type: integer
              phase:
                enum:
                - Waiting
                - Running
                - Paused
                - Succeeded
                - Failed
                - Invalid
                type: string
              run:
                description: The current or last run.
                nullable: true
                properties:
                  avoid:
                    description: Node that the next pod must not use, because it is to be drained.
                    nullable: true
                    type: string
                  batch:
                    description: Hosts that this phase works on.
                    items:
                      type: string
                    type: array
                  checked:
                    description: Start of the last check since.
                    format: date-time
                    nullable: true
                    type: string
                  ended:
                    format: date-time
                    nullable: true
                    type: string
                  from:
                    description: The oldest version in the cluster before the run.
                    nullable: true
                    type: string
                  generation:
                    description: Generation of the spec, and the version or channel, with which it has started.
                    format: int64
                    type: integer
                  id:
                    description: Time of its start, and a hash that differs between objects.
                    type: string
                  job:
                    description: Number of its current Job.
                    format: uint32
                    minimum: 0.0
                    type: integer
                    maximum: 4294967295.0
                  message:
                    description: Reason for its end.
                    nullable: true
                    type: string
                  node:
                    description: Node of the current pod.
                    nullable: true
                    type: string
                  phase:
                    description: Phase of the playbook, such as `Upgrade the workers`.
                    nullable: true
                    type: string
                  soakStarted:
                    description: End of the first step.
                    format: date-time
                    nullable: true
                    type: string
                  spec:
                    description: |-
                      The spec with which it has started, until it ends: changes apply to the next run. It has the version that earlier waves
                      have chosen.
                    nullable: true
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  stage:
                    description: Stage of an upgrade in two steps.
                    enum:
                    - FirstStep
                    - Soak
                    - Check
                    - Finish
                    - Rollback
                    type: string
                  stageJob:
                    description: Number of the first Job of that stage; 0 for the first stage.
                    format: uint32
                    minimum: 0.0
                    type: integer
                    maximum: 4294967295.0
                  started:
                    format: date-time
                    nullable: true
                    type: string
                  stopped:
                    description: True after `kup-play stop`, until `spec.paused` has been true.
                    type: boolean
                  succeeded:
                    description: True if it succeeded.
                    nullable: true
                    type: boolean
                  target:
                    type: string
                  unhealthy:
                    default: []
                    description: Objects that did not work before the run.
                    items:
                      type: string
                    type: array
                required:
                - generation
                - id
                - job
                - target
                type: object
              schedule:
                description: Schedule to which `nextStart` belongs.
                nullable: true
                type: string
              succeeded:
                default: 0
                description: Number of runs that succeeded.
                format: uint32
                minimum: 0.0
                type: integer
                maximum: 4294967295.0
              version:
                description: The oldest version in the cluster.
                nullable: true
                type: string
              versionSince:
                description: Time at which that version was first seen.
                format: date-time
                nullable: true
                type: string
            required:
            - observedGeneration
            - phase
            type: object
        required:
        - spec
        title: ClusterUpgrade
        type: object
    served: true
    storage: true
    subresources:
      status: {}
