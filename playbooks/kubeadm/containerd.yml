# Upgrades containerd on a drained node.
- name: Install containerd
  import_tasks: containerd-package.yml
  vars: {download_only: false}

- name: Restart containerd
  systemd: {name: containerd, state: restarted}

# The kubelet is also Ready if containerd cannot start pods with its configuration. download.yml has listed the images.
- name: Check that containerd can start a pod
  import_tasks: start-pod.yml
  vars:
    pause_images: "{{ kube_images.images | default([]) | select('search', '/pause:') | list }}"
    pause_image: "{{ pause_images | first }}"
  when: pause_images | length > 0 and not ansible_check_mode
