"""Modules for accounts, the kernel, mounts and services."""

from tasks import BEFORE, OMIT, Family, Suite, each

BOOLEAN = [True, False]
KEYS = [f"ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI{letter * 43}" for letter in "AB"]
HAS_KEYS = f"install -d -o ann /home/ann/.ssh; printf '# mine\\n{KEYS[0]} old\\n\\nno-pty {KEYS[1]}\\n' >/home/ann/.ssh/authorized_keys"
UNITS = ["running", "running.service", "idle", "static", "hidden", "crashed", "ending", "nosuch"]
STATES = ["started", "stopped", "restarted", "reloaded", OMIT]

USER = [
    Family(
        100,
        {"name": ["ann", "ann", "bob", "bob", "team"]},
        {
            "groups": ["docker", "docker,team", ["docker", "adm"], "docker, adm", "", [], "nosuch", [3001], None],
            "append": BOOLEAN,
            "group": ["docker", 3000, "nosuch", ""],
            "shell": ["/bin/bash", ""],
            "uid": [2000, "2500"],
            "comment": ["Ann", "A B", ""],
            "home": ["/home/other", "/srv/new/deep", "/srv/dir"],
            "create_home": BOOLEAN,
            "move_home": [True],
            "system": [True],
            "password": ["$6$salt$new", "!", "*", ""],
            "update_password": ["on_create"],
            "password_lock": BOOLEAN,
            "expires": [-1, 1900000000],
            "password_expire_max": [90],
        },
    ),
    Family(12, {"user": ["ann"], "groups": ["docker", ["team"], "", [], "adm,docker"], "append": [OMIT, "yes"]}),
    Family(6, {"name": ["ann", "bob"], "state": ["absent"]}, {"remove": [True], "force": [True]}),
]
GROUP = Family(35, {"name": ["team", "new", "ann"], "state": [OMIT, "present", "absent"]}, {"gid": [3000, "3001", 3500, 0, None], "system": BOOLEAN, "non_unique": [True], "force": [True]})
AUTHORIZED_KEY = Family(
    60,
    {
        "user": ["ann"] * 9 + ["nosuch"],
        "key": [KEYS[0], f"{KEYS[0]} old", f"{KEYS[1]} a b\n", "\n".join(["# both", *KEYS]), f'from="a,b",no-pty {KEYS[0]}', "", "nonsense"],
        BEFORE: ["", HAS_KEYS],
    },
    {"state": ["absent"], "exclusive": [True], "key_options": ['no-pty,command="a b"', ""], "comment": ["new", ""], "path": ["/srv/new/keys", "/srv/link"], "manage_dir": [False], "follow": [True]},
)
SYSCTL = Family(
    55,
    {"name": ["net.ipv4.ip_forward", "vm.swappiness", "net.ipv4.ip_local_port_range", "no.such"], "value": [1, "0", True, "no", 30, "1024 65000", 1.5, "", OMIT]},
    {"state": ["absent", "present"], "reload": [False], "sysctl_set": [True], "ignoreerrors": [True], "sysctl_file": ["/etc/sysctl.d/k8s.conf", "/srv/link", "/srv/new/deep"]},
)
MODPROBE = Family(
    30,
    {"name": ["overlay", "br_netfilter", "nf-conntrack", "ext4", "nosuch"], BEFORE: ["", r"printf 'overlay\nbr_netfilter\n' >/etc/modules-load.d/k8s.conf"]},
    {"state": ["absent", "present"], "params": ["a=1 b=2", ""], "persistent": ["present", "present", "absent"]},
)
MOUNT = [
    Family(
        55,
        {
            "path": ["/srv/void", "/srv/void/", "/srv/new/deep", "/srv/a b"],
            "src": ["tmpfs", "tmpfs", "none", OMIT],
            "fstype": ["tmpfs"],
            "state": ["present", "mounted", "mounted", "absent", "unmounted", "absent_from_fstab", "ephemeral", "remounted"],
            BEFORE: ["", "mount /srv/void"],
        },
        {"opts": ["size=1m", "size=2m,noexec", ""], "dump": [1], "passno": ["2"], "boot": [False], "backup": [True], "fstab": ["/srv/fstab"]},
    ),
    Family(15, {"name": ["swap", "none"], "fstype": ["swap"], "state": ["absent", "present", "absent_from_fstab"], "src": [OMIT, "/swap.img", "/dev/sda2"]}, {"opts": ["sw"]}),
    *each({"path": "/srv/new", "src": "/srv/dir", "fstype": "none", "opts": "bind", "state": "mounted"}),
]
SYSTEMD = [
    Family(60, {"name": UNITS, "state": STATES}, {"enabled": [True, "no"], "masked": BOOLEAN, "daemon_reload": BOOLEAN, "no_block": [True]}),
    *each({}, {"daemon_reload": True}, {"daemon-reexec": True}, {"state": "started"}, {"name": "run*", "state": "stopped"}, {"name": "", "state": "started"}, {"name": ["idle"], "state": "started"}),
]
# The first process of the root is not systemd.
SERVICE = Family(30, {"name": UNITS, "state": STATES, "use": ["systemd"]}, {"enabled": [True, "no"], "sleep": [0], "daemon_reload": [True], "pattern": ["x"]})

SUITES = [
    Suite("user", USER, ["accounts"]),
    Suite("group", [GROUP], ["accounts"]),
    Suite("ansible.posix.authorized_key", [AUTHORIZED_KEY], ["accounts"]),
    Suite("ansible.posix.mount", MOUNT, ["accounts"]),
    Suite("ansible.posix.sysctl", [SYSCTL], ["programs"]),
    Suite("community.general.modprobe", [MODPROBE], ["programs"]),
    Suite("systemd", SYSTEMD, ["programs"]),
    Suite("service", [SERVICE], ["programs"]),
]
