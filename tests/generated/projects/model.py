"""A project: its files, and the arguments with which it runs."""

import dataclasses
import hashlib
import json
import pathlib
from typing import Any

import yaml

Mapping = dict[str, Any]
CONFIGURATION = "[defaults]\nroles_path = roles\ngathering = explicit\n"


@dataclasses.dataclass
class Project:
    # YAML documents by their paths.
    files: dict[str, Any] = dataclasses.field(default_factory=dict)
    # Arguments that the project cannot run without: the inventory and the playbooks.
    arguments: list[str] = dataclasses.field(default_factory=list)
    # Further options, each as one word.
    options: list[str] = dataclasses.field(default_factory=list)

    def command_line(self) -> list[str]:
        return [*self.options, *self.arguments]

    def digest(self) -> str:
        return hashlib.sha256(json.dumps([self.files, self.command_line(), CONFIGURATION]).encode()).hexdigest()

    def write(self, directory: pathlib.Path) -> None:
        for name, document in self.files.items():
            (directory / name).parent.mkdir(parents=True, exist_ok=True)
            # The copy has no shared values, which YAML would write as aliases.
            copy = json.loads(json.dumps(document))
            (directory / name).write_text(yaml.dump(copy, Dumper=yaml.CSafeDumper, sort_keys=False, width=1000))
        (directory / "ansible.cfg").write_text(CONFIGURATION)
        (directory / "args").write_text(" ".join(self.command_line()) + "\n")
