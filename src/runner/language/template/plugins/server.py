"""Runs plugins, and packs modules. Each request and each response is a line of JSON."""

import collections
import collections.abc
import contextlib
import functools
import glob
import importlib.util
import io
import json
import os
import queue
import re
import signal
import sys
import threading

CLASSES = {"filter": "FilterModule", "test": "TestModule"}
LIBRARY = "it needs Ansible's Python library: install ansible-core on this machine"

requests = queue.SimpleQueue()


class Problem(Exception):
    """An error whose message needs no further explanation."""


def read(stream):
    """Queues the requests, and ends the process with kup-play, whatever a plugin is doing."""
    for line in stream:
        requests.put(json.loads(line))
    os._exit(0)


def write(message):
    output.write(json.dumps(message, allow_nan=False).encode() + b"\n")
    output.flush()


def ask(question):
    """Returns kup-play's answer. The variable may need another plugin first."""
    write(question)
    while True:
        message = requests.get()
        if "answer" in message:
            return message["answer"]
        respond(message)


def forward_warnings():
    """Sends the warnings of Ansible's library to kup-play, if a plugin has imported it."""
    display = sys.modules.get("ansible.utils.display")
    if display:
        display.Display.warning = lambda _, msg, *rest, **options: write({"warning": str(msg)})


def unsafe(value):
    """Keeps Ansible from rendering a value again: it may come from a host. From 2.19 on, that needs no mark."""
    marks = sys.modules.get("ansible.utils.unsafe_proxy")
    if not marks:
        return value
    from ansible.release import __version__

    release = tuple(int(part) for part in __version__.split(".")[:2])
    return marks.wrap_var(value) if release < (2, 19) else value


def arguments_of(request):
    """Returns the arguments and options of a filter, test or lookup.

    Only those that look like a template are marked, because libraries such as PyYAML refuse marked strings.
    """

    def marked(value):
        return unsafe(value) if re.search(r"\{[{%#]|#jinja2:", json.dumps(value)) else value

    options = {name: marked(value) for name, value in request["options"].items()}
    return [marked(value) for value in request["arguments"]], options


class Variables(collections.abc.Mapping):
    """The variables of the host, rendered when they are used."""

    def __init__(self):
        self.known = {}
        self.listed = ()

    def __getitem__(self, name):
        if name not in self.known:
            self.known[name] = unsafe(ask({"variable": name}))
        if self.known[name]:
            return self.known[name][0]
        if name not in self.listed:
            raise KeyError(name)
        # A copy of all variables must not fail because one of them cannot be rendered.
        import jinja2

        return jinja2.StrictUndefined(name=name)

    def __iter__(self):
        self.listed = ask({"variables": None})
        return iter(self.listed)

    def __len__(self):
        return sum(1 for _ in self)


def plain(value):
    """Converts a result to what JSON has."""
    if value is None or isinstance(value, (bool, int, float, str)):
        return value
    if isinstance(value, collections.abc.Mapping):
        return {key if isinstance(key, (int, float)) else str(key): plain(item) for key, item in value.items()}
    if isinstance(value, collections.abc.Iterable) and not isinstance(value, (bytes, bytearray)):
        return [plain(item) for item in value]
    raise Problem(f"returned {type(value).__name__}, which is not JSON")


@functools.lru_cache(maxsize=None)
def plugins(kind, path):
    """Returns the filters or tests in a file."""
    write({"file": path})
    # Files of several roles can have the same name.
    name = f"ansible.plugins.{kind}.{abs(hash(path))}_{os.path.basename(path)[:-3]}"
    spec = importlib.util.spec_from_file_location(name, path)
    module = importlib.util.module_from_spec(spec)
    sys.modules[name] = module
    spec.loader.exec_module(module)
    forward_warnings()
    found = getattr(module, CLASSES[kind], None)
    return getattr(found(), kind + "s")() if found else {}


def loaded(kind, directories, broken):
    """Yields each file with its filters or tests, and adds the errors of the others to `broken`."""
    for directory in directories:
        for path in sorted(glob.glob(os.path.join(glob.escape(directory), "*.py"))):
            try:
                yield path, dict(plugins(kind, path))
            except Exception as error:
                broken.append(f"{path}: {explained(error)}")


def names(request):
    return [name for _, found in loaded(request["of"], request["directories"], []) for name in found]


def find(kind, name, directories):
    """Returns a filter or test with its file."""
    broken = []
    for path, found in loaded(kind, directories, broken):
        if found.get(name):
            return found[name], path
    if name.count(".") > 1:
        return find_in_collection(kind, name)
    if broken:
        raise Problem(f"not found, and these files cannot be loaded: {'; '.join(broken)}")
    raise Problem(f"not found in {', '.join(directories)}")


@functools.lru_cache(maxsize=None)
def prepare_ansible():
    """Makes collections importable."""
    from ansible.plugins.loader import init_plugin_loader
    from ansible.utils.collection_loader import AnsibleCollectionConfig

    forward_warnings()
    init_plugin_loader()
    AnsibleCollectionConfig.playbook_paths = list(dict.fromkeys(playbook_directories))


def find_in_collection(kind, name):
    prepare_ansible()
    from ansible.plugins import loader

    found = getattr(loader, kind + "_loader").get(name)
    if not found:
        raise Problem("not found in the installed collections")
    return found.j2_function, found._original_path


def with_jinja(function):
    """Adds the first argument of functions that take an environment or a context of Jinja."""
    wanted = getattr(getattr(function, "jinja_pass_arg", None), "name", None)
    if not wanted:
        return function
    import jinja2
    import jinja2.nodes
    import jinja2.runtime

    environment = jinja2.Environment()
    context = {
        "environment": lambda: environment,
        "eval_context": lambda: jinja2.nodes.EvalContext(environment),
        "context": lambda: jinja2.runtime.Context(environment, Variables(), None, {}),
    }
    return functools.partial(function, context[wanted]())


def call(request):
    """Calls a filter or test."""
    function, path = find(request["kind"], request["name"], request["directories"])
    write({"file": path})
    arguments, options = arguments_of(request)
    return with_jinja(function)(*arguments, **options)


def lookup(request):
    prepare_ansible()
    from ansible.parsing.dataloader import DataLoader
    from ansible.plugins.loader import lookup_loader
    from ansible.template import Templar

    for directory in request["directories"]:
        lookup_loader.add_directory(directory)
    loader = DataLoader()
    loader.set_basedir(request["base"])
    variables = collections.ChainMap({}, Variables())
    templar = Templar(loader=loader, variables=variables)
    plugin = lookup_loader.get(request["name"], loader=loader, templar=templar)
    if not plugin:
        raise Problem("not found")
    write({"file": plugin._original_path})
    # The client of Kubernetes would send the credentials of the previous lookup to this one's server.
    if client := sys.modules.get("kubernetes.client"):
        client.Configuration.set_default(None)
    terms, options = arguments_of(request)
    return list(plugin.run(terms, variables=variables, **options))


def module(request):
    """Packs a module. Without a path, searches it in the installed collections first."""
    if not importlib.util.find_spec("ansible"):
        return None
    path = request["path"]
    if not path:
        prepare_ansible()
        from ansible.plugins.loader import module_loader

        path = module_loader.find_plugin(request["name"])
        if not path:
            raise Problem("not found in the installed collections")
    return {"path": path, "archive": pack(path, request["directories"])}


def explained(error):
    """Returns the message of an exception, with its type unless it was raised for the user."""
    if isinstance(error, ImportError) and (error.name or "").split(".")[0] in ("ansible", "ansible_collections"):
        try:
            import ansible
        except ImportError:
            return LIBRARY
    if isinstance(error, Problem) or any("AnsibleError" == kind.__name__ for kind in type(error).__mro__):
        return str(error)
    return f"{type(error).__name__}: {error}"


def respond(request):
    kinds = {"lookup": lookup, "module": module, "names": names, "action": action, "find_action": find_action}
    run = kinds.get(request["kind"], call)
    printed = io.TextIOWrapper(io.BytesIO(), encoding="utf-8", write_through=True)
    try:
        with contextlib.redirect_stdout(printed):
            result = plain(run(request))
        text = printed.buffer.getvalue().decode()
        if text:
            raise Problem(f"printed to stdout, where plugins must not write: {text[:200]!r}")
        json.dumps(result, allow_nan=False)
        response = {"result": result}
    except (Exception, SystemExit) as error:
        response = {"error": explained(error)}
    write(response)


# Whatever a plugin prints must not become a response.
output = os.fdopen(os.dup(1), "wb")
os.dup2(2, 1)
os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
signal.signal(signal.SIGINT, signal.SIG_DFL)
sys.dont_write_bytecode = True
playbook_directories = json.loads(source.readline())
# `source` is the stream from which this program was read.
threading.Thread(target=read, args=(source,), daemon=True).start()
while True:
    respond(requests.get())
