"""Prints the names of ansible-core's settings, keywords and options as JSON."""

import importlib
import json
import pathlib

import ansible
import yaml
from ansible.playbook.block import Block
from ansible.playbook.handler import Handler
from ansible.playbook.loop_control import LoopControl
from ansible.playbook.play import Play
from ansible.playbook.role.include import RoleInclude
from ansible.playbook.task import Task
from ansible.plugins.loader import fragment_loader, init_plugin_loader
from ansible.utils.plugin_docs import get_docstring

ROOT = pathlib.Path(ansible.__file__).parent
KINDS = "become cache callback connection inventory lookup shell strategy vars".split()
# Plugins that kup-play does not replace.
OTHERS = "cmd powershell psrp runas url winrm".split()


def options():
    yield from yaml.safe_load((ROOT / "config/base.yml").read_text()).values()
    for kind in KINDS:
        for path in (ROOT / "plugins" / kind).glob("[a-z]*.py"):
            if path.stem not in OTHERS:
                documentation = get_docstring(str(path), fragment_loader)[0] or {}
                yield from (documentation.get("options") or {}).values()


def settings():
    for option in options():
        yield from (entry["name"] for entry in option.get("env") or [])
        yield from (f"{entry['section']}.{entry['key']}" for entry in option.get("ini") or [])
        yield from (entry["name"] for entry in option.get("vars") or [] if entry["name"].isidentifier())


def keywords(kind):
    return sorted({attribute.alias or name for name, attribute in kind.fattributes.items()})


def flags(module, name):
    program = getattr(importlib.import_module(f"ansible.cli.{module}"), name)([module])
    program.init_parser()
    return sorted(flag for action in program.parser._actions for flag in action.option_strings)


init_plugin_loader()
levels = {"play": Play, "role": RoleInclude, "block": Block, "task": Task, "handler": Handler, "loop": LoopControl}
lists = {
    "settings": sorted(set(settings())),
    "keywords": {level: keywords(kind) for level, kind in levels.items()},
    "options": {"ansible-playbook": flags("playbook", "PlaybookCLI"), "ansible": flags("adhoc", "AdHocCLI")},
}
print(json.dumps(lists))
