# An app that must answer each request during an upgrade, from a volume that all nodes can mount.
apiVersion: v1
kind: PersistentVolume
metadata: {name: site}
spec:
  capacity: {storage: 1Mi}
  accessModes: [ReadWriteMany]
  hostPath: {path: /srv/shared/site}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: site}
spec:
  accessModes: [ReadWriteMany]
  resources: {requests: {storage: 1Mi}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: site}
spec:
  replicas: 3
  selector: {matchLabels: {app: site}}
  template:
    metadata:
      labels: {app: site}
    spec:
      terminationGracePeriodSeconds: 5
      tolerations: [{key: node-role.kubernetes.io/control-plane}]
      volumes:
        - {name: site, persistentVolumeClaim: {claimName: site}}
      containers:
        - name: httpd
          image: docker.io/library/app:1
          command: [httpd, -f, -p, "8080", -h, /site]
          volumeMounts: [{name: site, mountPath: /site}]
          # Until all nodes have stopped sending requests.
          lifecycle: {preStop: {exec: {command: [sleep, "3"]}}}
          readinessProbe:
            httpGet: {path: /, port: 8080}
            periodSeconds: 1
          resources:
            requests: {cpu: 100m}
---
apiVersion: v1
kind: Service
metadata: {name: site}
spec:
  type: NodePort
  selector: {app: site}
  ports: [{port: 80, targetPort: 8080, nodePort: 30081}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: site}
spec:
  minAvailable: 2
  selector: {matchLabels: {app: site}}
