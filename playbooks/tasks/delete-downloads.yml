# kup-play: tasks/delete-downloads.yml
# Frees the space of the packages that the run has downloaded. The work is done, so a host that fails here does not fail the run.
- name: Delete the downloaded packages
  stored_files: {state: absent, downloads: "{{ kup.node.downloads }}"}
  failed_when: false
  ignore_unreachable: true
  when: kup.node.downloads | length > 0
