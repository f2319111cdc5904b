"""A real etcd with three members on volumes that are bound to nodes, and a client that writes to it."""

import itertools
import json
import threading
import time
import urllib.request
from base64 import b64decode, b64encode

from operators import StandIn, is_ready

PORT, PEER_PORT = 12379, 12380
# A client tries the members in turn for this time, after which its write has failed.
WRITE_SECONDS = 10


class Database(StandIn):
    def __init__(self, api, nodes):
        super().__init__(api, nodes)
        labels, size = {"app": "database"}, {"storage": "1Gi"}
        for node in nodes:
            term = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [node]}]}
            api.create("PersistentVolume", "", f"database-{node}", spec={
                "capacity": size, "accessModes": ["ReadWriteOnce"], "storageClassName": "database",
                "hostPath": {"path": "/var/lib/database", "type": "DirectoryOrCreate"},
                "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}},
            })
        members = ",".join(f"{node}=http://{address}:{PEER_PORT}" for node, address in nodes.items())
        urls = {"client": f"http://$(IP):{PORT}", "peer": f"http://$(IP):{PEER_PORT}"}
        container = {
            "name": "etcd", "image": api.call("GET", "Pod", "kube-system", "etcd-cp1")["spec"]["containers"][0]["image"],
            "command": [
                "etcd", "--name=$(NODE)", "--data-dir=/data", f"--initial-cluster={members}",
                f"--listen-client-urls={urls['client']}", f"--advertise-client-urls={urls['client']}",
                f"--listen-peer-urls={urls['peer']}", f"--initial-advertise-peer-urls={urls['peer']}",
            ],
            "env": [
                {"name": name, "valueFrom": {"fieldRef": {"fieldPath": path}}}
                for name, path in [("NODE", "spec.nodeName"), ("IP", "status.hostIP")]
            ],
            "volumeMounts": [{"name": "data", "mountPath": "/data"}],
            "readinessProbe": {"httpGet": {"path": "/health", "port": PORT}, "periodSeconds": 2, "timeoutSeconds": 5},
        }
        pod = {"hostNetwork": True, "tolerations": [{"key": "node-role.kubernetes.io/control-plane"}], "containers": [container]}
        claim = {"accessModes": ["ReadWriteOnce"], "storageClassName": "database", "resources": {"requests": size}}
        api.create("StatefulSet", self.namespace, "database", spec={
            "replicas": len(nodes), "podManagementPolicy": "Parallel", "selector": {"matchLabels": labels},
            "template": {"metadata": {"labels": labels}, "spec": pod},
            "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": claim}],
        })
        self.budget("database", {"matchLabels": labels}, maxUnavailable=1)
        self.acknowledged, self.ended = set(), threading.Event()
        self.writer = threading.Thread(target=self.write, daemon=True)

    def step(self, pods, cordoned):
        self.lacks = sum(map(is_ready, pods.values())) < len(self.nodes) and "a member"
        if not self.lacks and self.writer.ident is None:
            self.writer.start()

    def lack_at_cordon(self, node):
        """Looks again, because a member can have become ready since the last step."""
        others = [pod for pod in self.api.list("Pod", self.namespace).values() if pod["spec"].get("nodeName") != node]
        return sum(map(is_ready, others)) < len(self.nodes) - 1 and "a member"

    def call(self, method, **fields):
        body = json.dumps({name: b64encode(value.encode()).decode() for name, value in fields.items()}).encode()
        opener, began = urllib.request.build_opener(urllib.request.ProxyHandler({})), time.monotonic()
        for address in itertools.cycle(self.nodes.values()):
            try:
                with opener.open(f"http://{address}:{PORT}/v3/kv/{method}", body, timeout=2) as answer:
                    return json.load(answer)
            except OSError as error:
                if time.monotonic() - began > WRITE_SECONDS:
                    self.faults.append(f"{method} {fields} failed: {error}")
                    return None
                time.sleep(0.1)

    def write(self):
        for key in map(str, itertools.count()):
            if self.call("put", key=key, value=key):
                self.acknowledged.add(key)
            if self.ended.wait(0.25):
                return

    def finish(self):
        self.ended.set()
        self.writer.join()
        stored = {b64decode(item["key"]).decode() for item in self.call("range", key="0", range_end=":")["kvs"]}
        self.faults += [f"the write {key} is lost" for key in self.acknowledged - stored]
        print(f"{len(self.acknowledged)} writes were acknowledged")
