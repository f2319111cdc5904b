# kup-play: tasks/test-pod.yml
# Starts a pod with the image verify_image, and deletes it.
- name: Read the nodes
  k8s_info: {api_version: v1, kind: Node}
  register: kup_nodes

- block:
    # It would have ended by now, and never be ready again.
    - name: Delete the test pod of an interrupted run
      k8s: {state: absent, api_version: v1, kind: Pod, namespace: default, name: kup-play-verify, wait: true}
      changed_when: false

    - name: Start a test pod
      k8s:
        state: present
        definition:
          apiVersion: v1
          kind: Pod
          metadata:
            name: kup-play-verify
            namespace: default
          spec:
            restartPolicy: Never
            terminationGracePeriodSeconds: 1
            # The cluster's own taints, but not those of nodes that do not work or are cordoned.
            tolerations: >-
              {{ kup_nodes.resources | map(attribute='spec') | selectattr('taints', 'defined') | map(attribute='taints')
                 | flatten | rejectattr('key', 'search', '^node\.([a-z]+\.)?kubernetes\.io/') | unique | list }}
            containers:
              - name: sleep
                image: "{{ verify_image }}"
                imagePullPolicy: IfNotPresent
                command: [sleep, "300"]
        wait: true
      changed_when: false
  always:
    - name: Delete the test pod
      k8s:
        state: absent
        api_version: v1
        kind: Pod
        namespace: default
        name: kup-play-verify
      changed_when: false
