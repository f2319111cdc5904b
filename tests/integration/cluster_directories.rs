//! `--clusters`: each entry of the directory is a cluster, belongs to the clusters, or is named.

use crate::support::test::Test;

const INI: &str =
    "[kube_control_plane]\ncp1\n[kube_node]\nw1\n[all:vars]\nansible_connection=local\n";
const SCRIPT: &str = "#!/bin/sh\necho '{\"kube_control_plane\": [\"cp1\"], \"kube_node\": [\"w1\"], \"_meta\": {}}'\n";

#[test]
fn each_entry_is_a_cluster_or_is_named() {
    let test = Test::new()
        .file("all/b.toml", "[kube_control_plane.hosts.cp1]\n[kube_node.hosts.w1]\n")
        .executable("all/dynamic.sh", SCRIPT)
        .executable("all/deploy.sh", "#!/bin/sh\ntouch started\n")
        .file("all/hooks/before_node.yml", "- debug: {msg: x}\n")
        .file("all/group_vars/all.yml", "x: 1\n");
    let left_out = [
        ".c.ini",
        "README",
        "a.ini.bak",
        "a.ini.2025",
        "old~",
        "d.disabled",
        "notes.md",
        "backups/hosts",
    ];
    for name in ["a.ini", "logs.ini", "oslo/hosts", "prod.example.com", "shop.hosts"]
        .iter()
        .chain(&left_out)
    {
        test.file(&format!("all/{name}"), INI);
    }
    for command in ["precheck", "upgrade"] {
        let output = test.args(command).args("--to 1.34.2 --clusters all --list-hosts").run();
        let names: Vec<_> =
            output.stdout.lines().filter_map(|line| line.strip_prefix("cluster ")).collect();
        assert_eq!(names, ["a", "b", "dynamic", "logs", "oslo", "prod.example.com", "shop.hosts"]);
        for name in left_out.iter().chain(&["deploy.sh"]) {
            let warning = format!("all/{} is left out: ", name.trim_end_matches("/hosts"));
            assert!(output.stderr.contains(&warning), "{name}: {output}");
        }
        assert!(!output.stderr.contains("hooks") && !test.path("started").exists(), "{output}");
    }
}

#[test]
fn plan_has_the_order_of_the_waves() {
    let inventory = |settings: &str| {
        format!(
            "[kube_control_plane]\ncp ansible_host=127.0.0.1 ansible_port=1\n[all:vars]\n{settings}\n"
        )
    };
    let test = Test::new()
        .file("all/prod.ini", inventory(""))
        .file("all/staging.ini", inventory(""))
        .file("all/a.ini", inventory(""));
    let upgrade = test.args("upgrade --to 1.34.2 --clusters all").code(5);
    let order = || {
        let plan = upgrade.stderr_contains("add --yes").run().stdout;
        plan.lines()
            .skip(1)
            .map(|line| line.split_whitespace().take(2).collect::<Vec<_>>().join(" "))
            .collect::<Vec<_>>()
    };
    assert_eq!(order(), ["1 a", "2 prod", "2 staging", "Clusters are"]);

    test.file("all/prod.ini", inventory("wave=10")).file("all/staging.ini", inventory("wave=0"));
    assert_eq!(order(), ["0 staging", "10 prod", "last a", "Clusters whose"]);

    test.file("all/staging.ini", inventory("wave=first"));
    upgrade
        .arg("--yes")
        .stderr_contains("cannot plan the upgrade of all/staging.ini")
        .stderr_contains("wave")
        .run();
    assert!(!test.path("all/logs").exists());
}

#[test]
fn row_has_the_error_and_not_a_warning_before_it() {
    let test = Test::new().file("all/empty/notes.txt", "");
    test.args("precheck --to 1.34.2 --clusters all")
        .code(2)
        .stdout_contains("empty    ERROR! ")
        .run();
}
