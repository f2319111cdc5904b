"""Runs tasks with one of the two programs, and keeps what it has observed in a cache."""

import dataclasses
import functools
import hashlib
import json
import os
import pathlib
import subprocess
import sys
import tempfile
from typing import Any

from tasks import Case, Suite

HERE = pathlib.Path(__file__).resolve().parent
CACHE = pathlib.Path(os.environ.get("KUP_CACHE", pathlib.Path.home() / ".cache/kup-play"))
# Tasks in one playbook.
BATCH = 120

# For each run of a task: its `result`, and the `files` that differ from those before the first run.
Observation = list[dict[str, Any]]


@dataclasses.dataclass(frozen=True)
class Program:
    """A program that can be started as ansible-playbook."""

    identity: str
    # The script or binary, and the environment that it needs.
    file: pathlib.Path
    environment: dict[str, str]

    def observe(self, suite: Suite, cases: list[Case]) -> list[Observation]:
        """Returns an observation for each case, and runs those that the cache lacks."""
        scripts = [(HERE / "setup" / name).read_text() for name in ("files", *suite.setup)]
        directory = CACHE / "generated" / self.identity
        directory.mkdir(parents=True, exist_ok=True)
        files = [directory / digest(f"{suite.module} {case} {scripts}{suite.clusters or ''}".encode()) for case in cases]
        missing = [(case, file) for case, file in zip(cases, files) if not file.exists()]
        for start in range(0, len(missing), BATCH):
            batch = missing[start : start + BATCH]
            for (_, file), observation in zip(batch, self.run(suite, [case for case, _ in batch])):
                file.write_text(json.dumps(observation))
        return [json.loads(file.read_text()) for file in files]

    def run(self, suite: Suite, cases: list[Case]) -> list[Observation]:
        job = {
            "program": str(self.file),
            "environment": self.environment,
            "module": suite.module,
            "setup": suite.setup,
            "clusters": suite.clusters and {**dataclasses.asdict(suite.clusters), **for_clusters()},
            "cases": [dataclasses.asdict(case) for case in cases],
        }
        with tempfile.TemporaryDirectory(prefix="kup-generated-") as layers:
            command = [HERE / "root", layers, sys.executable, "-B", HERE / "batch.py"]
            done = subprocess.run(command, input=json.dumps(job), stdout=subprocess.PIPE, text=True)
        if done.returncode:
            sys.exit(f"cannot run the tasks of {suite.module} with {self.file}")
        observations: list[Observation] = json.loads(done.stdout)
        return observations


def digest(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()[:24]


@functools.cache
def for_clusters() -> dict[str, str]:
    """Returns the directories with the programs of Kubernetes and with the Python client, and installs both."""
    client = CACHE / "kubernetes-client"
    if not client.exists():
        subprocess.run([CACHE / "ansible-2.18/bin/pip", "install", "--quiet", "--target", client, "kubernetes==37.*", "jsonpatch"], check=True)
    download = subprocess.run([HERE.parent / "lab/lab", "download", "--pinned"], stdout=subprocess.PIPE, text=True, check=True)
    return {"binaries": download.stdout.strip(), "client": str(client)}


@functools.cache
def ansible() -> Program:
    installed = next(CACHE.glob("ansible-2.18/lib/*/site-packages/ansible_core-*"), None)
    if installed is None:
        sys.exit(f"cannot find ansible-core 2.18 in {CACHE}\nhint: run tests/conformance/record --missing")
    environment = {
        "GENERATED_LIBRARY": str(installed.parent),
        "ANSIBLE_COLLECTIONS_PATH": str(CACHE / "collections"),
        "ANSIBLE_CONFIG": str(HERE / "ansible.cfg"),
    }
    return Program(installed.stem, HERE / "ansible", environment)


def python_plugins() -> dict[str, str]:
    """Returns the variables with which kup-play finds the lookup of kubernetes.core."""
    return {"ANSIBLE_COLLECTIONS_PATH": str(CACHE / "collections"), "PYTHONPATH": ansible().environment["GENERATED_LIBRARY"]}


@functools.cache
def kup_play(binary: pathlib.Path) -> Program:
    identity = f"kup-play-{digest(binary.read_bytes())}"
    return Program(identity, binary.resolve(), {**python_plugins(), "ANSIBLE_TRANSPORT": "local"})
