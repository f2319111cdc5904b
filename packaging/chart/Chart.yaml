apiVersion: v2
name: kup-play
description: Upgrades kubeadm clusters as ClusterUpgrade objects describe it
type: application
version: 0.2.0
appVersion: 0.2.0
