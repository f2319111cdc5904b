//! The cluster of a local task. `tests/generated` compares more ways to name one with Ansible.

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
    let server = format!("host: '{}', api_key: token", clusters.two.url());
    let variables = format!("K8S_AUTH_HOST: '{}', K8S_AUTH_API_KEY: token", clusters.two.url());
    for (test, arguments, environment, expected) in [
        (plain, "", "KUBECONFIG: two.conf", "two"),
        (plain, "", "KUBECONFIG: 'one.conf:none.conf:two.conf'", "two"),
        (plain, "", "", "one"),
        (plain, "context: two", "", "two"),
        (plain, "kubeconfig: 'two.conf:one.conf'", "", "one"),
        (plain, "kubeconfig: \"{{ lookup('file', 'two.conf') | from_json }}\"", "", "two"),
        (plain, "kubeconfig: two.conf, validate_certs: false", "", "two"),
        (with_default, &server, "", "two"),
        (with_default, "kubeconfig: one.conf", &variables, "two"),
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
    let own = "kubectl_drain: {name: n1, state: cordoned}";
    for (task, environment, message) in [
        (own, host.as_str(), "this module does not support K8S_AUTH_HOST"),
        (own, "K8S_AUTH_API_KEY: token", "K8S_AUTH_API_KEY in the task's environment"),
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

#[test]
fn kubectl_gets_credentials_in_a_private_file() {
    let script = "#!/bin/sh\nfile=${3#*=}\n{ echo \"$@\"; stat -c %a \"$file\"; cat \"$file\"; } > \"$0.log\"\n";
    let test = Test::new().executable("bin/kubectl", script);
    let path = format!("{}:/usr/bin:/bin", test.path("bin").display());
    let task = "k8s_exec: {namespace: default, pod: web, command: 'true', host: 'https://127.0.0.1:1', api_key: s3cr3t}";

    let output = play(&test.env("PATH", path), &format!("tasks: [{task}]")).args("-vvv").run();

    let log = test.read("bin/kubectl.log");
    let [words, mode, kubeconfig] = log.lines().collect::<Vec<_>>()[..] else { panic!("{log}") };
    assert!(!words.contains("s3cr3t") && !output.contains("s3cr3t"), "{words}\n{output}");
    assert!(mode == "600" && kubeconfig.contains(r#""token":"s3cr3t""#), "{log}");
}

#[test]
fn defaults_of_the_group_name_the_cluster() {
    let clusters = Clusters::start();
    let defaults = "module_defaults: {group/kubernetes.core.k8s: {kubeconfig: two.conf, validate_certs: false}}";

    let output =
        play(&clusters.with_default(), &format!("{defaults}, tasks: [{DELETE}]")).args("-v").run();

    assert_eq!(clusters.take_deleted(), ["two"]);
    assert!(output.contains(&format!("API server: {} (", clusters.two.url())), "{output}");
}

#[test]
fn local_kubeconfig_is_searched_like_a_file_and_decrypted() {
    let clusters = Clusters::start();
    let test = clusters.with_default().file("password", "word");
    test.file("files/secret.conf", test.read("two.conf"));
    test.args("vault encrypt files/secret.conf --vault-password-file password").run();

    let tasks = format!("tasks: [{{{DELETE}, args: {{kubeconfig: secret.conf}}}}]");
    play(&test, &tasks).args("--vault-password-file password").run();

    assert_eq!(clusters.take_deleted(), ["two"]);
}

#[test]
fn kubeconfig_of_the_current_directory_is_used_with_a_warning() {
    let clusters = Clusters::start();
    for task in [DELETE, "kubectl_drain: {name: n1, state: uncordoned}"] {
        let playbook = format!(
            "- {{hosts: localhost, gather_facts: false, tasks: [{{{task}, args: {{kubeconfig: two.conf}}}}]}}"
        );
        let test =
            clusters.with_default().file("playbooks/site.yml", playbook).args("playbooks/site.yml");

        test.stderr_contains("using the kubeconfig two.conf of the current directory").run();

        assert!(
            clusters.one.requests().is_empty() && !clusters.two.requests().is_empty(),
            "{task}"
        );
    }
}

#[test]
fn own_modules_never_use_the_default_kubeconfig() {
    let clusters = Clusters::start();
    let test = clusters.test.file("../home/.kube/config", clusters.test.read("two.conf"));

    let drain = play(&test, "tasks: [kubectl_drain: {name: n1, state: cordoned}]");
    drain.code(2).stdout_contains("cannot find the cluster").run();

    assert_eq!(clusters.two.requests(), [""; 0]);
}

#[test]
fn task_can_wait_for_its_kubeconfig_or_tolerate_its_absence() {
    let clusters = Clusters::start();
    let tasks = format!(
        "tasks: [
          {{{DELETE}, args: {{kubeconfig: late.conf}}, failed_when: false}},
          {{{DELETE}, args: {{kubeconfig: late.conf}}, register: deletion, delay: 0,
            until: \"deletion is succeeded or lookup('pipe', 'cp two.conf late.conf') != ''\"}},
          assert: {{that: deletion.attempts == 2}}]"
    );

    play(&clusters.with_default(), &tasks).run();

    assert_eq!(clusters.take_deleted(), ["two"]);
}

#[test]
fn changed_kubeconfig_counts_from_the_next_task_on() {
    let clusters = Clusters::start();
    let delete = format!("{{{DELETE}, args: {{kubeconfig: one.conf}}}}");

    play(
        &clusters.test,
        &format!("tasks: [{delete}, copy: {{src: two.conf, dest: one.conf}}, {delete}]"),
    )
    .run();

    assert_eq!(clusters.take_deleted(), ["one", "two"]);
}

#[test]
fn helm_info_takes_the_current_context_of_the_first_file() {
    let clusters = Clusters::start();
    let task = "{helm_info: {name: web, namespace: shop}, ignore_errors: true}";

    play(
        &clusters.test,
        &format!("tasks: [{task}], environment: {{KUBECONFIG: 'two.conf:one.conf'}}"),
    )
    .run();

    assert!(clusters.one.requests().is_empty() && !clusters.two.requests().is_empty());
}
