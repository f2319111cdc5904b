//! The cluster that a local task names in its keyword `environment`.

use serde_json::json;

use crate::support::apiserver::Apiserver;
use crate::support::test::Test;

const NOTE: &str = "/api/v1/namespaces/default/configmaps/note";
const DELETE: &str = "k8s: {kind: ConfigMap, namespace: default, name: note, state: absent}";

/// Two clusters with the ConfigMap `note`. `one.conf` and `two.conf` have a context for each, and
/// differ in their current context.
pub(crate) struct Clusters {
    pub(crate) one: Apiserver,
    pub(crate) two: Apiserver,
    pub(crate) test: Test,
}

impl Clusters {
    pub(crate) fn start() -> Self {
        let [one, two] = ["one", "two"].map(|uid| {
            let apiserver = Apiserver::start();
            let namespace = json!({"metadata": {"uid": uid}});
            apiserver.put_object("/api/v1/namespaces/kube-system", namespace);
            apiserver.put("default", "configmaps", "note");
            apiserver
        });

        let test = Test::new();
        let context = |name| json!({"name": name, "context": {"cluster": name, "user": "user"}});
        for current in ["one", "two"] {
            let kubeconfig = json!({
                "current-context": current,
                "contexts": [context("one"), context("two")],
                "clusters": [
                    {"name": "one", "cluster": {"server": one.url()}},
                    {"name": "two", "cluster": {"server": two.url()}},
                ],
                "users": [{"name": "user", "user": {}}],
            });
            test.file(&format!("{current}.conf"), kubeconfig.to_string());
        }
        Self { one, two, test }
    }

    /// Returns a test whose run uses cluster one unless a task names another.
    pub(crate) fn with_default(&self) -> Test {
        self.test.env("K8S_AUTH_KUBECONFIG", self.test.path("one.conf"))
    }

    /// Returns the clusters whose `note` was deleted, and creates it again.
    pub(crate) fn take_deleted(&self) -> Vec<&'static str> {
        let mut deleted = Vec::new();
        for (name, apiserver) in [("one", &self.one), ("two", &self.two)] {
            deleted.extend(apiserver.get(NOTE).is_null().then_some(name));
            apiserver.put("default", "configmaps", "note");
        }
        deleted
    }
}

/// Returns a play for localhost with these further keywords.
fn play(test: &Test, keywords: &str) -> Test {
    test.playbook(&format!("- {{hosts: localhost, gather_facts: false, {keywords}}}\n"))
}

#[test]
fn environment_names_the_cluster_at_each_level() {
    let clusters = Clusters::start();
    let test = clusters.with_default().args("-e name=two");
    test.file("roles/note/tasks/main.yml", format!("- {DELETE}\n"));
    let named = "environment: {K8S_AUTH_KUBECONFIG: '{{ name }}.conf'}";
    let other = "environment: {K8S_AUTH_KUBECONFIG: one.conf}";
    for keywords in [
        format!("tasks: [{{{DELETE}, {named}}}]"),
        format!("tasks: [{{block: [{DELETE}], {named}}}]"),
        format!("roles: [{{role: note, {named}}}]"),
        format!("tasks: [{DELETE}], {named}"),
        format!("tasks: [{{{DELETE}, {named}}}], {other}"),
    ] {
        play(&test, &keywords).run();
        assert_eq!(clusters.take_deleted(), ["two"], "{keywords}");
    }
}

#[test]
fn precedence_is_that_of_kubernetes_core() {
    let clusters = Clusters::start();
    let (plain, with_default) = (&clusters.test, &clusters.with_default());
    plain.file("../home/.kube/config", plain.read("one.conf"));
    for (test, arguments, environment, expected) in [
        (plain, "", "KUBECONFIG: two.conf", "two"),
        (plain, "", "KUBECONFIG: 'two.conf:one.conf'", "two"),
        (plain, "", "KUBECONFIG: one.conf, K8S_AUTH_KUBECONFIG: two.conf", "two"),
        (plain, "", "KUBECONFIG: one.conf, K8S_AUTH_CONTEXT: two", "two"),
        (plain, "", "K8S_AUTH_CONTEXT: two", "two"),
        (plain, "kubeconfig: two.conf", "K8S_AUTH_KUBECONFIG: one.conf", "two"),
        (plain, "kubeconfig: one.conf", "K8S_AUTH_CONTEXT: two", "two"),
        (plain, "context: two", "KUBECONFIG: one.conf, K8S_AUTH_CONTEXT: one", "two"),
        (with_default, "", "K8S_AUTH_CONTEXT: two", "two"),
        (with_default, "", "KUBECONFIG: two.conf", "one"),
        (with_default, "", "KUBECONFIG: two.conf, K8S_AUTH_KUBECONFIG: ''", "two"),
        (with_default, "", "K8S_AUTH_VERIFY_SSL: 'false'", "one"),
    ] {
        let task = format!("{DELETE}, args: {{{arguments}}}, environment: {{{environment}}}");
        play(test, &format!("tasks: [{{{task}}}]")).run();
        assert_eq!(clusters.take_deleted(), [expected], "{task}");
    }
}

#[test]
fn task_fails_when_its_environment_cannot_be_followed() {
    let clusters = Clusters::start();
    let host = format!("K8S_AUTH_HOST: '{}'", clusters.two.url());
    let exec = "k8s_exec: {namespace: default, pod: web, command: 'true'}";
    let unsupported = "K8S_AUTH_HOST in the task's environment is not supported";
    for (task, environment, message) in [
        (DELETE, host.as_str(), unsupported),
        (exec, host.as_str(), unsupported),
        (DELETE, "K8S_AUTH_API_KEY: token", "K8S_AUTH_API_KEY in the task's environment"),
        (DELETE, "K8S_AUTH_KUBECONFIG: none.conf", "cannot read the kubeconfig none.conf"),
        (DELETE, "K8S_AUTH_CONTEXT: three", "the kubeconfig has no context 'three'"),
    ] {
        let keywords = format!("tasks: [{task}], environment: {{{environment}}}");
        play(&clusters.with_default(), &keywords).code(2).stdout_contains(message).run();
    }
    assert_eq!([clusters.one.requests(), clusters.two.requests()].concat(), [""; 0]);
}

#[test]
fn tasks_with_different_environments_have_their_own_clients_and_locks() {
    let clusters = Clusters::start();
    let tasks = "tasks: [
      {kubectl_drain: {name: n1, state: uncordoned}},
      {k8s_drain: {name: n1, state: cordon}, environment: {K8S_AUTH_CONTEXT: two}},
      {helm_info: {name: web, namespace: shop}, environment: {K8S_AUTH_KUBECONFIG: two.conf},
       ignore_errors: true}]";
    play(&clusters.with_default(), tasks).run();

    for (apiserver, is_named) in [(&clusters.one, false), (&clusters.two, true)] {
        let requests = apiserver.requests();
        let has = |start: &str| requests.iter().any(|request| request.starts_with(start));
        assert!(has("POST /apis/coordination.k8s.io/"), "no lock: {requests:?}");
        assert_eq!(has("PATCH /api/v1/nodes/n1"), is_named, "{requests:?}");
        assert_eq!(has("GET /api/v1/namespaces/shop/secrets"), is_named, "{requests:?}");
    }
}

#[test]
fn kubectl_gets_the_context_of_the_environment() {
    let test = Test::new().executable("bin/kubectl", "#!/bin/sh\necho \"$@\" > \"$0.log\"\n");
    let path = format!("{}:/usr/bin:/bin", test.path("bin").display());
    let task = "k8s_exec: {namespace: default, pod: web, command: 'true'}";
    let keywords = format!("tasks: [{task}], environment: {{K8S_AUTH_CONTEXT: two}}");
    play(&test.env("PATH", path), &keywords).run();
    assert!(test.read("bin/kubectl.log").contains(" --context=two "));
}
