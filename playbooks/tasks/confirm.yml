# kup-play: tasks/confirm.yml
# Asks the user to confirm, unless that was done with an extra variable. The question begins with the name of the
# cluster: the setting cluster_name, or else what the inventory is called.
#   kup_confirmed: whether it was
#   kup_question: what is about to happen
#   kup_answer_with: the name of the extra variable
- name: Ask for confirmation
  confirm:
    question: "{{ 'Cluster ' ~ kup_play_cluster ~ ': ' if kup_play_cluster | default('') else '' }}{{ kup_question }}"
    confirmed: "{{ kup_confirmed | bool }}"
    variable: "{{ kup_answer_with }}"
