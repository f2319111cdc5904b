//! Rollbacks of clusters that have lived on since their upgrade. Needs root and the programs of `tests/lab/lab download`.

use serde_json::Value as Json;

use crate::support::lab::{Lab, find_file};
use crate::support::test::Test;
use crate::support::versions::{minor, new, old};

const KUBECTL: &str = "kubectl --kubeconfig /etc/kubernetes/admin.conf -n kube-system";
const NO_DNS: &str = "warning: lookups in the cluster can fail";

fn system(lab: &Lab, object: &str) -> String {
    lab.kubectl(&["-n", "kube-system", "get", object, "-o", "yaml"])
}

/// Runs sed on a manifest of cp1, and waits until its process has a flag, or has it no more.
fn edit_manifest(lab: &Lab, component: &str, script: &str, (flag, is_set): (&str, bool)) {
    let path = format!("/etc/kubernetes/manifests/{component}.yaml");
    lab.ssh("cp1", &format!("sed '{script}' {path} > /root/edited && cat /root/edited > {path}"));
    let running = format!(
        "{KUBECTL} get pod {component}-cp1 -o json && {KUBECTL} wait --for=condition=Ready pod/{component}-cp1 --timeout=1s; true"
    );
    lab.wait_until(flag, |lab| {
        let pod = lab.ssh("cp1", &running);
        pod.contains("condition met") && pod.contains(flag) == is_set
    });
}

fn add_flag(lab: &Lab, component: &str, flag: &str) {
    edit_manifest(
        lab,
        component,
        &format!("s|^\\( *- \\){component}$|&\\n\\1{flag}|"),
        (flag, true),
    );
}

/// Gives the writer's custom kind a new storage version, and edits the Corefile and a manifest.
pub(crate) fn make(lab: &Lab) {
    let version = r#"{"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": {"type": "object"}}}"#;
    let patch = format!(
        r#"[{{"op": "replace", "path": "/spec/versions/0/storage", "value": false}},
            {{"op": "add", "path": "/spec/versions/-", "value": {version}}}]"#
    );
    lab.kubectl(&["patch", "crd", "pools.lab.example", "--type=json", "-p", &patch]);
    lab.ssh("cp1", &format!("{KUBECTL} get configmap coredns -o yaml | sed 's/ttl 30/ttl 31/' | {KUBECTL} replace -f -"));
    add_flag(lab, "kube-scheduler", "--kube-api-qps=61");
}

pub(crate) fn assert_kept(lab: &Lab) {
    assert!(system(lab, "configmap/coredns").contains("ttl 31"));
    assert!(system(lab, "pod/kube-scheduler-cp1").contains("--kube-api-qps=61"));
    assert!(system(lab, "crd/pools.lab.example").contains("- v1\n"));
}

/// Returns the errors of `rollback --trial`, each with its object and its evidence.
fn errors(lab: &Lab, user: &Test) -> Vec<String> {
    let output = lab.play(&user.args("rollback --trial --format json")).start().end();
    let report: Json = serde_json::from_str(&output.stdout).unwrap_or_else(|_| panic!("{output}"));
    let errors =
        report["findings"].as_array().into_iter().flatten().filter(|it| it["severity"] == "error");
    let errors: Vec<_> = errors
        .map(|it| format!("{} {}: {}", it["id"], it["object"], it["evidence"]).replace('"', ""))
        .collect();
    assert_eq!(output.code, Some(if errors.is_empty() { 0 } else { 2 }), "{output}");
    errors
}

#[test]
#[ignore = "takes long: make chaos"]
fn trial_of_a_rollback_names_what_only_the_new_version_has() {
    if minor(new()) != "v1.33" {
        return eprintln!("skipped: the kind and the field are those of 1.33");
    }
    let (lab, user) = (Lab::new("back", 1, 1), Lab::user());
    lab.create_shop();
    lab.play(&user.args(&format!("upgrade --yes --to {}", new()))).run();
    let gate = "--feature-gates=ContainerStopSignals=true";
    add_flag(&lab, "kube-apiserver", gate);
    lab.apply(
        "---\n{apiVersion: networking.k8s.io/v1, kind: ServiceCIDR, metadata: {name: more}, spec: {cidrs: [10.200.0.0/24]}}\n---\n\
         {apiVersion: v1, kind: PodTemplate, metadata: {name: signals}, template: {spec: {os: {name: linux},
           containers: [{name: a, image: none, lifecycle: {stopSignal: SIGUSR1}}]}}}",
    );

    // The previous API server does not know the gate, so the rollback changes nothing.
    let refused = lab.play(&user.args("rollback --yes")).code(2).run();
    assert!(
        refused.contains("component-refuses") && refused.contains("ContainerStopSignals"),
        "{refused}"
    );
    assert_eq!(lab.versions(), [new(), new()]);

    edit_manifest(&lab, "kube-apiserver", "/ContainerStopSignals/d", (gate, false));
    let found = errors(&lab, &user);
    let expected = [
        "rollback-kind-lost _cluster/servicecidrs.networking.k8s.io/more: 1.32.3 does not serve the kind ServiceCIDR",
        "rollback-field-lost default/podtemplates/signals: 1.32.3 drops template.spec.containers[a].lifecycle.stopSignal",
    ];
    assert_eq!(found, expected.map(|text| text.replace("1.32.3", &old()[1..])));
    lab.kubectl(&["delete", "servicecidr/more", "podtemplate/signals"]);
    assert_eq!(errors(&lab, &user), [""; 0]);
    assert_eq!(lab.versions(), [new(), new()]);
}

#[test]
#[ignore = "takes long: make chaos"]
fn rollback_from_elsewhere_keeps_certificates_and_new_nodes() {
    let (lab, user) = (Lab::new("workers", 1, 2), Lab::user());
    let backups = user.path("elsewhere");
    lab.play(&user.args(&format!(
        "upgrade --yes --to {} -e backup_root={}",
        new(),
        backups.display()
    )))
    .run();

    // w2 is installed anew, the API server gets a new certificate, and the configuration another version.
    lab.kubectl(&["drain", "w2", "--ignore-daemonsets"]);
    lab.ssh("w2", "systemctl stop kubelet; rm -rf /var/lib/kup-play /etc/kubernetes/kubelet.conf /var/lib/kubelet/pki");
    lab.kubectl(&["delete", "node", "w2"]);
    let join = lab.ssh("cp1", "kubeadm token create --print-join-command");
    lab.ssh("w2", &format!("{} --ignore-preflight-errors=all", join.trim()));
    lab.wait_ready("w2");
    let certificate = "sha256sum /etc/kubernetes/pki/apiserver.*";
    lab.ssh("cp1", "kubeadm certs renew apiserver");
    let renewed = lab.ssh("cp1", certificate);
    lab.configure(&format!("s/kubernetesVersion: .*/kubernetesVersion: {}-custom/", new()));

    let colleague = Lab::user();
    let rollback = |words: &str| lab.play(&colleague.args("rollback").args(words));
    let found = rollback("--check -e rollback_case=C").run();
    assert!(found.contains(&backups.display().to_string()), "{found}");
    std::fs::remove_dir_all(&backups).expect("cannot delete the backup");
    let missing = rollback("--yes -e rollback_case=C").code(2).run();
    assert!(
        missing.unwrapped().contains("it was written to ") && missing.contains("/elsewhere/"),
        "{missing}"
    );
    let conflict = rollback("--yes").code(2).run();
    assert!(conflict.contains("kubernetesVersion") && conflict.contains("--prefer"), "{conflict}");
    assert_eq!(lab.versions(), [new(); 3]);

    let output = rollback("--yes --prefer previous").run();
    assert!(output.unwrapped().contains("w2 has joined since the backup"), "{output}");
    assert_eq!((lab.versions(), lab.ssh("cp1", certificate)), (vec![old().to_owned(); 3], renewed));
    assert!(system(&lab, "daemonset/kube-proxy").contains(&format!("kube-proxy:{}", old())));
    assert!(
        system(&lab, "configmap/kubeadm-config")
            .contains(&format!("kubernetesVersion: {}\n", old()))
    );
}

#[test]
#[ignore = "takes long: make chaos"]
fn lookups_work_when_a_rollback_with_the_snapshot_ends() {
    let (lab, user) = (Lab::new("back", 1, 1), Lab::user());
    lab.play(&user.args(&format!("upgrade --yes --to {}", new()))).run();
    let run = lab.play(&user.args("rollback --yes -e rollback_case=C")).run();
    println!("{run}");
    lab.take_uses();
    std::thread::sleep(std::time::Duration::from_secs(5));
    crate::repairs::assert_unnoticed(&lab);
    assert!(run.contains("unknown after the restore of etcd") && !run.contains("no Service was"));
    assert!(!run.contains(NO_DNS));
}

#[test]
#[ignore = "takes long: make chaos"]
fn restore_warns_when_coredns_does_not_become_ready() {
    let (lab, user) = (Lab::new("back", 1, 1), Lab::user());
    let nowhere = r#"{"spec": {"template": {"spec": {"nodeSelector": {"zone": "none"}}}}}"#;
    lab.kubectl(&["-n", "kube-system", "patch", "deployment", "coredns", "-p", nowhere]);
    let directory = user.directory();
    lab.play(&user.args(&format!("backup.yml -e backup_root={}", directory.display()))).run();
    let snapshot = find_file(&directory, "etcd-snapshot.db").expect("a snapshot");
    let restore = "restore-etcd.yml -e restore_confirm=true -e";
    let restore = user.args(restore).arg(format!("restore_snapshot={}", snapshot.display()));
    let run = lab.play(&restore).run();
    assert!(run.contains(&format!("{NO_DNS}: Deployment coredns did not become Ready")), "{run}");
}
