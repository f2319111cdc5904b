"""Keywords of tasks, blocks, roles and includes: literal, or templated from variables and items."""

import dataclasses

from choices import HOSTS, SWITCHES, TAGS, TRACED, Choices
from model import Mapping

CONDITIONS = [
    "flag",
    "not flag",
    "inventory_hostname != 'h1'",
    "inventory_hostname != 'h2'",
    "inventory_hostname != target",
    "'web' in group_names",
    "things | length > 0",
    "last is not defined or last is not changed",
    "last is not defined or last is not skipped",
    *(f"{name} is defined" for name in TRACED),
    *(f"'fact' not in {name} | default('')" for name in TRACED),
]


@dataclasses.dataclass(frozen=True)
class Scope:
    """The place for which tasks are generated."""

    # The directory of the file, and that of the playbook.
    directory: str
    playbook_directory: str
    # The names that `notify` can use.
    handlers: tuple[str, ...]
    # The number of the role; 0 outside roles. A role uses only roles with higher numbers.
    role: int = 0
    # The variables that hold a record of a loop: those of enclosing includes, and of the task.
    records: tuple[str, ...] = ()
    depth: int = 0
    is_handler: bool = False
    # Whether a `rescue` handles failures.
    is_guarded: bool = False


def condition(choices: Choices, scope: Scope) -> str:
    if scope.records and choices.chance(55):
        record = choices.choice(scope.records)
        return choices.choice([f"{record}.ok", f"not {record}.ok", f"{record}.host != inventory_hostname"])
    return choices.choice(CONDITIONS)


def boolean(choices: Choices, scope: Scope) -> object:
    if choices.chance(25 if scope.records else 60):
        return choices.chance(85)
    return "{{ %s }}" % condition(choices, scope)


def host(choices: Choices, scope: Scope) -> str:
    if scope.records and choices.chance(60):
        return "{{ %s.host }}" % choices.choice(scope.records)
    return choices.choice([*HOSTS, "localhost", "{{ target }}", "{{ groups.web[0] }}", "{{ ansible_play_batch[-1] }}"])


def tags(choices: Choices, scope: Scope) -> object:
    if scope.records and choices.chance(50):
        return "{{ %s.tag }}" % choices.choice(scope.records)
    if choices.chance(25):
        return choices.sample(TAGS, 2)
    return choices.choice([*TAGS, *TAGS, "always", "always", "never", "{{ colour }}"])


def with_literal_tags(keywords: Mapping) -> Mapping:
    """Replaces a template in the tags of a play or of a role's entry, which Ansible 2.18 does not render."""
    return keywords | {"tags": TAGS[0]} if "{{" in keywords.get("tags", "") else keywords


def notify(choices: Choices, scope: Scope) -> object:
    if scope.records and not scope.is_handler and choices.chance(30):
        return "{{ %s.handler }}" % choices.choice(scope.records)
    names = choices.choices(scope.handlers, k=choices.choice([1, 1, 2]))
    return names if len(names) > 1 else names[0]


def loop(choices: Choices, scope: Scope) -> tuple[Mapping, Scope]:
    """Returns the keywords of a loop, and the scope in which its item is visible."""
    variable = choices.choice(["item", "item", "outer"])
    control: Mapping = {} if variable == "item" else {"loop_var": variable}
    records = tuple(name for name in scope.records if name != variable)
    if choices.chance(65):
        items: object = [record(choices, name) for name in "pq"]
        control["label"] = "{{ %s.name }}" % variable
        records += (variable,)
    else:
        items = choices.choice(["{{ things }}", "{{ things }}", ["m", "n"], "{{ groups.web }}"])
    if choices.chance(12):
        control["index_var"] = "index"
    keywords: Mapping = {choices.choice(["loop", "loop", "with_items"]): items}
    if control:
        keywords["loop_control"] = control
    return keywords, dataclasses.replace(scope, records=records)


def record(choices: Choices, name: str) -> Mapping:
    return {
        "name": name,
        "ok": choices.choice(SWITCHES["flag"]),
        "host": choices.choice(HOSTS),
        "tag": choices.choice(TAGS),
        "handler": choices.choice(["reload", "restart", "changes"]),
    }


def selection(choices: Choices, scope: Scope, place: str, tag_scope: Scope | None = None) -> Mapping:
    """Returns `when`, `tags` and `vars`, which every statement takes. Tags cannot see the item of their own task."""
    keywords: Mapping = {}
    if choices.chance(18):
        keywords["when"] = condition(choices, scope)
    if not scope.is_handler and choices.chance(30):
        keywords["tags"] = tags(choices, tag_scope or scope)
    if choices.chance(15 if place == "task" else 40):
        keywords["vars"] = choices.variables(place)
    return keywords


def execution(choices: Choices, scope: Scope) -> Mapping:
    """Returns keywords that change how a task runs, and that tasks inherit."""
    keywords: Mapping = {}
    if choices.chance(7):
        keywords["run_once"] = True if choices.chance(80) else "{{ once }}"
    if choices.chance(10):
        keywords["delegate_to"] = host(choices, scope)
        if choices.chance(40):
            keywords["delegate_facts"] = boolean(choices, scope)
    if choices.chance(8):
        keywords["ignore_errors"] = boolean(choices, scope)
    if choices.chance(1.5):
        keywords["any_errors_fatal"] = True
    return keywords
