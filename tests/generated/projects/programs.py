"""Runs a project with ansible-core, which is imported once, or with kup-play."""

import contextlib
import functools
import gc
import importlib
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import traceback
from collections.abc import Iterator
from typing import NoReturn

from model import CONFIGURATION, Project

CACHE = pathlib.Path(os.environ.get("KUP_CACHE", pathlib.Path.home() / ".cache/kup-play"))
# One fork makes the order of the hosts the same in each run.
OPTIONS = ["--forks=1"]
TIMEOUT = 300


class Workspace:
    """A temporary directory in which both programs run. Each result is `exit: CODE`, stdout, and stderr."""

    def __init__(self, root: pathlib.Path, binary: pathlib.Path, has_forks: bool) -> None:
        self.root = root
        self.has_forks = has_forks
        self.directory = root / "project"
        # Under this name, kup-play follows ansible-core 2.18.
        self.binary = root / "ansible-playbook"
        self.binary.symlink_to(binary.resolve())
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(root), "LANG": "C.UTF-8", "ANSIBLE_HOME": str(root)}

    def kup_play(self, project: Project) -> str:
        self.prepare(project)
        command = [str(self.binary), *OPTIONS, *project.command_line()]
        done = subprocess.run(
            command, cwd=self.directory, env=self.environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=TIMEOUT
        )
        return f"exit: {done.returncode}\n{done.stdout}--- stderr\n{done.stderr}"

    def ansible(self, project: Project) -> str:
        cached = CACHE / "generated/projects" / ("forked" if self.has_forks else "inline") / project.digest()
        if cached.exists():
            return cached.read_text()

        self.prepare(project)
        self.import_ansible()
        sys.stdout.flush()
        child = os.fork() or self.become_ansible(project)
        status = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
        result = f"exit: {status}\n{(self.root / 'stdout').read_text()}--- stderr\n{(self.root / 'stderr').read_text()}"
        if status >= 0:
            cached.parent.mkdir(parents=True, exist_ok=True)
            cached.with_suffix(".part").write_text(result)
            cached.with_suffix(".part").rename(cached)
        return result

    def prepare(self, project: Project) -> None:
        shutil.rmtree(self.directory, ignore_errors=True)
        project.write(self.directory)

    @functools.cache
    def import_ansible(self) -> None:
        """Imports what each run and each of its workers would import. All projects have the same settings."""
        os.environ.clear()
        os.environ.update(self.environment, ANSIBLE_CONFIG=str(self.directory / "ansible.cfg"))
        (self.directory / "ansible.cfg").write_text(CONFIGURATION + "internal_poll_interval = 0.002\n")
        importlib.import_module("ansible.cli.playbook")
        loader = importlib.import_module("ansible.plugins.loader")
        loader.init_plugin_loader()
        # A second call would only warn that the first one has happened.
        importlib.import_module("ansible.cli").init_plugin_loader = lambda *_: None
        workers = importlib.import_module("workers")
        workers.delay_results()
        workers.use_forks(self.has_forks)

        for name in ("debug", "set_fact", "fail", "assert"):
            loader.action_loader.get(name, class_only=True)
        for name in ("debug", "set_fact", "fail", "assert", "meta", "include_tasks", "include_role", "import_tasks", "import_role"):
            loader.module_loader.find_plugin(name)
        for kind, name in (("connection", "local"), ("connection", "ssh"), ("shell", "sh"), ("lookup", "items"), ("strategy", "linear")):
            getattr(loader, f"{kind}_loader").get(name, class_only=True)
        list(loader.callback_loader.all(class_only=True))
        templar = importlib.import_module("ansible.template").Templar(loader=None)
        templar.template("{{ [x | default('') | dirname | basename] | sort | join | length }}{{ {} is changed }}{{ {} is skipped }}")
        cache_compiled_templates()
        # A collection in a fork would copy all pages of memory.
        gc.disable()

    def become_ansible(self, project: Project) -> NoReturn:
        status = 250
        try:
            signal.alarm(TIMEOUT)
            os.chdir(self.directory)
            os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
            for number, name in ((1, "stdout"), (2, "stderr")):
                os.dup2(os.open(self.root / name, os.O_WRONLY | os.O_CREAT | os.O_TRUNC), number)
            sys.modules["ansible.cli.playbook"].main(["ansible-playbook", *OPTIONS, *project.command_line()])
        except SystemExit as end:
            status = int(end.code or 0)
        except BaseException:
            traceback.print_exc()
        finally:
            sys.stdout.flush()
            sys.stderr.flush()
            os._exit(status)


def cache_compiled_templates() -> None:
    """Lets Python compile the code of a template once in a run, not once for each host."""
    environment = importlib.import_module("jinja2").Environment
    compiled = functools.cache(compile)
    environment._compile = lambda _, source, filename: compiled(source, filename, "exec")


@contextlib.contextmanager
def workspace(binary: pathlib.Path, has_forks: bool) -> Iterator[Workspace]:
    with tempfile.TemporaryDirectory(prefix="kup-projects-") as root:
        yield Workspace(pathlib.Path(root), binary, has_forks)
