"""Descriptions of tasks, and the choice of their arguments."""

import dataclasses
import json
import random
from collections.abc import Mapping, Sequence
from typing import Any

Arguments = dict[str, Any]
Choices = Mapping[str, Sequence[Any]]

# Stands among the values of an argument for leaving it out.
OMIT: Any = object()
# Name among the arguments for a shell script that prepares the host for this task.
BEFORE = "(before)"
# Name among the arguments for the keywords of the task.
KEYWORDS = "(keywords)"
# Arguments of all modules that write a file.
OWNERSHIP: Choices = {
    "mode": ["0644", "600", 0o755, "u+x", "u=rw,g=r,o=", "a+X", "go-rwx", "2750", None],
    "owner": ["daemon", "root", 2, "4711", None],
    "group": ["adm", "root", 2, None],
}


@dataclasses.dataclass(frozen=True)
class Case:
    """A task, with the script that runs before it."""

    arguments: Arguments
    before: str
    keywords: Arguments

    @classmethod
    def from_choice(cls, choice: Arguments) -> "Case":
        given = {name: value for name, value in choice.items() if value is not OMIT}
        before, keywords = given.pop(BEFORE, ""), given.pop(KEYWORDS, {})
        return cls(given, before, keywords)

    def __str__(self) -> str:
        parts = [json.dumps(self.arguments), json.dumps(self.keywords) if self.keywords else ""]
        return " ".join(filter(None, [*parts, self.before and f"after {self.before!r}"]))


@dataclasses.dataclass(frozen=True)
class Family:
    """Up to `count` tasks, each with all of the arguments `always` and with about two of `sometimes`."""

    count: int
    always: Choices
    sometimes: Choices = dataclasses.field(default_factory=dict)

    def cases(self, seed: int) -> list[Case]:
        chance = random.Random(f"{seed} {list(self.always)}")
        # Each value is used once before any is repeated.
        decks: dict[str, list[Any]] = {}

        def draw(name: str, values: Sequence[Any]) -> Any:
            if not decks.get(name):
                decks[name] = chance.sample(values, len(values))
            return decks[name].pop()

        found: dict[str, Case] = {}
        for _ in range(self.count * 20):
            some = chance.sample(list(self.sometimes), min(chance.randint(0, 3), len(self.sometimes)))
            choices = {**self.always, **{name: self.sometimes[name] for name in some}}
            case = Case.from_choice({name: draw(name, values) for name, values in choices.items()})
            found[str(case)] = case
            if len(found) == self.count:
                break
        return list(found.values())


def each(*choices: Arguments) -> list[Family]:
    """Returns families for exactly these tasks."""
    return [Family(1, {name: [value] for name, value in choice.items()}) for choice in choices]


@dataclasses.dataclass(frozen=True)
class Clusters:
    """Options of tasks that change objects in two clusters instead of files."""

    # Each task has objects to work on, and runs three times. Otherwise it runs once, and its account is compared.
    has_objects: bool = False
    # Variables of the program's process.
    environment: Mapping[str, str] = dataclasses.field(default_factory=dict)


@dataclasses.dataclass(frozen=True)
class Suite:
    """The tasks of a module."""

    module: str
    families: Sequence[Family]
    # Scripts in setup/ that run once in each root.
    setup: Sequence[str] = ()
    # Keys of results whose values differ between any two runs; only their types are compared.
    volatile: Sequence[str] = ()
    clusters: Clusters | None = None
    # Default: the short name of the module.
    name: str = ""

    def cases(self, seed: int) -> list[Case]:
        return list({str(case): case for family in self.families for case in family.cases(seed)}.values())
