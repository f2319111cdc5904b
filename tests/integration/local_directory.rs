//! The working directory of tasks that run on this machine.

use crate::support::test::Test;

const PLAY: &str = "- hosts: all\n  gather_facts: false\n  tasks:\n";
const HOSTS: &str = "-i w1, -c local";

#[test]
fn local_tasks_run_in_the_directory_of_their_play() {
    let tasks = "
    - {command: touch plain}
    - {command: touch delegated, delegate_to: localhost}
    - {command: touch background, async: 60, poll: 1}
    - {command: touch escalated, become: true, become_exe: '{{ playbook_dir }}/sudo'}
    - {raw: touch raw}
    - {script: touch.sh}
    - {own: }
    - {file: {path: scratch, state: absent}}
    - {setup: {gather_subset: '!all,!min,env'}}
    - {assert: {that: ansible_env.PWD == playbook_dir}}
";
    let module = "from ansible.module_utils.basic import AnsibleModule\n\
                  open('python', 'w').close()\nAnsibleModule({}).exit_json()\n";
    for name in ["kup-play", "ansible-playbook"] {
        let test = Test::new()
            .file(
                "site.yml",
                format!("- import_playbook: plays/first.yml\n{PLAY}    - command: touch second\n"),
            )
            .file("plays/first.yml", [PLAY, tasks].concat())
            .file("plays/library/own.py", module)
            .executable("plays/touch.sh", "#!/bin/sh\ntouch script\n")
            .executable(
                "plays/sudo",
                "#!/bin/sh\nwhile [ \"$1\" != /bin/sh ]; do shift; done\nexec \"$@\"\n",
            )
            .file("scratch/file", "")
            .file("plays/scratch/file", "")
            // The compressed agent is shared with other tests.
            .env("XDG_CACHE_HOME", concat!(env!("CARGO_TARGET_TMPDIR"), "/agents"))
            .env("ANSIBLE_BECOME_ALLOW_SAME_USER", "1");
        test.with_ansible().named(name).args("site.yml").args(HOSTS).run();
        for file in ["plain", "delegated", "background", "escalated", "raw", "script", "python"] {
            assert!(test.path("plays").join(file).exists(), "{name}: {file}");
        }
        assert!(test.path("second").exists() && test.path("scratch").exists());
        assert!(!test.path("plays/scratch").exists());
    }
}

#[test]
fn ad_hoc_task_runs_in_the_playbook_directory() {
    let test = Test::new().file("plays/file", "").args("run localhost -a 'touch new'");
    test.args("--playbook-dir plays").run();
    assert!(test.path("plays/new").exists() && !test.path("new").exists());
    test.run();
    assert!(test.path("new").exists());
}

#[test]
fn relative_kubeconfig_of_a_local_task_starts_at_its_play() {
    let task = "    - k8s_info: {kind: Node, kubeconfig: admin.conf}\n";
    let test = Test::new().file("plays/site.yml", [PLAY, task].concat());
    test.args("plays/site.yml").args(HOSTS).code(2).stdout_contains("plays/admin.conf").run();
}

#[test]
fn copy_of_the_built_in_playbooks_keeps_the_current_directory() {
    let copy = format!("# kup-play: verify.yml\n{PLAY}    - include_tasks: hook.yml\n");
    let own = format!("- import_playbook: verify.yml\n{PLAY}    - command: touch own\n");
    let test = Test::new()
        .file("copy/verify.yml", copy)
        .file("copy/meta/format.yml", "format: 2\n")
        .file("copy/hook.yml", "- {command: touch hook, delegate_to: localhost}\n")
        .file("copy/site.yml", own);
    test.args("copy/site.yml").args(HOSTS).run();
    assert!(test.path("hook").exists() && test.path("copy/own").exists());
}
