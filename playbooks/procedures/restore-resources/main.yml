# kup-play: procedures/restore-resources/main.yml
# Restores objects from an export of backup.yml: creates missing ones, replaces those that
# differ, and keeps newer ones. Objects that the cluster creates itself (controllers' pods,
# endpoints, events, leases, tokens) are left out.
#   kup-play restore-resources.yml -i inventory.yml -e restore_resources=DIRECTORY
# --check --diff shows what would change; -e '{"restore_include": ["shop/*"]}' selects objects.
- name: Restore resources
  hosts: kube_control_plane[0]
  stand_ins: kube_control_plane
  become: true
  gather_facts: false
  tasks:
    - name: Check that an export is given
      assert:
        that: restore_resources | length > 0
        fail_msg: "no export given: -e restore_resources=.../resources"
        quiet: true

    # Without patterns all objects are restored, which `-e restore_include=` does not mean.
    - name: Check the patterns
      assert:
        that: restore_include is not string or restore_include | trim | length > 0
        fail_msg: "restore_include is blank: give patterns, or leave it out to restore everything"
        quiet: true

    - name: Lock the cluster until the end of the run
      lock_cluster:

    - name: Decrypt the backup until the run ends
      backup_encryption:
        state: opened
        path: "{{ restore_resources | realpath | dirname }}"
      check_mode: false

    - name: Compare the cluster with that of the export
      backup_cluster:
        path: "{{ kup.opened_backup }}/{{ restore_resources | realpath | basename }}"
      register: kup_saved_cluster

    - name: Check that the export is of this cluster
      assert:
        that: kup_saved_cluster.is_same != false or restore_other_cluster
        fail_msg: |-
          cannot restore {{ restore_resources }}: it is of another cluster: {{ kup_saved_cluster.description }}
          hint: choose a backup of this cluster, or set restore_other_cluster to true
        quiet: true

    - name: Compare the objects
      k8s_restore: &objects
        src: "{{ kup.opened_backup }}/{{ restore_resources | realpath | basename }}"
        include: "{{ restore_include }}"
        exclude: "{{ restore_exclude }}"
        replace: true
        other_cluster: "{{ kup_saved_cluster.is_same == false }}"
      check_mode: true
      changed_when: false
      register: kup_differs

    - name: Show the differences
      debug:
        msg: "{{ kup_differs.restored }}"

    - name: Ask before changing anything
      include_tasks: ../../tasks/confirm.yml
      vars:
        kup_confirmed: "{{ restore_confirm }}"
        kup_answer_with: restore_confirm
        kup_question: >-
          {{ kup_differs.restored | length }} objects will be restored from {{ restore_resources }}
          ({{ kup_saved_cluster.description }}{{ ', ANOTHER cluster' if kup_saved_cluster.is_same == false else '' }}).
      when: kup_differs.restored | length > 0

    - name: Restore the objects
      k8s_restore: *objects
      register: kup_objects

    - name: Report what was left out
      debug:
        msg: "{{ kup_objects.msg }}"
