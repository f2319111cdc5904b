//! Description of the steps of a rollback.

use std::collections::BTreeMap;

use super::Case;
use super::host_plan::HostPlan;
use super::input::World;
use super::plan::Plan;
use kup_node::layout::{API_SERVER, ETCD};

/// Lists the steps in order: kubelets are downgraded before API servers, because a kubelet must not
/// be newer than its API server.
pub(super) fn list(world: &World, plan: &Plan) -> Vec<String> {
    let mut steps = Vec::new();
    if !plan.phases.packages {
        return steps;
    }
    let back = |host: &String| plan.hosts.get(host);
    let workers = world.workers.iter();
    let planes = || plan.control_planes.iter();
    let stopped = planes().filter(|host| back(host).is_some_and(|back| back.starts_kubelet));
    steps.extend(stopped.map(|host| format!("{host}: start the kubelet, which is stopped")));
    for host in workers.chain(planes()) {
        if let Some(back) = back(host)
            && (!back.changes.is_empty() || back.kubelet)
        {
            steps.push(packages(host, back, plan.api));
        } else if back(host).is_some_and(|back| back.repository) {
            steps.push(format!("{host}: restore the package repositories"));
        }
    }
    if let Some(version) = &plan.etcd_downgrade {
        steps.push(format!("convert the data of etcd to {version}, without losing any"));
    }
    if plan.phases.static_pods {
        for host in planes() {
            if let Some(back) = back(host).filter(|back| !back.pods.is_empty()) {
                let pods = changes(&back.pods);
                steps.push(match back.state.as_str() {
                    "" => format!("{host}: {pods}"),
                    state => {
                        format!("{host}: {pods}; restore certificates and kubeconfigs from {state}")
                    }
                });
                steps.extend(kept_certificates(host, back));
            }
        }
    }
    if plan.phases.objects {
        let objects = "the ConfigMaps of kubeadm, kubelet, kube-proxy and CoreDNS";
        steps.push(match &plan.resources {
                _ if world.objects.is_empty() => format!("keep {objects}: rollback_objects is empty"),
                Some(directory) if !plan.recorded => {
                    format!("restore {objects}, and the objects of kube-proxy and CoreDNS, from {}", directory.display())
                }
                _ => format!("restore what the upgrade has changed in {objects}, and in the objects of kube-proxy and CoreDNS"),
            });
    }
    if plan.phases.etcd {
        steps.extend(restore(world, plan));
    }
    steps.push(format!(
        "verify that the selected nodes are Ready with {}, and that what works now still does",
        plan.kubelet_version
    ));
    if !plan.then.is_empty() {
        let then = plan.then.join(", then ");
        steps.push(format!("roll back the control plane nodes to {then}, in the same way"));
    }
    steps
}

/// Formats the steps of a plan, and below them the sentence about its case and what it costs.
pub(super) fn table(world: &World, plan: &Plan, case: &str) -> Vec<String> {
    let head = [format!("Rollback to {}", plan.version), "Step  Change".to_owned()];
    let rows = plan.steps.iter().zip(1..).map(|(step, number)| format!("{number:<4}  {step}"));
    // Case C says in its steps what is lost.
    let data = matches!(plan.case, Case::A | Case::B)
        .then(|| "etcd is not restored from the backup, so no writes are lost".to_owned());
    let restarts_api =
        |back: &HostPlan| back.pods.keys().any(|pod| pod == API_SERVER || pod == ETCD);
    let is_only_api_restarted = plan.phases.static_pods
        && world.control_planes.len() == 1
        && plan.hosts.values().any(restarts_api);
    let outage = is_only_api_restarted.then(|| {
        "the API is unavailable while the only control plane node restarts its components"
            .to_owned()
    });

    head.into_iter()
        .filter(|_| !plan.steps.is_empty())
        .chain(rows)
        .chain([case.to_owned()])
        .chain(data)
        .chain(outage)
        .collect()
}

fn restore(world: &World, plan: &Plan) -> Vec<String> {
    let all = world.control_planes.join(", ");
    let snapshot = plan.snapshot.as_ref().map(|path| path.display().to_string());
    let taken = &plan.taken;
    let kept = plan.hosts.iter().filter_map(|(host, back)| kept_certificates(host, back));
    let begin = [
        format!("{all}: stop API servers, controller managers and schedulers, then etcd"),
        format!("{all}: restore manifests, certificates and kubeconfigs from the saved states"),
    ];
    let end = [
        format!(
            "{all}: restore {} on every member and keep a copy of the current data; everything \
             written since {taken} is lost",
            snapshot.unwrap_or_default()
        ),
        format!(
            "{all}: start etcd, wait until all members have the same revision, then start the other components"
        ),
        "restart every kubelet and verify a write to the API".to_owned(),
    ];
    begin.into_iter().chain(kept).chain(end).collect()
}

/// Describes the certificates that are kept, because the saved ones expire too soon.
fn kept_certificates(host: &str, back: &HostPlan) -> Option<String> {
    (!back.keep.is_empty()).then(|| {
        format!(
            "{host}: keep the renewed {}, because the saved ones have expired or expire soon",
            back.keep.join(", ")
        )
    })
}

fn packages(host: &str, back: &HostPlan, api: bool) -> String {
    let packages = changes(&back.changes);
    match (back.kubelet, api) {
        (true, true) => {
            format!("{host}: drain; {packages}; restart the kubelet; restore the scheduling state")
        }
        (true, false) => {
            format!(
                "{host}: {packages}; restart the kubelet, without a drain unless the API responds by then"
            )
        }
        (false, _) => format!("{host}: {packages}"),
    }
}

/// Formats changes as `kubeadm 1.21.2-00 -> 1.20.2-00, …`.
fn changes(changes: &BTreeMap<String, (String, String)>) -> String {
    let words: Vec<_> =
        changes.iter().map(|(name, (now, then))| format!("{name} {now} -> {then}")).collect();
    words.join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::upgrade::rollback::Host;
    use crate::upgrade::rollback::testing::{host, upgraded, world};

    #[test]
    fn kubelets_are_downgraded_before_apiservers() {
        let all = ["cp1", "cp2", "w1"].map(|name| (name, upgraded("3.4.13-0")));
        let plan = Plan::from_world(&world(&all)).expect("a plan");
        let begins: Vec<_> =
            plan.steps.iter().map(|step| step.split(' ').next().unwrap_or_default()).collect();
        assert_eq!(
            begins,
            ["w1:", "cp2:", "cp1:", "cp2:", "cp1:", "restore", "verify"],
            "{:#?}",
            plan.steps
        );
        assert!(
            plan.steps[0].contains("drain; kubeadm 1.21.2-00 -> 1.20.2-00"),
            "{}",
            plan.steps[0]
        );
    }

    #[test]
    fn stopped_kubelet_of_a_control_plane_node_is_started_first() {
        let stopped = Host { lacks_kubelet: true, ..upgraded("3.4.13-0") };
        let mut worker = stopped.clone();
        worker.now.components.clear();

        let plan = Plan::from_world(&world(&[("cp1", stopped), ("w1", worker)])).expect("a plan");

        assert_eq!(plan.steps[0], "cp1: start the kubelet, which is stopped");
        assert!(!plan.hosts["w1"].starts_kubelet);
    }

    #[test]
    fn table_announces_an_outage_only_with_one_control_plane_node() {
        let announces_outage = |names: &[&str]| {
            let hosts: Vec<_> = names.iter().map(|name| (*name, upgraded("3.4.13-0"))).collect();
            let world = world(&hosts);
            let plan = Plan::from_world(&world).expect("a plan");
            table(&world, &plan, "").iter().any(|line| line.starts_with("the API is unavailable"))
        };

        assert!(announces_outage(&["cp1", "w1"]));
        assert!(!announces_outage(&["cp1", "cp2", "w1"]));
    }

    #[test]
    fn steps_include_etcd_when_only_etcd_is_upgraded() {
        let mut half = upgraded("3.5.1-0");
        let etcd = half.now.components["etcd"].clone();
        half.now.components = host().now.components;
        half.now.components.insert("etcd".to_owned(), etcd);
        let plan = Plan::from_world(&world(&[("cp1", half), ("cp2", host())])).expect("a plan");
        assert_eq!(plan.case, Case::A);
        let has_step = |text: &str| plan.steps.iter().any(|step| step.starts_with(text));
        assert!(
            has_step("cp1: etcd 3.5.1-0 -> 3.4.13-0; restore certificates"),
            "{:#?}",
            plan.steps
        );
    }

    #[test]
    fn patch_before_etcd_3_7_is_not_rolled_back() {
        let is_rolled_back = |was: &str| {
            let mut own = upgraded("3.6.11-0");
            own.saved[0].host.components.insert("etcd".to_owned(), was.to_owned());
            let plan = Plan::from_world(&world(&[("cp1", own)])).expect("a plan");
            plan.hosts["cp1"].pods.contains_key("etcd")
        };

        assert!(!is_rolled_back("3.6.8-0") && is_rolled_back("3.5.26-0"));
    }

    #[test]
    fn steps_have_the_etcd_that_is_restored() {
        let world = world(&[("cp1", upgraded("3.5.1-0"))]);
        let mut plan = Plan::from_world(&world).expect("a plan");

        plan.hosts
            .get_mut("cp1")
            .expect("a host")
            .follow_images(&["mirror/etcd:3.4.99-0".to_owned()]);

        assert_eq!(plan.hosts["cp1"].pods["etcd"], ("3.5.1-0".to_owned(), "3.4.99-0".to_owned()));
    }

    #[test]
    fn restore_steps_name_time_of_data_loss() {
        let plan = Plan::from_world(&world(&[("cp1", upgraded("3.5.1-0"))])).expect("a plan");
        assert!(
            plan.steps.iter().any(|step| step.contains("written since 2024-05-01T10:05")),
            "{:#?}",
            plan.steps
        );
    }
}
