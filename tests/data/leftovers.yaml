# Objects that a blue-green switch treats in a way of their own.
apiVersion: batch/v1
kind: Job
metadata: {name: letters}
spec: {template: {spec: {restartPolicy: Never, containers: [{name: main, image: "app:1"}]}}}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: controller}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: leader, namespace: kube-system}
rules: [{apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, update]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: leader, namespace: kube-system}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: leader}
subjects: [{kind: ServiceAccount, name: controller, namespace: default}]
---
apiVersion: v1
kind: Secret
metadata: {name: named-by-a-flag}
---
apiVersion: v1
kind: Secret
metadata: {name: sh.helm.release.v1.shop.v1}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: obsolete}
data: {key: value}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: coredns, namespace: kube-system}
data: {Corefile: "rewrite name db db.example\n"}
