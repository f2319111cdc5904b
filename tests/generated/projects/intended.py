"""The differences that docs/reference/compatibility.md lists as intended, and that a project can reach."""

import itertools
import json
import re

from model import Project
from transcript import RECAP, Transcript


def reason(project: Project, ansible: Transcript, kup_play: Transcript) -> str:
    """Returns why two runs part where they do, or nothing."""
    pairs = itertools.zip_longest(ansible.lines, kup_play.lines, fillvalue="")
    index, (theirs, ours) = next((index, pair) for index, pair in enumerate(pairs) if pair[0] != pair[1])
    text = json.dumps(project.files)
    recent = "\n".join(ansible.lines[max(index - 9, 0) : index])

    if any(f"[handler {role} : " in theirs and f"[handler {role} : " in ours for role in nested_imports(project)):
        return "handlers inherit from all imports around their role"
    has_other_order = sorted(ansible.lines) == sorted(kup_play.lines)
    may_repeat_run_once = "[handler reload] changed" in recent and '"run_once"' in text
    may_inherit_notify = has_other_order and "[handler r" in recent and has_role_under_notify(project.files)
    if may_inherit_notify or can_notify_earlier_handler(project) and (has_other_order or may_repeat_run_once):
        return "hosts stay in lockstep after a handler has notified an earlier one"
    failed_handler = re.compile(rf"{ours.partition(' ')[0]} .*\[handler .*\] (fatal|failed)")
    if "[handler " in ours and '"rescue"' in text and any(map(failed_handler.match, ansible.lines[:index])):
        return "the flush after a rescued handler begins with the first handler"
    has_failure = any(re.search("failed=[1-9]", line) for line in ansible.lines)
    if (theirs, ours) == ("exit: 2", "exit: 0") and not has_failure and '"rescue"' in text and '"meta": "end_' in text:
        return "ending a host anywhere in a rescue section rescues it"
    if (theirs, ours) == ("exit: 0", "exit: 2") and has_failure and '"meta": "end_play"' in text:
        return "end_play keeps earlier failures"
    if "decoy" in theirs and "parts/" in text:
        return "a file next to the including file comes first"
    has_stopped = re.search(r"\] (fatal|failed)", recent) and RECAP.match(ours)
    if has_stopped and not RECAP.match(theirs) and '"ignore_errors": "{{' in text and '"any_errors_fatal"' in text:
        return "any_errors_fatal renders ignore_errors"
    # An include has no line, and only counts in the recap.
    more_tasks = {task for line in ansible.lines[index:] for task in re.findall(r"\[.*?\]", line)[:1]}
    has_ignored_failure = any(re.search("ignored=[1-9]", line) for line in kup_play.lines)
    if has_stopped and len(more_tasks) <= 1 and has_ignored_failure and '"max_fail_percentage"' in text:
        return "max_fail_percentage also stops a host whose failure is ignored"
    return ""


def can_notify_earlier_handler(project: Project) -> bool:
    plays = [play for document in project.files.values() if isinstance(document, list) for play in document if "handlers" in play]
    last = [play["handlers"][-1] for play in plays if play["handlers"]]
    return any(handler["name"] == "reload" and ("notify" in handler or "include_tasks" in handler) for handler in last)


def has_role_under_notify(document: object) -> bool:
    """Returns whether the handlers of a role inherit `notify` from a block or an import."""
    if isinstance(document, dict):
        return "notify" in document and '_role"' in json.dumps(document) or has_role_under_notify(list(document.values()))
    return isinstance(document, list) and any(map(has_role_under_notify, document))


def nested_imports(project: Project) -> set[str]:
    """Returns the roles that another role imports, and their dependencies."""
    in_roles = json.dumps([document for path, document in project.files.items() if path.startswith("roles/")])
    roles = set(re.findall(r'"import_role": {"name": "(\w+)"', in_roles))
    # A role depends only on later ones.
    for path, meta in sorted(project.files.items()):
        if path.endswith("meta/main.yml") and path.split("/")[1] in roles:
            roles |= {entry["role"] for entry in meta.get("dependencies", [])}
    return roles
