# kup-play: procedures/renew-certificates/control-plane.yml
# Steps on a control plane node that works.
- import_tasks: files.yml
  when: inventory_hostname not in kup.renewal.expired

- block:
    - name: Restart the components, and check the certificates that they serve
      node_certificates: {state: served, timeout: "{{ ready_timeout }}"}
  rescue:
    - when: inventory_hostname not in kup.renewal.expired
      block:
        - name: Restore the previous certificates
          node_certificates: {state: restored}

        - name: Restart the components with the previous certificates
          node_certificates: {state: served, timeout: "{{ ready_timeout }}"}

    - name: End the renewal
      fail:
        msg: >-
          {{ inventory_hostname }} does not work with new certificates{{ '' if inventory_hostname in kup.renewal.expired
          else ', and has its previous ones again' }}: {{ ansible_failed_result.msg }}
