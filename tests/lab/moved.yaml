# Applications that a copy of a cluster easily loses, or runs twice.
apiVersion: v1
kind: Namespace
metadata: {name: kube-prometheus-stack}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: grafana, namespace: kube-prometheus-stack}
spec:
  selector: {matchLabels: {app: pause}}
  template:
    metadata: {labels: {app: pause}}
    spec:
      containers: [{name: pause, image: 'docker.io/library/pause:1'}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: ingress-controller, namespace: kube-system}
spec:
  selector: {matchLabels: {app: ingress}}
  template:
    metadata: {labels: {app: ingress}}
    spec:
      containers: [{name: pause, image: 'docker.io/library/pause:1'}]
---
apiVersion: v1
kind: Service
metadata: {name: front}
spec: {type: NodePort, selector: {app: app}, ports: [{port: 80, targetPort: 8080, nodePort: 30080}]}
---
apiVersion: v1
kind: Secret
metadata: {name: certificate}
stringData: {tls.crt: example}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: front}
spec:
  tls: [{secretName: certificate}]
  defaultBackend: {service: {name: front, port: {number: 80}}}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: invoices}
spec:
  schedule: '* * * * *'
  successfulJobsHistoryLimit: 100
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          containers: [{name: job, image: 'docker.io/library/app:1', command: [sh, -c, 'true']}]
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: retired}
spec:
  schedule: '* * * * *'
  suspend: true
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          containers: [{name: job, image: 'docker.io/library/app:1', command: [sh, -c, 'true']}]
