//! Action plugins in Python, next to a playbook and in a collection.

use crate::support::test::Test;

const MODULE: &str = "from ansible.module_utils.basic import AnsibleModule
module = AnsibleModule({'name': {}}, supports_check_mode=True)
module.exit_json(text='hello %s %s' % (module.params['name'], module.check_mode))
";

/// Returns a plugin whose method `run` has these lines.
fn plugin(lines: &str) -> String {
    let lines: String = lines.lines().flat_map(|line| ["        ", line, "\n"]).collect();
    format!(
        "import os, time\nfrom ansible.errors import *\nfrom ansible.plugins.action import ActionBase\n\
         class ActionModule(ActionBase):\n    def run(self, tmp=None, task_vars=None):\n        \
         super().run(tmp, task_vars)\n{lines}"
    )
}

fn play(lines: &str, tasks: &str) -> Test {
    let play = format!("- hosts: localhost\n  gather_facts: false\n  tasks:\n{tasks}");
    Test::new().file("site.yml", play).file("action_plugins/own.py", plugin(lines))
}

#[test]
fn action_runs_module_of_its_name() {
    let lines = "self._task.args['name'] += task_vars['inventory_hostname']\n\
                 text = self._execute_module(task_vars=task_vars)['text']\n\
                 self._display.display('from the plugin')\n\
                 return {'changed': True, 'ansible_facts': {'text': text}}";
    let tasks = "    - own: name=a.\n    - debug: var=text\n    \
                 - my.tools.greet: name=b.\n      check_mode: true\n    - debug: var=text\n";
    let collection = "collections/ansible_collections/my/tools/plugins";
    let printed = play(lines, tasks)
        .file("library/own.py", MODULE)
        .file(&format!("{collection}/modules/greet.py"), MODULE)
        .file(
            &format!("{collection}/action/greet.py"),
            plugin(&lines.replace("self._display", "#")),
        )
        .with_ansible()
        .args("site.yml")
        .run();
    for part in
        ["from the plugin", "hello a.localhost False", "hello b.localhost True", "changed=2"]
    {
        assert!(printed.contains(part), "{printed}");
    }
}

#[test]
fn action_uses_connection_and_built_in_actions() {
    let lines = "path = self._transfer_data(self._make_tmp_path() + 'data', 'sent')\n\
                 text = self._low_level_execute_command('cat ' + path)['stdout']\n\
                 template = self._shared_loader_obj.action_loader.get('template', self._task, self._connection, \
                 self._play_context, self._loader, self._templar, self._shared_loader_obj)\n\
                 return template.run(task_vars={**task_vars, 'text': text})";
    let tasks = "    - own: src=motd.j2 dest=./motd
      check_mode: '{{ item }}'
      loop: [true, false, false]
    - debug: msg=\"{{ lookup('file', 'motd') }}\"
    - file: path=motd state=absent\n";
    let test =
        play(lines, tasks).file("templates/motd.j2", "{{ text }} to {{ inventory_hostname }}");
    assert!(test.compare_with_ansible("site.yml").contains("sent to localhost"));
}

#[test]
fn output_of_host_is_not_rendered_by_action() {
    let lines = "texts = ['{{ printed.stdout }}', self._task.args['text']]\n\
                 raise AnsibleActionFail(' '.join(self._templar.template(texts)))";
    let tasks = "    - command: printf '%s{ 1 + 1 }%s' { }
      register: printed
    - own: {text: '{{ printed.stdout }}'}
      ignore_errors: true\n";
    let printed = play(lines, tasks).compare_with_ansible("site.yml");
    assert!(printed.contains("{{ 1 + 1 }} {{ 1 + 1 }}"), "{printed}");
}

#[test]
fn failure_of_action_names_its_cause() {
    let fails = |lines: &str| play(lines, "    - own:\n").with_ansible().args("site.yml").code(2);
    fails("1 / 0").stdout_contains("during module execution: division by zero").run();
    fails("os._exit(1)").stdout_contains("own.py): Python has ended").run();
    fails("return 1").stdout_contains("is not a dictionary").run();
    fails("return {}").args("--python-plugins=never").stdout_contains("turns off").run();
    fails("1 / 0").args("--list-tasks").code(0).run();
}

#[test]
fn action_ends_with_timeout_and_with_signal() {
    let lines = "open('begun', 'w')\ntime.sleep(600)";
    let limited = play(lines, "    - own:\n      timeout: 1\n").with_ansible().args("site.yml");
    limited.code(2).stdout_contains("expected time frame").run();
    let test = play(lines, "    - own:\n").with_ansible().args("site.yml");
    let mut run = test.start();
    run.wait_until("the action", || test.path("begun").exists());
    run.signal("INT");
    assert_eq!(run.end().code, Some(99));
}

#[test]
fn action_asks_for_a_remote_file() {
    let lines = "return {'there': self._execute_remote_stat('/etc', task_vars, True)['exists']}";
    let tasks = "    - {own: {}, register: out, failed_when: not out.there}\n";
    play(lines, tasks).with_ansible().args("site.yml").run();
}

#[test]
fn action_reads_options_of_its_connection() {
    let lines = "return {name: self._connection.get_option(name) for name in ('ssh_args', 'ssh_executable')}";
    let tasks = "    - {own: {}, register: out, vars: {ansible_connection: ssh, ansible_ssh_args: -C}}\n    \
                 - assert: {that: [out.ssh_args == '-C', out.ssh_executable == 'ssh']}\n";
    play(lines, tasks).with_ansible().args("site.yml").run();
}
