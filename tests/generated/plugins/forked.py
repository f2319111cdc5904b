"""A local connection for Ansible that runs a module in a fork instead of a new Python.

The module's code is the same, but its imports are not compiled again for each task. Tasks with `environment` or
`become` take the usual way.
"""

import ast
import contextlib
import gc
import importlib
import os
import re
import sys
import tempfile
from typing import IO, NoReturn

from ansible.module_utils import basic
from ansible.plugins import loader
from ansible.plugins.connection import local

DOCUMENTATION = """
name: forked
short_description: runs modules in a fork
extends_documentation_fragment: [connection_pipelining]
"""
PLAIN = re.compile(r"/bin/sh -c '/usr/bin/python3 && sleep 0'")


def preload(module: str) -> None:
    """Imports in the main process what each of its workers would import."""
    collection, _, name = module.rpartition(".")
    package = f"ansible_collections.{collection}.plugins" if collection else "ansible"
    helpers = {"template": "copy", "shell": "command", "package": "apt", "service": "systemd", "fetch": "slurp"}
    for each in (name, helpers.get(name, name), "stat", "file"):
        for prefix in (f"{package}.modules", "ansible.modules", "ansible.plugins.action"):
            with contextlib.suppress(ImportError):
                importlib.import_module(f"{prefix}.{each}")
        loader.module_loader.find_plugin(each)
    if collection == "kubernetes.core":
        importlib.import_module("kubernetes.dynamic")
    for action in ("normal", helpers.get(name, name)):
        loader.action_loader.get(action, class_only=True)
    loader.lookup_loader.get("pipe", class_only=True)
    # A collection in a fork would copy all pages of memory.
    gc.disable()


preload(os.environ["GENERATED_MODULE"])


class Connection(local.Connection):
    def exec_command(self, cmd: str, in_data: bytes | None = None, sudoable: bool = True) -> tuple[int, bytes, bytes]:
        if not in_data or not PLAIN.fullmatch(cmd):
            return super().exec_command(cmd, in_data, sudoable)
        with tempfile.TemporaryFile() as stdout, tempfile.TemporaryFile() as stderr:
            child = os.fork() or run_module(in_data.decode(), stdout, stderr)
            status = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
            stdout.seek(0)
            stderr.seek(0)
            return status, stdout.read(), stderr.read()


def run_module(wrapper: str, stdout: IO[bytes], stderr: IO[bytes]) -> NoReturn:
    status = 1
    try:
        os.dup2(stdout.fileno(), 1)
        os.dup2(stderr.fileno(), 2)
        sys.stdout, sys.stderr = open(1, "w", closefd=False), open(2, "w", closefd=False)
        basic._ANSIBLE_ARGS = ast.literal_eval(re.findall(r"ANSIBALLZ_PARAMS = (['\"].*)", wrapper)[0]).encode()
        importlib.import_module(re.findall(r"mod_name='([\w.]+)'", wrapper)[0]).main()
    except SystemExit as end:
        status = int(bool(end.code))
    except BaseException:
        # Some modules report their failures through this hook.
        sys.excepthook(*sys.exc_info())
    finally:
        sys.stdout.flush()
        sys.stderr.flush()
        os._exit(status)
