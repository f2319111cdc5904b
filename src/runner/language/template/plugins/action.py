"""Runs action plugins with Ansible's own classes. Whatever they do on the host is a module that kup-play runs."""

import base64
import collections
import contextlib
import functools
import importlib
import importlib.util
import io
import os
import traceback

# Actions of Ansible that plugins build on, and that kup-play runs in their place.
BUILT_IN = "assemble command copy fetch package raw reboot script service shell unarchive uri".split()


def run_module(name, arguments, check=False):
    return unsafe(ask({"module": {"name": name, "arguments": plain(arguments), "check": bool(check)}}))


def must_run(name, needed, **arguments):
    """Runs a module for the connection, also in check mode. Fails if the result lacks the needed key."""
    result = run_module(name, arguments)
    if needed not in result:
        raise Problem(result.get("msg"))
    return result


def execute_module(self, module_name=None, module_args=None, *_, **__):
    name = module_name or self._task.action
    arguments = dict(self._task.args if module_args is None else module_args)
    short = name.removeprefix("ansible.builtin.").removeprefix("ansible.legacy.")
    if short == "command" and arguments.pop("_uses_shell", False):
        name = "shell"
    # Without their actions, these modules read their source on the host.
    if short in ("copy", "unarchive") and "src" in arguments:
        arguments["remote_src"] = True
        arguments.pop("_original_basename", None)
    # Ansible's helpers add this argument of the module for Windows.
    if short == "stat":
        arguments.pop("get_size", None)
    return run_module(name, arguments, self._task.check_mode)


def run_built_in(self, name, tmp=None, task_vars=None):
    return run_module(name, self._task.args, self._task.check_mode)


def connection_option(transport, option, variables):
    """Returns the value that an option of Ansible's own connection plugin has for the host."""
    from ansible import constants
    from ansible.plugins.loader import connection_loader

    connection_loader.get(transport, class_only=True)
    definition = constants.config.get_configuration_definitions("connection", transport)[option]
    names = [entry["name"] for entry in definition.get("vars", ())]
    given = {name: variables[name] for name in names if name in variables}
    return constants.config.get_config_value(option, plugin_type="connection", plugin_name=transport, variables=given)


@functools.lru_cache(maxsize=None)
def prepare_actions():
    """Directs modules to kup-play, and returns the class of a connection through it."""
    prepare_ansible()
    from ansible.plugins.action import ActionBase
    from ansible.plugins.connection import ConnectionBase

    ActionBase._execute_module = execute_module
    for name in BUILT_IN:
        built_in = importlib.import_module(f"ansible.plugins.action.{name}").ActionModule
        built_in.run = functools.partialmethod(run_built_in, name)

    class Connection(ConnectionBase):
        transport = "ssh"

        def _connect(self):
            return self

        def close(self):
            pass

        def get_option(self, option, hostvars=None):
            return connection_option(self.transport, option, hostvars or Variables())

        def exec_command(self, cmd, in_data=None, sudoable=True):
            stdin = in_data.decode() if isinstance(in_data, bytes) else in_data
            result = must_run("shell", "rc", cmd=cmd, stdin=stdin, stdin_add_newline=False, strip_empty_ends=False)
            return result["rc"], result["stdout"].encode(), result["stderr"].encode()

        def put_file(self, in_path, out_path):
            source = os.path.abspath(os.fsdecode(in_path))
            must_run("copy", "size", src=source, dest=os.fsdecode(out_path), decrypt=False)

        def fetch_file(self, in_path, out_path):
            content = must_run("slurp", "content", src=os.fsdecode(in_path))["content"]
            with open(out_path, "wb", opener=functools.partial(os.open, mode=0o600)) as file:
                file.write(base64.b64decode(content))

    return Connection


def find_action(request):
    if not importlib.util.find_spec("ansible"):
        return None
    prepare_ansible()
    from ansible.plugins.loader import action_loader

    return action_loader.find_plugin(request["name"], mod_type=".py")


def load_action(request, variables):
    connection_class = prepare_actions()
    from ansible.parsing.dataloader import DataLoader
    from ansible.playbook.play_context import PlayContext
    from ansible.playbook.task import Task
    from ansible.plugins import loader as loaders
    from ansible.template import Templar

    loader = DataLoader()
    loader.set_basedir(request["search"][-1] if request["search"] else playbook_directories[0])
    # For copies of the task too. A process runs one action at a time.
    Task.get_search_path = lambda _: list(request["search"])
    task, context = Task(), PlayContext()
    task.name, task.action, task.args = request["task"], request["name"], unsafe(request["arguments"])
    for options in (task, context):
        options.check_mode, options.diff, options.no_log = request["check"], request["diff"], request["no_log"]
    connection = connection_class(context)
    connection.transport = connection._load_name = context.connection = "local" if request["is_local"] else "ssh"
    name = request["name"]
    directory, file = os.path.split(request["path"])
    if os.path.basename(directory) == "action_plugins":
        loaders.action_loader.add_directory(directory)
        name = os.path.splitext(file)[0]
    templar = Templar(loader=loader, variables=variables)
    plugin = loaders.action_loader.get(
        name, task=task, connection=connection, play_context=context, loader=loader, templar=templar,
        shared_loader_obj=loaders,
    )
    if not plugin:
        raise Problem("it has no class ActionModule")
    return plugin


def action(request):
    from ansible.errors import AnsibleActionFail, AnsibleActionSkip, AnsibleError

    variables = collections.ChainMap({}, Variables())
    plugin = load_action(request, variables)
    printed = io.StringIO()
    try:
        with contextlib.redirect_stdout(printed), contextlib.redirect_stderr(printed):
            return plugin.run(task_vars=variables)
    except (AnsibleActionFail, AnsibleActionSkip) as end:
        status = "skipped" if isinstance(end, AnsibleActionSkip) else "failed"
        return {**getattr(end, "result", {}), status: True, "msg": end.message}
    except (AnsibleError, Problem) as error:
        return {"failed": True, "msg": str(error)}
    except Exception as error:
        message = f"Unexpected failure during module execution: {error}"
        return {"failed": True, "msg": message, "exception": traceback.format_exc()}
    finally:
        plugin.cleanup()
        if printed.getvalue():
            write({"printed": printed.getvalue().rstrip("\n")})
