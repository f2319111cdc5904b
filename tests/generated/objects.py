"""The objects that each task of kubernetes.core finds, and the restricted accounts."""

from collections.abc import Callable, Iterator
from typing import Any

# For each account: the resources, and the verbs that the modules need for them.
RIGHTS = {
    "getter": {"*": "get"},
    "lister": {"*": "list"},
    "creator": {"*": "get create"},
    "patcher": {"*": "get patch"},
    "updater": {"*": "get update"},
    "deleter": {"*": "get delete"},
    "scaler": {"deployments": "get", "deployments/scale": "patch"},
    "drainer": {"nodes": "get patch", "pods": "get list", "pods/eviction": "create"},
}
RBAC = "/apis/rbac.authorization.k8s.io/v1"


def roles() -> Iterator[tuple[str, Any]]:
    """Returns the roles and their bindings, each with the path of its collection."""
    for name, rights in RIGHTS.items():
        rules = [{"apiGroups": ["*"], "resources": [resource], "verbs": verbs.split()} for resource, verbs in rights.items()]
        yield f"{RBAC}/clusterroles", {"metadata": {"name": name}, "rules": rules}
        binding = {"roleRef": {"kind": "ClusterRole", "name": name}, "subjects": [{"kind": "User", "name": name}]}
        yield f"{RBAC}/clusterrolebindings", {"metadata": {"name": name}, **binding}


def collections(name: str) -> list[str]:
    """Returns the paths that list the objects of a task, those of ConfigMaps first."""
    groups = {"/api/v1": "configmaps secrets services pods", "/apis/apps/v1": "deployments replicasets", "/apis/batch/v1": "jobs"}
    paths = [f"{group}/namespaces/{name}/{plural}" for group, plurals in groups.items() for plural in plurals.split()]
    return [*paths, f"/api/v1/nodes?fieldSelector=metadata.name={name}"]


def template(image: str, **spec: Any) -> dict[str, Any]:
    return {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [{"name": "web", "image": image}], **spec}}


def create(name: str, post: Callable[[str, Any], Any]) -> None:
    """Creates a node, and the objects in the namespace with the same name. No controller changes them."""
    core, apps = f"/api/v1/namespaces/{name}", f"/apis/apps/v1/namespaces/{name}"
    post("/api/v1/nodes", {"metadata": {"name": name}, "spec": {"taints": [{"key": "old", "value": "1", "effect": "NoSchedule"}]}})
    post(f"{core}/configmaps", {"metadata": {"name": "note", "labels": {"app": "web"}}, "data": {"a": "1", "b": "2"}})
    applied = '{"apiVersion":"v1","data":{"a":"1","b":"2"},"kind":"ConfigMap","metadata":{"name":"applied","namespace":"%s"}}' % name
    annotations = {"kubectl.kubernetes.io/last-applied-configuration": applied}
    post(f"{core}/configmaps", {"metadata": {"name": "applied", "annotations": annotations}, "data": {"a": "1", "b": "2", "c": "3"}})
    post(f"{core}/services", {"metadata": {"name": "web"}, "spec": {"selector": {"app": "web"}, "ports": [{"name": "http", "port": 80}]}})
    post(f"/apis/batch/v1/namespaces/{name}/jobs", {"metadata": {"name": "job"}, "spec": {"template": template("job", restartPolicy="Never")}})

    def metadata(own: str, revision: int, owner: Any = None, kind: str = "") -> dict[str, Any]:
        owners = [{"apiVersion": "apps/v1", "kind": kind, "name": owner["metadata"]["name"], "uid": owner["metadata"]["uid"], "controller": True}] if owner else []
        return {"name": own, "labels": {"app": "web"}, "annotations": {"deployment.kubernetes.io/revision": str(revision)}, "ownerReferences": owners}

    def workload(image: str, replicas: int) -> dict[str, Any]:
        return {"replicas": replicas, "selector": {"matchLabels": {"app": "web"}}, "template": template(image)}

    deployment = post(f"{apps}/deployments", {"metadata": metadata("web", 2), "spec": workload("web:2", 1)})
    for revision in (1, 2):
        spec = workload(f"web:{revision}", revision - 1)
        spec["template"]["metadata"]["labels"]["pod-template-hash"] = f"hash{revision}"
        replica_set = post(f"{apps}/replicasets", {"metadata": metadata(f"web-{revision}", revision, deployment, "Deployment"), "spec": spec})
    # Without a grace period, a pod needs no kubelet to go.
    pod = template("web:2", nodeName=name, terminationGracePeriodSeconds=0)
    post(f"{core}/pods", {**pod, "metadata": metadata("web-2-a", 2, replica_set, "ReplicaSet")})
