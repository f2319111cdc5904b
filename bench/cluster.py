"""A simulated cluster: a real kube-apiserver with etcd, and objects for nodes and pods."""

import base64
import concurrent.futures
import http.client
import json
import os
import pathlib
import re
import ssl
import subprocess
import sys
import threading
import time
import urllib.request

from hosts import free_port

LAB = pathlib.Path(__file__).resolve().parent.parent / "tests/lab/lab"
VERSION = "1.33.4"
# The directory with kube-apiserver. Unless its path is absolute, it is in the lab's download.
PROGRAMS = pathlib.Path(os.path.abspath(os.environ["BENCH_KUBERNETES"]) if "BENCH_KUBERNETES" in os.environ else f"v{VERSION}")
TARGET = f"1.{int(PROGRAMS.name.split('.')[1]) + 1}.0"
TOKEN = "bench"
NAMESPACES = 50
PODS_PER_APP = 100
CONNECTIONS = 24
UID = re.compile(rb"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
CONDITIONS = ["Ready", "MemoryPressure", "DiskPressure", "PIDPressure"]


class Cluster:
    """Its files are in `directory`; `kubeconfig` gives access."""

    def __init__(self, directory, nodes, pods):
        download = subprocess.check_output([LAB, "download", "--pinned", "--to", VERSION], text=True)
        self.download = pathlib.Path(download.strip())
        if not (self.download / PROGRAMS / "kube-apiserver").exists():
            sys.exit(f"no kube-apiserver in {PROGRAMS}")
        self.directory, self.nodes = directory, nodes
        directory.mkdir()
        self.port, self.processes, self.connections = free_port(), [], threading.local()
        self.start_etcd()
        self.start_apiserver()
        self.kubeconfig = directory / "kubeconfig"
        self.kubeconfig.write_text(json.dumps(self.access()))
        try:
            self.fill(pods)
        except BaseException:
            self.stop()
            raise

    def start_etcd(self):
        self.etcd, peer = (f"http://127.0.0.1:{free_port()}" for _ in range(2))
        self.start(
            max(self.download.glob("etcd-*/etcd")), f"--data-dir={self.directory}/etcd", f"--listen-client-urls={self.etcd}",
            f"--advertise-client-urls={self.etcd}", f"--listen-peer-urls={peer}",
            f"--initial-advertise-peer-urls={peer}", f"--initial-cluster=default={peer}",
            "--quota-backend-bytes=8589934592",
        )

    def start_apiserver(self):
        key = self.directory / "accounts.key"
        subprocess.run(["openssl", "genrsa", "-out", key, "2048"], check=True, capture_output=True)
        (self.directory / "tokens").write_text(f'{TOKEN},bench,bench,"system:masters"\n')
        self.start(
            self.download / PROGRAMS / "kube-apiserver", f"--etcd-servers={self.etcd}", "--bind-address=127.0.0.1",
            f"--secure-port={self.port}", f"--cert-dir={self.directory}/certificates",
            f"--token-auth-file={self.directory}/tokens", "--authorization-mode=AlwaysAllow",
            "--service-cluster-ip-range=10.0.0.0/24", "--endpoint-reconciler-type=none",
            f"--service-account-key-file={key}", f"--service-account-signing-key-file={key}",
            "--service-account-issuer=https://127.0.0.1", "--advertise-address=127.0.0.1",
            # There are no controllers that create accounts, and no kubelets.
            "--disable-admission-plugins=ServiceAccount,TaintNodesByCondition",
        )
        deadline = time.monotonic() + 60
        while True:
            try:
                return self.request("GET", "/readyz")
            except (OSError, RuntimeError) as error:
                if time.monotonic() > deadline:
                    self.stop()
                    sys.exit(f"the API server does not start: {error}; see {self.directory}")
                time.sleep(0.5)

    def start(self, program, *options):
        log = open(self.directory / f"{pathlib.Path(program).name}.log", "w")
        self.processes.append(subprocess.Popen([program, *options], stdout=log, stderr=log))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stop()

    def stop(self):
        for process in reversed(self.processes):
            process.terminate()
            process.wait()

    def authority(self):
        return self.directory / "certificates/apiserver.crt"

    def access(self):
        cluster = {"server": f"https://127.0.0.1:{self.port}", "certificate-authority": str(self.authority())}
        return {
            "apiVersion": "v1", "kind": "Config", "current-context": "bench",
            "clusters": [{"name": "bench", "cluster": cluster}],
            "users": [{"name": "bench", "user": {"token": TOKEN}}],
            "contexts": [{"name": "bench", "context": {"cluster": "bench", "user": "bench"}}],
        }

    def request(self, method, path, body=None):
        """Sends a request on the connection of this thread."""
        if not hasattr(self.connections, "one"):
            context = ssl.create_default_context(cafile=self.authority())
            self.connections.one = http.client.HTTPSConnection("127.0.0.1", self.port, context=context)
        headers = {"Authorization": f"Bearer {TOKEN}", "Content-Type": "application/json"}
        try:
            self.connections.one.request(method, path, body and json.dumps(body), headers)
            answer = self.connections.one.getresponse()
            text = answer.read()
        except (OSError, http.client.HTTPException):
            del self.connections.one
            raise
        if answer.status >= 400:
            raise RuntimeError(f"{method} {path}: {answer.status} {text[:500]}")
        return text

    def fill(self, pods):
        """Creates all nodes, and one pod of each app. Its other pods are copies of that in etcd."""
        apps = pods // PODS_PER_APP
        for number in range(NAMESPACES):
            self.request("POST", "/api/v1/namespaces", {"metadata": {"name": namespace(number)}})
        with concurrent.futures.ThreadPoolExecutor(CONNECTIONS) as pool:
            for create, count in [(self.node, self.nodes), (self.budget, apps), (self.app, apps), (self.service, apps)]:
                for _ in pool.map(create, range(count)):
                    pass

    def app(self, number):
        first = number * PODS_PER_APP
        self.pod(first, number)
        key = f"/registry/pods/{namespace(number)}/{pod_name(number, first)}"
        stored = self.kv("range", {"key": encoded(key)})["kvs"][0]["value"]
        stored = base64.b64decode(stored)
        uid = UID.search(stored)[0]
        puts = []
        for other in range(first + 1, first + PODS_PER_APP):
            # The lengths stay the same, as the format requires it.
            changes = [
                (pod_name(number, first), pod_name(number, other)),
                (self.node_of(first), self.node_of(other)),
                (uid.decode(), f"{other:08}{uid.decode()[8:]}"),
            ]
            value, path = stored, key
            for before, after in changes:
                value, path = value.replace(before.encode(), after.encode()), path.replace(before, after)
            puts.append({"requestPut": {"key": encoded(path), "value": encoded(value)}})
        self.kv("txn", {"success": puts})

    def kv(self, method, body):
        """Calls etcd."""
        request = urllib.request.Request(f"{self.etcd}/v3/kv/{method}", json.dumps(body).encode())
        with urllib.request.urlopen(request) as answer:
            return json.load(answer)

    def create(self, collection, item, status):
        """Creates an object, and then its status, as the API requires it."""
        created = json.loads(self.request("POST", collection, item))
        path = f"{collection}/{created['metadata']['name']}/status"
        self.request("PUT", path, {**created, "status": status})

    def node(self, number):
        name = node_name(number)
        labels = {"kubernetes.io/hostname": name, "kubernetes.io/os": "linux", "zone": f"zone-{number % 3}"}
        if number == 0:
            labels["node-role.kubernetes.io/control-plane"] = ""
        images = [
            {"names": [f"registry.example/team/image-{i}@sha256:{i:064}", f"registry.example/team/image-{i}:v1.{i}"],
             "sizeBytes": 50_000_000 + i}
            for i in range(50)
        ]
        version = PROGRAMS.name
        info = dict.fromkeys(
            ["machineID", "systemUUID", "bootID", "kernelVersion", "osImage", "containerRuntimeVersion",
             "kubeProxyVersion", "operatingSystem", "architecture"], "linux",
        )
        status = {
            "capacity": {"cpu": "32", "memory": "128Gi", "pods": "110"},
            "allocatable": {"cpu": "31", "memory": "120Gi", "pods": "110"},
            "addresses": [{"type": "InternalIP", "address": f"10.1.{number // 250}.{number % 250}"}],
            "conditions": [
                {"type": kind, "status": "True" if kind == "Ready" else "False", "reason": f"Kubelet{kind}",
                 "message": "as reported by the kubelet", "lastHeartbeatTime": "2026-01-01T00:00:00Z"}
                for kind in CONDITIONS
            ],
            "nodeInfo": {**info, "kubeletVersion": version, "kubeProxyVersion": version},
            "images": images,
        }
        annotations = {"kubeadm.alpha.kubernetes.io/cri-socket": "unix:///run/containerd/containerd.sock"}
        metadata = {"name": name, "labels": labels, "annotations": annotations}
        self.request("POST", "/api/v1/nodes", {"metadata": metadata, "status": status})

    def budget(self, number):
        """Allows ten disruptions of an app."""
        collection = f"/apis/policy/v1beta1/namespaces/{namespace(number)}/poddisruptionbudgets"
        if "v1.2" not in PROGRAMS.name:
            collection = collection.replace("v1beta1", "v1")
        spec = {"maxUnavailable": 10, "selector": {"matchLabels": {"app": f"app-{number}"}}}
        healthy = {"currentHealthy": PODS_PER_APP, "desiredHealthy": PODS_PER_APP - 10, "expectedPods": PODS_PER_APP}
        self.create(collection, {"metadata": {"name": f"app-{number}"}, "spec": spec}, {**healthy, "disruptionsAllowed": 10})

    def service(self, number):
        """Creates the Deployment of an app, with its ReplicaSet, ConfigMaps, Service and EndpointSlice."""
        name, labels, place = f"app-{number}", {"app": f"app-{number}"}, f"namespaces/{namespace(number)}"
        containers = [container(kind, number) for kind in ["server", "proxy"]]
        template = {"metadata": {"labels": labels}, "spec": {"containers": containers, "volumes": volumes(number)}}
        spec = {"replicas": PODS_PER_APP, "selector": {"matchLabels": labels}, "template": template}
        status = dict.fromkeys(["replicas", "updatedReplicas", "readyReplicas", "availableReplicas"], PODS_PER_APP)
        self.create(f"/apis/apps/v1/{place}/deployments", {"metadata": {"name": name}, "spec": spec}, {**status, "observedGeneration": 1})
        self.create(f"/apis/apps/v1/{place}/replicasets", {"metadata": {"name": f"{name}-5d4f8c7b9f"}, "spec": spec}, status)
        for volume in volumes(number):
            self.request("POST", f"/api/v1/{place}/configmaps", {"metadata": volume["configMap"], "data": {"key": "value"}})
        spec = {"clusterIP": "None", "selector": labels}
        self.request("POST", f"/api/v1/{place}/services", {"metadata": {"name": name}, "spec": spec})
        endpoints = [
            {"addresses": [f"10.2.0.{pod % PODS_PER_APP + 1}"], "conditions": {"ready": True}, "nodeName": self.node_of(pod),
             "targetRef": {"kind": "Pod", "namespace": namespace(number), "name": pod_name(number, pod), "uid": f"{pod:036}"}}
            for pod in range(number * PODS_PER_APP, (number + 1) * PODS_PER_APP)
        ]
        metadata = {"name": name, "labels": {"kubernetes.io/service-name": name}}
        version = "v1beta1" if "v1.20" in PROGRAMS.name else "v1"
        self.request("POST", f"/apis/discovery.k8s.io/{version}/{place}/endpointslices", {"metadata": metadata, "addressType": "IPv4", "endpoints": endpoints})

    def node_of(self, pod):
        return node_name(1 + pod % (self.nodes - 1))

    def pod(self, number, app):
        """Creates a pod of about 10 KB, with the fields that a Deployment's pods have."""
        name, labels = pod_name(app, number), {"app": f"app-{app}", "pod-template-hash": "5d4f8c7b9f"}
        owner = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": f"app-{app}-5d4f8c7b9f", "uid": f"{app:036}"}
        containers = [container(kind, app) for kind in ["server", "proxy"]]
        item = {
            "metadata": {
                "name": name, "labels": labels, "annotations": {"checksum/config": f"{app:064}"},
                "ownerReferences": [{**owner, "controller": True, "blockOwnerDeletion": True}],
            },
            "spec": {
                "nodeName": self.node_of(number), "containers": containers,
                "volumes": volumes(app),
                "terminationGracePeriodSeconds": 30,
            },
        }
        since = "2026-01-01T00:00:00Z"
        kinds = ["Initialized", "Ready", "ContainersReady", "PodScheduled"]
        status = {
            "phase": "Running", "podIP": "10.2.0.1", "hostIP": "10.1.0.1", "startTime": since,
            "conditions": [{"type": kind, "status": "True", "lastTransitionTime": since} for kind in kinds],
            "containerStatuses": [
                {"name": one["name"], "image": one["image"], "imageID": f"{one['image']}@sha256:{app:064}",
                 "containerID": f"containerd://{number:064}", "ready": True, "started": True, "restartCount": 0,
                 "state": {"running": {"startedAt": since}}}
                for one in containers
            ],
        }
        self.create(f"/api/v1/namespaces/{namespace(app)}/pods", item, status)


def container(name, app):
    settings = [{"name": f"SETTING_{i}", "value": f"value of the setting {i} of app {app}"} for i in range(8)]
    probe = {"httpGet": {"path": "/healthz", "port": 8080}, "periodSeconds": 10}
    return {
        "name": name, "image": f"registry.example/team/{name}-{app}:v1.2.3", "env": settings,
        "ports": [{"containerPort": 8080}], "livenessProbe": probe, "readinessProbe": probe,
        "resources": {"requests": {"cpu": "100m", "memory": "128Mi"}, "limits": {"memory": "256Mi"}},
        "volumeMounts": [{"name": f"config-{i}", "mountPath": f"/etc/config-{i}"} for i in range(4)],
    }


def volumes(app):
    return [{"name": f"config-{i}", "configMap": {"name": f"app-{app}-{i}"}} for i in range(4)]


def namespace(number):
    return f"team-{number % NAMESPACES:02}"


def node_name(number):
    return f"host{number:04}"


def pod_name(app, number):
    return f"app-{app}-5d4f8c7b9f-{number:05}"


def encoded(value):
    value = value.encode() if isinstance(value, str) else value
    return base64.b64encode(value).decode()
