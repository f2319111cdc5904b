"""Packs a module with the parts of Ansible's library that it imports: a zip that Python runs."""

import ast
import base64
import hashlib
import io
import os
import zipfile

# Runs the module as a script, with the file of arguments that is named on the command line.
MAIN = """\
import io
import json
import os
import runpy
import sys

with io.open(sys.argv[1], encoding="utf-8") as file:
    given = json.load(file)["ANSIBLE_MODULE_ARGS"]

# Python keeps compiled code only next to real files. The parent of the task's directory is private, and is removed when
# the agent ends.
own = os.path.join(given["_ansible_tmpdir"], "unpacked")
unpacked = os.path.join(os.path.dirname(given["_ansible_tmpdir"]), "python.%(digest)s")
try:
    if not os.path.isdir(unpacked):
        import zipfile

        with zipfile.ZipFile(sys.path[0]) as archive:
            archive.extractall(own)
        os.rename(own, unpacked)
    sys.path[0] = unpacked
except EnvironmentError:
    # Another task was faster, or the disk is full: the archive itself is imported.
    pass

from ansible.module_utils import basic

# Each version of the library refuses the options of others.
known = ["_ansible_" + name for name in basic.PASS_VARS]
given = dict((key, given[key]) for key in given if key in known or not key.startswith("_ansible_"))
basic._ANSIBLE_ARGS = json.dumps({"ANSIBLE_MODULE_ARGS": given}).encode("utf-8")
basic._ANSIBLE_PROFILE = "legacy"
names = {"_module_fqn": "%(name)s", "_modlib_path": sys.path[0]}
runpy.run_module("%(name)s", init_globals=names, run_name="__main__", alter_sys=True)
"""
# Replaces the file of the package `ansible`, which imports more than modules need.
PACKAGE = '__version__ = "%s"\n__author__ = "Ansible, Inc."\n'
INTERNAL = "ansible.module_utils._internal"


class Archive:
    """The files of a packed module, by their dotted names."""

    def __init__(self, library, own, version):
        self.library = library
        self.own = own
        self.version = version
        self.files = {}

    def path(self, name):
        """Returns the path of a Python module without its extension, and the places to search it."""
        parts = name.split(".")
        if parts[:2] == ["ansible", "module_utils"]:
            return parts[2:], [*self.own, self.library]
        if parts[0] == "ansible_collections" and len(parts) > 2:
            return parts[3:], collection_directories(*parts[1:3])
        return parts, []

    def find(self, name):
        """Returns the file of a Python module, and whether it is a package."""
        below, places = self.path(name)
        for place in places:
            base = os.path.join(place, *below)
            if os.path.isfile(os.path.join(base, "__init__.py")):
                return os.path.join(base, "__init__.py"), True
            if below and os.path.isfile(base + ".py"):
                return base + ".py", False
        return None, any(os.path.isdir(os.path.join(place, *below)) for place in places)

    def add(self, name):
        """Adds a Python module with its packages and imports. Ignores names that are not files, such
        as functions, and modules that are not installed: an import may be optional."""
        if name in self.files or not name.startswith(("ansible.module_utils", "ansible_collections.")):
            return
        file, is_package = self.find(name)
        if file is None and not is_package:
            return
        source = b""
        if file:
            with open(file, "rb") as opened:
                source = opened.read()
        self.put(name, source, is_package)

    def put(self, name, source, is_package=False):
        parts = name.split(".")
        self.files[name] = (source, is_package)
        for end in range(1, len(parts)):
            package = ".".join(parts[:end])
            self.add(package)
            self.files.setdefault(package, (b"", True))
        for imported in imports(source, parts if is_package else parts[:-1]):
            self.add(imported)

    def zip(self, name):
        self.files["ansible"] = ((PACKAGE % self.version).encode(), True)
        digest = hashlib.sha256(repr(sorted(self.files.items())).encode()).hexdigest()
        packed = io.BytesIO()
        with zipfile.ZipFile(packed, "w", zipfile.ZIP_DEFLATED) as archive:
            archive.writestr(entry("__main__.py"), MAIN % {"name": name, "digest": digest})
            for module, (source, is_package) in sorted(self.files.items()):
                path = module.replace(".", "/") + ("/__init__.py" if is_package else ".py")
                archive.writestr(entry(path), source)
        return packed.getvalue()


def entry(path):
    """Returns an entry without the current time, so that equal modules have equal archives."""
    info = zipfile.ZipInfo(path)
    info.compress_type = zipfile.ZIP_DEFLATED
    return info


def statements(parent):
    """Yields all nested statements. ast.walk would also visit expressions, which is several times slower."""
    for field in ("body", "handlers", "orelse", "finalbody", "cases"):
        for node in getattr(parent, field, ()):
            yield node
            yield from statements(node)


def imports(source, package):
    """Yields the dotted names in the import statements. The last part may be a function."""
    for node in statements(ast.parse(source)):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            parts = package[: len(package) - node.level + 1] if node.level else []
            base = ".".join([*parts, *([node.module] if node.module else [])])
            yield base
            yield from (f"{base}.{alias.name}" for alias in node.names)


def collection_directories(namespace, collection):
    prepare_ansible()
    import ansible_collections

    below = (namespace, collection)
    return [os.path.join(root, *below) for root in ansible_collections.__path__]


def full_name(path):
    """Returns the dotted name under which the packed module runs."""
    parts = os.path.splitext(os.path.abspath(path))[0].split(os.sep)
    if "ansible_collections" in parts:
        return ".".join(parts[len(parts) - parts[::-1].index("ansible_collections") - 1 :])
    return "ansible.modules." + parts[-1].replace("-", "_").lstrip("_")


def pack(path, own):
    """Returns the archive in base64."""
    import ansible.module_utils
    import ansible.release

    archive = Archive(os.path.dirname(ansible.module_utils.__file__), own, ansible.release.__version__)
    archive.add("ansible.module_utils.basic")
    # The library imports some of these by computed names.
    internal = os.path.join(archive.library, "_internal")
    for directory, _, files in os.walk(internal):
        below = os.path.relpath(directory, internal).replace(os.sep, ".").strip(".")
        for file in files:
            if file.endswith(".py"):
                archive.add(".".join(filter(None, [INTERNAL, below, file[:-3].replace("__init__", "")])))
    name = full_name(path)
    with open(path, "rb") as file:
        archive.put(name, file.read())
    return base64.b64encode(archive.zip(name)).decode()
