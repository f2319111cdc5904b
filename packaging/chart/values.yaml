# Image of kup-play, for the operator and for its Jobs.
image: kup-play:0.7.0
# Secrets for its registry, such as [{name: registry}], for the operator and for its Jobs.
imagePullSecrets: []
# With several replicas, one is the leader.
replicas: 1

# The pods of the operator. They tolerate control plane nodes in any case.
resources:
  requests: {cpu: 10m, memory: 32Mi}
nodeSelector: {}
tolerations: []
env: []

# The same for the pods of its Jobs. Without resources, they request 100m and 128Mi.
jobs:
  resources: {}
  nodeSelector: {}
  tolerations: []
  env: []
