# kup-play: rollback/api.yml
# The API can come and go during a rollback, so each batch asks again: `kup.has_api`.
- name: Check whether the API answers
  api_ready: {optional: true}

- import_tasks: ../tasks/repair-baseline.yml
  when: kup.has_api
