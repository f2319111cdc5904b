//! After a failure: a second try, an API that is down, and a read that fails.

use jiff::Timestamp;
use serde_json::{Value as Json, json};

use crate::cluster::{App, BREAK_APP, Call, Cluster, Kind, Mode};
use crate::support::versions::{minor, new, number, old};

const RECORD: &str = "kube-system/kup-play-damage";

#[test]
fn app_that_an_upgrade_has_broken_fails_later_runs_until_it_is_dealt_with() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1"]);
    cluster.deploy(App::new("app").with_service());
    let hook = format!("{BREAK_APP}  when: inventory_hostname == 'w1'\n");
    let failed = hosts.user(&cluster).hook("after_node", &hook).upgrade().code(2).run();
    failed.assert_message("healthy before");
    failed.assert_message("Not complete: all planned nodes run");
    assert!(cluster.get(Kind::CONFIG_MAP, RECORD).is_null());

    let colleague = hosts.user(&cluster);
    let verify = colleague.arg("verify");
    // All nodes have the new version, but the upgrade is not complete.
    let repeated = colleague.args("upgrade --yes --to minor -e precheck_settle=0").code(2).run();
    repeated.assert_message(&format!("'minor' means {}", number(new())));
    repeated.assert_message("still-broken");
    for command in ["backup", "renew-certificates --yes -e renew_kubelets=false", "rollback --yes"]
    {
        colleague.args(command).run();
    }
    assert_eq!(hosts.kubelets(), [old(); 2]);
    let refusal = verify.code(2).run();
    refusal.assert_message("broke during an earlier run");

    let text = refusal.unwrapped();
    let acceptance =
        text.split(' ').find(|word| word.starts_with("health_ignore=")).expect("a hint");
    verify.arg("-e").arg(acceptance).run();
    verify.run();

    // As release 0.4.0 has recorded the objects.
    let objects = acceptance.trim_start_matches("health_ignore=").split(',').map(|object| {
        let had_workload = object.contains("/services/");
        (object.to_owned(), json!({"at": Timestamp::now(), "had_workload": had_workload}))
    });
    let record = json!({"apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"namespace": "kube-system", "name": "kup-play-damage"},
        "data": {"objects": Json::Object(objects.collect()).to_string()}});
    let remedies: [&dyn Fn(); 2] =
        [&|| cluster.patch(Kind::DEPLOYMENT, "app", json!({"spec": {"replicas": 0}})), &|| {
            cluster.delete(Kind::DEPLOYMENT, "app");
        }];
    cluster.delete(Kind::CONFIG_MAP, "kube-system/kup-play-baseline");
    for remedy in remedies {
        cluster.apply(&record);
        remedy();
        cluster.wait_for(Kind::DEPLOYMENT, "app", |app| app["status"]["replicas"].is_null());
        verify.run();
        assert!(cluster.get(Kind::CONFIG_MAP, RECORD).is_null());
    }
}

#[test]
fn each_command_says_that_the_api_is_down_while_it_waits() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1"]);
    hosts.change("cp1", |host| host.has_no_api_server = true);
    let upgrade = format!("upgrade --yes --to {}", minor(new()));

    for command in
        ["verify", "versions", "watch --once", "stop", "backup", "rollback --check", &upgrade]
    {
        let mut run = hosts.user(&cluster).without_env("K8S_AUTH_KUBECONFIG").args(command).start();
        run.wait_for_message("no API server runs on cp1");
    }
}

#[test]
fn precheck_reports_each_read_that_fails() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1", "w2"]);
    cluster.deploy(App::new("web").replicas(2).with_service().min_available(1));
    let proxy = cluster.proxy(Mode::Forward);
    let precheck = hosts.user(&cluster).through(&proxy).args("precheck --to").arg(minor(new()));
    precheck.run().assert_no_message("api-not-read");

    let mut silent = proxy.reads();
    assert!(silent.len() > 15, "{silent:?}");
    silent.retain(|path| {
        proxy.set(Mode::RejectRead(path.clone().leak()));
        !precheck.start().end().unwrapped().contains("the scripted refusal")
    });
    assert_eq!(silent, [""; 0]);
}

#[test]
fn guide_leads_past_a_failed_download_and_a_node_that_is_not_ready() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1"]);
    let user = hosts.user(&cluster).file("host_vars/w1.yml", "ready_timeout: 30");

    hosts.fail(Call::first("w1", "kube_packages"));
    user.upgrade().code(2).run().assert_message("Nothing was upgraded");

    hosts.change("w1", |host| host.has_broken_kubelet = true);
    let stopped = user.upgrade().code(2).run();
    for text in ["node w1 is not back", "kubelet: a scripted error", "kup-play resume"] {
        stopped.assert_message(text);
    }
    let (previous, target) = (number(old()), number(new()));
    stopped.assert_message(&format!("w1 is in service with {previous}"));
    stopped.assert_message(&format!("w1 runs {previous}, {target} is installed"));
    stopped.assert_message("Mixed versions: 1 of 2 nodes");

    hosts.change("w1", |host| {
        host.has_broken_kubelet = false;
        host.kubelet = host.packages["kubelet"].clone();
    });
    let resumed = user.arg("resume").run();
    resumed.assert_message(&format!("w1 from {previous} to {target}"));
    for old in ["single-control-plane", "etcd revision"] {
        stopped.assert_message(old);
        assert!(!resumed.unwrapped().contains(old), "'{old}' is repeated:\n{resumed}");
    }
    hosts.assert_version(new());
    cluster.assert_restored();
}

#[test]
fn kubelet_that_keeps_exiting_is_reported_once_while_the_wait_continues() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1"]);
    hosts.change("w1", |host| host.has_broken_kubelet = true);
    let target = number(new());
    let playbook = format!(
        "- {{hosts: w1, become: true, gather_facts: false, tasks: [node_ready: {{kubelet_version: {target}}}]}}"
    );
    let mut run = hosts.user(&cluster).file("wait.yml", &playbook).args("wait.yml -v").start();

    run.wait_for_message(
        "the kubelet of w1 keeps exiting, and the run waits for it: a scripted exit",
    );
    hosts.change("w1", |host| {
        host.has_broken_kubelet = false;
        target.clone_into(&mut host.kubelet);
    });

    let output = run.end();
    assert!(output.is_success(), "{output}");
    assert_eq!(output.unwrapped().matches("a scripted exit").count(), 1, "{output}");
    assert_eq!(output.unwrapped().matches("its kubelet keeps exiting").count(), 1, "{output}");
}
