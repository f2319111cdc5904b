"""Two clusters of etcd and an API server, and the objects that each task has for itself in both."""

import base64
import json
import pathlib
import re
import ssl
import subprocess
import time
import urllib.error
import urllib.request
from typing import Any

import objects

DIRECTORY = pathlib.Path("/run/clusters")
PORTS = {"one": 6441, "two": 6442}
# The token of each account is its name.
ADMINS = ("admin", "ann", "bob", "from-plugin")
# Fields that differ between any two clusters, and the annotations with which kup-play can undo a cordon.
VOLATILE = re.compile(r"uid|resourceVersion|managedFields|(creation|deletion)Timestamp|clusterIPs?|nodePort|.*controller-uid|kup-play.dev/.*")
AUDIT_POLICY = {
    "apiVersion": "audit.k8s.io/v1",
    "kind": "Policy",
    "omitStages": ["ResponseComplete"],
    "rules": [{"level": "Metadata", "verbs": ["create"], "resources": [{"resources": ["configmaps"]}]}],
}


def start(binaries: str) -> None:
    """Starts both clusters with the newest programs in a directory of `lab download`. They end with the root."""
    etcd, apiserver = (max(pathlib.Path(binaries).glob(f"*/{name}")) for name in ("etcd", "kube-apiserver"))
    for name, port in PORTS.items():
        directory = DIRECTORY / name
        directory.mkdir(parents=True, exist_ok=True)
        tokens = [f"{user},{user},{user},system:masters" for user in ADMINS] + [f"{user},{user},{user}" for user in objects.RIGHTS]
        (directory / "tokens.csv").write_text("\n".join(tokens) + "\n")
        (directory / "audit.json").write_text(json.dumps(AUDIT_POLICY))
        client, peer = (f"http://127.0.0.1:{port + offset}" for offset in (10, 20))
        commands = [
            f"""{etcd} --data-dir=etcd --unsafe-no-fsync --listen-client-urls={client} --advertise-client-urls={client}
                --listen-peer-urls={peer}""",
            f"""{apiserver} --etcd-servers={client} --bind-address=127.0.0.1 --secure-port={port} --advertise-address=127.0.0.1
                --endpoint-reconciler-type=none --service-cluster-ip-range=127.96.0.0/16 --authorization-mode=RBAC
                --tls-cert-file=/srv/{name}.crt --tls-private-key-file=/srv/{name}.key --client-ca-file=/srv/carl.crt
                --token-auth-file=tokens.csv --service-account-issuer=https://{name} --service-account-key-file=/srv/{name}.crt
                --service-account-signing-key-file=/srv/{name}.key --audit-policy-file=audit.json --audit-log-path=audit.log
                --disable-admission-plugins=ServiceAccount,TaintNodesByCondition --enable-priority-and-fairness=false""",
        ]
        for command in commands:
            subprocess.Popen(command.split(), cwd=directory, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    for name in PORTS:
        wait_for(name, "/readyz")
        wait_for(name, "/api/v1/namespaces/kube-system")
        request(name, "/api/v1/namespaces/kube-system/configmaps", {"metadata": {"name": "cluster"}, "data": {"name": name}})
        for path, body in objects.roles():
            request(name, path, body)


def wait_for(cluster: str, path: str) -> None:
    for _ in range(600):
        try:
            request(cluster, path)
            return
        except (urllib.error.URLError, ConnectionError):
            time.sleep(0.2)
    raise TimeoutError(f"cluster {cluster} does not serve {path}")


def request(cluster: str, path: str, body: Any = None) -> Any:
    """Reads a path, or creates an object there."""
    headers = {"Authorization": "Bearer admin", "Content-Type": "application/json"}
    sent = urllib.request.Request(f"https://127.0.0.1:{PORTS[cluster]}{path}", body and json.dumps(body).encode(), headers)
    with urllib.request.urlopen(sent, context=ssl.create_default_context(cafile=f"/srv/{cluster}.crt")) as response:
        return json.load(response) if "json" in response.headers["Content-Type"] else None


def stable(value: Any) -> Any:
    """Returns a result or an object without what depends on the run."""
    if isinstance(value, dict):
        kept = {key: stable(item) for key, item in value.items() if not VOLATILE.fullmatch(key)}
        return {key: item for key, item in kept.items() if key != "annotations" or item != {}}
    if isinstance(value, list):
        return [stable(item) for item in value]
    return re.sub(r"case-\d+", "CASE", value) if isinstance(value, str) else value


class State:
    """The namespace and the node of a task, which both have the name in its variable `case`."""

    def __init__(self, number: int, has_objects: bool) -> None:
        self.name = f"case-{number}"
        self.has_objects = has_objects
        for cluster in PORTS:
            request(cluster, "/api/v1/namespaces", {"metadata": {"name": self.name}})
            if has_objects:
                objects.create(self.name, lambda path, body: request(cluster, path, body))
        self.initial = self.objects()

    def objects(self) -> dict[str, str]:
        found = {}
        for cluster in PORTS:
            for path in objects.collections(self.name)[: None if self.has_objects else 1]:
                for item in stable(request(cluster, path)["items"]):
                    kind = path.partition("?")[0].rpartition("/")[2]
                    found[f"{cluster} {kind}/{item['metadata']['name']}"] = json.dumps(item, sort_keys=True)
        return found

    def accounts(self) -> dict[str, str]:
        """Returns who has tried to create a ConfigMap, according to the audit logs."""
        found = {}
        for cluster in PORTS:
            for line in (DIRECTORY / cluster / "audit.log").read_text().splitlines():
                event = json.loads(line)
                if event["objectRef"].get("namespace") == self.name:
                    found[f"{cluster} account"] = event["user"]["username"]
        return found

    def changes(self) -> dict[str, str]:
        """Describes the objects that are not as they were before the task's first run."""
        now = self.objects()
        changed = {name: now.get(name, "absent") for name in sorted({*now, *self.initial}) if now.get(name) != self.initial.get(name)}
        return changed if self.has_objects else changed | self.accounts()


def kubeconfig(current: str, user: dict[str, Any] | None = None, host: str = "127.0.0.1") -> dict[str, Any]:
    """Returns a kubeconfig with a context for each cluster, and one in `one` for each restricted account."""

    def cluster(name: str) -> dict[str, str]:
        authority = base64.b64encode(pathlib.Path(f"/srv/{name}.crt").read_bytes()).decode()
        return {"server": f"https://{host}:{PORTS[name]}", "certificate-authority-data": authority}

    contexts = {name: (name, "admin") for name in PORTS} | {name: ("one", name) for name in objects.RIGHTS}
    users = {"admin": user or {"token": "admin"}} | {name: {"token": name} for name in objects.RIGHTS}
    return {
        "apiVersion": "v1",
        "kind": "Config",
        "current-context": current,
        "clusters": [{"name": name, "cluster": cluster(name)} for name in PORTS],
        "users": [{"name": name, "user": credentials} for name, credentials in users.items()],
        "contexts": [{"name": name, "context": {"cluster": pair[0], "user": pair[1]}} for name, pair in contexts.items()],
    }


def write_kubeconfigs() -> None:
    """Writes the kubeconfigs of this machine, and those of the host `remote`, where `one` and `two` are swapped."""
    plugin = {"apiVersion": "client.authentication.k8s.io/v1", "command": "./plugin", "interactiveMode": "Never"}
    for directory, swapped, host in (("/srv", False, "127.0.0.1"), ("/run/remote/srv", True, "api.internal")):
        one, two = ("two", "one") if swapped else ("one", "two")
        files = {
            "one.conf": kubeconfig(one, host=host),
            "two.conf": kubeconfig(two, host=host),
            "home/.kube/config": kubeconfig(one, {"token": "ann"}, host),
            "certificate.conf": kubeconfig(two, {"client-certificate": "carl.crt", "client-key": "carl.key"}, host),
            "token-file.conf": kubeconfig(two, {"tokenFile": "token"}, host),
            "plugin.conf": kubeconfig(two, {"exec": plugin}, host),
            "behind-proxy.conf": kubeconfig(two, host="behind.proxy"),
            "no-context.conf": {key: value for key, value in kubeconfig(two, host=host).items() if key != "current-context"},
        }
        for name, content in files.items():
            path = pathlib.Path(directory, name)
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(json.dumps(content))
    pathlib.Path("/run/play/files/in-files.conf").write_text(json.dumps(kubeconfig("two")))
