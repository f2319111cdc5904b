# shellcheck shell=bash
# Leaves a host as its provisioning does: with the packages and the drop-ins of the kubelet, without anything of the cluster.
set -e
[ ! -d /var/lib/kubelet/conf.d ] || cp -a /var/lib/kubelet/conf.d /root/
kubeadm reset --force --skip-phases=remove-etcd-member
rm -rf /var/lib/etcd/* /var/lib/etcd-from-backup /var/lib/kup-play/edits /etc/kubernetes/*
[ ! -d /root/conf.d ] || mv /root/conf.d /var/lib/kubelet/
