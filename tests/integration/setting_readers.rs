//! Settings with keys: what their module refuses is an error before the first host, and a key without effect is a warning.

use crate::support::test::Test;

const INVENTORY: &str =
    "[kube_control_plane]\ncp1\n[kube_node]\nw1\n[all:vars]\nansible_connection=local\n";

fn check(variables: &str) -> Test {
    let test =
        Test::new().file("hosts", INVENTORY).file("group_vars/all.yml", format!("{variables}\n"));
    test.args("upgrade-or-rollback.yml -i hosts --syntax-check")
}

#[test]
fn value_that_its_reader_refuses_is_an_error_with_its_place() {
    for (variables, expected) in [
        ("drain_order: [{labels: {app: [web, api]}}]", "'drain_order[0].labels.app'"),
        ("drain_order: [{labels: {matchLabels: {app: web}}}]", "expected a string, not a mapping"),
        ("drain_order: [{namespace: a}, {labels: }]", "'drain_order[1]'"),
        ("drain_order: [{}]", "needs namespace, labels or max_priority"),
        ("drain_order: \"{{ [{'labels': {'canary': [1]}}] }}\"", "expected a string"),
        (
            "drain_wait_for: [{namespace: '{{ ansible_fqdn }}'}, {labels: {}}]",
            "'drain_wait_for[1]'",
        ),
        ("drain_budget_policies: {batch: {}}", "missing field `policy`"),
        ("wait_for_objects: [{}]", "missing field `kind`"),
        ("stateful_operators: {db: {pods: {app: [a]}}}", "expected a string for the label app"),
        ("precheck_addons: {DNS: {images: [a], releases: {1.12: 1.30+}}}", "with its v"),
        ("precheck_addons: {DNS: {images: [a], releases: {v1.12: 1.33-1.30}}}", "expected a range"),
        ("kube_programs: {checksums: {kubelet: [a]}}", "expected a string"),
        ("notifications: [{format: slack}]", "either 'url' or 'command'"),
        ("app_checks: [{name: shop}]", "needs http, tcp or command"),
        ("app_checks: [{http: shop.example/T0KEN}]", "begins with http://"),
        ("app_checks: [{http: 'http://a/T0KEN', status: ok}]", "for 'status'"),
        ("app_checks: [{tcp: db}]", "HOST:PORT"),
        ("app_checks: [{command: [echo, T0KEN]}]", "for 'command'"),
        ("maintenance_window: {start: 900, end: 1100}", "'900'"),
        ("maintenance_window: {start: 0010, end: 4}", "'0010'"),
        ("maintenance_window: {start: 1:00}", "'end' is missing"),
        ("maintenance_window: {except: [2026-02-30]}", "invalid date '2026-02-30'"),
        ("maintenance_window: {except: [{from: 2027-01-01, to: 2026-12-24}]}", "before it begins"),
        ("worker_max_unavailable: half", "a number or a percentage"),
        ("worker_max_unavailable: 0", "no worker could be drained"),
        ("prometheus_url: prometheus:9090", "begins with http://"),
        ("drain_timeout: \"{{ 10 }}x\"", "expected a whole number of seconds"),
        ("rollback_case: c", "unknown variant"),
    ] {
        let test = check(variables).code(5).stderr_contains(expected);
        let output = test.stderr_contains("group_vars/all.yml:1:").run();
        assert!(!output.contains("T0KEN"), "{output}");
    }
}

#[test]
fn key_without_effect_is_a_warning_with_its_place() {
    for (variables, expected) in [
        ("app_checks: [{command: echo a, contains: b}]", "'contains' applies only to http"),
        ("app_checks: [{tcp: 'a:1', status: 200}]", "'status' applies only to http"),
        ("precheck_addons: {DNS: {images: ['coredns/coredns:v1.12.0']}}", "without its tag"),
        ("precheck_addons: {calico: {releases: {v3.40: 1.40+}}}", "the known add-on 'Calico'"),
        ("notifications: [{command: cat, format: slack}]", "'format' applies only to 'url'"),
        ("notifications: [{command: cat, events: []}]", "nothing is sent"),
        ("drain_order: [{labels: {app: 'web*'}}]", "compared literally"),
        ("drain_budget_policies: {'batch-*': {policy: force}}", "compared literally"),
        ("drain_budget_policies: {batch: {policy: wait, timeout: 5}}", "does not apply"),
        ("prometheus_query: up == 0", "prometheus_url is not set"),
        ("containerd_version: latest", "-e containerd_version="),
        ("containerd_version: 1.7.*", "containerd is left alone"),
        ("kubeadm_ignore_preflight_errors: [all]", "switches off all"),
        ("hooks_dir: /none/hooks", "is not a directory"),
    ] {
        check(variables).stderr_contains(expected).stderr_contains("group_vars/all.yml:1:").run();
    }
}

#[test]
fn values_reach_their_module_as_they_are_written() {
    let variables = "drain_order: [{labels: {canary: true, tier: 1, version: 1.10}, namespace: 2024, max_priority: '1000'}]
wait_for_objects: [{kind: Job, until: status.succeeded, labels: {nightly: true}}]
drain_budget_policies: {shop/web: {policy: force, timeout: '60'}}
maintenance_window: {start: 15:00, end: 4, except: [2026-11-27, {from: 2026-12-24, to: 2027-01-01}]}
precheck_addons: {Calico: {releases: {v3.40: 1.40+}}, DNS: {images: ['mirror:5000/coredns']}}
app_checks: [{http: 'https://a/', status: [200, '204'], contains: ok}, {tcp: '[::1]:53'}]
kube_programs: {url: 'http://a/{version}/{program}'}
rollback_on: {nodes_failed: '2'}
rollback_case: C
worker_max_unavailable: 25%";
    let output = check(variables).run();
    assert!(!output.stderr.contains("WARNING"), "{output}");
}

#[test]
fn time_of_a_task_is_read_as_it_is_written() {
    let run = |arguments: &str| {
        let tasks = format!(
            "- hosts: all\n  gather_facts: false\n  tasks:\n    - maintenance_window: {arguments}\n"
        );
        Test::new().playbook(&tasks).args("-i a, -c local --check -v")
    };
    // It is open until the one time, or closed until the other.
    run("{start: 15:00, end: 15:01}").stdout_contains(" 15:0").run();
    for start in ["900", "'900'", "0100", "'0100'", "0010", "60000"] {
        run(&format!("{{start: {start}, end: 23}}"))
            .code(2)
            .stdout_contains("with its colon")
            .run();
    }
}

#[test]
fn pattern_that_can_match_nothing_is_a_warning() {
    for pattern in ["shop", "shop/web", "shop/Deployment/*"] {
        let warning = format!("no object matches '{pattern}'");
        check(&format!("health_ignore: ['{pattern}']")).stderr_contains(&warning).run();
    }
    check("drop_edits: [kubelet]").stderr_contains("no edit matches 'kubelet'").run();
    let output = check("health_ignore: [shop/*, shop/deployments.apps/web, '*']").run();
    assert!(!output.unwrapped().contains("[WARNING]"), "{output}");
}

#[test]
fn file_for_reconfigure_is_read_before_the_run() {
    let proxy = "apiVersion: v1\nkind: KubeProxyConfiguration\n";
    for (text, parts) in [
        (
            format!("{proxy}ipvs: {{}}\nipvs: {{}}\n"),
            ["'ipvs' is in line 3 and in line 4", "settings.yml:4"],
        ),
        (
            format!("apiVersion: v1\nkind: KubeletConfiguration\n{proxy}"),
            ["in line 1 and in line 3", "'---'"],
        ),
        (format!("{proxy}mode: [\n"), ["settings.yml", "ERROR!"]),
        ("kind: InitConfiguration\n".to_owned(), ["has no settings that can change", "--export"]),
    ] {
        let test = Test::new().file("hosts", INVENTORY).file("settings.yml", text);

        let check = test.args("reconfigure settings.yml -i hosts --syntax-check").code(5);
        check.stderr_contains(parts[0]).stderr_contains(parts[1]).run();
    }
}
