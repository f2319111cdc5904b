//! `kup-play precheck` on a real cluster. Needs root and `tests/lab/lab build`.

use std::io::Write;
use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use flate2::Compression;
use flate2::write::GzEncoder;
use serde_json::Value as Json;

use crate::support::lab::Lab;
use crate::support::versions::{after_next, is_debian, minor, new, number, old, package};

/// Runs the precheck and returns its exit code and report.
fn report(lab: &Lab, arguments: &str) -> (Option<i32>, Json) {
    let output = lab.kup(&format!("precheck --format json {arguments}"));
    let report = serde_json::from_str(&output.stdout);
    (output.code, report.unwrap_or_else(|error| panic!("{error}: {output}")))
}

/// Severity and object of each finding with this id.
fn findings<'a>(report: &'a Json, id: &str) -> Vec<(&'a str, &'a str)> {
    let findings = report["findings"].as_array().into_iter().flatten();
    let text = |finding: &'a Json, key: &str| finding[key].as_str().unwrap_or_default();
    findings
        .filter(|finding| finding["id"] == id)
        .map(|finding| (text(finding, "severity"), text(finding, "object")))
        .collect()
}

/// The evidence of the first finding with this id.
fn evidence<'a>(report: &'a Json, id: &str) -> &'a str {
    let mut findings = report["findings"].as_array().into_iter().flatten();
    let finding = findings.find(|finding| finding["id"] == id);
    finding.and_then(|finding| finding["evidence"].as_str()).unwrap_or_default()
}

/// An Ingress of an API version that 1.22 removes.
const OLD_INGRESS: &str = "
apiVersion: networking.k8s.io/v1beta1
kind: Ingress
metadata: {name: old, namespace: default}
spec: {backend: {serviceName: app, servicePort: 80}}
";

/// A Helm release: a Secret with base64 of gzip of JSON.
fn old_release() -> String {
    let release = serde_json::json!({"name": "shop", "manifest": OLD_INGRESS}).to_string();
    let mut packed = GzEncoder::new(Vec::new(), Compression::default());
    packed.write_all(release.as_bytes()).expect("cannot compress");
    let packed = STANDARD.encode(packed.finish().expect("cannot compress"));
    format!(
        "apiVersion: v1
kind: Secret
type: helm.sh/release.v1
metadata:
  name: sh.helm.release.v1.shop.v1
  namespace: default
  labels: {{owner: helm, status: deployed, name: shop, version: '1'}}
stringData: {{release: '{packed}'}}
"
    )
}

#[test]
#[ignore = "takes long: make chaos"]
fn precheck_finds_causes_of_failed_upgrades() {
    let lab = Lab::new("workers", 1, 2);
    let before =
        lab.on_all_hosts("ls /etc/kubernetes/tmp /var/lib/kup-play 2>/dev/null; dpkg-query -W");
    let (code, healthy) = report(&lab, &format!("--to {}", new()));
    assert_eq!((code, &healthy["errors"]), (Some(0), &Json::from(0)), "{healthy:#}");
    assert_eq!(healthy["version"], old());
    assert_eq!(healthy["hosts"].as_array().map(Vec::len), Some(3));
    let after =
        lab.on_all_hosts("ls /etc/kubernetes/tmp /var/lib/kup-play 2>/dev/null; dpkg-query -W");
    assert_eq!(before, after, "the precheck has changed something");

    assert_eq!(findings(&healthy, "single-control-plane"), [("info", "cp1")]);

    if is_debian() {
        // The lab's etcd is too old for an upgrade to 3.6.
        let (_, gate) = report(&lab, "--to v1.34.1");
        assert_eq!(findings(&gate, "etcd-version-gate"), [("error", "cp1")]);
    }

    precheck_pulls_images_when_asked(&lab);
    precheck_checks_packages_of_repositories(&lab);
    cluster_is_an_inventory(&lab);
    precheck_finds_webhook_on_one_node(&lab);
    precheck_finds_node_in_another_group(&lab);
    precheck_names_missing_configuration_and_wrong_settings(&lab);

    lab.start_app();
    let plan = lab.kup(&format!("plan --to {}", new()));
    assert!(plan.contains(" of 110 pods, "), "{plan}");
    lab.kubectl(&["patch", "pdb", "app", "--type=merge", "-p", "{\"spec\":{\"minAvailable\":3}}"]);
    lab.kubectl(&["cordon", "w2"]);
    lab.kubectl(&["run", "bare", "--image=docker.io/library/app:1", "--", "httpd", "-f"]);
    lab.wait_until("the budget", |lab| {
        let path = "jsonpath={.status.desiredHealthy} {.status.disruptionsAllowed}";
        lab.kubectl(&["get", "pdb", "app", "-o", path]).trim() == "3 0"
    });
    lab.wait_until("the node of the bare pod", |lab| {
        !lab.kubectl(&["get", "pod", "bare", "-o", "jsonpath={.spec.nodeName}"]).trim().is_empty()
    });
    let manifest = "/etc/kubernetes/manifests/kube-scheduler.yaml";
    lab.ssh("cp1", &format!("cp {manifest} {manifest}.bak"));
    lab.ssh("cp1", &format!("sed -i 's/^    - kube-scheduler$/&\\n    - --v=2/' {manifest}"));
    lab.ssh(
        "cp1",
        "mkdir -p /etc/kubernetes/tmp; mount -t tmpfs -o size=1m tmpfs /etc/kubernetes/tmp",
    );
    let certificate = "/etc/kubernetes/pki/etcd/healthcheck-client.crt";
    let expired = include_str!("../../data/expired.crt");
    lab.ssh("cp1", &format!("mv {certificate} /root; echo '{expired}' > {certificate}"));
    if is_debian() {
        lab.apply(OLD_INGRESS);
    }
    lab.apply(&old_release());
    let later = format!("--to {} -e precheck_certificate_days=400", after_next());
    let (code, broken) = report(&lab, &later);
    lab.ssh("cp1", &format!("mv {manifest}.bak {manifest}; umount /etc/kubernetes/tmp"));
    lab.ssh("cp1", &format!("mv /root/healthcheck-client.crt {certificate}"));
    lab.kubectl(&["delete", "secret/sh.helm.release.v1.shop.v1"]);
    assert_eq!(code, Some(2), "{broken:#}");
    assert_eq!(findings(&broken, "minor-skipped"), [("info", "cluster")]);
    assert_eq!(findings(&broken, "budget-blocks-drain"), [("error", "default/app")]);
    assert_eq!(findings(&broken, "node-cordoned"), [("warning", "w2")]);
    assert_eq!(findings(&broken, "bare-pod"), [("error", "default/bare")]);
    assert_eq!(findings(&broken, "foreign-manifest"), [("error", "cp1:kube-scheduler.yaml.bak")]);
    assert_eq!(findings(&broken, "manifest-edited"), [("info", "cp1")]);
    assert!(evidence(&broken, "manifest-edited").contains("--v=2"), "{broken:#}");
    let tmp = [("error", "cp1:/etc/kubernetes/tmp")];
    assert_eq!(findings(&broken, "disk-space"), tmp);
    assert_eq!(findings(&broken, "kubeadm-tmp-elsewhere"), tmp);
    if is_debian() {
        lab.kubectl(&["delete", "ingress/old"]);
        let old = "Ingress in networking.k8s.io/v1beta1";
        assert_eq!(findings(&broken, "removed-api-object"), [("warning", old)]);
        assert_eq!(findings(&broken, "removed-api-helm"), [("error", "default/shop")]);
        let requested = findings(&broken, "removed-api-requested");
        let has = |(_, what): &(&str, &str)| what.contains("networking.k8s.io/v1beta1");
        assert!(requested.iter().any(has), "{broken:#}");
    }
    assert_eq!(
        findings(&broken, "certificate-expired"),
        [("error", format!("cp1:{certificate}").as_str())]
    );
    let soon = findings(&broken, "certificate-expires-soon");
    for directory in ["/etc/kubernetes/pki/etcd/", "/var/lib/kubelet/pki/"] {
        assert!(soon.iter().any(|(_, file)| file.contains(directory)), "{directory}: {broken:#}");
    }
    let hosts: Vec<_> =
        findings(&broken, "target-repository-missing").into_iter().map(|(_, host)| host).collect();
    assert_eq!(hosts, ["cp1", "w1", "w2"]);

    // The playbook of the upgrade stops at the same errors, unless they are ignored.
    let upgrade = format!("playbooks/upgrade.yml -e kube_version={} -e precheck_settle=0", new());
    let stopped = lab.kup(&upgrade);
    assert_eq!(stopped.code, Some(2), "{stopped}");
    assert!(stopped.contains("budget-blocks-drain: default/app"), "{stopped}");
    assert!(!stopped.contains("PLAY [Back up"), "a play after the precheck has begun:\n{stopped}");
    let ignored =
        lab.kup(&format!("precheck --to {} --ignore budget-blocks-drain,bare-pod", new()));
    assert!(ignored.is_success(), "{ignored}");
    assert!(ignored.contains("IGNORED  budget-blocks-drain: default/app"), "{ignored}");
    lab.kubectl(&["uncordon", "w2"]);
    lab.release();
}

fn precheck_names_missing_configuration_and_wrong_settings(lab: &Lab) {
    let precheck = |more: &str| report(lab, &format!("--to {} {more}", new())).1;
    let wrong =
        precheck(r#"-e kubeadm_patches=/etc/kubernetes/pathces -e '{"drop_edits": ["maxPods"]}'"#);
    assert_eq!(findings(&wrong, "patches-found"), [("error", "kubeadm_patches")]);
    assert_eq!(findings(&wrong, "manifest-edited"), [("warning", "drop_edits")]);

    let kubectl = "kubectl --kubeconfig /etc/kubernetes/admin.conf -n kube-system";
    let save = format!(
        "{kubectl} get configmap kubeadm-config -o yaml | grep -v resourceVersion >/root/map.yaml"
    );
    lab.ssh("cp1", &format!("{save} && {kubectl} delete configmap kubeadm-config"));
    let missing = precheck("");
    lab.ssh("cp1", &format!("{kubectl} create -f /root/map.yaml"));
    assert_eq!(findings(&missing, "configuration-missing"), [("error", "cluster")]);
}

/// This cluster has no registry, so that missing images cannot be pulled.
fn precheck_pulls_images_when_asked(lab: &Lab) {
    let images = "ctr -n k8s.io images";
    let proxy = lab.ssh("w1", &format!("{images} ls -q | grep kube-proxy:{}$", new()));
    let (proxy, aside) = (proxy.trim(), "localhost/aside:1");
    let rename = |from: &str, to: &str| {
        lab.ssh("w1", &format!("{images} tag {from} {to} && {images} rm {from}"));
    };
    rename(proxy, aside);
    let precheck = |more: &str| report(lab, &format!("--to {} {more}", new()));
    for option in ["", "--pull --check"] {
        let (code, missing) = precheck(option);
        assert_eq!(code, Some(0), "{missing:#}");
        assert_eq!(findings(&missing, "image-missing"), [("info", "w1")]);
    }
    let (code, refused) = precheck("--pull");
    assert_eq!(code, Some(2), "{refused:#}");
    assert_eq!(findings(&refused, "image-not-pullable"), [("error", "w1")]);
    assert_eq!(findings(&refused, "image-missing"), []);
    rename(aside, proxy);
    let (code, there) = precheck("--pull");
    assert_eq!(code, Some(0), "{there:#}");
}

/// Offers a version to one host only, where it depends on a missing package.
fn precheck_checks_packages_of_repositories(lab: &Lab) {
    let sum = "0".repeat(64);
    let version = format!("{}.77", minor(new()));
    let offered = ["kubeadm", "kubelet", "kubectl"].map(|name| {
        format!(
            "Package: {name}\nVersion: {}\nArchitecture: all\nDepends: missing-package\n\
             Filename: ./{name}.deb\nSize: 1\nSHA256: {sum}\n",
            package(&version)
        )
    });
    let list = "/etc/apt/sources.list.d/broken.list";
    let update = format!(
        "apt-get -q update -o Dir::Etc::sourcelist={list} -o Dir::Etc::sourceparts=- \
         -o APT::Get::List-Cleanup=0"
    );
    lab.ssh(
        "w2",
        &format!(
            "mkdir -p /srv/broken; echo '{}' > /srv/broken/Packages
             echo 'deb [trusted=yes] file:/srv/broken ./' > {list}
             {update} && apt-mark unhold kubelet",
            offered.join("\n")
        ),
    );
    let (code, broken) = report(lab, &format!("--to {version}"));
    lab.ssh("w2", &format!("rm -r {list} /srv/broken; apt-mark hold kubelet"));
    assert_eq!(code, Some(2), "{broken:#}");
    assert_eq!(findings(&broken, "package-not-installable"), [("error", "w2")]);
    assert_eq!(findings(&broken, "package-version-missing"), [("error", "cp1"), ("error", "w1")]);
    assert_eq!(findings(&broken, "package-not-held"), [("warning", "w2")]);
}

/// Loads `-i cluster:KUBECONFIG` together with other sources.
fn cluster_is_an_inventory(lab: &Lab) {
    let zone = "topology.kubernetes.io/zone";
    lab.kubectl(&["label", "node", "w1", &format!("{zone}=eu-west-1a"), "pool=gpu"]);
    lab.kubectl(&["taint", "node", "w1", "dedicated=gpu:PreferNoSchedule"]);
    let own = std::fs::read_to_string(lab.inventory()).expect("cannot read the inventory");
    let own: serde_yaml::Value = serde_yaml::from_str(&own).expect("invalid YAML");
    let ssh = serde_yaml::to_string(&own["all"]["vars"]).expect("invalid variables");
    let groups = "plugin: constructed\nkeyed_groups: [{key: node_kubelet_version, prefix: at}]\n";
    let user = Lab::user()
        .file("groups.yml", groups)
        .file("group_vars/all.yml", ssh)
        .file("group_vars/zone_eu_west_1a.yml", "rack: 7\n");
    let kubeconfig = Path::new(&lab.inventory()).with_file_name("kubeconfig");
    let source = format!("cluster:{}?context=kubernetes-admin@kubernetes", kubeconfig.display());
    let kup = |arguments: &str| {
        let test = user.args(arguments).arg("-i").arg(&source);
        test.arg("-i").arg(user.path("groups.yml")).run().stdout
    };
    let listed: Json = serde_json::from_str(&kup("inventory --list")).expect("invalid JSON");
    let at = format!("at_{}", old().replace('.', "_"));
    let (planes, workers): (Vec<_>, Vec<_>) =
        lab.hosts().into_iter().partition(|host| host.starts_with("cp"));
    assert_eq!(listed["kube_control_plane"]["hosts"], serde_json::json!(planes));
    assert_eq!(listed["kube_node"]["hosts"], serde_json::json!(workers));
    assert_eq!(listed["zone_eu_west_1a"]["hosts"], serde_json::json!(["w1"]));
    assert_eq!(listed["label_pool_gpu"]["hosts"], serde_json::json!(["w1"]));
    assert_eq!(listed[&at]["hosts"], serde_json::json!([planes, workers].concat()));
    let w1 = &listed["_meta"]["hostvars"]["w1"];
    assert_eq!(w1["node_kubelet_version"], old());
    assert_eq!(w1["node_taints"][0]["key"], "dedicated");
    assert_eq!((&w1["node_cordoned"], &w1["node_ready"]), (&Json::from(false), &Json::from(true)));
    assert_eq!(w1["rack"], 7);
    // The hosts are reached at the addresses of their nodes.
    let output = kup("run all -o -m command -a hostname");
    for host in lab.hosts() {
        assert!(output.contains(&format!("{host} | CHANGED | rc=0 | (stdout) {host}")), "{output}");
    }
    lab.kubectl(&["label", "node", "w1", &format!("{zone}-"), "pool-"]);
    lab.kubectl(&["taint", "node", "w1", "dedicated-"]);
}

/// A pod that serves a webhook, and can be created only through it.
const WEBHOOK: &str = "
apiVersion: v1
kind: Pod
metadata: {name: policy, namespace: default, labels: {serves: policy}}
spec:
  nodeName: w1
  containers: [{name: policy, image: 'docker.io/library/app:1', command: [httpd, -f]}]
---
apiVersion: v1
kind: Service
metadata: {name: policy, namespace: default}
spec: {selector: {serves: policy}, ports: [{port: 443}]}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: policy}
webhooks:
  - name: policy.example.com
    clientConfig: {service: {namespace: default, name: policy}}
    rules: [{apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods]}]
    objectSelector: {matchLabels: {serves: policy}}
    admissionReviewVersions: [v1]
    sideEffects: None
";

fn precheck_finds_webhook_on_one_node(lab: &Lab) {
    lab.apply(WEBHOOK);
    lab.kubectl(&["wait", "pod/policy", "--for=condition=Ready", "--timeout=60s"]);
    let (code, broken) = report(lab, &format!("--to {} -e drain_force=true", new()));
    for object in ["validatingwebhookconfiguration/policy", "service/policy", "pod/policy"] {
        lab.kubectl(&["delete", object]);
    }
    assert_eq!(code, Some(2), "{broken:#}");
    let webhook = "ValidatingWebhookConfiguration policy (policy.example.com)";
    assert_eq!(findings(&broken, "webhook-blocks-pods"), [("error", webhook)]);
    assert!(
        evidence(&broken, "webhook-blocks-pods").contains("run on w1: default/policy"),
        "{broken:#}"
    );
}

fn precheck_finds_node_in_another_group(lab: &Lab) {
    let own = std::fs::read_to_string(lab.inventory()).expect("cannot read the inventory");
    let moved = own.replace("        w2:", "    kube-node:\n      hosts:\n        w2:");
    let user = Lab::user().file("inventory.yml", moved);
    let precheck = user.args(&format!("precheck --format json --to {} -i", new()));
    let output = precheck.arg(user.path("inventory.yml")).code(2).run();
    let report: Json = serde_json::from_str(&output.stdout).expect("invalid JSON");
    assert_eq!(findings(&report, "node-in-other-group"), [("error", "w2")]);
}

#[test]
#[ignore = "takes long: make chaos"]
fn drain_follows_budget_policy_and_guard_counts_workers() {
    let lab = Lab::new("workers", 1, 2);
    lab.start_app();
    lab.kubectl(&["patch", "pdb", "app", "--type=merge", "-p", "{\"spec\":{\"minAvailable\":3}}"]);
    let drain = "- hosts: w1
  gather_facts: false
  become: true
  tasks:
    - kubectl_drain:
        state: drained
        timeout: 120
        budget_policy: \"{{ policy }}\"
        budget_policies: \"{{ policies | default({}) }}\"
        budget_timeout: 3
      register: drained
    - assert: {that: drained.node_skipped == skipped}
    - kubectl_drain: {state: uncordoned}
";
    let user = Lab::user();
    let play = |playbook: &str, variables: &str| {
        lab.play(&user.playbook(playbook)).arg("-v").arg("-e").arg(variables).start().end()
    };
    let skip = play(drain, "{policy: skip, skipped: true}");
    assert!(skip.is_success(), "{skip}");
    assert!(!lab.is_cordoned("w1"), "the skipped node was not restored");
    // A node that the user had cordoned stays cordoned with the state of the playbooks.
    lab.kubectl(&["cordon", "w1"]);
    let restored = drain.replace("uncordoned", "restored");
    let skip = play(&restored, "{policy: skip, skipped: true}");
    assert!(skip.is_success(), "{skip}");
    assert_eq!((lab.cordoned(), lab.cordon_annotations()), (vec!["w1".to_owned()], String::new()));
    lab.kubectl(&["uncordon", "w1"]);
    let own = "{policy: wait, skipped: false, policies: {default: {policy: force}}}";
    let force = play(drain, own);
    assert!(force.is_success(), "{force}");
    assert!(force.contains("\"forced\": [\"default/app-"), "{force}");

    let guard = "- hosts: \"{{ batch }}\"
  gather_facts: false
  become: true
  tasks:
    - upgrade_guard:
        max_unavailable: \"{{ limit | default('') }}\"
        kubelet_version: \"{{ kubelet | default('') }}\"
        timeout: 4
";
    // A node that a run has cordoned counts as unavailable.
    lab.kubectl(&["annotate", "node", "w2", "kup-play.dev/cordoned-before=false"]);
    let without_limit = play(guard, "{batch: w1}");
    lab.kubectl(&["annotate", "node", "w2", "kup-play.dev/cordoned-before-"]);
    assert_eq!(without_limit.code, Some(2), "{without_limit}");
    assert!(without_limit.contains("w2 already unavailable"), "{without_limit}");
    let newer = play(guard, &format!("{{batch: w1, kubelet: {}}}", number(new())));
    assert_eq!(newer.code, Some(2), "{newer}");
    assert!(
        newer.contains(&format!("cp1 runs {}, and a kubelet must not be newer", number(old()))),
        "{newer}"
    );
    let without_limit = play(guard, "{batch: 'w1,w2'}");
    assert!(without_limit.is_success(), "{without_limit}");
    for batch in ["cp1", "w1"] {
        let allowed = play(guard, &format!("{{batch: {batch}, limit: '1'}}"));
        assert!(allowed.is_success(), "{allowed}");
    }
    let rejected = play(guard, "{batch: 'w1,w2', limit: '1'}");
    assert_eq!(rejected.code, Some(2), "{rejected}");
    assert!(rejected.contains("at most 1 workers may be unavailable"), "{rejected}");
    lab.release();
}
