"""Finds the differences between the observations of a task."""

import collections
import dataclasses
import os
import re
from collections.abc import Iterator
from typing import Any

import intended
from programs import Observation
from tasks import Case, Suite

# Kinds of differences, the worst first: files although both programs succeed or both fail; `failed`; `changed` or
# `skipped`; a key of Ansible's result.
KINDS = ("files", "failed", "changed", "result")
RUNS = ("check", "first", "second")
# Keys that describe the call, or only repeat other keys.
IGNORED_KEYS = {"invocation", "diff", "warnings", "deprecations", "exception", "stdout_lines", "stderr_lines"}
# Keys whose values differ between any two runs.
VOLATILE_KEYS = {*"start end delta elapsed atime ctime mtime inode dev version cache_update_time".split()}
# Keys whose values are sets in Python.
SETS = ("virtualization_tech_guest", "virtualization_tech_host")
# Keys that playbooks read after a failure. The wording of messages is not compared.
FAILURE_KEYS = {"rc", "status"}
# Logs, caches, locks and the backups of programs.
IGNORED_FILES = re.compile(r"/var/(log|cache|lib/apt/lists|lib/dpkg/(?!status$))|.*(-old|\.lock|\.gpg~|^/etc/\w+-)$")
BACKUP = re.compile(r"\.\d+\.\d{4}-\d\d-\d\d@[\d:]+~")
MISSING = "(missing)"


@dataclasses.dataclass(frozen=True)
class Difference:
    kind: str
    run: str
    # A path, or keys joined by dots.
    subject: str
    theirs: Any
    ours: Any
    # Explanation of an intended difference.
    reason: str = ""

    def __str__(self) -> str:
        theirs, ours = repr(self.theirs), repr(self.ours)
        start = max(0, len(os.path.commonprefix([theirs, ours])) - 60)
        values = f"Ansible {theirs[start:][:150]}, kup-play {ours[start:][:150]}"
        return f"{self.kind}, {self.run} run, {self.subject}: {values}{self.reason and f' ({self.reason})'}"


def differences(suite: Suite, case: Case, theirs: Observation, ours: Observation) -> list[Difference]:
    """Returns each difference once, for the first run that has it."""
    found: dict[str, Difference] = {}
    for run, their, our in zip(RUNS if len(theirs) > 1 else ["first"], theirs, ours):
        for kind, subject, *values in in_run(suite, their, our):
            reason = intended.reason(suite.module, case, f"{kind} {run} {subject}: {values[0]!r} / {values[1]!r}")
            found.setdefault(subject + reason, Difference(kind, run, subject, values[0], values[1], reason))
        # The next run begins with other files.
        if files(their) != files(our):
            break
    return list(found.values())


def verdict(found: list[Difference]) -> str | None:
    """Returns the worst kind among the differences of a task."""
    kinds = {difference.kind for difference in found if not difference.reason}
    return next((kind for kind in KINDS if kind in kinds), "intended" if found else None)


def in_run(suite: Suite, theirs: dict[str, Any], ours: dict[str, Any]) -> Iterator[tuple[str, str, Any, Any]]:
    their, our = theirs["result"], ours["result"]
    if bool(their.get("failed")) != bool(our.get("failed")):
        yield "failed", "msg", *(f"fails: {each.get('msg')}" if each.get("failed") else "ok" for each in (their, our))
        return
    their_files, our_files = files(theirs), files(ours)
    for path in sorted({*their_files, *our_files}):
        if their_files.get(path) != our_files.get(path):
            yield "files", path, their_files.get(path, "untouched"), our_files.get(path, "untouched")
    flags = [key for key in ("changed", "skipped") if bool(their.get(key)) != bool(our.get(key))]
    for key in flags:
        yield "changed", key, bool(their.get(key)), bool(our.get(key))
    if not flags and their_files == our_files:
        keys = FAILURE_KEYS if their.get("failed") else set(their) - {"failed", "changed", "skipped"}
        compared = {key: value for key, value in their.items() if key in keys}
        for subject, *values in in_value({*VOLATILE_KEYS, *suite.volatile}, "", compared, our):
            yield "result", subject[1:], values[0], values[1]


def in_value(volatile: set[str], subject: str, theirs: Any, ours: Any) -> Iterator[tuple[str, Any, Any]]:
    """Finds what Ansible's value has and ours lacks. Further keys of ours are allowed."""
    if isinstance(theirs, dict) and isinstance(ours, dict):
        for key in sorted(set(theirs) - IGNORED_KEYS):
            if not (key in volatile and key in ours):
                yield from in_value(volatile, f"{subject}.{key}", theirs[key], ours.get(key, MISSING))
    elif subject.endswith(SETS) and isinstance(ours, list):
        yield from in_value(volatile, subject + " as a set", str(sorted(theirs)), str(sorted(ours)))
    elif isinstance(theirs, list) and isinstance(ours, list) and len(theirs) == len(ours):
        for their, our in zip(by_path(theirs), by_path(ours)):
            yield from in_value(volatile, f"{subject}[]", their, our)
    elif masked(repr(theirs)) != masked(repr(ours)):
        yield subject, theirs, ours


def by_path(items: list[Any]) -> list[Any]:
    """Sorts a list of files, whose order is that of their directory."""
    return sorted(items, key=lambda item: item.get("path", "") if isinstance(item, dict) else "")


def masked(text: str) -> str:
    return BACKUP.sub(".BACKUP", text)


def files(run: dict[str, Any]) -> dict[str, str]:
    """Returns the files that are compared, without what depends on the day."""
    found: dict[str, str] = collections.defaultdict(str)
    # Several backups of a file have the same masked name.
    for path, text in sorted(run["files"].items(), key=lambda item: str(item[1])):
        if not IGNORED_FILES.match(path):
            found[masked(path)] += text
    if "/etc/shadow" in found:
        found["/etc/shadow"] = re.sub(r"(?m)^([^:]*:[^:]*):\d+", r"\1:DAY", found["/etc/shadow"])
    return found
