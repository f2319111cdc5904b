"""Runs the tasks of a job from stdin, and prints the observations. Only for use within ./root."""

import json
import os
import pathlib
import subprocess
import sys
import threading
from typing import Any

import clusters
import proxy
import server
from state import FIXTURE, State

HERE = pathlib.Path(__file__).resolve().parent
WORK = pathlib.Path("/run/play")
RUNS = (["--check"], [], [])
ENVIRONMENT = {
    "PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
    "HOME": f"{WORK}/home",
    "USER": "root",
    "LANG": "C.UTF-8",
    "TZ": "UTC",
    "ANSIBLE_REMOTE_TMP": f"{WORK}/home/tmp",
    "ANSIBLE_PYTHON_INTERPRETER": "/usr/bin/python3",
    "ANSIBLE_INJECT_FACT_VARS": "0",
}
INVENTORY = """node1
[others]
remote ansible_host=127.0.0.1 ansible_connection=ssh ansible_ssh_private_key_file=/run/remote/client
[others:vars]
ansible_ssh_common_args=-F /dev/null -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null
"""
VARIABLES = {"word": "blue", "numbers": [1, 2], "nothing": [], "settings": {"b": 1, "a": [True, None]}}


def playbook(module: str, cases: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """Returns a play that registers each task's result. The task's condition asks for its files."""

    def switch(name: object) -> str:
        return f"lookup('pipe', 'echo {name} >{WORK}/request; read _ <{WORK}/response') == ''"

    tasks = [
        {module: case["arguments"], **case["keywords"], "vars": {"case": f"case-{n}"}, "when": switch(n), "register": f"r{n}", "ignore_errors": True}
        for n, case in enumerate(cases)
    ]
    results = f"{{{{ [{', '.join(f'r{n}' for n in range(len(cases)))}] | to_json }}}}"
    tasks.append({"copy": {"content": results, "dest": f"{WORK}/results"}, "when": switch(-1), "check_mode": False})
    return [{"hosts": "node1", "gather_facts": False, "vars": VARIABLES, "tasks": tasks}]


def switch_states(states: list[State]) -> None:
    """Enters the state whose number the playbook requests; none for -1."""
    current = -1
    while True:
        wanted = int((WORK / "request").read_text())
        if states and current >= 0:
            states[current].leave()
        if states and wanted >= 0:
            states[wanted].enter()
        current = wanted
        (WORK / "response").write_text("\n")


def start_clusters(options: dict[str, Any], count: int) -> list[clusters.State]:
    """Starts the clusters and the proxy, and returns the states of the tasks."""
    pathlib.Path("/usr/lib/python3/dist-packages/client.pth").write_text(f"import sys; sys.path.insert(0, {options['client']!r})\n")
    threading.Thread(target=proxy.listen().serve_forever, daemon=True).start()
    clusters.write_kubeconfigs()
    clusters.start(options["binaries"])
    return [clusters.State(number, options["has_objects"]) for number in range(count)]


def main() -> None:
    job = json.load(sys.stdin)
    if os.getpid() != 1:
        sys.exit("cannot run tasks: not in a temporary root")
    os.umask(0o022)
    os.environ.clear()
    os.environ.update(ENVIRONMENT)
    for directory in (WORK / "home", pathlib.Path(FIXTURE)):
        directory.mkdir(parents=True)
    os.chdir(WORK)
    threading.Thread(target=server.listen().serve_forever, daemon=True).start()
    for script in ("files", *job["setup"]):
        subprocess.run(["sh", "-e", HERE / "setup" / script], stdout=subprocess.DEVNULL, check=True)
    pathlib.Path("inventory").write_text(INVENTORY)
    environment = {**ENVIRONMENT, **job["environment"], "GENERATED_MODULE": job["module"]}
    if job["clusters"]:
        states, entered = start_clusters(job["clusters"], len(job["cases"])), []
        environment |= {"HOME": "/srv/home", **job["clusters"]["environment"]}
    else:
        states = entered = [State(number, case["before"]) for number, case in enumerate(job["cases"])]
    os.mkfifo("request")
    os.mkfifo("response")
    threading.Thread(target=switch_states, args=[entered], daemon=True).start()
    os.symlink(job["program"], "ansible-playbook")
    pathlib.Path("site.yml").write_text(json.dumps(playbook(job["module"], job["cases"]), ensure_ascii=False))
    runs = []
    for options in RUNS if not job["clusters"] or job["clusters"]["has_objects"] else [[]]:
        command = ["./ansible-playbook", "-i", "inventory", "site.yml", *options]
        done = subprocess.run(command, env=environment, input="", capture_output=True, text=True, errors="replace")
        if done.returncode:
            sys.exit(done.stdout[-2000:] + done.stderr[-2000:])
        results = json.loads(pathlib.Path("results").read_text())
        results = clusters.stable(results) if job["clusters"] else results
        runs.append([{"result": result, "files": state.changes()} for result, state in zip(results, states)])
    json.dump(list(zip(*runs)), sys.stdout)


if __name__ == "__main__":
    main()
