# The core of Argo CD, with the probes of its manifests. It deploys site.yaml from a repository in its image, with pruning and
# self-healing.
apiVersion: v1
kind: Namespace
metadata: {name: argocd}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: applications.argoproj.io}
spec:
  group: argoproj.io
  scope: Namespaced
  names: {kind: Application, plural: applications}
  versions:
    - {name: v1alpha1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: appprojects.argoproj.io}
spec:
  group: argoproj.io
  scope: Namespaced
  names: {kind: AppProject, plural: appprojects}
  versions:
    - {name: v1alpha1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: argocd}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{kind: ServiceAccount, name: default, namespace: argocd}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: argocd-cm, namespace: argocd, labels: {app.kubernetes.io/part-of: argocd}}
---
apiVersion: v1
kind: Secret
metadata: {name: argocd-secret, namespace: argocd, labels: {app.kubernetes.io/part-of: argocd}}
stringData: {server.secretkey: lab}
---
apiVersion: v1
kind: Service
metadata: {name: argocd-redis, namespace: argocd}
spec:
  selector: {app.kubernetes.io/name: argocd-redis}
  ports: [{port: 6379}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: argocd-redis, namespace: argocd}
spec:
  selector: {matchLabels: {app.kubernetes.io/name: argocd-redis}}
  template:
    metadata: {labels: {app.kubernetes.io/name: argocd-redis}}
    spec:
      containers:
        - name: redis
          image: docker.io/library/argocd:1
          command: [redis-server, --save, "", --protected-mode, "no"]
          resources: {requests: {cpu: 50m}}
---
apiVersion: v1
kind: Service
metadata: {name: argocd-repo-server, namespace: argocd}
spec:
  selector: {app.kubernetes.io/name: argocd-repo-server}
  ports: [{port: 8081}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: argocd-repo-server, namespace: argocd}
spec:
  selector: {matchLabels: {app.kubernetes.io/name: argocd-repo-server}}
  template:
    metadata: {labels: {app.kubernetes.io/name: argocd-repo-server}}
    spec:
      volumes: [{name: tmp, emptyDir: {}}]
      containers:
        - name: repo-server
          image: docker.io/library/argocd:1
          command: [argocd-repo-server, --redis=argocd-redis:6379]
          env: [{name: ARGOCD_GPG_ENABLED, value: "false"}, {name: ARGOCD_PLUGINSOCKFILEPATH, value: /tmp}]
          resources: {requests: {cpu: 50m}}
          volumeMounts: [{name: tmp, mountPath: /tmp}]
          readinessProbe: {httpGet: {path: /healthz, port: 8084}, initialDelaySeconds: 5}
          livenessProbe: {httpGet: {path: "/healthz?full=true", port: 8084}, initialDelaySeconds: 30, periodSeconds: 30, timeoutSeconds: 5}
---
apiVersion: v1
kind: Service
metadata: {name: argocd-metrics, namespace: argocd}
spec:
  selector: {app.kubernetes.io/name: argocd-application-controller}
  ports: [{port: 8082}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: argocd-application-controller, namespace: argocd}
spec:
  serviceName: argocd-application-controller
  selector: {matchLabels: {app.kubernetes.io/name: argocd-application-controller}}
  template:
    metadata: {labels: {app.kubernetes.io/name: argocd-application-controller}}
    spec:
      volumes: [{name: tmp, emptyDir: {}}]
      containers:
        - name: controller
          image: docker.io/library/argocd:1
          command: [argocd-application-controller, --redis=argocd-redis:6379]
          resources: {requests: {cpu: 50m}}
          volumeMounts: [{name: tmp, mountPath: /tmp}]
          readinessProbe: {httpGet: {path: /healthz, port: 8082}, initialDelaySeconds: 5}
---
apiVersion: argoproj.io/v1alpha1
kind: AppProject
metadata: {name: default, namespace: argocd}
spec: {sourceRepos: ["*"], destinations: [{server: "*", namespace: "*"}]}
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: site, namespace: argocd}
spec:
  project: default
  source: {repoURL: "file:///site.git", path: ., targetRevision: main}
  destination: {server: "https://kubernetes.default.svc", namespace: default}
  syncPolicy: {automated: {prune: true, selfHeal: true}}
