- import_playbook: install.yml
  when: installed is not defined
