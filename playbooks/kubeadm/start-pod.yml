# kup-play: kubeadm/start-pod.yml
# Starts a pod on this node, although it is cordoned, and deletes it.
- name: Start and delete a pod
  vars:
    kup_pod_name: "kup-play-{{ inventory_hostname | lower | regex_replace('[^a-z0-9]', '-') }}"
  block:
    - name: Start a pod on this node
      k8s:
        state: present
        definition:
          apiVersion: v1
          kind: Pod
          metadata:
            name: "{{ kup_pod_name }}"
            namespace: kube-system
          spec:
            nodeName: "{{ inventory_hostname }}"
            restartPolicy: Never
            terminationGracePeriodSeconds: 1
            tolerations: [{operator: Exists}]
            containers:
              - name: pause
                image: "{{ kup.node.pause_image }}"
                imagePullPolicy: IfNotPresent
        wait: true
        wait_timeout: "{{ ready_timeout }}"
      changed_when: false
  always:
    - name: Delete the pod
      k8s:
        state: absent
        api_version: v1
        kind: Pod
        namespace: kube-system
        name: "{{ kup_pod_name }}"
      changed_when: false
