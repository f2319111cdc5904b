# A Patroni cluster with the Services, the probe and the timers of Patroni's example for Kubernetes. The test replaces the
# words between @ signs.
apiVersion: v1
kind: Namespace
metadata: {name: pg}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: patroni, namespace: pg}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: patroni}
rules:
  - {apiGroups: [""], resources: [endpoints, pods, services], verbs: [get, list, watch, create, patch, update]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: patroni}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: patroni}
subjects: [{kind: ServiceAccount, name: patroni, namespace: pg}]
---
# Patroni writes the primary's address to the Endpoints of this Service.
apiVersion: v1
kind: Service
metadata: {name: "@NAME@", namespace: pg, labels: {application: patroni, cluster-name: "@NAME@"}}
spec: {ports: [{port: 5432}]}
---
apiVersion: v1
kind: Service
metadata: {name: "@NAME@-config", namespace: pg, labels: {application: patroni, cluster-name: "@NAME@"}}
spec: {clusterIP: None}
---
apiVersion: v1
kind: Service
metadata: {name: "@NAME@-repl", namespace: pg}
spec:
  selector: {application: patroni, cluster-name: "@NAME@", role: replica}
  ports: [{port: 5432}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: "@NAME@", namespace: pg}
spec:
  replicas: @REPLICAS@
  serviceName: "@NAME@"
  selector: {matchLabels: {application: patroni, cluster-name: "@NAME@"}}
  volumeClaimTemplates: @CLAIMS@
  template:
    metadata: {labels: {application: patroni, cluster-name: "@NAME@"}}
    spec:
      serviceAccountName: patroni
      securityContext: {runAsUser: 999, runAsGroup: 999}
      terminationGracePeriodSeconds: @GRACE@
      # A claim of the same name takes its place.
      volumes: [{name: data, emptyDir: {}}]
      containers:
        - name: patroni
          image: docker.io/library/patroni:1
          command: [/usr/bin/python3, -m, patroni]
          resources: {requests: {cpu: 50m}}
          volumeMounts: [{name: data, mountPath: /data}]
          readinessProbe:
            httpGet: {path: /readiness, port: 8008}
            initialDelaySeconds: 3
            timeoutSeconds: 5
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - name: PATRONI_CONFIGURATION
              value: |
                scope: "@NAME@"
                name: $(POD)
                kubernetes:
                  namespace: pg
                  labels: {application: patroni, cluster-name: "@NAME@"}
                  use_endpoints: true
                  bypass_api_service: true
                  pod_ip: $(IP)
                  ports: [{port: 5432}]
                restapi: {listen: "0.0.0.0:8008", connect_address: "$(IP):8008"}
                bootstrap:
                  initdb: [{locale: C}, {encoding: UTF8}, data-checksums]
                  dcs:
                    failsafe_mode: @FAILSAFE@
                    postgresql:
                      use_pg_rewind: true
                      pg_hba: [local all all trust, host all all 0.0.0.0/0 trust, host replication all 0.0.0.0/0 trust]
                postgresql:
                  listen: 0.0.0.0:5432
                  connect_address: $(IP):5432
                  bin_dir: /usr/lib/postgresql/15/bin
                  data_dir: /data/postgres
                  pgpass: /tmp/pgpass
                  parameters: {unix_socket_directories: /tmp}
                  authentication: {superuser: {username: postgres}, replication: {username: standby}}
