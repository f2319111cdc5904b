"""The tools that are compared: their configuration and command lines."""

import hashlib
import json
import os
import pathlib
import shutil
import subprocess
import sys

from cluster import TOKEN

CACHE = pathlib.Path(os.environ.get("KUP_CACHE", pathlib.Path.home() / ".cache/kup-play"))
ROOT = pathlib.Path(__file__).resolve().parent.parent
NAMES = {
    "A": "kup-play",
    "B": "ansible-core 2.18",
    "C": "ansible-core + Mitogen",
    "D": "pyinfra",
    "E": "baseline: plain ssh",
}


def venv(name, *packages):
    """Returns the directory of a venv with these packages, and creates it if necessary."""
    directory = CACHE / f"bench-{name}"
    marker = directory / ".complete"
    if not marker.exists():
        subprocess.run([sys.executable, "-m", "venv", directory], check=True)
        pip = [directory / "bin/pip", "install", "--quiet", "--disable-pip-version-check"]
        subprocess.run([*pip, *packages], check=True)
        marker.touch()
    return directory


def ansible_venv():
    return venv("ansible", "ansible-core==2.18.*", "mitogen")


def write_files(shape, directory):
    """Writes the files that the work needs."""
    for step in shape.steps:
        for name, content in getattr(step, "files", dict)().items():
            path = directory / name
            path.parent.mkdir(exist_ok=True)
            path.write_text(content)


def prepare(shape, hosts, directory):
    """Writes the playbook, the inventory, pyinfra's deploy and the shell scripts."""
    write_files(shape, directory)
    port = hosts.slow_port if shape.delay else hosts.port
    names = [f"host{n:04}" for n in range(shape.hosts)]
    dest = directory / "hosts"
    tasks = "".join(step.ansible(n) for n, step in enumerate(shape.steps))
    indented = "".join(f"    {line}\n" for line in tasks.splitlines())
    serial = f"  serial: {shape.serial}\n" if shape.serial else ""
    (directory / "site.yml").write_text(
        f"- hosts: all\n  gather_facts: false\n{serial}  tasks:\n{indented}"
    )
    lines = [f"{name} ansible_host={hosts.address(n)}" for n, name in enumerate(names)]
    connection = "local" if shape.local or shape.cluster else "ssh"
    variables = {
        "ansible_connection": connection,
        "ansible_port": port,
        "ansible_user": hosts.user,
        "ansible_ssh_private_key_file": hosts.key,
        "ansible_ssh_common_args": "'" + " ".join(hosts.ssh_options()) + "'",
        "ansible_python_interpreter": pathlib.Path(sys.executable).resolve(),
        "dest": f"{dest}/{{{{ inventory_hostname }}}}",
        "names": [f"name{i}" for i in range(20)],
    }
    values = "".join(f"{name}={value}\n" for name, value in variables.items())
    if shape.cluster:
        lines += ["[kube_control_plane]", names[0], "[kube_node]", *names[1:]]
    (directory / "inventory.ini").write_text("\n".join(lines) + f"\n\n[all:vars]\n{values}")
    (directory / "deploy.py").write_text(pyinfra_deploy(shape, dest))
    (directory / "inventory.py").write_text(pyinfra_inventory(names, hosts, port))
    addresses = "".join(f"{name} {hosts.address(n)}\n" for n, name in enumerate(names))
    (directory / "addresses").write_text(addresses)
    for name in names:
        script = "".join(step.shell(n) for n, step in enumerate(shape.steps))
        script = script.replace("{dest}", str(dest / name)).replace("{{", "{").replace("}}", "}")
        (directory / f"{name}.sh").write_text(script)


def pyinfra_deploy(shape, dest):
    lines = "".join(step.pyinfra(n) for n, step in enumerate(shape.steps))
    return (
        "import io\nfrom pyinfra import host\nfrom pyinfra.operations import files, server\n"
        "from pyinfra.facts.files import File\nfrom pyinfra.facts.hardware import *\n"
        "from pyinfra.facts.server import *\n"
        f"dest = '{dest}/' + host.name\nnames = ['name%d' % i for i in range(20)]\n{lines}"
    )


def pyinfra_inventory(names, hosts, port):
    data = {
        "ssh_port": port,
        "ssh_user": hosts.user,
        "ssh_key": str(hosts.key),
        "ssh_strict_host_key_checking": "off",
    }
    entries = [(name, {**data, "ssh_hostname": hosts.address(n)}) for n, name in enumerate(names)]
    return f"hosts = {entries!r}\n"


def reset(shape, directory):
    """Empties the directories of the hosts, so that each contender does all the work."""
    shutil.rmtree(directory / "hosts", ignore_errors=True)
    for n in range(shape.hosts if "--list-hosts" not in shape.options else 0):
        (directory / "hosts" / f"host{n:04}").mkdir(parents=True)


def files_made(directory):
    """Returns the files of all hosts with their hashes, which all contenders must produce."""
    files = [path for path in (directory / "hosts").rglob("*") if path.is_file()]
    return {
        str(path.relative_to(directory)): hashlib.sha1(path.read_bytes()).hexdigest() for path in files
    }


def command(letter, shape, hosts, directory):
    """Returns the command line and environment of a contender."""
    environment = {
        "PATH": os.environ["PATH"],
        "HOME": str(directory / "home"),
        "LANG": "C.UTF-8",
        "XDG_CACHE_HOME": str(directory.parent / "cache"),
    }
    (directory / "home").mkdir(exist_ok=True)
    if shape.cluster:
        access = directory / "cluster/kubeconfig"
        environment["K8S_AUTH_KUBECONFIG"] = str(access)
    if letter == "A":
        if shape.cluster:
            # The hosts are all on this machine. Without a package manager, their own work is small.
            environment["PATH"] = environment["HOME"]
        program = binary()
        return [program, *playbook(shape)], environment
    if letter in "BC":
        bin_folder = ansible_venv() / "bin"
        environment["ANSIBLE_PIPELINING"] = "1"
        # 50 handshakes at once can take longer than the default of 10 s.
        environment["ANSIBLE_TIMEOUT"] = "120"
        environment["ANSIBLE_SSH_ARGS"] = "-C -o ControlMaster=auto -o ControlPersist=60s"
        # Short, because the path of a socket has at most 108 bytes.
        environment["ANSIBLE_SSH_CONTROL_PATH_DIR"] = str(directory.parent / "cp")
        if letter == "C":
            found = ansible_venv().glob("lib/python*/site-packages/ansible_mitogen/plugins/strategy")
            environment["ANSIBLE_STRATEGY_PLUGINS"] = str(next(found))
            environment["ANSIBLE_STRATEGY"] = "mitogen_linear"
        return [bin_folder / "ansible-playbook", *playbook(shape)], environment
    if letter == "D":
        program = venv("pyinfra", "pyinfra") / "bin/pyinfra"
        return [program, "-y", "--parallel", str(shape.forks), "inventory.py", "deploy.py"], environment
    if shape.cluster:
        cluster = json.loads(access.read_text())["clusters"][0]["cluster"]
        return [ROOT / "bench/lists.sh", cluster["server"], cluster["certificate-authority"], TOKEN], environment
    port = hosts.slow_port if shape.delay else hosts.port
    ssh = ["ssh", *hosts.ssh_options(), "-i", str(hosts.key), "-l", hosts.user, "-p", str(port)]
    return [ROOT / "bench/baseline.sh", shape.forks, *ssh], environment


def playbook(shape):
    options = ["-i", "inventory.ini", "-f", str(shape.forks), *shape.options]
    return [*shape.command, *options] if shape.command else [*options, "site.yml"]


def version(program):
    return subprocess.check_output([program, "--version"], text=True).split()[1]


def binary():
    """Returns the program to measure: KUP_PLAY, or else the newest release build."""
    if named := os.environ.get("KUP_PLAY"):
        return pathlib.Path(shutil.which(named) or sys.exit(f"KUP_PLAY: {named} is not a program")).resolve()
    target = pathlib.Path(os.environ.get("CARGO_TARGET_DIR", ROOT / "target"))
    found = [*target.glob("*/release/kup-play"), *target.glob("release/kup-play")]
    if not found:
        sys.exit("no release build: run `make build` first")
    return max(found, key=lambda file: file.stat().st_mtime)
