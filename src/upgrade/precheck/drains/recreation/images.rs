//! Images that the nodes to which a pod can move neither have nor can pull.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use super::{Workload, destinations, running_images};
use crate::actions::Context;
use crate::kubernetes::recreation::Hindrance;
use crate::upgrade::precheck::finding::few;
use crate::upgrade::precheck::input::Cluster;
use kup_node::image_probe::{ImageProbe, Lack, PullPolicy, Use};

/// Number of nodes that are asked for each image. The others are asked only for those that one of them lacks.
const SAMPLE: usize = 3;

/// Lacking images, by the image and the node.
type Lacks = BTreeMap<Use, BTreeMap<String, Lack>>;

pub(super) async fn examine<'a>(
    context: &Context,
    cluster: &'a Cluster,
    workloads: &mut [Workload<'a>],
    hosts: &[String],
) {
    if hosts.is_empty() {
        return;
    }
    let (destinations, running) = (destinations(cluster, workloads), running_images(cluster));
    let hosts: HashSet<_> = hosts.iter().map(String::as_str).collect();
    let is_unknown = |node: &str, used: &Use| {
        hosts.contains(node)
            && (used.policy == PullPolicy::Always || !running.contains(&(node, &used.image)))
    };
    let questions = |limit: usize, is_due: &dyn Fn(&Use) -> bool| {
        let mut by_host: BTreeMap<String, BTreeSet<Use>> = BTreeMap::new();
        for (workload, nodes) in workloads.iter().zip(&destinations) {
            for used in workload.outlook.images.iter().filter(|used| is_due(used)) {
                for node in nodes.iter().filter(|node| is_unknown(node, used)).take(limit) {
                    by_host.entry((*node).to_owned()).or_default().insert(used.clone());
                }
            }
        }
        by_host
    };

    let mut lacks = Lacks::new();
    let first = questions(SAMPLE, &|_| true);
    ask(context, first, &mut lacks).await;
    let others =
        questions(usize::MAX, &|used| lacks.get(used).is_some_and(|nodes| nodes.len() >= SAMPLE));
    ask(context, others, &mut lacks).await;

    for (workload, nodes) in workloads.iter_mut().zip(&destinations) {
        let outlook = &mut workload.outlook;
        let found =
            outlook.images.iter().filter_map(|used| hindrance(used, lacks.get(used)?, nodes));
        outlook.hindrance = found.chain(outlook.hindrance.take()).max_by_key(|one| one.is_certain);
    }
}

/// Adds the answers of the hosts. One that fails is taken to have the images: other findings report it.
async fn ask(context: &Context, questions: BTreeMap<String, BTreeSet<Use>>, lacks: &mut Lacks) {
    let calls = questions
        .into_iter()
        .map(|(host, uses)| (host, ImageProbe::call(uses.into_iter().collect())));
    for (host, answer) in context.call_all(calls.collect()).await {
        for (used, lack) in answer.unwrap_or_default().images {
            lacks.entry(used).or_default().insert(host.clone(), lack);
        }
    }
}

fn hindrance(used: &Use, lacks: &BTreeMap<String, Lack>, nodes: &[&str]) -> Option<Hindrance> {
    let lacking: Vec<_> = nodes.iter().filter_map(|node| Some((node, lacks.get(*node)?))).collect();
    let (_, first) = lacking.first()?;
    let names = few(lacking.iter().map(|(node, _)| node));

    Some(Hindrance {
        reason: format!("{names} cannot get the image {}: {}", used.image, first.reason),
        is_certain: lacking.len() == nodes.len() && lacking.iter().all(|(_, lack)| lack.is_certain),
    })
}
