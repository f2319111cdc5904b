//! Blue-green switches between two clusters of scripted hosts.

use serde_json::{Value as Json, json};

use crate::cluster::{App, Cluster, Hold, Hosts, Kind};
use crate::support::test::Test;

const CRON_JOB: Kind = Kind("batch/v1", "CronJob");
const JOB: Kind = Kind("batch/v1", "Job");
const RBAC: &str = "rbac.authorization.k8s.io/v1";
const LEFTOVERS: &str = include_str!("../data/leftovers.yaml");
const LAST_START: &str = "2026-12-22T00:00:00Z";
const OVERWRITTEN: &str = "will be overwritten in green: default/deployments.apps/app";

const SWITCH: &str = "- {shell: 'echo {{ active }} >> {{ inventory_dir }}/switched', delegate_to: localhost, become: false}";

/// Returns the group of a cluster's hosts, which have its name before theirs.
fn group(name: &str, owner: &Test) -> String {
    let inventory = owner.read("inventory");
    let (hosts, variables) = inventory.split_once("[all:vars]").expect("variables");
    let hosts: String = hosts
        .lines()
        .filter(|line| !line.starts_with('['))
        .flat_map(|line| [name, "-", line, "\n"])
        .collect();
    format!("[{name}]\n{hosts}[{name}:vars]{variables}")
}

fn suspended(cluster: &Cluster) -> Json {
    json!(["invoices", "retired"].map(|name| cluster.get(CRON_JOB, name)["spec"]["suspend"].take()))
}

#[test]
fn traffic_and_cron_jobs_move_only_to_a_complete_cluster() {
    let [(blue, blue_hosts), (green, green_hosts)] =
        [(); 2].map(|()| Cluster::with_hosts(&["cp1", "w1"]));
    let owners = [blue_hosts.user(&blue), green_hosts.user(&green)];
    blue.apply_yaml(include_str!("../lab/moved.yaml"));
    blue.apply_yaml(LEFTOVERS);
    blue.deploy(App::new("app"));
    blue.wait_for(JOB, "letters", |job| job["status"]["startTime"].is_string());
    blue.patch_status(CRON_JOB, "invoices", json!({"lastScheduleTime": LAST_START}));
    let user = owners[0].without_env("K8S_AUTH_KUBECONFIG");
    user.file("inventory", group("blue", &owners[0]) + &group("green", &owners[1]))
        .file("switch.yml", SWITCH);
    let command = user.args("bluegreen -e bluegreen_switch=switch.yml");
    let refused = |options: &str| {
        command.args("--yes -e ready_timeout=1").args(options).start().exits_with(2)
    };

    refused("--limit green").assert_message("--limit leaves out blue-cp1");
    green.hold("app", Hold::Unready);
    let output = refused("-e bluegreen_accept=kube-system/*/ingress-controler");
    for gap in [
        "kube-system/deployments.apps/ingress-controller",
        "default/secrets/certificate",
        "default/deployments.apps/app: 0 of 1",
        "unless bluegreen_include names them: default/jobs.batch/letters",
        "copies Secrets: default/secrets/named-by-a-flag",
        "bluegreen_secrets copies them: default/shop",
        "lacks these lines: rewrite name db db.example",
    ] {
        output.assert_message(gap);
    }
    assert_eq!(
        (user.read("switched"), suspended(&blue), suspended(&green)),
        (String::new(), json!([false, true]), json!([true, true]))
    );

    assert!(green.get(JOB, "letters").is_null());
    assert!(green.get(Kind(RBAC, "Role"), "kube-system/leader").is_object());
    assert!(green.get(Kind(RBAC, "RoleBinding"), "kube-system/leader").is_object());

    green.release("app");
    blue.delete(Kind::CONFIG_MAP, "obsolete");
    green
        .apply(&json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "certificate"}}));
    let command = command.args("-e bluegreen_accept=kube-system/*/ingress-controller");
    let switched = command.arg("--yes").start().exits_with(0);
    switched.assert_message("traffic goes to green");
    switched.assert_message("unless they are needed: default/configmaps/obsolete");
    assert_eq!([suspended(&blue), suspended(&green)], [json!([true, true]), json!([false, true])]);
    assert_eq!(green.get(CRON_JOB, "invoices")["status"]["lastScheduleTime"], LAST_START);
    assert!(green.get(Kind::DEPLOYMENT, "kube-prometheus-stack/grafana").is_object());

    assert_live_cluster_is_kept(&blue, &green, &command);

    // As Argo CD does.
    blue.patch(CRON_JOB, "invoices", json!({"spec": {"suspend": false}}));
    let transfer =
        "{from: blue, to: green, src: '', include: '*', exclude: [], unless_named: [], accept: []}";
    let last_step =
        format!("- {{bluegreen_cron_jobs: {{transfer: {transfer}, timeout: 1}}, become: true}}");
    user.tasks("green[0]", &last_step)
        .code(2)
        .run()
        .assert_message("something in blue has resumed them");
    blue.patch(CRON_JOB, "invoices", json!({"spec": {"suspend": true}}));

    assert_switch_back_from_dead_cluster_is_incomplete(&green_hosts, &command);
    command.arg("--back").start().exits_with(0).assert_message("traffic goes to blue");
    assert_eq!([suspended(&blue), suspended(&green)], [json!([false, true]), json!([true, true])]);
    let unconfirmed = command.start().exits_with(2);
    unconfirmed.assert_message("not confirmed");
    unconfirmed.assert_message(OVERWRITTEN);
    assert_eq!(user.read("switched"), "green\ngreen\nblue\nblue\nblue\n");
}

/// Also the second try has to say so, which finds blue's CronJobs resumed.
fn assert_switch_back_from_dead_cluster_is_incomplete(green: &Hosts, command: &Test) {
    let set_dead = |is_dead| {
        for name in ["cp1", "w1"] {
            green.change(name, |host| host.has_no_api_server = is_dead);
        }
    };
    set_dead(true);
    for _ in 0..2 {
        let output = command.arg("--back").start().exits_with(2);
        output.assert_message("traffic goes to blue");
        output.assert_message(
            "Not complete: the traffic is back in the old cluster, but CronJobs can run in both",
        );
    }
    set_dead(false);
}

/// Repeats the switch after the clusters have drifted apart.
fn assert_live_cluster_is_kept(blue: &Cluster, green: &Cluster, command: &Test) {
    blue.patch(Kind::DEPLOYMENT, "app", json!({"spec": {"replicas": 0}}));
    blue.apply(&json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "new"}}));

    let repeated = command.arg("--yes").start().exits_with(0);

    repeated.assert_message("green already has the traffic");
    repeated.assert_no_message(OVERWRITTEN);
    assert_eq!(green.get(Kind::DEPLOYMENT, "app")["spec"]["replicas"], 1);
    assert!(green.get(Kind::CONFIG_MAP, "new").is_object());

    let named = json!({"bluegreen_include": ["*", "default/deployments.apps/app"]});
    let plan = command.arg("-e").arg(named.to_string()).start().exits_with(2);
    plan.assert_message(OVERWRITTEN);

    // Version 0.4.0 has written no record.
    let name = "kube-system/kup-play-traffic";
    let mut record = green.get(Kind::CONFIG_MAP, name);
    green.delete(Kind::CONFIG_MAP, name);
    command.start().exits_with(2).assert_message("green already has the traffic");
    record["metadata"] = json!({"namespace": "kube-system", "name": "kup-play-traffic"});
    green.apply(&record);
}
