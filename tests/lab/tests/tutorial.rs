//! The commands of the guide to a first upgrade, and the output that it quotes.

use std::fs;

use crate::harness::{Lab, assert_has};
use crate::support::run::Output;
use crate::support::test::Test;
use crate::support::versions::new;

const GUIDE: &str = include_str!("../../../docs/guides/first-upgrade.md");

#[test]
fn commands_upgrade_a_cluster_and_print_what_the_guide_shows() {
    let lab = Lab::new(1, 2);
    lab.start_app();
    lab.kubectl(&["scale", "deployment/app", "--replicas=2"]);
    // Until the third pod is gone, the budget seems to cover more than the Deployment.
    lab.kubectl(&["wait", "pdb/app", "--for=jsonpath={.status.expectedPods}=2"]);
    let user = newcomer(&lab);

    for (command, quoted) in examples() {
        if command.starts_with("kubectl ") {
            lab.ssh("cp1", &format!("KUBECONFIG=/etc/kubernetes/admin.conf {command}"));
            continue;
        }

        let asks = quoted.iter().any(|line| line.contains("Type yes"));
        let answers: &[_] = if asks { &[("Type yes", "yes\n")] } else { &[] };
        let arguments = command.strip_prefix("kup-play ").expect("a command of kup-play");
        let output = user.args(arguments).run_on_terminal(answers);
        let output = Output { stdout: console::strip_ansi_codes(&output.stdout).into(), ..output };
        println!("$ {command}\n{output}");

        let has_errors = quoted.iter().any(|line| line.starts_with("ERROR "));
        assert_eq!(output.code, Some(if has_errors { 2 } else { 0 }), "{command}");
        for line in quoted {
            assert_has(&output, &[&constant_part(line)]);
        }
    }
    lab.assert_version(new());
}

/// Returns a user with a kubeconfig and an ssh key, but without an inventory.
fn newcomer(lab: &Lab) -> Test {
    let user = Lab::user();
    let user = user.current_dir(user.directory());
    let kubeconfig = fs::read(lab.path("kubeconfig")).expect("cannot read the kubeconfig");
    let connection = &lab.inventory_for(&user, "keys")["all"]["vars"];
    user.file("../home/.kube/config", kubeconfig).file("group_vars/all.yml", connection.to_string())
}

/// Returns each command of the guide, with the lines of its output.
fn examples() -> impl Iterator<Item = (&'static str, Vec<&'static str>)> {
    let blocks = GUIDE.split("```").filter_map(|block| block.strip_prefix("console"));
    blocks.flat_map(|block| block.split("\n$ ").skip(1)).map(|example| {
        let mut lines = example.lines();
        (lines.next().expect("a command"), lines.collect())
    })
}

/// Returns the first words of a line, without its time. They end before a figure, a path, an answer or an omission.
fn constant_part(line: &str) -> String {
    let varies = |word: &&str| {
        word.contains(['/', '…']) || word.contains(char::is_numeric) || *word == "yes"
    };
    let words = line.split_whitespace().skip_while(varies).take_while(|word| !varies(word));
    words.collect::<Vec<_>>().join(" ")
}
