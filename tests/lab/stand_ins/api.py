"""A small client for the API of a lab."""

import base64
import json
import pathlib
import re
import ssl
import tempfile
import urllib.error
import urllib.request

CORE = {"Namespace", "Node", "PersistentVolumeClaim", "Pod"}
GROUPS = {
    "CephCluster": "ceph.rook.io/v1",
    "Cluster": "postgresql.cnpg.io/v1",
    "CustomResourceDefinition": "apiextensions.k8s.io/v1",
    "Deployment": "apps/v1",
    "InstanceManager": "longhorn.io/v1beta2",
    "PodDisruptionBudget": "policy/v1",
    "ValidatingWebhookConfiguration": "admissionregistration.k8s.io/v1",
    "VirtualMachineInstance": "kubevirt.io/v1",
    "Volume": "longhorn.io/v1beta2",
}


class Api:
    def __init__(self, kubeconfig):
        text = pathlib.Path(kubeconfig).read_text()
        self.server = re.search(r"server: (\S+)", text)[1]

        def data(name):
            return base64.b64decode(re.search(rf"{name}-data: (\S+)", text)[1]).decode()

        context = ssl.create_default_context(cadata=data("certificate-authority"))
        with tempfile.NamedTemporaryFile("w") as file:
            file.write(data("client-certificate") + data("client-key"))
            file.flush()
            context.load_cert_chain(file.name)
        handlers = urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context)
        self.opener = urllib.request.build_opener(*handlers)

    def call(self, method, kind, namespace="", name="", body=None):
        """Returns the answer, or None if the object is missing, or exists already."""
        root = "api/v1" if kind in CORE else f"apis/{GROUPS[kind]}"
        parts = [self.server, root, namespace and f"namespaces/{namespace}", f"{kind.lower()}s", name]
        media = "application/strategic-merge-patch+json" if kind == "Pod" else "application/merge-patch+json"
        headers = {"Content-Type": media if method == "PATCH" else "application/json"}
        request = urllib.request.Request("/".join(filter(None, parts)), body and json.dumps(body).encode(), headers, method=method)
        try:
            with self.opener.open(request, timeout=5) as answer:
                return json.load(answer)
        except urllib.error.HTTPError as error:
            if error.code in (404, 409):
                return None
            raise OSError(f"{method} {kind} {name}: {error.read().decode()}") from error

    def list(self, kind, namespace=""):
        return {item["metadata"]["name"]: item for item in self.call("GET", kind, namespace)["items"]}

    def create(self, kind, namespace, name, metadata=None, **fields):
        body = {"apiVersion": GROUPS.get(kind, "v1"), "kind": kind, "metadata": {"name": name, **(metadata or {})}, **fields}
        return self.call("POST", kind, namespace, body=body)

    def patch(self, kind, namespace, name, **fields):
        self.call("PATCH", kind, namespace, name, fields)

    def delete(self, kind, namespace, name):
        self.call("DELETE", kind, namespace, name)

    def define(self, kind):
        """Creates a custom kind."""
        group, version = GROUPS[kind].split("/")
        schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
        spec = {
            "group": group, "scope": "Namespaced", "names": {"kind": kind, "plural": f"{kind.lower()}s"},
            "versions": [{"name": version, "served": True, "storage": True, "schema": schema}],
        }
        self.create("CustomResourceDefinition", "", f"{kind.lower()}s.{group}", spec=spec)
