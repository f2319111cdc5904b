//! Filters, tests, lookups and modules that are written in Python, next to a playbook and in a role.

use crate::support::test::Test;

/// Creates a play with these tasks, and a file of filters with these functions.
fn play(tasks: &str, filters: &str) -> Test {
    let test = Test::new();
    let test = match filters {
        "" => test,
        _ => test.file(
            "filter_plugins/own.py",
            format!(
                "import os, time\n{filters}\nclass FilterModule:\n    def filters(self):\n        \
                 return {{'own': own}}\n"
            ),
        ),
    };
    let play = format!("- hosts: localhost\n  gather_facts: false\n  tasks:\n{tasks}");
    test.file("site.yml", play).args("site.yml -c local")
}

const USE: &str = "    - debug: msg=\"{{ 'w1' | own }}\"\n";

/// Ansible's library as far as the module of the tests needs it.
fn with_library(test: &Test) -> Test {
    let basic = "import json, sys
_ANSIBLE_ARGS = None
PASS_VARS = {}
class AnsibleModule:
    def __init__(self):
        self.params = json.loads(_ANSIBLE_ARGS)['ANSIBLE_MODULE_ARGS']
    def exit_json(self, **result):
        print(json.dumps(result))
        sys.exit(0)
";
    test.file("python/ansible/__init__.py", "")
        .file("python/ansible/release.py", "__version__ = '2.18.1'\n")
        .file("python/ansible/module_utils/__init__.py", "")
        .file("python/ansible/module_utils/basic.py", basic)
        .env("PYTHONPATH", test.path("python"))
}

const MODULE: &str = "from ansible.module_utils.basic import AnsibleModule
from ansible.module_utils import greeting
module = AnsibleModule()
module.exit_json(changed=False, check_mode=False, greeting=greeting.of(module.params['name']))
";
const GREETING: &str = "def of(name):\n    return 'hello ' + name\n";

#[test]
fn filters_and_tests_run_next_to_playbook_and_in_role() {
    let tasks = "    - import_role: name=web
    - assert:
        that:
          - \"'w1' | own(end='!') == 'w1!'\"
          - \"['a', 'b'] | map('own', end='.') | join == 'a.b.'\"
          - \"{'a': [1, none]} | own_values == [[1, none]]\"
          - \"[1, 5, 9] | select('larger', 4) | list == [5, 9]\"
          - \"3 is not larger(4)\"
";
    play(tasks, "def own(text, end='?'):\n    return text + end\n")
        .file(
            "roles/web/filter_plugins/values.py",
            "class FilterModule(object):\n    def filters(self):\n        return {'own_values': lambda value: value.values()}\n",
        )
        .file(
            "test_plugins/sizes.py",
            "class TestModule:\n    def tests(self):\n        return {'larger': lambda a, b: a > b}\n",
        )
        .file("roles/web/tasks/main.yml", "- debug: {msg: \"{{ {'a': 1} | own_values }}\"}\n")
        .stdout_contains("failed=0")
        .stderr_contains("runs in Python")
        .run();
}

#[test]
fn plugin_error_names_plugin_and_file() {
    for (body, reason) in [
        ("raise ValueError('too short')", "ValueError: too short"),
        ("print('w1')", "printed to stdout"),
        ("return object()", "returned object, which is not JSON"),
        ("return float('nan')", "not JSON"),
        ("time.sleep(60)", "has not finished after 9 seconds"),
        ("os._exit(3)", "Python has ended"),
        ("os.write(1, b'{\"result\": 1}\\n')\n    raise ValueError('x')", "ValueError: x"),
    ] {
        let test = play(USE, &format!("def own(text):\n    {body}\n"));
        let output = test.env("KUP_PLAY_PYTHON_PLUGINS_TIMEOUT", "9").code(2).run();
        let file = test.path("filter_plugins/own.py").display().to_string();
        assert!(output.contains(&format!("the filter 'own' ({file}): ")), "{output}");
        assert!(output.contains(reason), "{reason}: {output}");
    }
}

#[test]
fn python_continues_after_plugin_has_ended_it() {
    let tasks =
        "    - debug: msg=\"{{ 'end' | own }}\"\n      ignore_errors: true\n".to_owned() + USE;
    let filter = "def own(text):\n    if text == 'end':\n        os._exit(1)\n    return text\n";
    play(&tasks, filter).stdout_contains("\"msg\": \"w1\"").run();
}

#[test]
fn error_of_plugin_is_censored_with_no_log() {
    let tasks = "    - debug: msg=\"{{ 'pass' ~ 'word1' | own }}\"\n      no_log: true\n";
    let output = play(tasks, "def own(text):\n    raise ValueError(text)\n").code(2).run();
    assert!(!output.contains("word1"), "{output}");
}

#[test]
fn python_is_not_used_when_turned_off() {
    let filter = "def own(text):\n    return text\n";
    let message = "the filter 'own' is a plugin in Python, which --python-plugins=never turns off";
    play(USE, filter).args("--python-plugins=never").code(2).stdout_contains(message).run();
    play(USE, filter).env("KUP_PLAY_PYTHON_PLUGINS", "never").code(2).run();
}

#[test]
fn listing_does_not_start_python() {
    let test = play(USE, "open('started', 'w')\ndef own(text):\n    return text\n");
    test.args("--list-tasks").run();
    test.args("--syntax-check").run();
    assert!(!test.path("started").exists());
    test.run();
    assert!(test.path("started").exists());
}

#[test]
fn python_ends_when_kup_play_is_killed() {
    let filter =
        "def own(text):\n    open('pid', 'w').write(str(os.getpid()))\n    time.sleep(60)\n";
    let test = play(USE, filter);
    let mut run = test.start();
    run.wait_until("the filter runs", || !test.read("pid").is_empty());
    let process = std::path::PathBuf::from(format!("/proc/{}/fd", test.read("pid")));
    run.signal("KILL");
    run.end();
    let is_running = || process.read_dir().is_ok_and(|mut files| files.next().is_some());
    while is_running() {
        std::thread::sleep(std::time::Duration::from_millis(20));
    }
}

#[test]
fn module_is_sent_with_library_and_own_module_utils() {
    let tasks = "    - hello: {name: w1}
      register: result
    - assert: {that: result.greeting == 'hello w1'}
";
    with_library(&play(tasks, ""))
        .file("library/hello.py", MODULE)
        .file("module_utils/greeting.py", GREETING)
        .stdout_contains("failed=0")
        .run();
}

#[test]
fn module_without_library_says_what_to_install() {
    play("    - hello: {name: w1}\n", "")
        .file("library/hello.py", MODULE)
        .args("--python-plugins=never -e ansible_python_interpreter=/usr/bin/python3")
        .code(2)
        .stdout_contains("install ansible-core on the machine that runs kup-play")
        .run();
}

#[test]
fn built_in_module_takes_precedence_over_one_that_needs_library() {
    play("    - ping:\n", "")
        .file("library/ping.py", "from ansible.module_utils.basic import AnsibleModule\n")
        .stdout_contains("failed=0")
        .stderr_contains("the built-in module ping is used instead of")
        .run();
}

#[test]
fn warning_of_plugin_is_shown() {
    let filter = "from ansible.utils.display import Display\ndef own(host):\n    Display().warning('own is old')\n    return host";
    play(USE, filter).with_ansible().stderr_contains("[WARNING]: own is old").run();
}

#[test]
fn module_is_unpacked_once_and_removed_with_the_agent() {
    let module = "from ansible.module_utils import basic\nbasic.AnsibleModule().exit_json(file=basic.__file__)\n";
    let tasks = "    - {place: {}, register: first}
    - {place: {}, register: second, failed_when: second.file != first.file or first.file is not file}
    - copy: {content: '{{ first.file }}', dest: ./place}\n";
    let test = with_library(&play(tasks, "")).file("library/place.py", module);
    test.run();
    assert!(!std::path::Path::new(&test.read("place")).exists());
}

#[test]
fn own_module_overrides_built_in_one_if_python_is_first() {
    with_library(&play("    - ping: {name: w1}\n", ""))
        .file("library/ping.py", MODULE)
        .file("module_utils/greeting.py", GREETING)
        .args("--python-plugins=first -v")
        .stdout_contains("hello w1")
        .run();
}

#[test]
fn own_filter_overrides_built_in_one_if_python_is_first() {
    let tasks = "    - debug:
        msg: \"ä {{ 'a' | quote | upper }} {{ 'b' | ansible.builtin.quote }} {{ ['c'] | map('quote') | first }} {{ lookup('template', 'd.j2') }}\"\n";
    let filter =
        "class FilterModule:\n    def filters(self):\n        return {'quote': '<{}>'.format}\n";
    let test = Test::new()
        .file("site.yml", format!("- hosts: localhost\n  gather_facts: false\n  tasks:\n{tasks}"))
        .file("filter_plugins/own.py", filter)
        .file("d.j2", "{{ 'd' | quote }}");
    test.args("site.yml").stdout_contains("A b c d").run();
    let printed = test.env("KUP_PLAY_PYTHON_PLUGINS", "first").compare_with_ansible("site.yml");
    assert!(printed.contains("<A> b <c> <d>"), "{printed}");
}

/// Creates a play with these tasks, and a lookup that returns this expression.
fn play_with_lookup(tasks: &str, expression: &str) -> Test {
    let lookup = format!(
        "import yaml
from ansible.plugins.lookup import LookupBase
class LookupModule(LookupBase):
    def run(self, terms, variables, **options):
        return {expression}
"
    );
    play(tasks, "").file("lookup_plugins/own.py", lookup)
}

#[test]
fn output_of_host_is_not_rendered_by_lookup() {
    let tasks = "    - command: printf '%s{ 1 + 1 }%s' { }
      register: printed
    - debug: msg=\"{{ lookup('own', printed.stdout, more=printed.stdout) }}\"\n";
    let rendered = "self._templar.template([*terms, options['more'], '{{ printed.stdout }}'])";
    let printed = play_with_lookup(tasks, rendered).compare_with_ansible("");
    assert!(printed.contains("{{ 1 + 1 }},{{ 1 + 1 }},{{ 1 + 1 }}"), "{printed}");
}

#[test]
fn output_of_host_is_not_rendered_by_filter() {
    let tasks = "    - command: printf '%s{ 1 + 1 }%s' { }
      register: printed
    - debug: msg=\"{{ printed.stdout | own(more=printed.stdout) }}\"\n";
    let filter = "from ansible.parsing.dataloader import DataLoader
from ansible.template import Templar
def own(text, more):
    return ','.join(Templar(loader=DataLoader()).template([text, more]))\n";
    let printed = play(tasks, filter).compare_with_ansible("");
    assert!(printed.contains("{{ 1 + 1 }},{{ 1 + 1 }}"), "{printed}");
}

#[test]
fn lookup_passes_its_terms_to_other_libraries() {
    let tasks = "    - debug: msg=\"{{ lookup('own', 'w1') }}\"\n";
    let printed = play_with_lookup(tasks, "[yaml.safe_dump(list(terms))]").compare_with_ansible("");
    assert!(printed.contains("- w1"), "{printed}");
}

#[test]
fn template_in_quoted_term_of_lookup_is_rendered() {
    let tasks = "    - debug: msg=\"{{ lookup('own', '{{ 2 + 3 }}th') }}\"\n";
    let printed = play_with_lookup(tasks, "self._templar.template(terms)").compare_with_ansible("");
    assert!(printed.contains("\"5th\""), "{printed}");
}
