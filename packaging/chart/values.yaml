# Image of kup-play, for the operator and for its Jobs.
image: kup-play:0.3.0
# With several replicas, one is the leader.
replicas: 1
