//! Tasks with `async` and `poll`.

use crate::support::test::Test;

fn run(task: &str) -> String {
    let play = format!("- hosts: all\n  gather_facts: false\n  tasks:\n    - {task}\n");
    Test::new().playbook(&play).args("-i n1, -c local").run().to_string()
}

#[test]
fn task_ends_with_its_job_before_the_first_poll() {
    let output = run("{command: sleep 0.1, async: 7200, poll: 3600}");
    assert!(output.contains("ASYNC OK") && !output.contains("ASYNC POLL"), "{output}");
}

#[test]
fn job_may_take_longer_than_the_timeout_of_its_task() {
    let output = run("{command: sleep 4, async: 600, poll: 5, timeout: 3}");
    assert!(output.contains("ASYNC OK"), "{output}");
}

#[test]
fn result_arrives_when_the_job_has_ended_the_connection() {
    // The parent of the shell is the job, and its parent is the agent.
    let script = "sleep 1; agent=$(cut -d' ' -f4 /proc/$PPID/stat); \
                  grep -qa agent /proc/$agent/cmdline && kill -9 $agent && sleep 0.5";
    let output = run(&format!("{{shell: \"{script}\", async: 600, poll: 2}}"));
    assert!(output.contains("ASYNC OK"), "{output}");
}
