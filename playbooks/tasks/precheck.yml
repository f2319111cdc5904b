# kup-play: tasks/precheck.yml
# The checks of an upgrade, and of `kup-play precheck` and `plan`. They also make the plan.
- name: Check that the cluster can be upgraded
  # `kup-play doc precheck` lists the settings behind its other arguments.
  precheck:
    version: "{{ kube_version }}"
    ignore: "{{ precheck_ignore }}"
    final_version: "{{ kup.path.target | default(omit) }}"
    kubelets: "{{ kup.upgrades_kubelets }}"
    kubelet_steps: "{{ 'every' if rollback_automatically else kubelets }}"
    stops: true
    patches_etcd: "{{ kup.steps.etcd_patch }}"
    stepwise: "{{ kup.only_asks }}"
    settle: "{{ 0 if kup.only_asks else precheck_settle }}"
  register: precheck
