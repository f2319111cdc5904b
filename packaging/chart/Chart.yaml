apiVersion: v2
name: kup-play
description: Upgrades kubeadm clusters as ClusterUpgrade objects describe it
type: application
version: 0.7.0
appVersion: 0.7.0
