"""Modules for the packages of Debian, their sources and keys."""

from server import URL
from tasks import BEFORE, OMIT, Family, Suite, each

# Fingerprints of the keys in ../keys.
FIRST, SECOND = "58067C9C328017229050CA581D389818289740FF", "C77D8559E7514042B7DE83E9FE03BFC796FB53DC"
FILES = "/run/play/files"
NAMES = [
    *"kubectl curl kubeadm kubelet containerd libcurl removed wget broken nosuch client fetcher curl:all".split(),
    *"kubeadm=1.31.* kubeadm=1.31.3-1.1 kubeadm=1.31.4-1.1 kubeadm=1.30.* kubeadm=1.31.4 kubectl=1.31* kubelet=1.31.*".split(),
    *"kubeadm>=1.31.4 kubeadm>=1.30 kubeadm>=2 kube* kubea?m=1.31.* docker* * curl=8 curl/backports".split(),
    *["", [], [""], ["curl", "kubectl"], "curl,kubectl", "curl, kubectl", "curl kubectl", ["curl", "nosuch"], None],
]
FLAGS = "purge autoremove only_upgrade allow_downgrade allow_change_held_packages force fail_on_autoremove".split()
OPTIONS = {
    **{flag: [True] for flag in FLAGS},
    "install_recommends": [False],
    "default_release": ["backports"],
    "update_cache": [True, False],
    "cache_valid_time": [3600],
}
DEBS = [f"{FILES}/repository/{name}.deb" for name in "kubectl_1.31.4-1.1 containerd_1.7 curl_7 kubelet_1.31.4-1.1 nosuch".split()]
NEWER = f"dpkg -i {FILES}/repository/kubeadm_1.32.0-1.1.deb"
PINNED = r"printf 'Package: kubeadm\nPin: version 1.31.3*\nPin-Priority: 1001\n' >/etc/apt/preferences.d/kubeadm"

APT = [
    Family(len(NAMES), {"name": NAMES}),
    Family(len(NAMES), {"name": NAMES, "state": ["absent"]}, {"purge": [True], "autoremove": [True]}),
    Family(len(NAMES), {"pkg": NAMES, "state": ["latest", "latest", "present"]}, OPTIONS),
    Family(8, {"upgrade": [True, "dist", "full", "safe"]}, OPTIONS),
    Family(8, {"deb": [*DEBS, f"{URL}/repository/kubectl_1.31.4-1.1.deb", f"{DEBS[0]},{DEBS[2]}"]}),
    Family(6, {BEFORE: [NEWER, PINNED], "name": ["kubeadm=1.31.*", "kubeadm>=1.31.4", "kubeadm"]}, {"allow_downgrade": [True]}),
    *each(
        {},
        {"clean": True},
        {"autoclean": True},
        {"autoremove": True, "purge": True},
        {"autoremove": True, "autoclean": True},
        {"autoremove": True, "clean": True},
        {"autoremove": True, "update_cache": True},
        {"update_cache": False},
        {"update_cache": True, "cache_valid_time": 3600},
        {"update_cache": True, "upgrade": "no", "name": []},
        {"state": "fixed"},
        {"name": "curl", "upgrade": "dist"},
        {"name": "curl", "default_release": "backports", "state": "latest"},
        {"name": DEBS[0]},
        {"deb": DEBS[2], "state": "absent"},
        {"deb": f"{FILES}/repository/kubeadm_1.31.4-1.1.deb", BEFORE: NEWER},
    ),
]
PACKAGE = Family(14, {"name": ["kubectl", ["curl", "cni"], [], "kubeadm=1.31.*", "nosuch"], "state": ["present", "absent", "latest", OMIT]}, {"update_cache": [False], "use": ["apt", "auto"]})
SELECTIONS = Family(24, {"name": ["kubeadm", "kubelet", "kubectl", "removed", "nosuch", "kube*", "", ["curl"]], "selection": ["hold", "install", "deinstall", "purge"]})
SOURCE = f"deb [trusted=yes] {URL}/mirror stable main"
REPOSITORY = [
    Family(
        50,
        {
            "repo": [
                SOURCE,
                f"  {SOURCE.replace(' ', '  ')} # comment\n",
                f"deb [trusted=yes] {URL}/repository stable main",
                "deb [arch=amd64 signed-by=/etc/apt/keyrings/k.gpg] https://pkgs.example.com/core:/stable:/v1.31/deb/ /",
                "deb-src http://ann:word@example.com:81/debian/ stable main contrib",
                f"# {SOURCE}",
                "nonsense",
                "",
            ],
            "state": [OMIT, OMIT, "absent"],
            "update_cache": [False],
            BEFORE: ["", "", *(f"printf '{text}' >/etc/apt/sources.list.d/k.list" for text in (f"{SOURCE}\\n", f"# text\\n\\n#{SOURCE}\\n"))],
        },
        {"filename": ["k", "k.list", "", "/srv/elsewhere"], "mode": ["0600", 0o640]},
    ),
    *each({"repo": SOURCE}, {"repo": f"deb {URL}/nosuch stable main", "update_cache_retries": 1, "update_cache_retry_max_delay": 0}),
]
KEY = Family(
    14,
    {"url": [f"{URL}/first.asc", f"{URL}/first.asc", f"{URL}/second.gpg", f"{URL}/hello"], "state": [OMIT, "present", "present", "absent"]},
    {"id": [FIRST, f"0x{FIRST[-8:].lower()}", ""], "keyring": ["/etc/apt/keyrings/k.gpg", "/etc/apt/trusted.gpg.d/k.gpg"]},
)
KEYS = each(
    {"file": f"{FILES}/second.gpg"},
    {"data": "{{ lookup('file', 'first.asc') }}"},
    {"id": SECOND[-16:], "state": "absent", BEFORE: f"cp {FILES}/second.gpg /etc/apt/trusted.gpg"},
)

SUITES = [
    Suite("apt", APT, ["apt"], volatile=["stdout", "stderr", "msg"]),
    Suite("package", [PACKAGE], ["apt"], volatile=["stdout", "stderr"]),
    Suite("dpkg_selections", [SELECTIONS], ["apt"]),
    Suite("apt_repository", REPOSITORY, ["apt"]),
    Suite("apt_key", [KEY, *KEYS], ["apt"]),
]
