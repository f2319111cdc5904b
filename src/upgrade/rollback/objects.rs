//! Module `cluster_changes`: records what an upgrade changes in the cluster's objects, and undoes that.

use futures::future::{join_all, try_join_all};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use super::node_marks::NodeMarks;
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat,
};
use crate::kubernetes::cluster::Cluster;
use crate::kubernetes::health::Health;
use crate::kubernetes::object_fields::recreatable;
use crate::kubernetes::objects::FullMeta;
use crate::kubernetes::{Api, ApiError, Query, Resource, discovery, node};
use crate::upgrade::cluster::object_patterns::matches;
use crate::upgrade::cluster::{self, ClusterContext};
use crate::upgrade::plan::cluster_configuration;
use kup_host::module_utils::args::{self, Text, TextList};
use kup_host::module_utils::glob;
use kup_host::module_utils::{Needs, Protection, Provider, SchemaOf, needs_nothing, schema_of};
use kup_host::version::Version;
use kup_node::changes::objects::ChangesHost;
use kup_node::changes::{Change, Side, State, Undone};
use kup_node::has_instance_file;

/// Number of attempts to change objects that others change at the same time.
const ATTEMPTS: usize = 5;
/// Annotation in which the API server counts the changes of a DaemonSet.
const GENERATION: &str = "deprecated.daemonset.template.generation";

/// Records objects before and after an upgrade, on all control plane nodes, or undoes the changes between the two. What was
/// changed later is kept.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ClusterChanges {
    /// Action: `begun` and `ended` record the objects, `undone` rolls them back, `relabelled` restores the labels,
    /// annotations and taints of Nodes that kubeadm has changed, `forgotten` deletes the records, and `listed` returns the recorded
    /// `health`.
    state: Step,
    /// Target of the upgrade for `begun` and `ended`; otherwise the version from before it, or its minor version.
    version: Text,
    /// Patterns for the objects, as `include` of `k8s_restore`. Default: none.
    #[serde(default)]
    include: TextList,
    /// Patterns for objects that are not rolled back. Default: none.
    #[serde(default)]
    exclude: TextList,
    /// Side that wins where the upgrade and somebody else have changed a value. Default: `previous`.
    #[serde(default)]
    prefer: Side,
    /// Registered result of `k8s_health`, for `begun`.
    #[serde(default)]
    health: Json,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum Step {
    Begun,
    Ended,
    Listed,
    Undone,
    Relabelled,
    Forgotten,
}

/// The cluster at the beginning of an upgrade.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
struct Beginning {
    cluster: Cluster,
    /// Patterns of the recorded objects.
    patterns: Vec<String>,
    health: Json,
    #[serde(default)]
    nodes: NodeMarks,
}

/// The changes of objects since a version.
#[derive(Clone, Debug, Default)]
pub(crate) struct Recorded {
    beginning: Beginning,
    change: Change,
}

#[derive(Serialize, JsonSchema)]
struct Restored {
    /// For `undone` and `relabelled`: the objects that were restored.
    restored: Vec<String>,
}

impl Action for ClusterChanges {
    const DECLARATION: Declaration = Declaration::new(
        "cluster_changes",
        Repeat::Converges,
        Locking::TakesUnless(&["listed"]),
        ClusterEffect::Changes,
    )
    .step()
    .providing(Protection::Record, Provider::State(&["begun"]));
    const NEEDS: Needs<Self> = needs_nothing();
    const ONCE: bool = true;
    const RESULTS: &'static [SchemaOf] = &[schema_of::<Restored>];

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let text = &self.version.0;
        // A minor version stands for its last patch.
        let last_patch = Version::parse(&format!("{text}.{}", u32::MAX));
        let version = last_patch.map_or_else(|| args::version(text), Ok)?;

        let call = match self.state {
            Step::Listed => {
                let recorded = Recorded::read(context, version).await?;
                return Ok(
                    Outcome::default().with("health", recorded.map(|it| it.beginning.health))
                );
            }
            Step::Undone => return self.undo(context, version).await,
            Step::Relabelled => return relabel(context, version).await,
            _ if context.check => return Ok(Outcome::default()),
            Step::Forgotten => ChangesHost::forget(version),
            Step::Begun | Step::Ended => {
                let api = cluster::api(context).await?;
                let objects = comparable(&Live::read(&api, &self.include.0).await?);
                if self.state == Step::Ended {
                    ChangesHost::end(version, objects)
                } else {
                    let cluster = Cluster::read(&api).await?;
                    let nodes = NodeMarks::new(&node::all(&api).await?);
                    let beginning =
                        Beginning { cluster, patterns: self.include.0, health: self.health, nodes };
                    ChangesHost::begin(version, objects, json!(beginning))
                }
            }
        };

        // A node that is lost must not stop the upgrade of the others, or a rollback.
        let planes = cluster::control_plane_names(context);
        let answers = join_all(planes.iter().map(|host| context.perform(host, call.clone()))).await;
        answers.into_iter().reduce(Result::or).transpose()?;
        Ok(Outcome::default()
            .with_proofs((self.state == Step::Begun).then(|| Protection::Record.done())))
    }
}

impl ClusterChanges {
    async fn undo(&self, context: &Context, version: Version) -> Result<Outcome, Error> {
        let Some(recorded) = Recorded::read(context, version).await? else {
            return Ok(Outcome::from_output(&Restored { restored: Vec::new() }));
        };
        let api = cluster::api(context).await?;
        let (mut restored, mut attempts) = (Vec::new(), 0);
        loop {
            attempts += 1;
            let live = Live::read(&api, &self.include.0).await?;
            let now = comparable(&live);
            let wanted = recorded.undo(&now, &self.include.0, self.prefer).state;
            let names = now.keys().chain(wanted.keys().filter(|name| !now.contains_key(*name)));
            let names = names.filter(|name| {
                wanted.get(*name) != now.get(*name) && !matches(&self.exclude.0, name)
            });
            let mut result = Ok(());
            for name in names {
                let current = live.iter().find(|object| object.name == *name);
                result = write(&api, wanted.get(name), current, context.check).await;
                if result.is_err() {
                    break;
                }
                restored.push(name.clone());
            }
            match result {
                Err(error) if error.code() == Some(409) && attempts < ATTEMPTS => {}
                Err(error) => return Err(error.into()),
                Ok(()) => {
                    return Ok(
                        Outcome::changed(!restored.is_empty()).with_output(&Restored { restored })
                    );
                }
            }
        }
    }
}

/// Gives the Nodes the labels, annotations and taints that they need with a version.
async fn relabel(context: &Context, version: Version) -> Result<Outcome, Error> {
    let mut marks = Recorded::read(context, version).await?.unwrap_or_default().beginning.nodes;
    let api = cluster::api(context).await?;

    // For a node that has joined since, or an upgrade that was not recorded.
    if !has_instance_file(version, &*cluster_configuration(&api).await?) {
        let planes = cluster::control_plane_names(context).into_iter();
        let calls = planes.map(|host| (host, ChangesHost::list(version))).collect();
        for (host, answer) in context.call_all(calls).await {
            if let Some(address) = answer.ok().and_then(|listed| listed.runtime_endpoint) {
                marks.assume_runtime(context.node_names().await.node(&host), address);
            }
        }
    }

    let mut restored = Vec::new();
    for node in node::all(&api).await? {
        if marks.patch(&node, version).is_none() {
            continue;
        }
        if !context.check {
            node::update(&api, node.name(), |node| marks.patch(node, version)).await?;
        }
        restored.push(format!("_cluster/nodes/{}", node.name()));
    }
    Ok(Outcome::changed(!restored.is_empty()).with_output(&Restored { restored }))
}

impl Recorded {
    /// Returns the objects as they were before the upgrade.
    pub(super) fn before(&self) -> &State {
        &self.change.before
    }

    /// Asks the control plane nodes. One that was not upgraded yet begins a new record with each run, so the earliest counts.
    pub(crate) async fn read(context: &Context, version: Version) -> Result<Option<Self>, Error> {
        let planes = cluster::control_plane_names(context).into_iter();
        let calls = planes.map(|host| (host, ChangesHost::list(version))).collect();
        let mut changes = Vec::new();
        for (_, answer) in context.call_all(calls).await {
            match answer {
                Ok(listed) => changes.extend(listed.change),
                // The plan of a rollback reports the host.
                Err(Error::Unreachable(_)) => {}
                Err(error) => return Err(error),
            }
        }

        let Some(change) = changes.into_iter().min_by(|a, b| a.at.cmp(&b.at)) else {
            return Ok(None);
        };
        match Beginning::deserialize(&change.cluster) {
            Ok(beginning) => Ok(Some(Self { beginning, change })),
            // A rollback can do without it, with the objects of the backup.
            Err(error) => {
                context.urgent(format!("cannot use the record of the upgrade's changes: {error}"));
                Ok(None)
            }
        }
    }

    /// Returns the health before an upgrade that release 0.4.0, or a copy of its playbooks, has begun.
    pub(crate) fn health(&self) -> Option<Health> {
        Health::deserialize(&self.beginning.health).ok()
    }

    /// Returns the description of the cluster before the upgrade.
    pub(super) fn cluster(&self) -> &Cluster {
        &self.beginning.cluster
    }

    /// Returns whether the objects from after the upgrade are known.
    pub(super) fn is_complete(&self) -> bool {
        self.change.is_complete
    }

    pub(super) fn has_changes(&self) -> bool {
        self.change.is_complete && self.change.before != self.change.after
    }

    /// Returns the selected objects as a rollback would leave them.
    pub(super) async fn preview(
        &self,
        api: &Api,
        patterns: &[String],
        side: Side,
    ) -> Result<Undone, ApiError> {
        Ok(self.undo(&comparable(&Live::read(api, patterns).await?), patterns, side))
    }

    /// Objects that were not recorded stay as they are.
    fn undo(&self, now: &State, patterns: &[String], side: Side) -> Undone {
        let mut change = self.change.clone();
        change.before.retain(|name, _| matches(patterns, name));
        for (name, object) in
            now.iter().filter(|(name, _)| !matches(&self.beginning.patterns, name))
        {
            change.before.insert(name.clone(), object.clone());
            change.after.insert(name.clone(), object.clone());
        }
        // kubeadm cannot change the role of a binding, and neither can a rollback. A person has replaced such a binding.
        for (name, object) in now {
            let role = object.get("roleRef");
            if change.before.get(name).is_some_and(|before| before.get("roleRef") != role) {
                change.before.insert(name.clone(), object.clone());
                change.after.insert(name.clone(), object.clone());
            }
        }
        change.undo(now, side)
    }
}

/// An object of the cluster, with its name in an export.
struct Live {
    name: String,
    resource: Resource,
    object: Json,
}

impl Live {
    async fn read(api: &Api, patterns: &[String]) -> Result<Vec<Self>, ApiError> {
        let resources = discovery::all(api).await?;
        let lists =
            resources.iter().filter(|resource| resource.can("list")).filter_map(|resource| {
                let place = namespace(patterns, &resource.full_name())?;
                Some(async move {
                    let objects = api.list(&resource.collection(place)?, &Query::default()).await?;
                    let named = objects.into_iter().map(|object| Self {
                        name: resource.name_of(&object),
                        object: resource.with_kind(object),
                        resource: resource.clone(),
                    });
                    Ok::<Vec<_>, ApiError>(
                        named.filter(|live| matches(patterns, &live.name)).collect(),
                    )
                })
            });
        Ok(try_join_all(lists.collect::<Vec<_>>()).await?.into_iter().flatten().collect())
    }
}

/// Returns `None` if no pattern can select objects of a kind; otherwise their namespace, if it is only one.
#[expect(clippy::option_option)]
fn namespace<'a>(patterns: &'a [String], kind: &str) -> Option<Option<&'a str>> {
    let places =
        patterns.iter().filter_map(
            |pattern| match pattern.splitn(3, '/').collect::<Vec<_>>()[..] {
                [place, kinds, _] => glob::matches(kinds, kind).then_some(place),
                _ => Some("*"),
            },
        );
    let place = places.reduce(|a, b| if a == b { a } else { "*" })?;
    Some(Some(place).filter(|place| !place.contains(['*', '?', '['])))
}

/// Returns the objects without what the cluster writes into them.
fn comparable(live: &[Live]) -> State {
    let plain = |live: &Live| {
        let mut object = live.object.clone();
        let annotations = object.pointer_mut("/metadata/annotations").and_then(Json::as_object_mut);
        annotations.map(|annotations| annotations.shift_remove(GENERATION));
        (live.name.clone(), recreatable(&object))
    };
    live.iter().map(plain).collect()
}

/// Creates, replaces or deletes an object. Fails with a conflict if somebody has changed it since it was read.
async fn write(
    api: &Api,
    wanted: Option<&Json>,
    live: Option<&Live>,
    dry: bool,
) -> Result<(), ApiError> {
    match (wanted, live) {
        _ if dry => Ok(()),
        (None, None) => Ok(()),
        (None, Some(Live { resource, object, .. })) => {
            let options = json!({"preconditions": {"resourceVersion": FullMeta::from_object(object).resource_version}});
            api.delete(&resource.path_of(object)?, &options).await.map(drop)
        }
        (Some(wanted), None) => {
            let [version, kind] =
                ["apiVersion", "kind"].map(|key| wanted[key].as_str().unwrap_or_default());
            let resource = Resource::find(api, version, kind).await?;
            api.apply(&resource.path_of(wanted)?, wanted, false).await.map(drop)
        }
        (Some(wanted), Some(Live { resource, object, .. })) => {
            let mut wanted = wanted.clone();
            for key in ["resourceVersion", "ownerReferences"] {
                wanted["metadata"][key] = object["metadata"][key].clone();
            }
            api.put(&resource.path_of(object)?, &wanted, false).await.map(drop)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kinds_are_listed_only_where_patterns_can_match() {
        let patterns = ["kube-system/configmaps/a*", "kube-system/services/b", "shop/services/c"]
            .map(str::to_owned);
        let found = ["configmaps", "services", "secrets"].map(|kind| namespace(&patterns, kind));
        assert_eq!(found, [Some(Some("kube-system")), Some(None), None]);
        assert_eq!(namespace(&["shop/*".to_owned()], "secrets"), Some(None));
    }

    #[test]
    fn binding_that_was_replaced_during_the_upgrade_is_kept() {
        let state = |role: &str| {
            State::from([("a/binding".to_owned(), json!({"roleRef": {"name": role}}))])
        };
        let beginning = Beginning { patterns: vec!["*".to_owned()], ..Beginning::default() };
        let mut change = Change::new(state("wrong"));
        (change.after, change.is_complete) = (state("right"), true);

        let undone =
            Recorded { beginning, change }.undo(&state("right"), &["*".to_owned()], Side::Previous);

        assert_eq!(undone.state, state("right"));
    }

    #[test]
    fn objects_that_were_not_recorded_are_not_deleted() {
        let beginning = Beginning { patterns: vec!["a/*".to_owned()], ..Beginning::default() };
        let interrupted = Recorded { beginning, change: Change::new(State::new()) };
        let now: State = ["a/new", "b/own"].map(|name| (name.to_owned(), json!({}))).into();
        let undone = interrupted.undo(&now, &["*".to_owned()], Side::Previous);
        assert_eq!(undone.state.keys().collect::<Vec<_>>(), ["b/own"]);
    }
}
