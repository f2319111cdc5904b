"""Tasks that run on the controller: they print variables, set them, change something or fail."""

import keywords
from choices import TRACED, Choices
from keywords import Scope
from model import Mapping

VALUES = " ".join("{{ %s | default('-') }}" % name for name in TRACED)
EXPRESSIONS = [
    "ansible_play_hosts | join(',')",
    "ansible_play_batch | join(',')",
    "ansible_play_hosts_all | join(',')",
    "play_hosts | join(',')",
    "ansible_play_name",
    "playbook_dir | basename",
    "role_name | default('-')",
    "role_path | default('-') | dirname | dirname | basename",
    "ansible_parent_role_names | default([]) | join(',')",
    "ansible_play_role_names | sort | join(',')",
    "ansible_dependent_role_names | sort | join(',')",
    "ansible_failed_task.name | default('-')",
    "ansible_failed_result.failed | default('-')",
    "[last.changed | default('-'), last.failed | default('-'), last.skipped | default('-')] | join(',')",
    "last.results | default([]) | length",
    "[flag, target, things | join] | join(',')",
    "index | default('-')",
    "item.name | default(item) | default('-')",
    "outer.name | default(outer) | default('-')",
    *(f"hostvars[target].{name} | default('-')" for name in TRACED),
]


def action(choices: Choices, scope: Scope) -> Mapping:
    name = choices.name("t")
    own: Mapping = {}
    inner = scope
    if choices.chance(18):
        own, inner = keywords.loop(choices, scope)
    own |= keywords.selection(choices, inner, "task", tag_scope=scope) | keywords.execution(choices, inner)

    kind = choices.weighted({"print": 45, "change": 30, "set": 13, "fail": 30 if scope.is_guarded else 7})
    if kind == "set":
        task: Mapping = {"set_fact": choices.variables("fact")}
    elif kind == "fail":
        task = failure(choices, inner, name)
        if choices.chance(55 if inner.records else 25):
            own["ignore_errors"] = keywords.boolean(choices, inner)
    else:
        task = {"debug": {"msg": message(choices, name)}}

    if kind == "change" or choices.chance(5):
        own["changed_when"] = True if choices.chance(65) else keywords.condition(choices, inner)
        if scope.handlers and choices.chance(85):
            own["notify"] = keywords.notify(choices, inner)
    if choices.chance(15):
        own["register"] = "last"
    return {"name": name, **task, **own}


def message(choices: Choices, name: str) -> str:
    return "%s: %s {{ %s }}" % (name, VALUES, choices.choice(EXPRESSIONS))


def failure(choices: Choices, scope: Scope, name: str) -> Mapping:
    """Returns an action that fails, mostly on only some hosts or items."""
    condition = keywords.condition(choices, scope)
    if not scope.records and choices.chance(50):
        condition = f"inventory_hostname == '{choices.choice(['h1', 'h2'])}'"
    match choices.weighted({"fail": 1, "assert": 2, "failed_when": 3}):
        case "fail" if scope.is_guarded:
            return {"fail": {"msg": message(choices, name)}}
        case "assert":
            return {"assert": {"that": f"not ({condition})", "fail_msg": f"{name}: no", "success_msg": f"{name}: yes"}}
        case _:
            return {"debug": {"msg": message(choices, name)}, "failed_when": condition}


def meta(choices: Choices, scope: Scope) -> Mapping:
    weights = {"flush_handlers": 12, "end_host": 2, "end_batch": 0.5, "end_play": 0.5, "noop": 0.5}
    kind = choices.weighted(weights | {"end_role": 2 if scope.role else 0})
    task: Mapping = {"name": choices.name("m"), "meta": kind}
    if kind != "noop" and choices.chance(20 if kind == "flush_handlers" else 90):
        task["when"] = keywords.condition(choices, scope)
    if choices.chance(25):
        task["tags"] = keywords.tags(choices, scope)
    return task
