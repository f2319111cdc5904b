# Compares modules of kubernetes.core with the collection itself: kup-play runs it in the tests, and ansible-playbook in
# `record`. Each task's result is written to the file `results`. w2 is a worker, and cp1 the control plane node.
# Cases with the tag `kubelet` need a real kubelet, and the objects of those with the tag `always`.
- hosts: localhost
  gather_facts: false
  ignore_errors: true
  module_defaults:
    kubernetes.core.k8s: &cluster {kubeconfig: "{{ kubeconfig }}"}
    kubernetes.core.k8s_cluster_info: *cluster
    kubernetes.core.k8s_cp: *cluster
    kubernetes.core.k8s_drain: *cluster
    kubernetes.core.k8s_exec: *cluster
    kubernetes.core.k8s_info: *cluster
    kubernetes.core.k8s_json_patch: *cluster
    kubernetes.core.k8s_log: *cluster
    kubernetes.core.k8s_rollback: *cluster
    kubernetes.core.k8s_scale: *cluster
    kubernetes.core.k8s_service: *cluster
    kubernetes.core.k8s_taint: *cluster
  tasks:
    - kubernetes.core.k8s: {kind: Namespace, name: cmp, api_version: v1, state: present}
      register: case_ns
      tags: always

    - kubernetes.core.k8s: {kind: Namespace, name: cmp, api_version: v1, state: present}
      register: case_ns_again

    - kubernetes.core.k8s: {definition: {apiVersion: v1, kind: ConfigMap, metadata: {name: a, namespace: cmp, labels: {of: cmp}}, data: {x: '1', y: '2'}}}
      register: case_cm

    - kubernetes.core.k8s: {definition: {apiVersion: v1, kind: ConfigMap, metadata: {name: a, namespace: cmp, labels: {of: cmp}}, data: {x: '1', y: '2'}}}
      register: case_cm_again

    - kubernetes.core.k8s: {definition: {apiVersion: v1, kind: ConfigMap, metadata: {name: a, namespace: cmp}, data: {x: '3'}}}
      register: case_cm_part

    - kubernetes.core.k8s: {definition: {apiVersion: v1, kind: ConfigMap, metadata: {name: a, namespace: cmp}, data: {y: null}}}
      register: case_cm_null

    - kubernetes.core.k8s: {force: true, definition: {apiVersion: v1, kind: ConfigMap, metadata: {name: a, namespace: cmp}, data: {z: '3'}}}
      register: case_cm_force

    - kubernetes.core.k8s: {state: patched, kind: ConfigMap, namespace: cmp, name: a, definition: {data: {q: '1'}}}
      register: case_cm_patched

    - kubernetes.core.k8s: {state: patched, kind: ConfigMap, namespace: cmp, name: nothing, definition: {data: {q: '1'}}}
      register: case_cm_patched_none

    - kubernetes.core.k8s: {merge_type: merge, definition: {apiVersion: v1, kind: ConfigMap, metadata: {name: a, namespace: cmp}, data: {m: '3'}}}
      register: case_cm_merge

    - kubernetes.core.k8s: {definition: {apiVersion: v1, kind: ConfigMap, metadata: {name: 'A B', namespace: cmp}, data: {m: '3'}}}
      register: case_cm_bad

    - kubernetes.core.k8s: {definition: {apiVersion: v1, kind: ConfigMap, metadata: {name: a, namespace: nowhere}, data: {m: '3'}}}
      register: case_cm_nons

    - kubernetes.core.k8s: {definition: {apiVersion: v1, kind: Nothing, metadata: {name: a, namespace: cmp}}}
      register: case_kind_none

    - kubernetes.core.k8s_info: {api_version: v1, kind: Nothing, name: a}
      register: case_kind_none_info

    - kubernetes.core.k8s: {apply: true, definition: {apiVersion: v1, kind: ConfigMap, metadata: {name: b, namespace: cmp}, data: {x: '1', y: '1'}}}
      register: case_apply

    - kubernetes.core.k8s: {apply: true, definition: {apiVersion: v1, kind: ConfigMap, metadata: {name: b, namespace: cmp}, data: {x: '1', y: '1'}}}
      register: case_apply_again

    - kubernetes.core.k8s: {apply: true, definition: {apiVersion: v1, kind: ConfigMap, metadata: {name: b, namespace: cmp}, data: {x: '1'}}}
      register: case_apply_less

    - kubernetes.core.k8s: {apply: true, server_side_apply: {field_manager: me}, definition: {apiVersion: v1, kind: ConfigMap, metadata: {name: c, namespace: cmp}, data: {x: '1'}}}
      register: case_ssa

    - kubernetes.core.k8s: {apply: true, server_side_apply: {field_manager: me}, definition: {apiVersion: v1, kind: ConfigMap, metadata: {name: c, namespace: cmp}, data: {x: '1'}}}
      register: case_ssa_again

    - kubernetes.core.k8s: {apply: true, server_side_apply: {field_manager: you}, definition: {apiVersion: v1, kind: ConfigMap, metadata: {name: c, namespace: cmp}, data: {x: '2'}}}
      register: case_ssa_conflict

    - kubernetes.core.k8s: {definition: [{apiVersion: v1, kind: ConfigMap, metadata: {name: d, namespace: cmp}}, {apiVersion: v1, kind: ConfigMap, metadata: {name: e, namespace: cmp}}]}
      register: case_two

    - kubernetes.core.k8s: {continue_on_error: true, definition: [{apiVersion: v1, kind: ConfigMap, metadata: {name: d, namespace: nowhere}}, {apiVersion: v1, kind: ConfigMap, metadata: {name: e, namespace: cmp}, data: {a: b}}]}
      register: case_two_one_bad

    - kubernetes.core.k8s: {definition: [{apiVersion: v1, kind: ConfigMap, metadata: {name: d, namespace: nowhere}}, {apiVersion: v1, kind: ConfigMap, metadata: {name: f, namespace: cmp}, data: {a: b}}]}
      register: case_two_bad_stop

    - kubernetes.core.k8s: {definition: "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: t, namespace: cmp}\n---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: u, namespace: cmp}\n"}
      register: case_text

    - kubernetes.core.k8s: {definition: {apiVersion: v1, kind: List, items: [{apiVersion: v1, kind: ConfigMap, metadata: {name: l, namespace: cmp}}]}}
      register: case_list_kind

    - kubernetes.core.k8s: {src: /nonexistent.yml}
      register: case_src_none

    - kubernetes.core.k8s: {state: present}
      register: case_nodef

    - kubernetes.core.k8s: {definition: {apiVersion: apps/v1, kind: Deployment, metadata: {name: web, namespace: cmp, labels: {app: web}}, spec: {replicas: 1, selector: {matchLabels: {app: web}}, template: {metadata: {labels: {app: web}}, spec: {terminationGracePeriodSeconds: 1, containers: [{name: pause, image: 'docker.io/library/pause:1'}]}}}}, wait: true}
      register: case_deploy
      tags: always

    - kubernetes.core.k8s: {kind: Deployment, api_version: apps/v1, name: web, namespace: cmp, wait: true, wait_condition: {type: Available, status: 'True'}}
      register: case_deploy_cond

    - kubernetes.core.k8s: {kind: ConfigMap, namespace: cmp, name: a, wait: true, wait_timeout: 2, wait_condition: {type: Never}, definition: {data: {w: '1'}}}
      register: case_late

    - kubernetes.core.k8s_info: {kind: ConfigMap, namespace: cmp, name: a}
      register: case_info

    - kubernetes.core.k8s_info: {kind: ConfigMap, namespace: cmp, name: nothing}
      register: case_info_none

    - kubernetes.core.k8s_info: {kind: Pod, namespace: cmp, label_selectors: [app=web]}
      register: case_info_labels

    - kubernetes.core.k8s_info: {kind: Pod, namespace: cmp, field_selectors: [status.phase=Running]}
      register: case_info_fields

    - kubernetes.core.k8s_info: {kind: configmaps, namespace: cmp, name: a}
      register: case_info_plural

    - kubernetes.core.k8s_info: {kind: cm, namespace: cmp, name: a}
      register: case_info_short

    - kubernetes.core.k8s_info: {kind: Pod, namespace: cmp, name: nothing, wait: true, wait_timeout: 2}
      register: case_info_wait_late

    - kubernetes.core.k8s_scale: {api_version: apps/v1, kind: Deployment, name: web, namespace: cmp, replicas: 2, wait_timeout: 60}
      register: case_scale

    - kubernetes.core.k8s_scale: {api_version: apps/v1, kind: Deployment, name: web, namespace: cmp, replicas: 2}
      register: case_scale_same

    - kubernetes.core.k8s_scale: {api_version: apps/v1, kind: Deployment, name: web, namespace: cmp, replicas: 1, current_replicas: 5}
      register: case_scale_current

    - kubernetes.core.k8s_scale: {api_version: apps/v1, kind: Deployment, name: nothing, namespace: cmp, replicas: 1}
      register: case_scale_none

    - kubernetes.core.k8s_json_patch: {kind: ConfigMap, namespace: cmp, name: a, patch: [{op: add, path: /data/jp, value: '1'}]}
      register: case_jp

    - kubernetes.core.k8s_json_patch: {kind: ConfigMap, namespace: cmp, name: a, patch: [{op: add, path: /data/jp, value: '1'}]}
      register: case_jp_again

    - kubernetes.core.k8s_json_patch: {kind: ConfigMap, namespace: cmp, name: a, patch: [{op: remove, path: /data/nothing}]}
      register: case_jp_bad

    - kubernetes.core.k8s_json_patch: {kind: ConfigMap, namespace: cmp, name: nothing, patch: [{op: remove, path: /data/nothing}]}
      register: case_jp_none

    - kubernetes.core.k8s_taint: {name: w2, taints: [{key: t, value: '1', effect: PreferNoSchedule}]}
      register: case_taint

    - kubernetes.core.k8s_taint: {name: w2, taints: [{key: t, value: '1', effect: PreferNoSchedule}]}
      register: case_taint_again

    - kubernetes.core.k8s_taint: {name: w2, taints: [{key: t, value: '2', effect: PreferNoSchedule}]}
      register: case_taint_value

    - kubernetes.core.k8s_taint: {name: w2, replace: true, taints: [{key: u, effect: PreferNoSchedule}]}
      register: case_taint_replace

    - kubernetes.core.k8s_taint: {name: w2, replace: true, taints: [{key: u, effect: PreferNoSchedule}]}
      register: case_taint_replace_same

    - kubernetes.core.k8s_taint: {name: w2, taints: [{key: u, effect: Wrong}]}
      register: case_taint_bad

    - kubernetes.core.k8s_taint: {name: w2, taints: [{key: v}]}
      register: case_taint_noeffect

    - kubernetes.core.k8s_taint: {name: w2, state: absent, taints: [{key: zz}]}
      register: case_untaint_none

    - kubernetes.core.k8s_taint: {name: w2, state: absent, taints: [{key: zz}, {key: u}]}
      register: case_untaint_some

    - kubernetes.core.k8s_taint: {name: w2, state: absent, taints: [{key: u}]}
      register: case_untaint_again

    - kubernetes.core.k8s_taint: {name: nobody, taints: [{key: t, value: '1', effect: PreferNoSchedule}]}
      register: case_taint_nobody

    - kubernetes.core.k8s_log: {namespace: kube-system, name: kube-scheduler-cp1, tail_lines: 2}
      register: case_log
      tags: kubelet

    - kubernetes.core.k8s_log: {namespace: kube-system, name: nothing}
      register: case_log_none
      tags: kubelet

    - kubernetes.core.k8s_log: {namespace: kube-system, label_selectors: [component=kube-scheduler], tail_lines: 2}
      register: case_log_labels
      tags: kubelet

    - kubernetes.core.k8s_log: {namespace: kube-system, label_selectors: [component=nothing]}
      register: case_log_labels_none
      tags: kubelet

    - kubernetes.core.k8s_log: {namespace: kube-system, name: a, label_selectors: [component=nothing]}
      register: case_log_both
      tags: kubelet

    - kubernetes.core.k8s_log: {namespace: kube-system}
      register: case_log_noname
      tags: kubelet

    - kubernetes.core.k8s_log: {namespace: kube-system, name: kube-scheduler-cp1, container: nothing}
      register: case_log_container
      tags: kubelet

    - kubernetes.core.k8s_log: {namespace: kube-system, name: kube-scheduler-cp1, container: nothing, all_containers: true}
      register: case_log_excl
      tags: kubelet

    - kubernetes.core.k8s_log: {api_version: apps/v1, kind: Deployment, namespace: cmp, name: web}
      register: case_log_deploy
      tags: kubelet

    - kubernetes.core.k8s: {definition: {apiVersion: apps/v1, kind: Deployment, metadata: {name: web, namespace: cmp}, spec: {template: {metadata: {labels: {v: '2'}}}}}, wait: true}
      register: case_change

    - kubernetes.core.k8s_rollback: {api_version: apps/v1, kind: Deployment, namespace: cmp, name: web}
      register: case_rollback

    - kubernetes.core.k8s_rollback: {api_version: v1, kind: ConfigMap, namespace: cmp, name: a}
      register: case_rollback_kind

    - kubernetes.core.k8s_rollback: {api_version: apps/v1, kind: Deployment, namespace: cmp, name: nothing}
      register: case_rollback_none

    - kubernetes.core.k8s_rollback: {api_version: apps/v1, kind: DaemonSet, namespace: kube-system, name: kube-proxy}
      register: case_rollback_ds

    - kubernetes.core.k8s_cluster_info:
      register: case_about

    - kubernetes.core.k8s_drain: {name: w2, state: cordon}
      register: case_cordon

    - kubernetes.core.k8s_drain: {name: w2, state: cordon}
      register: case_cordon_again

    - kubernetes.core.k8s_drain: {name: w2, state: uncordon}
      register: case_uncordon

    - kubernetes.core.k8s_drain: {name: w2, state: uncordon}
      register: case_uncordon_again

    - kubernetes.core.k8s_drain: {name: w2, state: drain, delete_options: {ignore_daemonsets: true, force: true, delete_emptydir_data: true, wait_timeout: 60}}
      register: case_drain

    - kubernetes.core.k8s_drain: {name: w2, state: uncordon}
      register: case_undrain

    - kubernetes.core.k8s_drain: {name: nobody, state: cordon}
      register: case_drain_nobody

    - kubernetes.core.k8s:
        wait: true
        wait_timeout: 60
        definition:
          apiVersion: v1
          kind: Pod
          metadata: {name: shell, namespace: cmp, labels: {app: shell}}
          spec:
            terminationGracePeriodSeconds: 1
            containers: [{name: app, image: 'docker.io/library/app:1', command: [sleep, '3600']}]
      register: case_shell
      tags: always

    - kubernetes.core.k8s_exec: {namespace: cmp, pod: shell, command: /usr/local/bin/busybox --install -s /bin}
      register: case_exec
      tags: kubelet

    - kubernetes.core.k8s_exec: {namespace: cmp, pod: shell, container: app, command: ls /nothing}
      register: case_exec_fails
      tags: kubelet

    - kubernetes.core.k8s_exec: {namespace: cmp, pod: nothing, command: ls}
      register: case_exec_none
      tags: kubelet

    - kubernetes.core.k8s_exec: {namespace: cmp, pod: shell, container: nothing, command: ls}
      register: case_exec_container
      tags: kubelet

    - kubernetes.core.k8s_cp: {namespace: cmp, pod: shell, state: to_pod, content: "hello\n", remote_path: /tmp/hello}
      register: case_cp_content
      tags: kubelet

    - kubernetes.core.k8s_cp: {namespace: cmp, pod: shell, state: to_pod, local_path: "{{ playbook_dir }}/expected.json", remote_path: /tmp/expected.json}
      register: case_cp_file
      tags: kubelet

    - kubernetes.core.k8s_cp: {namespace: cmp, pod: shell, state: from_pod, remote_path: /tmp/hello, local_path: "{{ results }}.hello"}
      register: case_cp_back
      tags: kubelet

    - kubernetes.core.k8s_cp: {namespace: cmp, pod: shell, state: from_pod, remote_path: /tmp/nothing, local_path: "{{ results }}.nothing"}
      register: case_cp_none
      tags: kubelet

    - kubernetes.core.k8s_cp: {namespace: cmp, pod: nothing, state: to_pod, content: x, remote_path: /tmp/x}
      register: case_cp_nobody
      tags: kubelet

    - kubernetes.core.k8s_cp: {namespace: cmp, pod: shell, state: to_pod, local_path: /nothing, remote_path: /tmp/x}
      register: case_cp_no_file
      tags: kubelet

    - set_fact: {copied: "{{ lookup('file', results ~ '.hello') }}"}
      tags: kubelet

    - assert: {that: copied == 'hello'}
      register: case_cp_equal
      tags: kubelet

    - kubernetes.core.k8s_service: {namespace: cmp, name: svc, selector: {app: shell}, ports: [{port: 80, protocol: TCP}]}
      register: case_service

    - kubernetes.core.k8s_service: {namespace: cmp, name: svc, selector: {app: shell}, ports: [{port: 80, protocol: TCP}]}
      register: case_service_again

    - kubernetes.core.k8s_service: {namespace: cmp, name: svc, selector: {app: shell}, ports: [{port: 81, protocol: TCP}]}
      register: case_service_changed

    - kubernetes.core.k8s_service: {namespace: cmp, name: svc, type: NodePort, selector: {app: shell}, ports: [{port: 82, protocol: TCP}]}
      check_mode: true
      register: case_service_check

    - kubernetes.core.k8s_service: {namespace: cmp, name: svc, state: absent}
      register: case_service_absent

    - kubernetes.core.k8s_service: {namespace: cmp, name: svc, state: absent}
      register: case_service_absent_again

    - kubernetes.core.k8s: {state: absent, kind: ConfigMap, namespace: cmp, name: a}
      register: case_absent

    - kubernetes.core.k8s: {state: absent, kind: ConfigMap, namespace: cmp, name: a}
      register: case_absent_again

    - kubernetes.core.k8s: {state: absent, kind: Namespace, name: cmp, api_version: v1, wait: true, wait_timeout: 100}
      register: case_absent_wait
      tags: always

    - name: Write the results
      copy:
        content: "{{ dict(cases | zip(query('vars', *cases))) | to_json }}"
        dest: "{{ results }}"
        mode: "0600"
      vars:
        cases: "{{ query('varnames', '^case_') }}"
      ignore_errors: false
      tags: always
