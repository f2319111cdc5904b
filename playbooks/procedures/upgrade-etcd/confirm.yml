# kup-play: procedures/upgrade-etcd/confirm.yml
# Asks on a terminal. Without one, a run starts only if the user has named its cluster.
#   kup_question: what is about to happen
- name: Ask before changing anything
  confirm:
    question: "{{ 'Cluster ' ~ kup_play_cluster ~ ': ' if kup_play_cluster else '' }}{{ kup_question }}"
    confirmed: "{{ etcd_upgrade_confirm }}"
    variable: etcd_upgrade_confirm
    optional: "{{ not kup_play_from_kubeconfig | default(false) }}"
