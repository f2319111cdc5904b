# kup-play: tasks/package-step.yml
# Runs the step `kup_packages` of kubeadm/packages.yml. Your own tasks there get the checks that kube_packages has built in.
- name: Prepare your step for the packages
  own_packages: &step {step: "{{ kup_packages.step }}", packages: "{{ kup_packages.names }}", version: "{{ kup_packages.version }}"}
  register: kup_before_step
  when: kup.has_own_packages

# In check mode, your tasks have not fetched anything that they could install.
- import_tasks: ../kubeadm/packages.yml
  vars: {kup_package_directory: "{{ kup_before_step.directory }}"}
  when: kup_packages.step == 'fetch' or not (kup.has_own_packages and ansible_check_mode)

- name: Check the packages of {{ kup_packages.version }}
  own_packages: *step
  args: {before: "{{ kup_before_step.installed }}"}
  when: kup.has_own_packages
