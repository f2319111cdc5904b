//! The upgrade of a cluster and the other procedures: their playbooks, settings and actions. The host modules
//! that they call are in `kup_node`.
//!
//! Imports go one way: `settings`, `state`, `playbooks`, `procedures`, the phases, `precheck`, `edits`, `plan`, `cluster`, `run`.

mod backup;
mod bluegreen;
pub(crate) mod cluster;
pub(crate) mod declarations;
mod drain;
mod edits;
pub(crate) mod guard;
pub(crate) mod inventory;
mod keep_edits;
mod lists;
#[cfg(test)]
mod model;
pub(crate) mod options;
pub(crate) mod path;
mod plan;
pub(crate) mod playbooks;
pub(crate) mod precheck;
mod preflight;
pub(crate) mod procedures;
pub(crate) mod recover;
mod rehearsal;
pub(crate) mod repair;
pub(crate) mod report;
pub(crate) mod result;
mod rollback;
pub(crate) mod run;
#[cfg(test)]
mod sequences;
pub(crate) mod settings;
pub(crate) mod state;
mod trial;
mod verify;
pub(crate) mod waves;

use crate::actions::{self, OnController, Registry, spec};
use crate::engine::Settings;
use kup_host::module_utils::{Declaration, Spec};
pub(crate) use verify::status::Status;

/// All built-in modules.
pub(crate) static MODULES: Registry = Registry {
    actions: &[actions::ACTIONS, cluster::ACTIONS, ACTIONS],
    on_hosts: kup_node::HOST_MODULES,
};

/// Returns the default settings of the runner, with all that kup-play adds to it.
pub fn engine_settings() -> Settings {
    Settings {
        modules: MODULES,
        extension: Some(std::sync::Arc::new(cluster::Setup::default())),
        cluster_source: Some(&inventory::Nodes),
        declarations: Some(declarations::get),
        host_settings: &[("kube_package_names", kup_host::module_utils::packages::names::VARIABLE)],
        ..Settings::default()
    }
}

/// Returns whether a module works on clusters, and is not one of Ansible's.
fn is_own_module(module: &Declaration) -> bool {
    let mut actions = cluster::ACTIONS.iter().chain(ACTIONS);
    let is_for_clusters = actions.any(|spec| spec.declaration.name == module.name)
        || kup_node::HOST_MODULES.find(module.name).is_some();
    is_for_clusters && module.quirks.connects_with.is_none()
}

/// The actions of the upgrade. To add an action, add it here.
static ACTIONS: &[Spec<OnController>] = &[
    spec::<backup::check::BackupCheck>(),
    spec::<backup::directory::BackupDirectory>(),
    spec::<backup::earlier_backup::EarlierBackup>(),
    spec::<backup::encryption::BackupEncryption>(),
    spec::<backup::etcd_snapshot::EtcdSnapshot>(),
    spec::<backup::export::K8sExport>(),
    spec::<backup::final_backup::FinalBackup>(),
    spec::<backup::host::BackupHost>(),
    spec::<backup::identity::BackupCluster>(),
    spec::<backup::missing_hosts::MissingHosts>(),
    spec::<backup::restore::K8sRestore>(),
    spec::<backup::retention::OldBackups>(),
    spec::<backup::safety_snapshot::SafetySnapshot>(),
    spec::<bluegreen::cron_jobs::BluegreenCronJobs>(),
    spec::<bluegreen::nodes::BluegreenNodes>(),
    spec::<bluegreen::plan::BluegreenPlan>(),
    spec::<bluegreen::readiness::BluegreenReadiness>(),
    spec::<bluegreen::traffic::BluegreenTraffic>(),
    spec::<drain::k8s_drain::K8sDrain>(),
    spec::<drain::kubectl_drain::KubectlDrain>(),
    spec::<keep_edits::KeepEdits>(),
    spec::<guard::awaiting_nodes::AwaitingNodes>(),
    spec::<guard::gate::UpgradeGuard>(),
    spec::<guard::host_reboot::HostReboot>(),
    spec::<guard::maintenance_window::MaintenanceWindow>(),
    spec::<guard::next_start::NextStart>(),
    spec::<guard::node_protections::NodeProtections>(),
    spec::<guard::own_host::OwnHost>(),
    spec::<guard::pending_hook::PendingHook>(),
    spec::<guard::pod_start::PodStart>(),
    spec::<guard::pressure::NodePressure>(),
    spec::<guard::proxy_rollout::ProxyRollout>(),
    spec::<guard::proxy_sync::ProxySync>(),
    spec::<guard::proxy_test::ProxyTest>(),
    spec::<guard::proxy_waves::ProxyWaves>(),
    spec::<guard::stop_request::StopRequest>(),
    spec::<path::UpgradePath>(),
    spec::<plan::action::UpgradePlan>(),
    spec::<precheck::arguments::Precheck>(),
    spec::<precheck::convert::K8sConvert>(),
    spec::<precheck::drain_plan::DrainPlan>(),
    spec::<precheck::host_work::PlanHostWork>(),
    spec::<precheck::network_plugin::NetworkPlugin>(),
    spec::<preflight::KubeadmPreflight>(),
    spec::<recover::action::RecoveryPlan>(),
    spec::<recover::certificates::ExpiredCertificates>(),
    spec::<recover::files::RecoveryFiles>(),
    spec::<recover::snapshot::RecoverySnapshot>(),
    spec::<recover::trial::RecoveryTrial>(),
    spec::<rehearsal::plan::RehearsalPlan>(),
    spec::<rehearsal::setup::RehearsalSetup>(),
    spec::<repair::certificate_plan::CertificatePlan>(),
    spec::<repair::control_plane_ready::ControlPlaneReady>(),
    spec::<repair::etcd_cluster::EtcdCluster>(),
    spec::<repair::join::ControlPlaneJoin>(),
    spec::<repair::kubelet_certificates::KubeletCertificates>(),
    spec::<repair::kubelet_restart::KubeletRestart>(),
    spec::<repair::reconfigure::cluster_settings::ClusterSettings>(),
    spec::<repair::reconfigure::node_settings::NodeSettings>(),
    spec::<rollback::action::RollbackPlan>(),
    spec::<rollback::decision::RollbackDecision>(),
    spec::<rollback::emulation::UnusedEmulation>(),
    spec::<rollback::left_out::LeftOutNodes>(),
    spec::<rollback::node_membership::NodeMembership>(),
    spec::<rollback::objects::ClusterChanges>(),
    spec::<rollback::trial::RollbackTrial>(),
    spec::<rollback::restore_plan::RestoreCheck>(),
    spec::<rollback::restore_plan::RestorePlan>(),
    spec::<rollback::snapshot_version::SnapshotVersion>(),
    spec::<trial::Trial>(),
    spec::<verify::api_ready::ApiReady>(),
    spec::<verify::cluster_test::ClusterTest>(),
    spec::<verify::health::K8sHealth>(),
    spec::<verify::node_ready::NodeReady>(),
    spec::<verify::part::UpgradePart>(),
    spec::<verify::services::WatchServices>(),
    spec::<verify::status::ClusterStatus>(),
    spec::<verify::verify_versions::VerifyVersions>(),
    spec::<verify::versions::K8sVersions>(),
    spec::<waves::position::FleetPosition>(),
    spec::<verify::watch::K8sWatch>(),
];

#[cfg(test)]
mod tests {
    use serde_json::{Value as Json, json};

    use super::*;

    #[test]
    fn action_has_the_declaration_of_its_host_module() {
        let both = MODULES.actions.iter().copied().flatten().filter_map(|spec| {
            let on_host = kup_node::HOST_MODULES.find(spec.declaration.name)?;
            Some((spec.declaration, on_host.declaration))
        });
        let both: Vec<_> = both.collect();
        assert!(both.len() > 3, "{}", both.len());
        for (action, module) in both {
            assert_eq!(action, module);
        }
    }

    #[test]
    fn repeat_effect_depends_on_arguments() {
        let repeat = |name: &str, arguments: Json| {
            let module = MODULES.find(name).expect("a module");
            (module.repeat)(arguments).is_harmless()
        };
        let line = |regexp: &str, line: &str, backrefs: bool| {
            let arguments =
                json!({"path": "/f", "regexp": regexp, "line": line, "backrefs": backrefs});
            repeat("lineinfile", arguments)
        };
        let replace = |regexp: &str, new: &str| {
            repeat("replace", json!({"path": "/f", "regexp": regexp, "replace": new}))
        };
        let patch = |operation: Json| {
            let object = json!({"kind": "Pod", "name": "p", "patch": [operation]});
            repeat("k8s_json_patch", object)
        };
        let uri = |method: &str| repeat("uri", json!({"url": "http://a", "method": method}));
        let archive =
            |remove| repeat("archive", json!({"path": "/a", "dest": "/b", "remove": remove}));
        let harmless = [
            ("command", repeat("command", json!({"cmd": "a", "creates": "/b"}))),
            ("line that matches", line("^a=", "a=2", false)),
            ("stable replacement", replace("a=\\d", "a=2")),
            ("replaced value", patch(json!({"op": "replace", "path": "/spec/a/0", "value": 1}))),
            (
                "added field",
                patch(json!({"op": "add", "path": "/metadata/labels/a", "value": "b"})),
            ),
            ("uri GET", uri("get")),
            ("uri PUT", uri("PUT")),
            ("archive", archive(false)),
            ("k8s", repeat("k8s", json!({"kind": "Pod", "name": "p"}))),
        ];
        for (name, is_harmless) in harmless {
            assert!(is_harmless, "{name}");
        }
        let harmful = [
            ("command", repeat("command", json!({"cmd": "a", "creates": ""}))),
            ("line that does not match", line("^a=1", "a=2", false)),
            ("line with a group", line("^(.*)$", "#\\1", true)),
            ("growing replacement", replace("a", "aa")),
            ("replacement with a group", replace("(a)", "#\\1")),
            ("added element", patch(json!({"op": "add", "path": "/spec/a/-", "value": 1}))),
            ("removed element", patch(json!({"op": "remove", "path": "/spec/a/0"}))),
            ("uri POST", uri("POST")),
            ("archive", archive(true)),
            ("k8s_rollback", repeat("k8s_rollback", json!({"kind": "Deployment", "name": "a"}))),
        ];
        for (name, is_harmless) in harmful {
            assert!(!is_harmless, "{name}");
        }
    }
}
