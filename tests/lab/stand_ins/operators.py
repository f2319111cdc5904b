"""Stand-ins that treat drains as the operators of databases and storage do."""

import http.server
import json
import ssl
import subprocess
import tempfile
import threading
import time
from base64 import b64encode

WORKERS = ["w1", "w2"]
SLEEP = {"name": "main", "image": "docker.io/library/app:1", "command": ["sleep", "86400"]}


def is_ready(pod):
    conditions = pod and "deletionTimestamp" not in pod["metadata"] and pod["status"].get("conditions")
    return any(it["type"] == "Ready" and it["status"] == "True" for it in conditions or [])


def template(labels, **spec):
    return {"metadata": {"labels": labels}, "spec": {"terminationGracePeriodSeconds": 1, "containers": [SLEEP], **spec}}


class StandIn:
    """`step` is called twice a second. While `lacks` has a text, no further node may be cordoned."""

    kinds = []
    lacks = None

    def __init__(self, api, nodes):
        self.api, self.nodes, self.namespace = api, nodes, type(self).__name__.lower()
        self.times, self.faults = {}, []
        api.create("Namespace", "", self.namespace)
        for kind in self.kinds:
            api.define(kind)

    def holds(self, name, condition, seconds):
        """Returns whether a condition has been true for this time."""
        if not condition:
            self.times.pop(name, None)
        return bool(condition) and time.monotonic() - self.times.setdefault(name, time.monotonic()) >= seconds

    def object(self, kind, name, **fields):
        """Returns an object, which is created at first."""
        return self.api.call("GET", kind, self.namespace, name) or self.api.create(kind, self.namespace, name, **fields)

    def pod(self, name, node, owner, labels):
        reference = {"apiVersion": owner["apiVersion"], "kind": owner["kind"], "controller": True}
        reference |= {key: owner["metadata"][key] for key in ["name", "uid"]}
        metadata = {"labels": labels, "ownerReferences": [reference]}
        self.api.create("Pod", self.namespace, name, metadata, spec=template({}, nodeName=node)["spec"])

    def budget(self, name, selector, **spec):
        self.api.create("PodDisruptionBudget", self.namespace, name, spec={"selector": selector, **spec})


class Primary(StandIn):
    """CloudNativePG: the budget of the primary stays closed, and the other instance is promoted after the cordon."""

    kinds = ["Cluster"]
    primary = "w1"

    def labels(self, node):
        role = "primary" if node == self.primary else "replica"
        return {"cnpg.io/cluster": "pg", "cnpg.io/podRole": "instance", "cnpg.io/instanceRole": role}

    def step(self, pods, cordoned):
        cluster = self.object("Cluster", "pg", spec={"instances": 2})
        self.budget("pg-primary", {"matchLabels": self.labels(self.primary)}, minAvailable=1)
        ready = [node for node in WORKERS if is_ready(pods.get(node))]
        if "deletionTimestamp" in pods.get(self.primary, {}).get("metadata", {}):
            self.faults.append("the primary was deleted")
        if self.holds("cordon", self.primary in cordoned and ready == WORKERS, 6):
            self.primary = next(node for node in WORKERS if node != self.primary)
            for node in WORKERS:
                self.api.patch("Pod", self.namespace, node, metadata={"labels": self.labels(node)})
        for node in set(WORKERS) - cordoned - set(pods):
            self.pod(node, node, cluster, self.labels(node))
        self.lacks = ready != WORKERS and "an instance"
        self.api.patch("Cluster", self.namespace, "pg", status={"readyInstances": len(ready)})


class InstanceManager(StandIn):
    """Longhorn: the budget of a node is deleted after its cordon, and the volume is rebuilt after the uncordon."""

    kinds = ["InstanceManager", "Volume"]

    def step(self, pods, cordoned):
        for node in self.nodes:
            labels = {"longhorn.io/component": "instance-manager", "longhorn.io/node": node}
            if self.holds(node, node in cordoned, 3):
                self.api.delete("PodDisruptionBudget", self.namespace, node)
            elif node not in cordoned and node not in pods:
                self.pod(node, node, self.object("InstanceManager", node), labels)
                self.budget(node, {"matchLabels": labels}, minAvailable=1)
        is_whole = self.holds("rebuilt", all(is_ready(pods.get(node)) for node in self.nodes), 15)
        self.lacks = not is_whole and "a replica of the volume"
        self.object("Volume", "data", spec={"numberOfReplicas": 3})
        status = {"state": "attached", "robustness": "healthy" if is_whole else "degraded"}
        self.api.patch("Volume", self.namespace, "data", status=status)


class Osds(StandIn):
    """Rook: the common budget makes way for one of each other failure domain, and the health is measured seldom."""

    kinds = ["CephCluster"]
    checked = 0
    draining = None

    def step(self, pods, cordoned):
        def of(node):
            return {"app": "rook-ceph-osd", "topology-location-host": node}

        self.object("CephCluster", "ceph", spec={"disruptionManagement": {"managePodBudgets": True}})
        for node, number in [] if pods else [(node, number) for node in WORKERS for number in "12"]:
            labels = {**of(node), "osd": number}
            spec = {"selector": {"matchLabels": labels}, "strategy": {"type": "Recreate"}}
            spec["template"] = template(labels, nodeSelector={"kubernetes.io/hostname": node})
            self.api.create("Deployment", self.namespace, f"osd-{node}-{number}", spec=spec)
        up = [pod["metadata"]["labels"]["topology-location-host"] for pod in pods.values() if is_ready(pod)]
        down = [node for node in WORKERS if up.count(node) < 2]
        is_clean = self.holds("clean", not down, 25)
        self.lacks = not is_clean and "clean placement groups"
        if len(down) == 1 and cordoned and not self.draining:
            other = next(node for node in WORKERS if node not in down)
            self.draining = f"rook-ceph-osd-host-{other}"
            self.budget(self.draining, {"matchLabels": of(other)}, maxUnavailable=0)
        elif self.draining and down:
            self.api.delete("PodDisruptionBudget", self.namespace, "rook-ceph-osd")
        elif not down:
            # Earlier than Rook, so that only the health can hold the next node.
            self.budget("rook-ceph-osd", {"matchLabels": {"app": "rook-ceph-osd"}}, maxUnavailable=1)
            self.api.delete("PodDisruptionBudget", self.namespace, self.draining or "none")
            self.draining = None
        # No measurement falls into a drain, so its end finds an old HEALTH_OK.
        self.checked = time.monotonic() if cordoned else self.checked
        if time.monotonic() - self.checked > 20:
            self.checked = time.monotonic()
            ceph = {"health": "HEALTH_OK", "details": None} if is_clean else {"health": "HEALTH_WARN", "details": {"PG_DEGRADED": {}}}
            ceph["lastChecked"] = time.strftime("%FT%TZ", time.gmtime())
            self.api.patch("CephCluster", self.namespace, "ceph", status={"ceph": ceph})


class Webhook(StandIn):
    """KubeVirt: a webhook refuses the eviction, and the machine then moves to another node."""

    kinds = ["VirtualMachineInstance"]
    node, number, is_asked = "w1", 0, False

    def __init__(self, api, nodes):
        super().__init__(api, nodes)
        # This machine, as the nodes reach it.
        address = nodes["cp1"].rpartition(".")[0] + ".1"
        stand_in = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
                request = review.pop("request")
                stand_in.is_asked |= not request.get("dryRun") and request["name"] == f"launcher-{stand_in.number}"
                review["response"] = {"uid": request["uid"], "allowed": False, "status": {"code": 429, "message": "it is migrating"}}
                self.send_response(200)
                self.send_header("Content-Type", "application/json")
                self.end_headers()
                self.wfile.write(json.dumps(review).encode())

            def log_message(self, *_):
                pass

        server = http.server.ThreadingHTTPServer((address, 0), Handler)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        with tempfile.NamedTemporaryFile() as key, tempfile.NamedTemporaryFile() as certificate:
            options = ["-keyout", key.name, "-out", certificate.name, "-addext", f"subjectAltName=IP:{address}"]
            subprocess.run(["openssl", "req", "-x509", "-nodes", "-subj", "/CN=webhook", *options], check=True, capture_output=True)
            context.load_cert_chain(certificate.name, key.name)
            authority = b64encode(certificate.read()).decode()
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        webhook = {
            "name": "evictions.example.com", "admissionReviewVersions": ["v1"], "sideEffects": "NoneOnDryRun",
            "clientConfig": {"url": f"https://{address}:{server.server_port}", "caBundle": authority},
            "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": self.namespace}},
            "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods/eviction"]}],
        }
        api.create("ValidatingWebhookConfiguration", "", "evictions", webhooks=[webhook])

    def step(self, pods, cordoned):
        status = {"phase": "Running", "conditions": [{"type": "LiveMigratable", "status": "True"}]}
        machine = self.object("VirtualMachineInstance", "vm", spec={"evictionStrategy": "LiveMigrate"}, status=status)
        if self.is_asked and not self.api.call("GET", "Node", name=self.node)["spec"].get("unschedulable"):
            self.faults.append("the machine was asked to leave a node that is not cordoned")
        if self.holds("migration", self.is_asked, 6):
            self.api.delete("Pod", self.namespace, f"launcher-{self.number}")
            self.node, self.number, self.is_asked = min(set(WORKERS) - cordoned), self.number + 1, False
        if f"launcher-{self.number}" not in pods:
            self.pod(f"launcher-{self.number}", self.node, machine, {"kubevirt.io": "virt-launcher"})
