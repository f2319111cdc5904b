"""Lists of tasks, with their blocks, files, roles and handlers."""

import posixpath
from dataclasses import replace

import actions
import keywords
from choices import Choices
from keywords import Scope
from model import Mapping, Project

ROLES = 3
MAX_DEPTH = 3
# Every play defines these handlers. `changes` is a topic of `listen`.
PLAY_HANDLERS = ("reload", "restart", "changes")


class Structure:
    """Writes the files that tasks refer to. A `size` is roughly the number of tasks that run on a host."""

    def __init__(self, choices: Choices, project: Project) -> None:
        self.choices = choices
        self.files = project.files
        # Complete files of tasks, with their scopes. Only these are used again, so no file includes itself.
        self.complete: list[tuple[str, Scope]] = []

    def tasks(self, scope: Scope, size: int) -> list[Mapping]:
        tasks: list[Mapping] = []
        while size > 0:
            nests = 0 if scope.depth > MAX_DEPTH else 1 if size > 1 else 0.35
            roles = nests if scope.role < ROLES and not scope.is_handler else 0
            weights = {"action": 42, "meta": 0 if scope.is_handler else 7, "block": 0 if scope.is_handler else 15 * nests}
            weights |= {"import_tasks": 9 * nests, "include_tasks": 14 * nests, "import_role": 11 * roles, "include_role": 11 * roles}
            kind = self.choices.weighted(weights)
            share = 1 if kind in ("action", "meta") else self.choices.randint(min(size, 2), min(size, 4))
            size -= share
            inner = replace(scope, depth=scope.depth + 1)
            match kind:
                case "action":
                    tasks.append(actions.action(self.choices, scope))
                case "meta":
                    tasks.append(actions.meta(self.choices, scope))
                case "block":
                    tasks.append(self.block(inner, share))
                case _:
                    tasks.append(self.reference(kind, inner, share))
        return tasks

    def block(self, scope: Scope, size: int) -> Mapping:
        has_rescue = self.choices.chance(55)
        block: Mapping = {"block": self.tasks(replace(scope, is_guarded=scope.is_guarded or has_rescue), max(size - 1, 1))}
        if has_rescue:
            block["rescue"] = self.tasks(scope, self.choices.choice([1, 1, 2]))
        if self.choices.chance(40):
            block["always"] = self.tasks(scope, 1)
        if self.choices.chance(8):
            block["notify"] = keywords.notify(self.choices, scope)
        return block | self.inherited(scope, "block")

    def inherited(self, scope: Scope, place: str) -> Mapping:
        return keywords.selection(self.choices, scope, place) | keywords.execution(self.choices, scope)

    def reference(self, kind: str, scope: Scope, size: int) -> Mapping:
        """Returns an import or include of tasks or of a role."""
        choices = self.choices
        is_include = kind.startswith("include")
        own: Mapping = {}
        inner = scope
        if is_include and choices.chance(40):
            own, inner = keywords.loop(choices, scope)
            size = max(size // 2, 1)

        if kind.endswith("tasks"):
            arguments: Mapping = {"file": self.task_file(inner, size, is_include)}
        else:
            arguments = {"name": self.role(scope)}
            for part in ("tasks", "vars", "defaults"):
                if f"roles/{arguments['name']}/{part}/other.yml" in self.files and choices.chance(35):
                    arguments[f"{part}_from"] = "other"
            if is_include and choices.chance(25):
                arguments["public"] = True
            if choices.chance(10):
                arguments["allow_duplicates"] = False

        if not is_include:
            return {"name": choices.name("i"), kind: arguments, **self.inherited(scope, "import")}
        own |= keywords.selection(choices, inner, "include", tag_scope=scope)
        if choices.chance(45):
            arguments["apply"] = self.inherited(inner, "apply")
            if not scope.is_handler and choices.chance(50):
                arguments["apply"]["tags"] = keywords.tags(choices, inner)
                own["tags"] = "always"
        if choices.chance(4):
            own["run_once"] = True
        if choices.chance(4):
            own["ignore_errors"] = True
        return {"name": choices.name("i"), kind: arguments, **own}

    def task_file(self, scope: Scope, size: int, is_include: bool) -> str:
        """Returns the name of a file of tasks: a new one, or one that fits the scope."""
        choices = self.choices
        known = [path for path, other in self.complete if fits(other, scope)]
        if known and choices.chance(35):
            return posixpath.relpath(choices.choice(known), scope.directory)

        name = choices.choice(["", "", "parts/"]) + choices.name("f")
        switch = choices.choice(["flag", "once"]) if is_include and choices.chance(20) else ""
        variants = ["True", "False"] if switch else [""]
        if switch == "flag":
            # Ansible refuses an import below a file whose name depends on the host.
            scope = replace(scope, depth=MAX_DEPTH + 1)
        for variant in variants:
            path = posixpath.normpath(f"{scope.directory}/{name}{variant}.yml")
            self.files[path] = self.tasks(replace(scope, directory=posixpath.dirname(path) or "."), size)
            self.complete.append((path, scope))
        # A file of the same name elsewhere shows the order of the search.
        if choices.chance(15):
            decoy = [{"name": choices.name("decoy"), "debug": {"msg": "decoy"}}]
            self.files.setdefault(posixpath.normpath(f"{scope.playbook_directory}/{name}{variants[0]}.yml"), decoy)
        return "%s{{ %s }}.yml" % (name, switch) if switch else f"{name}.yml"

    def role(self, scope: Scope) -> str:
        """Returns the name of a role that the scope can use, and writes the role if it is new."""
        numbers = range(scope.role + 1, ROLES + 1)
        used = [number for number in numbers if f"roles/r{number}/tasks/main.yml" in self.files]
        number = self.choices.choice(used if used and self.choices.chance(55) else numbers)
        if number not in used:
            self.write_role(number, "roles", scope)
            # A role next to a playbook hides the one in `roles_path`.
            if scope.playbook_directory != "." and self.choices.chance(15):
                self.files[f"{scope.playbook_directory}/roles/r{number}/tasks/main.yml"] = [
                    {"name": self.choices.name("near"), "debug": {"msg": actions.message(self.choices, "near")}}
                ]
                for part in ("tasks", "vars", "defaults"):
                    self.files.pop(f"roles/r{number}/{part}/other.yml", None)
        return f"r{number}"

    def write_role(self, number: int, parent: str, outer: Scope) -> None:
        choices = self.choices
        root = f"{parent}/r{number}"
        scope = Scope(f"{root}/tasks", outer.playbook_directory, PLAY_HANDLERS, role=number, depth=2)
        for part in ("defaults", "vars"):
            for name, percent in (("main", 65), ("other", 20)):
                if choices.chance(percent):
                    self.files[f"{root}/{part}/{name}.yml"] = choices.variables(f"r{number}{part}")

        if choices.chance(60):
            name = choices.choice([f"apply r{number}", f"apply r{number}", "restart"])
            self.files[f"{root}/handlers/main.yml"] = [self.handler(replace(scope, directory=f"{root}/handlers"), name, ())]
            scope = replace(scope, handlers=(*PLAY_HANDLERS, name, name, name, f"r{number} : {name}"))

        meta: Mapping = {}
        if number < ROLES and choices.chance(35):
            meta["dependencies"] = [self.role_entry(scope) for _ in range(choices.choice([1, 1, 2]))]
        if choices.chance(15):
            meta["allow_duplicates"] = True
        if meta:
            self.files[f"{root}/meta/main.yml"] = meta
        if choices.chance(25):
            self.files[f"{root}/tasks/other.yml"] = self.tasks(scope, 1)
        self.files[f"{root}/tasks/main.yml"] = self.tasks(scope, choices.choice([1, 2, 2, 3]))

    def role_entry(self, scope: Scope) -> Mapping:
        """Returns an entry of `roles` or `dependencies`."""
        entry: Mapping = {"role": self.role(scope)}
        if self.choices.chance(35):
            entry |= self.choices.variables("parameter")
        if self.choices.chance(70):
            entry |= self.inherited(scope, "entry")
        return keywords.with_literal_tags(entry)

    def handler(self, scope: Scope, name: str, notified: tuple[str, ...]) -> Mapping:
        """Returns a handler, which can notify the handlers in `notified`."""
        scope = replace(scope, is_handler=True, handlers=notified, depth=MAX_DEPTH)
        if self.choices.chance(12):
            handler = {"include_tasks": self.task_file(replace(scope, depth=MAX_DEPTH + 1), 1, is_include=True)}
        else:
            handler = actions.action(self.choices, scope)
        handler = {"name": name} | {key: value for key, value in handler.items() if key != "name"}
        if name == "reload" or self.choices.chance(35):
            handler["listen"] = "changes"
        return handler


def fits(file: Scope, user: Scope) -> bool:
    """Tells whether a file that was written for one scope has all that it needs in another."""
    same_kind = (file.role, file.is_handler, file.handlers) == (user.role, user.is_handler, user.handlers)
    return same_kind and set(file.records) <= set(user.records)
