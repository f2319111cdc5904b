//! Jobs whose pods run kup-play.

use kube::ResourceExt;
use serde_json::{Map, Value as Json, json};
use sha2::{Digest, Sha256};

use super::job_settings::JobSettings;
use super::resource::{ClusterUpgrade, Stage, UpgradeRun};
use super::validation;
use crate::kubernetes::drain::OWN_NODE;
use crate::kubernetes::health::UPGRADE_LABEL;
use crate::kubernetes::objects::workload::{self, Kind, Workload};
use crate::kubernetes::{Api, ApiError, CollectionPath, Query};
use crate::upgrade::options::OPERATOR_RUN;

/// Directory of the volume, with the journals, backups and playbooks of this upgrade.
const WORK: &str = "/work";
/// Argument with which a container only creates a directory.
pub(super) const CREATE_DIRECTORY: &str = "--create-directory";
/// Command of a Job that only checks, and its [`COMPONENT`].
pub(super) const PRECHECK: &str = "precheck";
const PRECHECK_SECONDS: u32 = 1800;
const COMPONENT: &str = "app.kubernetes.io/component";
const FILES: &str = "/etc/kup-play";
/// Time for which the Jobs, and with them the logs, are kept.
const KEPT: u32 = 14 * 24 * 3600;

/// User and group of the pods; the image has them.
const USER: u32 = 65532;
/// Length of a label's value.
const LABEL: usize = 63;
/// Length of a Job's name without the number of the Job: names of pods are a few characters longer.
const NAME: usize = 47;

/// Returns the name of the current Job of a run.
pub(super) fn name(upgrade: &ClusterUpgrade, run: &UpgradeRun) -> String {
    let room = NAME.saturating_sub(run.id.len() + 1);
    let name: String = upgrade.name_any().chars().take(room).collect();
    let name = name.trim_end_matches(['-', '.']).replace('.', "-");
    format!("{name}-{}-{}", run.id.to_lowercase(), run.job)
}

/// Returns the label of the Jobs of an upgrade: its name, which is shortened if it is too long for a label.
pub(super) fn label(upgrade: &str) -> String {
    if upgrade.len() <= LABEL {
        return upgrade.to_owned();
    }
    let hash: String =
        Sha256::digest(upgrade).iter().take(4).map(|byte| format!("{byte:02x}")).collect();
    // Object names are ASCII.
    let start: String = upgrade.chars().take(LABEL - hash.len() - 1).collect();
    format!("{start}-{hash}")
}

/// Creates the current Job of a run. `upgraded` are nodes that need not be drained any more.
pub(super) async fn create(
    api: &Api,
    upgrade: &ClusterUpgrade,
    run: &UpgradeRun,
    image: &str,
    upgraded: &[String],
) -> Result<(), ApiError> {
    submit(api, upgrade, object(upgrade, run, image, upgraded)).await
}

/// Creates the Job that only checks an upgrade. It leaves the volume to the runs.
pub(super) async fn create_precheck(
    api: &Api,
    upgrade: &ClusterUpgrade,
    run: &UpgradeRun,
    image: &str,
) -> Result<(), ApiError> {
    let mut job = object(upgrade, run, image, &[]);
    for labels in ["/metadata/labels", "/spec/template/metadata/labels"] {
        if let Some(labels) = job.pointer_mut(labels) {
            labels[COMPONENT] = PRECHECK.into();
        }
    }
    job["spec"]["activeDeadlineSeconds"] = PRECHECK_SECONDS.into();

    let mut variables = variables(upgrade, run);
    variables.retain(|name, _| name != "kube_version" && name != OPERATOR_RUN);
    let pod = &mut job["spec"]["template"]["spec"];
    pod["volumes"][0] = json!({"name": "work", "emptyDir": {}});
    pod["terminationGracePeriodSeconds"] = 0.into();
    pod["containers"][0]["args"] =
        json!(command(upgrade, &[PRECHECK, "--to", &run.target], variables));
    submit(api, upgrade, job).await
}

/// Deletes the Jobs that have checked an upgrade, or still do.
pub(super) async fn delete_prechecks(api: &Api, upgrade: &ClusterUpgrade) -> Result<(), ApiError> {
    delete_all(api, upgrade, |job| job.metadata.label(COMPONENT) == Some(PRECHECK)).await
}

async fn submit(api: &Api, upgrade: &ClusterUpgrade, mut job: Json) -> Result<(), ApiError> {
    let namespace = upgrade.namespace().unwrap_or_default();
    let jobs = CollectionPath::new("batch/v1", Some(&namespace), "jobs")?;
    JobSettings::read(api, &namespace).await?.apply(&mut job["spec"]["template"]["spec"]);
    match api.create(&jobs, &job).await {
        // The response to an earlier request was lost, or another object has a Job of this name. The next look
        // at the Job finds out.
        Err(error) if error.code() == Some(409) => Ok(()),
        created => created.map(drop),
    }
}

/// Deletes a Job; its pod gets the time to end its current tasks.
pub(super) async fn stop(api: &Api, namespace: &str, name: &str) -> Result<(), ApiError> {
    let jobs = CollectionPath::new("batch/v1", Some(namespace), "jobs")?;
    // The Job remains until its pod has ended, so that no two pods work on a run.
    let options = json!({"propagationPolicy": "Foreground"});
    api.delete(&jobs.object(name)?, &options).await.map(drop)
}

/// Deletes a Job that has ended, and whose log a later one has.
pub(super) async fn delete(api: &Api, namespace: &str, name: &str) -> Result<(), ApiError> {
    let jobs = CollectionPath::new("batch/v1", Some(namespace), "jobs")?;
    api.delete(&jobs.object(name)?, &json!({"propagationPolicy": "Background"})).await.map(drop)
}

/// Deletes the failed Jobs of an upgrade, for which alerts would keep firing after its success.
pub(super) async fn delete_failed(api: &Api, upgrade: &ClusterUpgrade) -> Result<(), ApiError> {
    delete_all(api, upgrade, |job| job.has_condition("Failed")).await
}

async fn delete_all(
    api: &Api,
    upgrade: &ClusterUpgrade,
    is_meant: fn(&Workload) -> bool,
) -> Result<(), ApiError> {
    let namespace = upgrade.namespace().unwrap_or_default();
    let own =
        Query::default().with_labels(&format!("{UPGRADE_LABEL}={}", label(&upgrade.name_any())));
    let jobs: Vec<Workload> = workload::list(api, Kind::Job, Some(&namespace), &own).await?;
    for job in jobs.iter().filter(|job| is_meant(job)) {
        delete(api, &namespace, &job.metadata.name).await?;
    }
    Ok(())
}

fn object(upgrade: &ClusterUpgrade, run: &UpgradeRun, image: &str, upgraded: &[String]) -> Json {
    let spec = &upgrade.spec;
    let is_own_cluster = spec.kubeconfig.is_none();
    let labels = json!({
        "app.kubernetes.io/name": "kup-play",
        COMPONENT: "upgrade",
        UPGRADE_LABEL: label(&upgrade.name_any()),
    });
    let mut env = vec![
        json!({"name": "KUP_PLAY_STATE_DIR", "value": format!("{WORK}/state")}),
        json!({"name": "KUP_PLAY_RUN", "value": run.journal()}),
        // The home directory is root's.
        json!({"name": "XDG_CACHE_HOME", "value": "/tmp"}),
    ];
    if is_own_cluster {
        env.push(
            json!({"name": OWN_NODE, "valueFrom": {"fieldRef": {"fieldPath": "spec.nodeName"}}}),
        );
    }
    let mut volumes = vec![
        json!({"name": "work", "persistentVolumeClaim": {"claimName": spec.storage}}),
        // As ssh demands: readable by nobody else.
        json!({"name": "ssh", "secret": {"secretName": spec.ssh.secret, "defaultMode": 0o400}}),
    ];
    let mut mounts = vec![
        json!({"name": "work", "mountPath": WORK, "subPath": upgrade.name_any()}),
        json!({"name": "ssh", "mountPath": "/root/.ssh", "readOnly": true}),
    ];
    let secret = |name: &String| json!({"secret": {"secretName": name, "defaultMode": 0o400}});
    let config_map = |name: &String| json!({"configMap": {"name": name}});
    let inventory = spec.inventory.as_ref();
    let sources = [
        ("inventory", inventory.and_then(|files| files.secret.as_ref()).map(secret)),
        ("inventory", inventory.and_then(|files| files.config_map.as_ref()).map(config_map)),
        ("kubeconfig", spec.kubeconfig.as_ref().map(secret)),
        ("hooks", spec.hooks.as_ref().map(config_map)),
    ];
    for (name, source) in sources {
        if let Some(mut volume) = source {
            volume["name"] = name.into();
            volumes.push(volume);
            mounts.push(
                json!({"name": name, "mountPath": format!("{FILES}/{name}"), "readOnly": true}),
            );
        }
    }
    let restricted = json!({
        "allowPrivilegeEscalation": false,
        "capabilities": {"drop": ["ALL"]},
        "seccompProfile": {"type": "RuntimeDefault"},
    });
    let resources = json!({"requests": {"cpu": "100m", "memory": "128Mi"}});
    // The kubelet would create the `subPath` as root.
    let preparation = (!spec.run_as_root).then(|| {
        json!({"name": "directory", "image": image, "securityContext": restricted, "resources": resources,
            "args": ["operator", "start", "--", CREATE_DIRECTORY, format!("{WORK}/{}", upgrade.name_any())],
            "volumeMounts": [{"name": "work", "mountPath": WORK}]})
    });
    json!({
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": {
            "name": name(upgrade, run),
            "labels": labels,
            "ownerReferences": kube::Resource::controller_owner_ref(upgrade, &()).into_iter().collect::<Vec<_>>(),
        },
        "spec": {
            // The operator starts the next Job itself, on another node.
            "backoffLimit": 0,
            "ttlSecondsAfterFinished": KEPT,
            "template": {
                "metadata": {"labels": labels},
                "spec": {
                    "restartPolicy": "Never",
                    // Runs with the same name can take over each other's cluster lock.
                    "hostname": "kup-play",
                    "serviceAccountName": "kup-play-upgrade",
                    "automountServiceAccountToken": is_own_cluster && spec.inventory.is_none(),
                    "terminationGracePeriodSeconds": 600,
                    "securityContext": security_context(spec.run_as_root),
                    "tolerations": [
                        {"key": "node-role.kubernetes.io/control-plane", "operator": "Exists"},
                        {"key": "node-role.kubernetes.io/master", "operator": "Exists"},
                    ],
                    "affinity": {"nodeAffinity": affinity(run, upgraded)},
                    "initContainers": Vec::from_iter(preparation),
                    "containers": [{
                        "name": "kup-play",
                        "image": image,
                        "args": arguments(upgrade, run),
                        "env": env,
                        "volumeMounts": mounts,
                        "workingDir": WORK,
                        "terminationMessagePolicy": "FallbackToLogsOnError",
                        "securityContext": restricted,
                        "resources": resources,
                    }],
                    "volumes": volumes,
                },
            },
        },
    })
}

fn security_context(is_root: bool) -> Json {
    match is_root {
        true => json!({"runAsUser": 0}),
        false => {
            json!({"runAsNonRoot": true, "runAsUser": USER, "runAsGroup": USER, "fsGroup": USER,
            "fsGroupChangePolicy": "OnRootMismatch"})
        }
    }
}

/// Returns the rules for the node of the pod: not the one that is to be drained, and if possible one that
/// has already been upgraded, or else a worker.
fn affinity(run: &UpgradeRun, upgraded: &[String]) -> Json {
    let hostname = |operator: &str, names: &[String]| {
        json!({"matchExpressions": [
            {"key": "kubernetes.io/hostname", "operator": operator, "values": names}]})
    };
    let worker = json!({"matchExpressions": [
        {"key": "node-role.kubernetes.io/control-plane", "operator": "DoesNotExist"},
        {"key": "node-role.kubernetes.io/master", "operator": "DoesNotExist"}]});
    let mut preferred = vec![json!({"weight": 1, "preference": worker})];
    if !upgraded.is_empty() {
        preferred.push(json!({"weight": 100, "preference": hostname("In", upgraded)}));
    }
    let mut rules = json!({"preferredDuringSchedulingIgnoredDuringExecution": preferred});
    if let Some(node) = &run.avoid {
        let terms = json!({"nodeSelectorTerms": [hostname("NotIn", std::slice::from_ref(node))]});
        rules["requiredDuringSchedulingIgnoredDuringExecution"] = terms;
    }
    rules
}

fn arguments(upgrade: &ClusterUpgrade, run: &UpgradeRun) -> Vec<String> {
    let spec = &upgrade.spec;
    let playbook = match run.stage {
        Some(Stage::Check) => "verify.yml",
        Some(Stage::Rollback) => "rollback.yml",
        _ if spec.rollback.is_some() => "upgrade-or-rollback.yml",
        _ => "upgrade.yml",
    };
    let mut words = command(upgrade, &[playbook], variables(upgrade, run));
    // Tags leave out phases.
    let skipped =
        [("backup", spec.backup_before_upgrade), ("verify", spec.health_check_after_upgrade)];
    for (tag, _) in skipped.iter().filter(|(_, is_wanted)| !is_wanted) {
        words.extend(["--skip-tags".to_owned(), (*tag).to_owned()]);
    }
    words
}

/// Returns the arguments of a pod that runs a playbook or a command on the upgrade's hosts.
fn command(upgrade: &ClusterUpgrade, work: &[&str], variables: Map<String, Json>) -> Vec<String> {
    let spec = &upgrade.spec;
    let inventory = match (&spec.inventory, &spec.kubeconfig) {
        (Some(_), _) => format!("{FILES}/inventory"),
        (None, Some(_)) => format!("cluster:{FILES}/kubeconfig/kubeconfig"),
        (None, None) => "cluster:".to_owned(),
    };
    let user = spec.ssh.user.as_deref().unwrap_or("root");
    let variables = Json::Object(variables).to_string();

    let words =
        [&["operator", "start", "--"], work, &["-i", &inventory, "-u", user, "-e", &variables]];
    words.concat().into_iter().map(str::to_owned).collect()
}

fn variables(upgrade: &ClusterUpgrade, run: &UpgradeRun) -> Map<String, Json> {
    let spec = &upgrade.spec;
    let mut variables = spec.variables.clone();
    // Notifications, backups and journals have this name. An inventory may have one of its own.
    if spec.inventory.is_none() {
        let name = variables.entry("cluster_name").or_insert(Json::Null);
        if name.is_null() {
            *name = upgrade.name_any().into();
        }
    }
    if run.stage == Some(Stage::Rollback) {
        variables.entry("rollback_prefer").or_insert("previous".into());
    }
    let mut set = |name: &str, value: Json| variables.insert(name.to_owned(), value);
    let chosen = run.spec.as_deref().and_then(|spec| validation::target(spec).ok());
    set("kube_version", chosen.unwrap_or_else(|| run.target.clone()).into());
    // Nobody can answer a question.
    set("upgrade_confirm", true.into());
    match run.stage {
        Some(Stage::FirstStep) => set("upgrade_step", "soak".into()),
        Some(Stage::Finish) => set("upgrade_step", "finish".into()),
        // A restore of etcd also needs `rollback_may_restore`.
        Some(Stage::Rollback) => set("rollback_confirm", true.into()),
        _ => None,
    };
    set(OPERATOR_RUN, run.journal().into());
    set("backup_root", format!("{WORK}/backups").into());
    if !spec.batches.is_empty() {
        set("worker_serial", spec.batches.clone().into());
    }
    if spec.hooks.is_some() {
        set("hooks_dir", format!("{FILES}/hooks").into());
    }
    if let Some(window) = &spec.window {
        let zone = window.zone().unwrap_or("UTC");
        let window = json!({"days": window.days, "start": window.start, "end": window.end,
            "except": window.except, "timezone": zone});
        set("maintenance_window", window);
    }
    if let Some(rollback) = &spec.rollback {
        let conditions = json!({"verify_failed": rollback.verify_failed && spec.health_check_after_upgrade,
            "nodes_failed": rollback.nodes_failed, "minutes": rollback.minutes});
        set("rollback_on", conditions);
        set("rollback_may_restore", rollback.may_restore_etcd.into());
    }
    variables
}

#[cfg(test)]
mod tests {
    use super::super::start;
    use super::*;

    fn upgrade(name: &str, uid: &str, spec: Json) -> ClusterUpgrade {
        let mut object = json!({"apiVersion": "kup-play.dev/v1alpha1", "kind": "ClusterUpgrade",
            "metadata": {"name": name, "namespace": "kup-play", "uid": uid},
            "spec": {"channel": "patch", "storage": "claim", "ssh": {"secret": "ssh"}}});
        let fields = spec.as_object().expect("an object").clone();
        object["spec"].as_object_mut().expect("an object").extend(fields);
        serde_json::from_value(object).expect("a ClusterUpgrade")
    }

    #[test]
    fn job_gets_the_freezes_of_the_window() {
        let upgrade = upgrade("prod", "1", json!({"window": {"except": ["2026-12-24"]}}));

        let window = variables(&upgrade, &UpgradeRun::default())["maintenance_window"].clone();

        assert_eq!(window["except"], json!([{"from": "2026-12-24", "to": "2026-12-24"}]));
        let mut spec = upgrade.spec;
        spec.variables.insert("maintenance_window".to_owned(), window);
        assert_eq!(super::super::variables::check(&spec), Ok(Vec::new()));
    }

    #[test]
    fn jobs_of_different_objects_have_different_names() {
        let now = "2026-12-22T00:00:00Z".parse().expect("a time");
        let name_of = |name: &str, uid: &str| {
            let upgrade = upgrade(name, uid, json!({}));
            let run = UpgradeRun {
                id: start::run_id(&upgrade, None, now),
                job: 30,
                ..UpgradeRun::default()
            };
            super::name(&upgrade, &run)
        };
        let long = "a.".repeat(126) + "b";
        let names = [
            name_of("production-cluster-europe-west-1", "1"),
            name_of("production-cluster-europe-west-2", "2"),
            // Deleted, and created again.
            name_of("production-cluster-europe-west-1", "3"),
            name_of(&long, "4"),
        ];
        for (n, name) in names.iter().enumerate() {
            assert!(name.len() <= 50, "{name}");
            assert!(!names[..n].contains(name), "{names:?}");
        }
        assert!(names[0].starts_with("production-cluster-eu-20261222t000000z-"), "{}", names[0]);
        assert!(label(&long).len() == 63 && label(&long) != label(&long[1..]));
        assert_eq!(label("prod"), "prod");
    }

    #[test]
    fn run_of_release_0_1_0_keeps_the_names_of_its_jobs() {
        let upgrade = upgrade("production-cluster-europe-west-1", "1", json!({}));
        let run = UpgradeRun { id: "20261222T000000Z".to_owned(), job: 2, ..UpgradeRun::default() };
        assert_eq!(name(&upgrade, &run), "production-cluster-europe-west-20261222t000000z-2");
    }

    #[test]
    fn switched_off_health_check_does_not_run_and_causes_no_rollback() {
        let upgrade =
            upgrade("prod", "1", json!({"healthCheckAfterUpgrade": false, "rollback": {}}));
        let run = UpgradeRun::default();
        let words = arguments(&upgrade, &run);
        assert_eq!(words[words.len() - 2..], ["--skip-tags", "verify"]);
        let variables = variables(&upgrade, &run);
        assert_eq!(variables["rollback_on"]["verify_failed"], false);
        assert_eq!(variables["cluster_name"], "prod");
    }

    #[test]
    fn job_gets_the_spec_as_arguments_variables_and_volumes() {
        let upgrade = upgrade(
            "prod",
            "1",
            json!({
                "ssh": {"secret": "ssh", "user": "ops"},
                "kubeconfig": "prod", "inventory": {"secret": "hosts"}, "batches": [2, "50%"],
                "rollback": {"minutes": 30}, "variables": {"drain_timeout": 60, "kube_version": "1.1"},
            }),
        );
        let run = UpgradeRun {
            id: "20261222T000000Z-0123abcd".to_owned(),
            job: 2,
            target: "patch".to_owned(),
            avoid: Some("w1".to_owned()),
            ..UpgradeRun::default()
        };
        let job = object(&upgrade, &run, "kup-play:1", &["cp1".to_owned()]);
        assert_eq!(job["metadata"]["name"], "prod-20261222t000000z-0123abcd-2");
        let pod = &job["spec"]["template"]["spec"];
        let words: Vec<_> = pod["containers"][0]["args"]
            .as_array()
            .expect("a list")
            .iter()
            .map(|word| word.as_str().expect("a word"))
            .collect();
        assert_eq!(
            words[..8],
            [
                "operator",
                "start",
                "--",
                "upgrade-or-rollback.yml",
                "-i",
                "/etc/kup-play/inventory",
                "-u",
                "ops"
            ]
        );
        let variables: Json = serde_json::from_str(words[9]).expect("variables");
        assert_eq!(variables["kube_version"], "patch");
        assert_eq!(variables["drain_timeout"], 60);
        assert_eq!(variables[OPERATOR_RUN], run.id);
        assert_eq!(variables["worker_serial"], json!([2, "50%"]));
        assert_eq!(
            variables["rollback_on"],
            json!({"verify_failed": true, "nodes_failed": 1, "minutes": 30})
        );
        let names: Vec<_> = pod["volumes"]
            .as_array()
            .expect("a list")
            .iter()
            .map(|volume| volume["name"].as_str().expect("a name"))
            .collect();
        assert_eq!(names, ["work", "ssh", "inventory", "kubeconfig"]);
        let avoided = "/affinity/nodeAffinity/requiredDuringSchedulingIgnoredDuringExecution\
             /nodeSelectorTerms/0/matchExpressions/0/values/0";
        assert_eq!(pod.pointer(avoided), Some(&json!("w1")));
        // Nodes of another cluster can have the same names as those of this one.
        assert!(!pod.to_string().contains(OWN_NODE));
    }
}
