# Three Vault servers with Raft, one on each node, with the labels, the budget and the timers of Vault's chart. The probe uses
# HTTP, because the chart's would start a binary of 400 MB every five seconds.
apiVersion: v1
kind: Namespace
metadata: {name: vault}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: vault, namespace: vault}
rules: [{apiGroups: [""], resources: [pods], verbs: [get, list, watch, update, patch]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: vault, namespace: vault}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: vault}
subjects: [{kind: ServiceAccount, name: default, namespace: vault}]
---
apiVersion: v1
kind: Service
metadata: {name: vault-internal, namespace: vault}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: vault, component: server}
  ports: [{port: 8200}]
---
apiVersion: v1
kind: Service
metadata: {name: vault-active, namespace: vault}
spec:
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: vault, component: server, vault-active: "true"}
  ports: [{port: 8200}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: vault, namespace: vault}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app.kubernetes.io/name: vault, component: server}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: vault, namespace: vault}
data:
  server.hcl: |
    disable_mlock = true
    listener "tcp" {
      address     = "0.0.0.0:8200"
      tls_disable = true
    }
    storage "raft" {
      path = "/data"
      retry_join { leader_api_addr = "http://vault-active:8200" }
    }
    service_registration "kubernetes" {}
  # Stands in for the person who enters the key. The first server initializes the cluster.
  unseal.sh: |
    post() { wget -q -O - --post-data "$2" "http://127.0.0.1:8200/v1/sys/$1"; }
    if [ "$HOSTNAME" = vault-0 ] && [ ! -s /keys/key ]; then
        until answer=$(post init '{"secret_shares": 1, "secret_threshold": 1}'); do sleep 1; done
        echo "$answer" | sed 's/.*"keys":\["\([0-9a-f]*\)".*/\1/' >/keys/key
    else
        sleep 15
    fi
    until post unseal "{\"key\": \"$(cat /keys/key)\"}" | grep -q '"sealed":false'; do sleep 2; done
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: vault, namespace: vault}
spec:
  replicas: 3
  serviceName: vault-internal
  podManagementPolicy: Parallel
  updateStrategy: {type: OnDelete}
  selector: {matchLabels: {app.kubernetes.io/name: vault, component: server}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], storageClassName: vault, resources: {requests: {storage: 1Gi}}}
  template:
    metadata: {labels: {app.kubernetes.io/name: vault, app.kubernetes.io/instance: vault, component: server}}
    spec:
      terminationGracePeriodSeconds: 10
      tolerations: [{key: node-role.kubernetes.io/control-plane}]
      volumes:
        - {name: config, configMap: {name: vault}}
        - {name: keys, hostPath: {path: /srv/shared/vault, type: DirectoryOrCreate}}
      containers:
        - name: vault
          image: docker.io/library/vault:1
          command: [sh, -c, "sh /config/unseal.sh & exec vault server -config=/config/server.hcl"]
          resources: {requests: {cpu: 50m}}
          volumeMounts: [{name: data, mountPath: /data}, {name: config, mountPath: /config}, {name: keys, mountPath: /keys}]
          readinessProbe:
            httpGet: {path: "/v1/sys/health?standbyok=true", port: 8200}
            initialDelaySeconds: 5
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 2
          lifecycle: {preStop: {exec: {command: [sleep, "5"]}}}
          env:
            - {name: VAULT_K8S_POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: VAULT_K8S_NAMESPACE, value: vault}
            - {name: IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: VAULT_API_ADDR, value: "http://$(IP):8200"}
            - {name: VAULT_CLUSTER_ADDR, value: "https://$(VAULT_K8S_POD_NAME).vault-internal:8201"}
