"""Removes from a project whatever a difference does not need."""

import copy
import json
import posixpath
from collections.abc import Callable, Iterator
from typing import Any

from model import Project

# Keys without which a project is invalid, or has lost the names of its results.
KEPT = {"name", "hosts", "role", "file", "msg", "debug", "set_fact", "fail", "assert", "meta", "block", "that", "all", "ansible_connection"}
KEPT |= {"import_playbook", "import_tasks", "include_tasks", "import_role", "include_role"}
Path = tuple[str | int, ...]


def shrink(project: Project, differs: Callable[[Project], bool]) -> Project:
    """Tries the removal of each option, file, entry and key, the outer ones first."""
    for option in list(project.options):
        candidate = copy.deepcopy(project)
        candidate.options.remove(option)
        if differs(candidate):
            project = candidate

    for depth in range(1, 10):
        # From the end, so that a removal does not move the entries that are still to be tried.
        for path in reversed(list(paths(project.files, depth))):
            if path[0] not in project.files or (depth > 2 and str(path[0]).endswith("hosts.yml")):
                continue
            candidate = copy.deepcopy(project)
            parent: Any = candidate.files
            for key in path[:-1]:
                parent = parent[key]
            del parent[path[-1]]
            remove_unused_files(candidate)
            if differs(candidate):
                project = candidate
    return project


def paths(value: Any, depth: int, prefix: Path = ()) -> Iterator[Path]:
    keys: list[str | int] = list(value) if isinstance(value, dict) else list(range(len(value))) if isinstance(value, list) else []
    for key in keys:
        if depth > 1:
            yield from paths(value[key], depth - 1, (*prefix, key))
        elif key not in KEPT:
            yield (*prefix, key)


def remove_unused_files(project: Project) -> None:
    """Removes the roles, playbooks and files of tasks that no other file names."""
    for path in list(project.files):
        parts = path.split("/")
        stem = posixpath.basename(path).removesuffix(".yml").removesuffix("True").removesuffix("False")
        text = json.dumps([project.files, project.arguments])
        is_unused_role = "roles" in parts and f'"{parts[parts.index("roles") + 1]}"' not in text
        values = json.dumps(list(project.files.values()))
        is_unused_file = stem[-1].isdigit() and "host_vars" not in parts and f"{stem}.yml" not in values and stem + "{" not in values
        if is_unused_role or is_unused_file:
            del project.files[path]
