"""Facts, on hosts with different names and distributions."""

from tasks import BEFORE, Family, Suite

HOSTS = [
    "127.0.1.1 cp1.cluster.example.com node1",
    "127.0.1.1 node1 node1.example.com",
    "127.0.1.1 other node1",
    "127.0.0.1 localhost localhost.localdomain node1",
    "127.0.1.1 first.example.com\\n127.0.1.1 node1.example.com node1",
    "::1 six.example.com node1",
    "127.0.1.1 NODE1.Example.com NODE1 # comment",
    "127.0.0.1 localhost",
]
RELEASES = [
    'NAME="Ubuntu"\\nID=ubuntu\\nID_LIKE=debian\\nVERSION_ID="24.04"\\nVERSION="24.04.1 LTS (Noble Numbat)"\\nVERSION_CODENAME=noble',
    'NAME="Rocky Linux"\\nID="rocky"\\nID_LIKE="rhel centos fedora"\\nVERSION_ID="9.4"\\nVERSION="9.4 (Blue Onyx)"',
    'NAME="openSUSE Leap"\\nID="opensuse-leap"\\nID_LIKE="suse opensuse"\\nVERSION_ID="15.6"\\nVERSION="15.6"',
    'NAME="Amazon Linux"\\nID="amzn"\\nID_LIKE="fedora"\\nVERSION_ID="2023"\\nVERSION="2023"',
]
# Ansible reads the name of Rocky Linux from another file.
OTHER_RELEASE = "rm /etc/os-release /etc/debian_version; printf '{}\\n' >/etc/os-release; ! grep -q Rocky /etc/os-release || echo Rocky Linux release 9.4 >/etc/redhat-release"
LOCAL = r"mkdir -p /etc/ansible/facts.d; cd /etc/ansible/facts.d; printf '[a]\nB = 1\n' >ini.fact; echo '[1]' >json.fact"
DISTRIBUTION = ["ansible_distribution", "ansible_distribution_*version", "ansible_distribution_release", "ansible_os_family"]

SETUP = [
    Family(8, {BEFORE: [f"printf '{text}\\n' >/etc/hosts" for text in HOSTS], "gather_subset": ["!all,!min,platform"]}),
    Family(4, {BEFORE: [OTHER_RELEASE.format(text) for text in RELEASES], "filter": [DISTRIBUTION], "gather_subset": ["!all,!min,distribution"]}),
    Family(6, {"gather_subset": ["all", "min", "network", ["!all", "!min"], "!all,!min,virtual", "nosuch"]}),
    Family(6, {"filter": ["ansible_host*", "hostname", ["*_mgr", "fqdn"], "ansible_local", "nosuch", "ansible_dns,ansible_user_id"], "gather_subset": ["!all"], BEFORE: [LOCAL]}),
]
CHANGING = "ansible_date_time ansible_env ansible_mounts ansible_loadavg ansible_memfree_mb ansible_memory_mb ansible_uptime_seconds"

SUITES = [Suite("setup", SETUP, volatile=CHANGING.split())]
