//! The part of a rollback's plan that compares three states: later changes that are kept, and conflicts.

use indexmap::{IndexMap, IndexSet};
use serde_json::Value as Json;

use super::case::Case;
use super::host_plan::HostPlan;
use super::node_membership::preview::Snapshot;
use super::plan::Plan;
use super::{World, node_membership, nodes};
use crate::actions::call::on_hosts;
use crate::actions::{Context, Error};
use crate::kubernetes::{Api, Pod};
use crate::upgrade::cluster::roster;
use crate::upgrade::precheck::few;
use kup_node::changes::{Side, State, is_credential};
use kup_node::host_state::{HostState, Undone};

/// Adds the later changes of nodes, hosts and objects. Returns the problems of hosts whose state cannot be read.
pub(super) async fn add(
    context: &Context,
    api: Option<&Api>,
    world: &World,
    plan: &mut Plan,
) -> Vec<String> {
    if plan.case == Case::C {
        Box::pin(add_nodes(context, api, world, plan)).await;
    }
    let (Some(side), false) = (world.prefer, plan.case == Case::Nothing) else { return Vec::new() };
    let is_restore = plan.case == Case::C;
    let questions = plan.hosts.iter().flat_map(|(name, back)| {
        let has_pods = !back.pods.is_empty() || is_restore && world.control_planes.contains(name);
        let parts = [
            (
                back.kubelet || !back.changes.is_empty(),
                HostPlan::with_parts(&back.restore_kubelet, &["kubelet"]),
            ),
            (has_pods, HostPlan::with_parts(&back.restore, &["pki", "config", "manifests"])),
        ];
        parts
            .into_iter()
            .filter(|(is_restored, _)| *is_restored)
            .map(|(_, arguments)| (name.clone(), arguments))
    });
    let asked = questions.map(|(name, arguments)| async move {
        let answer = ask(context, &name, &arguments, is_restore).await;
        (name, arguments, answer)
    });
    let (mut problems, mut unknown) = (Vec::new(), Vec::new());
    let mut kept = Vec::new();
    for (name, arguments, answer) in on_hosts(asked.collect()).await {
        let (preview, back) = match (answer, plan.hosts.get_mut(&name)) {
            (Ok(preview), Some(back)) => (preview, back),
            (answer, _) => {
                problems.extend(answer.err().map(|error| format!("{name}: {}", error.message())));
                continue;
            }
        };
        // Otherwise the files are those with which the previous version has run.
        let is_new = back.joined || !preview.kept.is_empty() || !preview.conflicts.is_empty();
        back.tried.extend(is_new.then_some(arguments));
        back.follow_images(&preview.restored_images);
        back.images.extend(preview.restored_images);
        if !preview.recorded
            && !back.joined
            && (back.kubelet || !back.pods.is_empty())
            && !unknown.contains(&name)
        {
            unknown.push(name.clone());
        }
        kept.extend(preview.kept.iter().map(|change| (name.clone(), change.clone())));
        for (all, own) in [(&mut plan.kept, preview.kept), (&mut plan.conflicts, preview.conflicts)]
        {
            let own: Vec<_> = own
                .iter()
                .map(|text| format!("{name}:{text}"))
                .filter(|text| !all.contains(text))
                .collect();
            all.extend(own);
        }
    }
    plan.kept_lines = describe_kept(&kept);
    plan.steps = super::steps::list(world, plan);
    if !unknown.is_empty() {
        plan.notes.push(format!(
            "the files from after the upgrade are unknown on {}: manifests and the kubelet's configuration are restored as \
             they were saved, which undoes later edits; keys stay, and --check --diff shows the rest",
            unknown.join(", ")
        ));
    }
    if let Some(recorded) = world.recorded.as_ref().filter(|_| plan.case != Case::A) {
        plan.addon_images = images(recorded.before());
    }
    if plan.case == Case::B {
        add_objects(api, world, side, plan).await;
    }
    problems
}

/// Adds the nodes that have left or joined since the snapshot.
async fn add_nodes(context: &Context, api: Option<&Api>, world: &World, plan: &mut Plan) {
    let backup =
        world.backups.iter().find(|backup| Some(&backup.directory) == plan.backup.as_ref());
    let Some(backup) = backup else { return };
    let snapshot = Snapshot::from_backup(&backup.cluster);

    let roster = roster::read(context, &world.control_planes, api).await;
    let left: Vec<_> =
        world.hosts.keys().filter(|host| nodes::has_left(world, host)).cloned().collect();
    plan.notes
        .extend(node_membership::preview::lines(context, &snapshot, roster.as_ref(), &left).await);
}

/// Describes the kept changes of files, which are pairs of a host and a change: a line for each change with its hosts, and one
/// for all certificates.
fn describe_kept(kept: &[(String, String)]) -> Vec<String> {
    let mut hosts: IndexMap<&str, IndexSet<&str>> = IndexMap::new();
    for (host, change) in kept {
        let change =
            if is_credential(change) { "certificates, keys or kubeconfigs" } else { change };
        hosts.entry(change).or_default().insert(host);
    }
    hosts
        .into_iter()
        .map(|(change, hosts)| format!("keep the later change of {change} on {}", few(hosts)))
        .collect()
}

async fn ask(
    context: &Context,
    host: &str,
    arguments: &Json,
    is_restore: bool,
) -> Result<Undone, Error> {
    let has_manifests = arguments["parts"].as_array().is_some_and(|parts| parts.len() > 1);
    let arguments = arguments.as_object().cloned().unwrap_or_default();
    let undo = HostState::undo(arguments, is_restore && has_manifests);
    context.with_check(true).call(host, undo).await
}

/// Returns the images of the workloads among these objects.
fn images(objects: &State) -> Vec<String> {
    let templates = objects.values().filter_map(|object| object.pointer("/spec/template"));
    let pods = templates.filter_map(|template| Pod::read(template).ok());
    pods.flat_map(|pod| pod.spec.containers).map(|container| container.image).collect()
}

async fn add_objects(api: Option<&Api>, world: &World, side: Side, plan: &mut Plan) {
    let Some(recorded) = world.recorded.as_ref().filter(|recorded| recorded.is_complete()) else {
        let note = "the objects from after the upgrade are unknown: those of kubeadm and its add-ons are restored as they were \
                    saved, which undoes later edits, such as those of the Corefile; --check lists them";
        return plan.notes.extend((!world.objects.is_empty()).then(|| note.to_owned()));
    };
    let preview = match api {
        Some(api) => recorded.preview(api, &world.objects, side).await.ok(),
        None => None,
    };
    let Some(undone) = preview else {
        return plan.notes.push(
            "later changes of objects are kept, but cannot be listed without the API".to_owned(),
        );
    };
    plan.addon_images = images(&undone.state);
    plan.kept_lines
        .extend(undone.kept.iter().map(|change| format!("keep the later change of {change}")));
    plan.kept.extend(undone.kept);
    // The values follow the location, in parentheses.
    let without_secret = |conflict: String| match conflict.split_once(" (") {
        Some((location, _)) if location.contains("/secrets/") => location.to_owned(),
        _ => conflict,
    };
    plan.conflicts.extend(undone.conflicts.into_iter().map(without_secret));
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn kept_files_are_listed_once_for_all_hosts() {
        let files =
            ["/etc/kubernetes/admin.conf", "/etc/kubernetes/pki/apiserver.key", "/etcd.yaml: --v"];
        let kept = ["cp1", "cp2"].map(|host| files.map(|file| (host.to_owned(), file.to_owned())));

        assert_eq!(
            describe_kept(&kept.concat()),
            [
                "keep the later change of certificates, keys or kubeconfigs on cp1, cp2",
                "keep the later change of /etcd.yaml: --v on cp1, cp2"
            ]
        );
    }

    #[test]
    fn images_are_those_of_the_pod_templates() {
        let template = json!({"metadata": {"creationTimestamp": null}, "spec": {"containers": [{"image": "dns:1"}]}});
        let objects =
            json!({"deployment": {"spec": {"template": template}}, "configmap": {"data": {}}});

        assert_eq!(images(&serde_json::from_value(objects).expect("objects")), ["dns:1"]);
    }
}
