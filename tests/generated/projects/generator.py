"""Generates a project from a seed: its inventory, playbooks and command line."""

import posixpath

import keywords
from choices import HOSTS, SWITCHES, TAGS, Choices
from keywords import Scope
from model import Mapping, Project
from structure import PLAY_HANDLERS, Structure

PATTERNS = ["all", "all", "all", "web", "web", "prod", "h2,h1", "all:!h1", "web:db"]


def generate(seed: int) -> Project:
    choices = Choices(seed)
    project = Project()
    structure = Structure(choices, project)

    directory = choices.choice([".", "inventory", "inventory"])
    path = posixpath.normpath(f"{directory}/hosts.yml")
    project.files[path] = inventory(choices)
    variable_files(choices, project, directory)

    plays = choices.choice([1, 1, 2, 2, 3])
    size = 9 // plays
    project.arguments = ["-i", path, "site.yml"]
    if plays > 1 and choices.chance(15):
        plays -= 1
        project.arguments.append(playbook(structure, project, "more/second.yml", 1, size))
    playbook(structure, project, "site.yml", plays, size)
    project.options = options(choices, project)
    return project


def inventory(choices: Choices) -> Mapping:
    def some(place: str) -> Mapping:
        return choices.variables(place) if choices.chance(25) else {}

    switches = {name: choices.choice(values[:3]) for name, values in SWITCHES.items()}
    groups = {
        "web": {"hosts": {"h1": {}, "h2": {}}, "vars": some("web")},
        "db": {"hosts": {name: {} for name in choices.choice([["h3"], ["h2", "h3"]])}, "vars": some("db")},
        "prod": {"children": {choices.choice(["web", "db"]): {}}, "vars": some("prod")},
    }
    hosts = {name: some(name) for name in HOSTS}
    hosts[choices.choice(HOSTS)]["flag"] = not switches["flag"]
    return {"all": {"hosts": hosts, "vars": {"ansible_connection": "local", **switches, **some("all")}, "children": groups}}


def variable_files(choices: Choices, project: Project, directory: str) -> None:
    names = ["group_vars/all", "group_vars/all/more", "group_vars/web", "group_vars/db", "group_vars/prod", "host_vars/h1", "host_vars/h2"]
    for name in choices.sample(names, choices.choice([0, 1, 2, 3])):
        path = posixpath.normpath(f"{directory}/{name}")
        project.files[f"{path}.yml"] = choices.variables(f"{path}#")


def playbook(structure: Structure, project: Project, path: str, plays: int, size: int) -> str:
    """Writes a playbook with a number of plays, its own or imported ones, and returns its path."""
    choices = structure.choices
    directory = posixpath.dirname(path) or "."
    variable_files(choices, project, directory)
    entries: list[Mapping] = []
    while plays > 0:
        count = 1
        if path.count("/") < 2 and choices.chance(35):
            count = choices.randint(1, plays)
            name = choices.choice(["", "plays/", "plays/"]) + choices.name("book") + ".yml"
            playbook(structure, project, posixpath.normpath(f"{directory}/{name}"), count, size)
            own = keywords.selection(choices, Scope(directory, directory, ()), "playbook")
            entries.append({"import_playbook": name, **keywords.with_literal_tags(own)})
        else:
            entries.append(play(structure, project, directory, size))
        plays -= count
    project.files[path] = entries
    return path


def play(structure: Structure, project: Project, directory: str, size: int) -> Mapping:
    choices = structure.choices
    scope = Scope(directory, directory, PLAY_HANDLERS)
    # Tags and `run_once` have to be the same for all hosts, so their variables belong to the play.
    variables: Mapping = {"colour": choices.choice(TAGS), "once": choices.chance(60), "width": choices.choice([1, 2])}
    if choices.chance(35):
        variables |= choices.variables("play")
    play: Mapping = {"name": choices.name("play"), "hosts": choices.choice(PATTERNS), "vars": variables}

    if choices.chance(15):
        name = f"vars/{choices.name('v')}.yml"
        project.files[posixpath.normpath(f"{directory}/{name}")] = choices.variables("file")
        play["vars_files"] = [name]
    optional: list[tuple[str, int, list[object]]] = [
        ("serial", 30, [1, 2, 2, "50%", [1, 2], "{{ width }}"]),
        ("order", 8, ["reverse_inventory", "sorted", "reverse_sorted"]),
        ("tags", 12, [*TAGS, "always"]),
        ("force_handlers", 8, [True]),
        ("any_errors_fatal", 5, [True]),
        ("ignore_errors", 3, [True, "{{ flag }}"]),
    ]
    play |= {name: choices.choice(values) for name, percent, values in optional if choices.chance(percent)}
    # compatibility.md lists the combination with `force_handlers` as an intentional difference.
    if "force_handlers" not in play and choices.chance(6):
        play["max_fail_percentage"] = choices.choice([0, 40, 50])

    if choices.chance(20):
        play["pre_tasks"] = structure.tasks(scope, 1)
    if choices.chance(45):
        play["roles"] = [structure.role_entry(scope) for _ in range(choices.choice([1, 1, 2]))]
        size -= 2 * len(play["roles"])
    play["tasks"] = structure.tasks(scope, max(size - 1, 1))
    if choices.chance(25):
        play["post_tasks"] = structure.tasks(scope, 1)
    play["handlers"] = [structure.handler(scope, "reload", ("restart",)), structure.handler(scope, "restart", ())]
    if choices.chance(30):
        play["handlers"].reverse()
    return play


def options(choices: Choices, project: Project) -> list[str]:
    words = []
    if choices.chance(18):
        words.append("--tags=" + ",".join(choices.sample([*TAGS, "untagged", "tagged", "never"], choices.choice([2, 2, 3]))))
    if choices.chance(22):
        words.append("--skip-tags=" + choices.choice([*TAGS, *TAGS, "always"]))
    if choices.chance(15):
        words.append("--limit=" + choices.choice(["web", "h2,h3", "all:!h2", "h2"]))
    if choices.chance(8):
        project.files["extra.yml"] = choices.variables("extra")
        words.append("--extra-vars=@extra.yml")
    return words
