# kup-play: procedures/stop/main.yml
# Asks the run that is changing the cluster to stop before its next batch. It works from any machine.
#   kup-play stop -i inventory.yml
- name: Request a stop
  hosts: kube_control_plane
  become: true
  gather_facts: false
  tasks:
    - name: Ask the run to stop before its next batch
      stop_request:
