"""The modules of kubernetes.core, and the ways to name their cluster."""

from typing import Any

import proxy
from objects import template
from tasks import KEYWORDS, OMIT, Clusters, Family, Suite, each

CASE = "{{ case }}"
KUBECONFIG = {"kubeconfig": ["/srv/one.conf", "/srv/two.conf"]}
IN_NAMESPACE = {**KUBECONFIG, "namespace": [CASE]}
WEB = {"kind": "Deployment", "api_version": "apps/v1", "name": "web"}


def config_map(name: str, **data: Any) -> dict[str, Any]:
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": data}


def deployment(name: str, image: str) -> dict[str, Any]:
    spec = {"selector": {"matchLabels": {"app": "web"}}, "template": template(image)}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": spec}


def as_accounts(accounts: str, *tasks: dict[str, Any]) -> list[Family]:
    """Returns each task for each of these restricted accounts."""
    return each(*({"kubeconfig": "/srv/one.conf", "context": name, **task} for name in accounts.split() for task in tasks))


DEFINITIONS = [
    config_map("new", a="é"),
    config_map("note", a="1"),
    config_map("note", a="9", b=None),
    config_map("applied", a="1", d="4"),
    config_map("Invalid_Name"),
    deployment("web", "web:3"),
    deployment("new", "new:1"),
    [config_map("new"), config_map("note", c="3")],
    {"apiVersion": "v1", "kind": "ConfigMapList", "items": [{"metadata": {"name": "new"}}]},
    {"kind": "Secret", "metadata": {"name": "new"}, "stringData": {"a": "b"}},
    {"kind": "Nosuch", "metadata": {"name": "new"}},
    "kind: ConfigMap\nmetadata: {name: new}\n---\nkind: Secret\nmetadata: {name: new}\n",
]
NAMED = {"kind": ["ConfigMap", "cm", "Job", "Deployment", "deployments", "Service", "Pod", "Nosuch"], "name": ["note", "job", "web", "web-2-a", "nosuch"]}
EXISTING = [("ConfigMap", "note"), ("Job", "job"), ("deploy", "web"), ("Service", "web"), ("Pod", "web-2-a")]
K8S = [
    Family(len(DEFINITIONS), {**IN_NAMESPACE, "definition": DEFINITIONS}),
    Family(len(DEFINITIONS), {**IN_NAMESPACE, "definition": DEFINITIONS, "apply": [True]}),
    Family(
        30,
        {**IN_NAMESPACE, "resource_definition": DEFINITIONS},
        {"state": ["patched", "absent"], "force": [True], "merge_type": ["merge", ["strategic-merge"]], "continue_on_error": [True]},
    ),
    Family(4, {**IN_NAMESPACE, "inline": DEFINITIONS, "apply": [True], "server_side_apply": [{"field_manager": "a"}, {"field_manager": "a", "force_conflicts": True}]}),
    Family(8, {**IN_NAMESPACE, **NAMED, "state": ["absent"]}, {"delete_options": [{"propagationPolicy": "Foreground"}, {"gracePeriodSeconds": 0}]}),
    *each(*({"kubeconfig": "/srv/two.conf", "namespace": CASE, "kind": kind, "name": name, "state": "absent"} for kind, name in EXISTING)),
    *as_accounts("getter creator patcher", {"namespace": CASE, "definition": config_map("new"), "wait": True}),
    *as_accounts("creator patcher", {"namespace": CASE, "definition": config_map("new"), "apply": True}),
    *as_accounts("patcher updater", *({"namespace": CASE, "definition": config_map("note", c="3"), "force": force} for force in (True, False))),
    *as_accounts("getter deleter", {"namespace": CASE, "kind": "ConfigMap", "name": "note", "state": "absent", "wait": True}),
]
INFO = [
    Family(16, {**IN_NAMESPACE, "kind": NAMED["kind"]}, {"name": NAMED["name"], "label_selectors": ["app=web", ["app", "!app"]], "field_selectors": ["metadata.name=web"], "api_version": ["apps/v1"]}),
    *as_accounts("getter lister", *({"namespace": CASE, "kind": "ConfigMap", **more} for more in ({}, {"name": "note"}, {"name": "note", "wait": True}))),
]
SCALE = [
    Family(10, {**IN_NAMESPACE, "kind": ["Deployment"], "name": ["web", "web", "nosuch"], "replicas": [0, 1, "3"], "wait": [False]}, {"current_replicas": [1, 2], "api_version": ["apps/v1"]}),
    *each(*({"kubeconfig": "/srv/two.conf", "namespace": CASE, "kind": kind, "name": name, "replicas": 2, "wait": False} for kind, name in EXISTING)),
    *as_accounts("getter scaler", {**WEB, "namespace": CASE, "replicas": 2, "wait": False}),
]
SERVICE = Family(
    16,
    {**IN_NAMESPACE, "name": ["web", "new"], "ports": [[{"name": "http", "port": 80}], [{"name": "other", "port": 81}], OMIT]},
    {"state": ["absent"], "type": ["NodePort", "ClusterIP"], "selector": [{"tier": "front"}], "apply": [True], "force": [True]},
)
PATCHES = [[{"op": op, "path": f"/data/{key}", "value": "9"}] for op in ("add", "replace", "remove") for key in "az"]
JSON_PATCH = [
    Family(8, {**IN_NAMESPACE, "kind": ["ConfigMap"], "name": ["note", "note", "nosuch"], "patch": PATCHES}),
    *as_accounts("getter patcher", {"namespace": CASE, "kind": "ConfigMap", "name": "note", "patch": PATCHES[0]}),
]
TAINTS = [[{"key": key, "effect": effect, **value}] for key in ("old", "new") for effect in ("NoSchedule", "NoExecute") for value in ({}, {"value": "1"})]
TAINT = [
    Family(14, {**KUBECONFIG, "name": [CASE, CASE, CASE, "nosuch"], "taints": TAINTS}, {"state": ["absent"], "replace": [True]}),
    *as_accounts("getter patcher", {"name": CASE, "taints": TAINTS[-1]}),
]
DRAIN = [
    Family(10, {**KUBECONFIG, "name": [CASE, CASE, CASE, "nosuch"], "state": ["cordon", "drain", OMIT, "uncordon"]}, {"pod_selectors": ["app=web", "app=other"], "delete_options": [{"disable_eviction": True}, {"wait_timeout": 20, "wait_sleep": 1}]}),
    *as_accounts("getter drainer", *({"name": CASE, "state": state} for state in ("cordon", "drain", "uncordon"))),
]
ROLLBACK = Family(5, {**IN_NAMESPACE, "kind": ["Deployment"], "api_version": ["apps/v1"]}, {"name": ["web", "nosuch"], "label_selectors": ["app=web", "app=other"]})

ONE, TWO = "https://127.0.0.1:6441", "https://127.0.0.1:6442"
MAPPING = "{{ lookup('file', '/srv/two.conf') | from_json }}"
TOKEN = {"host": TWO, "api_key": "bob", "ca_cert": "/srv/two.crt"}
PROXY = {"kubeconfig": "/srv/behind-proxy.conf", "proxy": proxy.URL, "proxy_headers": {"proxy_basic_auth": "ann:word"}}
# Arguments and variables that name a cluster or an account: each way alone, and against the next in precedence. On the host
# `remote`, the same paths have other clusters, whose name only that host can resolve.
WAYS: list[tuple[dict[str, Any], dict[str, str]]] = [
    ({}, {}),
    ({"kubeconfig": "/srv/two.conf"}, {}),
    ({"kubeconfig": "~/.kube/config"}, {}),
    ({"kubeconfig": "/srv/one.conf:/srv/two.conf"}, {}),
    ({"kubeconfig": MAPPING}, {}),
    ({"kubeconfig": MAPPING, "context": "one"}, {}),
    ({"kubeconfig": ""}, {"K8S_AUTH_KUBECONFIG": "/srv/two.conf"}),
    ({"kubeconfig": "/srv/nosuch.conf"}, {}),
    ({"kubeconfig": "/srv/no-context.conf"}, {}),
    ({"context": "two"}, {}),
    ({"context": "nosuch"}, {}),
    (TOKEN, {}),
    ({**TOKEN, "ca_cert": "/srv/one.crt"}, {}),
    ({"host": f"{TWO}/", "api_key": "bob", "validate_certs": False}, {}),
    ({"host": TWO, "cert_file": "/srv/carl.crt", "key_file": "/srv/carl.key", "ssl_ca_cert": "/srv/two.crt"}, {}),
    ({"host": TWO, "username": "ann", "password": "word", "verify_ssl": "no"}, {}),
    ({"host": TWO, "validate_certs": False}, {}),
    ({"kubeconfig": "/srv/certificate.conf", "host": ONE, "ca_cert": "/srv/one.crt"}, {}),
    ({"kubeconfig": "/srv/one.conf", "api_key": "bob"}, {}),
    ({"kubeconfig": "/srv/one.conf", "impersonate_user": "getter"}, {}),
    ({"kubeconfig": "/srv/one.conf", "impersonate_user": "getter", "impersonate_groups": ["a", "system:masters"]}, {}),
    ({"kubeconfig": "/srv/certificate.conf", "persist_config": True}, {}),
    ({"kubeconfig": "/srv/token-file.conf"}, {}),
    ({"kubeconfig": "/srv/plugin.conf"}, {}),
    ({"kubeconfig": "/srv/plugin.conf"}, {"ACCOUNT": "bob"}),
    (PROXY, {}),
    ({**PROXY, "kubeconfig": "/srv/two.conf", "no_proxy": "127.0.0.0/8,.internal"}, {}),
    ({"kubeconfig": "/srv/behind-proxy.conf"}, {"K8S_AUTH_PROXY": proxy.URL, "K8S_AUTH_PROXY_HEADERS_PROXY_BASIC_AUTH": "ann:word"}),
    ({}, {"K8S_AUTH_KUBECONFIG": "/srv/two.conf"}),
    ({}, {"K8S_AUTH_CONTEXT": "two"}),
    ({}, {"KUBECONFIG": "/srv/two.conf"}),
    ({}, {"KUBECONFIG": "/srv/one.conf:/srv/nosuch.conf:/srv/two.conf"}),
    ({}, {"KUBECONFIG": "/srv/two.conf:/srv/no-context.conf"}),
    ({}, {"K8S_AUTH_HOST": TWO, "K8S_AUTH_API_KEY": "bob", "K8S_AUTH_VERIFY_SSL": "false"}),
    ({}, {"K8S_AUTH_HOST": TWO, "K8S_AUTH_CLIENT_CERT": "/srv/carl.crt", "K8S_AUTH_KEY_FILE": "/srv/carl.key", "K8S_AUTH_CA_CERT": "/srv/two.crt"}),
    ({}, {"K8S_AUTH_IMPERSONATE_USER": "getter"}),
    ({**TOKEN, "kubeconfig": "/srv/one.conf"}, {}),
    (TOKEN, {"K8S_AUTH_HOST": ONE, "K8S_AUTH_API_KEY": "ann"}),
    ({"kubeconfig": "/srv/one.conf"}, {"K8S_AUTH_HOST": TWO, "K8S_AUTH_API_KEY": "bob", "K8S_AUTH_SSL_CA_CERT": "/srv/two.crt"}),
    ({"kubeconfig": "/srv/two.conf"}, {"K8S_AUTH_KUBECONFIG": "/srv/one.conf"}),
    ({"kubeconfig": "/srv/one.conf"}, {"K8S_AUTH_CONTEXT": "two"}),
    ({"context": "two"}, {"K8S_AUTH_CONTEXT": "one"}),
    ({}, {"K8S_AUTH_KUBECONFIG": "/srv/two.conf", "KUBECONFIG": "/srv/one.conf"}),
]
NEW = {"namespace": CASE, "definition": config_map("new")}
REMOTE = {"delegate_to": "remote"}


def ways(rows: list[tuple[dict[str, Any], dict[str, str]]]) -> list[Family]:
    """Returns a task for each row, on this machine and on the remote host."""
    return each(
        *(
            {**NEW, **arguments, KEYWORDS: {**host, **({"environment": variables} if variables else {})}}
            for host in ({}, REMOTE)
            for arguments, variables in rows
        )
    )


def lookup(options: str) -> dict[str, Any]:
    """Returns a task that stores the name of the cluster that the lookup has reached."""
    found = f"lookup('kubernetes.core.k8s', kind='ConfigMap', namespace='kube-system', resource_name='cluster'{options})"
    return {"namespace": CASE, "kubeconfig": "/srv/one.conf", "definition": config_map("new", found=f"{{{{ {found}.data.name }}}}")}


DEFAULTS = {"module_defaults": {"group/kubernetes.core.k8s": {"kubeconfig": "/srv/two.conf"}}}
NAMES = [
    *ways(WAYS),
    *each(*({**NEW, **arguments, KEYWORDS: {**DEFAULTS, **host}} for host in ({}, REMOTE) for arguments in ({}, {"kubeconfig": "/srv/one.conf"}))),
    *each(*({"namespace": CASE, "src": "/srv/manifest.yml", KEYWORDS: host} for host in ({}, REMOTE))),
    *each({**NEW, "kubeconfig": "in-files.conf"}),
    *each(*map(lookup, ["", ", kubeconfig='/srv/two.conf'", f", host='{TWO}', api_key='lister', validate_certs=false", ", context='two'"])),
]
# The variables of the process count on this machine, but not on the remote host.
INHERITED = ways([({}, {}), ({"context": "one"}, {}), ({}, {"KUBECONFIG": "/srv/one.conf"}), ({}, {"K8S_AUTH_KUBECONFIG": "/srv/one.conf"})])


def module(name: str, families: list[Family]) -> Suite:
    return Suite(f"kubernetes.core.{name}", families, ["clusters"], volatile=["duration"], clusters=Clusters(has_objects=True))


def table(name: str, families: list[Family], **environment: str) -> Suite:
    return Suite("kubernetes.core.k8s", families, ["clusters"], name=name, clusters=Clusters(environment=environment))


SUITES = [
    module("k8s", K8S),
    module("k8s_info", INFO),
    module("k8s_scale", SCALE),
    module("k8s_service", [SERVICE]),
    module("k8s_json_patch", JSON_PATCH),
    module("k8s_taint", TAINT),
    module("k8s_drain", DRAIN),
    module("k8s_rollback", [ROLLBACK]),
    table("cluster_of_task", NAMES),
    table("cluster_of_process", INHERITED, K8S_AUTH_KUBECONFIG="/srv/two.conf"),
    table("cluster_of_shell", INHERITED, KUBECONFIG="/srv/two.conf"),
]
