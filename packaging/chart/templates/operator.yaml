apiVersion: v1
kind: ServiceAccount
metadata:
  name: kup-play
  namespace: {{ .Release.Namespace }}
---
# Account of the Jobs. They change hosts over ssh, and only read the list of nodes.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: kup-play-upgrade
  namespace: {{ .Release.Namespace }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: kup-play
  namespace: {{ .Release.Namespace }}
rules:
  - apiGroups: [kup-play.dev]
    resources: [clusterupgrades]
    verbs: [get, list, watch]
  - apiGroups: [kup-play.dev]
    resources: [clusterupgrades/status]
    verbs: [update]
  # Owners that block the deletion of their Jobs need this, where the API server checks it.
  - apiGroups: [kup-play.dev]
    resources: [clusterupgrades/finalizers]
    verbs: [update]
  - apiGroups: [batch]
    resources: [jobs]
    verbs: [get, list, watch, create, delete]
  - apiGroups: [""]
    resources: [pods]
    verbs: [list]
  # The log and the report of a run are copied to a ConfigMap.
  - apiGroups: [""]
    resources: [pods/log]
    verbs: [get]
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [create, update]
  # Reasons why a pod does not start.
  - apiGroups: [""]
    resources: [events]
    verbs: [list]
  # Kubeconfigs of other clusters, and what the Jobs need.
  - apiGroups: [""]
    resources: [secrets, configmaps, persistentvolumeclaims]
    verbs: [get]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, create, patch, delete]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: kup-play
  namespace: {{ .Release.Namespace }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: kup-play
subjects:
  - kind: ServiceAccount
    name: kup-play
    namespace: {{ .Release.Namespace }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: kup-play-nodes
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, list]
  # Its UID identifies the cluster.
  - apiGroups: [""]
    resources: [namespaces]
    resourceNames: [kube-system]
    verbs: [get]
  # The cluster lock has the phase of a run.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [kup-play]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: kup-play-nodes
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: kup-play-nodes
subjects:
  - kind: ServiceAccount
    name: kup-play
    namespace: {{ .Release.Namespace }}
  - kind: ServiceAccount
    name: kup-play-upgrade
    namespace: {{ .Release.Namespace }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: kup-play-jobs
  namespace: {{ .Release.Namespace }}
data:
  jobs: {{ .Values.jobs | toJson | quote }}
  imagePullSecrets: {{ .Values.imagePullSecrets | toJson | quote }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: kup-play
  namespace: {{ .Release.Namespace }}
  labels:
    app.kubernetes.io/name: kup-play
    app.kubernetes.io/component: operator
spec:
  replicas: {{ .Values.replicas }}
  selector:
    matchLabels:
      app.kubernetes.io/name: kup-play
      app.kubernetes.io/component: operator
  template:
    metadata:
      labels:
        app.kubernetes.io/name: kup-play
        app.kubernetes.io/component: operator
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "8080"
    spec:
      serviceAccountName: kup-play
      imagePullSecrets: {{ .Values.imagePullSecrets | toJson }}
      nodeSelector: {{ .Values.nodeSelector | toJson }}
      # While a worker is drained, a control plane may be the only other node.
      tolerations:
        - key: node-role.kubernetes.io/control-plane
          operator: Exists
        - key: node-role.kubernetes.io/master
          operator: Exists
        {{- range .Values.tolerations }}
        - {{ toJson . }}
        {{- end }}
      containers:
        - name: operator
          image: "{{ .Values.image }}"
          args: [operator]
          env:
            - name: KUP_PLAY_IMAGE
              value: "{{ .Values.image }}"
            - name: KUP_PLAY_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            {{- range .Values.env }}
            - {{ toJson . }}
            {{- end }}
          ports:
            - name: metrics
              containerPort: 8080
          livenessProbe:
            httpGet:
              path: /healthz
              port: metrics
          resources: {{ .Values.resources | toJson }}
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities:
              drop: [ALL]
            seccompProfile:
              type: RuntimeDefault
