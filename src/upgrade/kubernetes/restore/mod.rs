//! Restores the objects of an export, in the order of their dependencies.

mod companions;
mod difference;
mod exclusions;
mod foreign;
pub mod gaps;
pub mod leftovers;
pub mod order;
mod own_operator;
mod placeholder;
mod programs;
mod replacement;
mod saved_object;
mod secrets;
#[cfg(test)]
mod tests;
pub mod traffic;
mod volumes;

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::path::Path;
use std::time::Duration;

use futures::stream::{self, StreamExt};
use serde_json::{Value as Json, json};

use super::discovery::{self, DEFINITIONS, Resource};
use super::object_fields::{recreatable, stable_part};
use super::{Api, ApiError, ObjectPath, Query};
use crate::cron_jobs;
use crate::objects::{Condition, Conditioned};
use crate::poll::{Check, Poll};
pub use difference::changed as changed_fields;
use exclusions::WithoutSelector;
use foreign::Transfer;
use replacement::{Autoscaled, Replacement};
use saved_object::SavedObject;

/// Number of objects applied in parallel.
const CONCURRENCY: usize = 8;
/// Number of attempts to replace an object that others change at the same time.
const ATTEMPTS: usize = 5;
/// Maximum time until a new kind can be used.
const ESTABLISHED: Duration = Duration::from_secs(30);

/// Options of a restore.
pub struct Options<'a> {
    /// Selects objects by their name in the export (`NAMESPACE/KIND.GROUP/NAME`).
    pub wanted: &'a (dyn Fn(&str) -> bool + Sync),
    /// Returns whether the user has excluded an object. Others can follow a selected one that needs them.
    pub is_excluded: &'a (dyn Fn(&str) -> bool + Sync),
    /// Names of the other cluster's nodes, each with the node that takes its place.
    pub nodes: &'a BTreeMap<String, String>,
    /// Replace objects with the saved version; otherwise fields that others have added are kept.
    pub replace: bool,
    /// Delete selected objects that are not in the export.
    pub prune: bool,
    /// The objects come from another cluster: what belongs to that cluster is left out, unless it is named.
    pub is_foreign: bool,
    /// Image of all programs, except for the pod network and those that run for real.
    pub placeholder: Option<&'a str>,
    /// Selects programs that run for real.
    pub is_real: &'a (dyn Fn(&str) -> bool + Sync),
    /// Returns whether the user has named this object, and not only its namespace.
    pub is_named: &'a (dyn Fn(&str) -> bool + Sync),
    /// The copy is for a blue-green switch: CronJobs wait until they are handed over, and a cluster that has the traffic keeps
    /// its objects unless they are named.
    pub suspends_cron_jobs: bool,
    /// Change nothing.
    pub dry: bool,
}

/// Result for one object.
#[derive(Clone, Debug, PartialEq)]
pub struct ObjectResult {
    pub name: String,
    pub done: Done,
    /// Fields that are not as they were saved: others have added them, or they cannot be changed.
    pub kept: Vec<String>,
    pub warning: Option<String>,
}

impl ObjectResult {
    fn new(name: String, done: Done) -> Self {
        Self { name, done, kept: Vec::new(), warning: None }
    }
}

#[derive(Clone, Debug, PartialEq)]
pub enum Done {
    Unchanged,
    /// Created, changed or deleted: the state before and after.
    Changed(Option<Json>, Option<Json>),
    Skipped(&'static str),
    Failed(String),
}

/// Reads all objects of an export; returns their number.
pub fn count(directory: &Path) -> Result<usize, ApiError> {
    saved_object::all(directory).map(|saved| saved.len())
}

/// Returns whether the cluster creates an object by itself, or has no more use for it.
pub fn is_of_cluster(object: &Json) -> bool {
    exclusions::reason(object, &WithoutSelector::from_objects(std::iter::empty())).is_some()
}

/// Returns whether an object runs a known part of the pod network.
pub(crate) fn is_of_network(object: &Json) -> bool {
    programs::Program::new(object) == Some(programs::Program::Network)
}

/// Returns whether an object may refer to a Secret.
pub fn refers_to_secrets(object: &Json) -> bool {
    !secrets::references(object).is_empty()
}

/// The objects of an export that the options select.
struct Selection<'a> {
    taken: Vec<SavedObject>,
    /// Selected objects that are not restored, each with the reason.
    skipped: BTreeMap<String, &'static str>,
    /// Namespaces among `taken` that were not selected. They are only created.
    namespaces: BTreeSet<String>,
    services: WithoutSelector,
    transfer: Option<Transfer<'a>>,
}

impl<'a> Selection<'a> {
    fn new(saved: Vec<SavedObject>, options: &'a Options<'a>) -> Self {
        let services = WithoutSelector::from_objects(saved.iter().map(|saved| &saved.object));
        let (mut saved, mut others): (Vec<_>, Vec<_>) =
            saved.into_iter().partition(|saved| (options.wanted)(&saved.name));
        others.retain(|other| !(options.is_excluded)(&other.name));
        if options.suspends_cron_jobs {
            let rights = companions::rights(&saved, &others);
            saved.extend(others.extract_if(.., |other| rights.contains(&other.name)));
        }
        let is_transfer = options.is_foreign || options.placeholder.is_some();
        let transfer = is_transfer.then(|| Transfer::new(&saved, options));

        let mut skipped = BTreeMap::new();
        saved.retain(|saved| {
            let reason = exclusions::reason(&saved.object, &services);
            let reason = reason.or_else(|| transfer.as_ref()?.reason(saved));
            skipped.extend(reason.map(|reason| (saved.name.clone(), reason)));
            reason.is_none()
        });

        let needed = companions::namespaces(&saved);
        others.retain(|other| needed.contains(&other.name));
        let namespaces = others.iter().map(|other| other.name.clone()).collect();
        saved.extend(others);
        Self { taken: saved, skipped, namespaces, services, transfer }
    }
}

/// An export, with the objects that some options select.
pub struct Export {
    saved: Vec<SavedObject>,
    taken: Vec<SavedObject>,
    /// Selected objects that are not restored, each with the reason.
    skipped: BTreeMap<String, &'static str>,
}

impl Export {
    pub fn read(directory: &Path, options: &Options<'_>) -> Result<Self, ApiError> {
        let saved = saved_object::all(directory)?;
        let Selection { taken, skipped, .. } = Selection::new(saved.clone(), options);
        Ok(Self { saved, taken, skipped })
    }

    /// Returns the reason why a cluster may lack an object.
    fn reason(&self, name: &str) -> &'static str {
        self.skipped.get(name).copied().unwrap_or("it is not copied")
    }
}

/// Restores the objects in a directory. Returns an error only if the restore could not start;
/// errors of single objects are in their results.
pub async fn restore(
    api: &Api,
    directory: &Path,
    options: &Options<'_>,
) -> Result<Vec<ObjectResult>, ApiError> {
    let saved = saved_object::all(directory)?;
    let has_traffic = options.suspends_cron_jobs && traffic::is_switched_from(api, &saved).await?;
    let kinds: HashSet<_> = saved.iter().filter_map(|saved| kind_in(&saved.name)).collect();
    let Selection { taken, skipped, namespaces, services, transfer } =
        Selection::new(saved, options);
    let names = taken.iter().map(|saved| &saved.name).chain(skipped.keys());
    let names: HashSet<_> = names.cloned().collect();
    let defined: HashSet<_> = taken.iter().filter_map(|saved| defines(&saved.object)).collect();
    let skipped =
        skipped.into_iter().map(|(name, why)| ObjectResult::new(name, Done::Skipped(why)));
    let mut done: Vec<_> = skipped.collect();
    let is_claim = |saved: &&SavedObject| text(&saved.object, "/kind") == "PersistentVolumeClaim";
    let claims: Vec<_> =
        taken.iter().filter(is_claim).filter(|_| transfer.is_none()).cloned().collect();
    let mut groups: BTreeMap<usize, Vec<SavedObject>> = BTreeMap::new();
    for saved in taken {
        groups.entry(order::rank(&saved.object)).or_default().push(saved);
    }
    let mut resources = discovery::all(api).await?;
    let autoscaled = autoscaled(api, &resources).await?;
    for (rank, group) in groups {
        let put = |saved: SavedObject| {
            let (resources, defined) = (&resources, &defined);
            let mut wanted = recreatable(&saved.object);
            if let Some(transfer) = &transfer {
                transfer.adapt(&saved, &mut wanted);
            }
            let only_creates =
                has_traffic && !(options.is_named)(&saved.name) || namespaces.contains(&saved.name);
            let target = Target { api, resources, autoscaled: &autoscaled, options, only_creates };
            async move {
                let (done, kept) = match target.put(&saved.object, &wanted).await {
                    // In a dry run, the definition of the kind has not been created.
                    Err(_) if options.dry && defined.contains(&group_kind(&saved.object)) => {
                        (Done::Changed(None, Some(wanted)), Vec::new())
                    }
                    put => {
                        put.unwrap_or_else(|error| (Done::Failed(error.to_string()), Vec::new()))
                    }
                };
                ObjectResult { kept, ..ObjectResult::new(saved.name, done) }
            }
        };
        let put: Vec<_> =
            stream::iter(group).map(put).buffer_unordered(CONCURRENCY).collect().await;
        if rank == order::DEFINITIONS && !options.dry {
            await_definitions(api, &put).await?;
            resources = discovery::all(api).await?;
        }
        done.extend(put);
    }
    done.retain(|put| !namespaces.contains(&put.name) || !matches!(put.done, Done::Skipped(_)));
    for claim in &claims {
        let volume =
            volumes::release_for(api, claim, |name| names.contains(name), options.dry).await;
        let failed = |error: ApiError| {
            Some(ObjectResult::new(claim.name.clone(), Done::Failed(error.to_string())))
        };
        if let Some(volume) = volume.unwrap_or_else(failed) {
            done.retain(|put| put.name != volume.name);
            done.push(volume);
        }
    }
    if options.prune {
        resources.retain(|resource| kinds.contains(&resource.full_name()));
        done.extend(prune(api, &resources, &names, &services, options).await?);
    }
    done.sort_by(|a, b| a.name.cmp(&b.name));
    Ok(done)
}

/// Returns `KIND.GROUP` from the name of an object in the export.
fn kind_in(name: &str) -> Option<String> {
    name.split('/').nth(1).map(str::to_owned)
}

/// Returns the group and kind that a CustomResourceDefinition defines.
fn defines(object: &Json) -> Option<(String, String)> {
    (text(object, "/kind") == "CustomResourceDefinition").then(|| {
        (text(object, "/spec/group").to_owned(), text(object, "/spec/names/kind").to_owned())
    })
}

fn group_kind(object: &Json) -> (String, String) {
    (discovery::group_of(text(object, "/apiVersion")).to_owned(), text(object, "/kind").to_owned())
}

/// Reads which workloads a HorizontalPodAutoscaler scales.
async fn autoscaled(api: &Api, resources: &[Resource]) -> Result<Autoscaled, ApiError> {
    let is_it = |one: &&Resource| one.group() == "autoscaling" && one.can("list");
    let Some(resource) = resources.iter().find(is_it) else { return Ok(Autoscaled::default()) };
    let scalers = api.list(&resource.collection(None)?, &Query::default()).await?;
    Ok(Autoscaled::new(&scalers))
}

/// The cluster that gets the objects.
struct Target<'a> {
    api: &'a Api,
    resources: &'a [Resource],
    autoscaled: &'a Autoscaled,
    options: &'a Options<'a>,
    only_creates: bool,
}

impl Target<'_> {
    /// Creates or changes an object. Returns also the fields that are not as they were saved.
    async fn put(&self, saved: &Json, wanted: &Json) -> Result<(Done, Vec<String>), ApiError> {
        let (version, kind) = (text(saved, "/apiVersion"), text(saved, "/kind"));
        let resource = match resource_of(self.resources, version, kind) {
            Ok(resource) => resource.clone(),
            // The version is served but is not the preferred one.
            Err(why) => Resource::find_opt(self.api, version, kind).await?.ok_or(why)?,
        };
        let path = resource.path_of(saved)?;
        let mut attempts = 0;
        loop {
            attempts += 1;
            let live = self.api.get_opt(&path).await?;
            let is_held =
                self.options.suspends_cron_jobs && resource.full_name() == "cronjobs.batch";
            let held = is_held.then(|| cron_jobs::copy(wanted, live.as_ref()));
            let wanted = held.as_ref().unwrap_or(wanted);
            let Some(live) = live else {
                return Ok((self.create(&path, wanted).await?, Vec::new()));
            };
            if self.only_creates {
                return Ok((
                    Done::Skipped("the cluster has the traffic, and keeps its own"),
                    Vec::new(),
                ));
            }

            let put = match (self.options.replace, kind) {
                (true, _) | (false, "Pod") => self.replace(&path, wanted, &live).await,
                // Applied ports would be added to those with the same number, which the server refuses.
                (false, "Service") => {
                    self.replace(&path, &overlaid(&recreatable(&live), wanted), &live).await
                }
                (false, _) => self.apply(&path, wanted, &live).await,
            };
            match put {
                Err(error) if error.code() == Some(409) && attempts < ATTEMPTS => {}
                put => return put,
            }
        }
    }

    async fn create(&self, path: &ObjectPath, wanted: &Json) -> Result<Done, ApiError> {
        let dry = self.options.dry;
        let after = match self.api.apply(path, wanted, dry).await {
            // In a dry run, the namespace has not been created.
            Err(error) if dry && (error.is_not_found() || has_no_dry_run(&error)) => wanted.clone(),
            after => after?,
        };
        Ok(Done::Changed(None, Some(stable_part(&after))))
    }

    /// Makes an object as it was saved.
    async fn replace(
        &self,
        path: &ObjectPath,
        wanted: &Json,
        live: &Json,
    ) -> Result<(Done, Vec<String>), ApiError> {
        let Replacement { object, kept } = Replacement::new(wanted, live, self.autoscaled);
        if is_same(&object, live) {
            return Ok((Done::Unchanged, kept));
        }
        let after = match self.api.put(path, &object, self.options.dry).await {
            Err(error) if self.options.dry && has_no_dry_run(&error) => object,
            after => after?,
        };
        Ok((changed(live, &after), kept))
    }

    /// Applies the saved fields, and names those that others have added.
    async fn apply(
        &self,
        path: &ObjectPath,
        wanted: &Json,
        live: &Json,
    ) -> Result<(Done, Vec<String>), ApiError> {
        let object = Replacement::new(wanted, live, self.autoscaled).object;
        if is_same(&object, live) {
            return Ok((Done::Unchanged, Vec::new()));
        }
        let after = self.api.apply(path, &recreatable(&object), self.options.dry).await?;
        // Only the server knows which other fields are defaults, and not additions.
        let mut object = Replacement::new(wanted, &after, self.autoscaled).object;
        if self.options.dry {
            object["metadata"]["resourceVersion"] = live["metadata"]["resourceVersion"].clone();
        }
        let saved = self.api.put(path, &object, true).await.unwrap_or(object);
        let [saved, now] = [&saved, &after].map(|object| without_kind(recreatable(object)));
        Ok((changed(live, &after), difference::fields(&saved, &now)))
    }
}

/// Returns whether a webhook would have to make changes in a dry run.
fn has_no_dry_run(error: &ApiError) -> bool {
    error.code() == Some(400) && error.to_string().contains("does not support dry run")
}

/// Returns the existing object with the saved fields, and lists as they were saved.
fn overlaid(live: &Json, saved: &Json) -> Json {
    let (Json::Object(live), Json::Object(saved)) = (live, saved) else { return saved.clone() };
    let mut object = live.clone();
    for (key, saved) in saved {
        let live = live.get(key).unwrap_or(&Json::Null);
        object.insert(key.clone(), overlaid(live, saved));
    }
    object.into()
}

/// Returns whether an object would be written as it is.
fn is_same(object: &Json, live: &Json) -> bool {
    without_kind(recreatable(object)) == without_kind(recreatable(live))
}

fn changed(before: &Json, after: &Json) -> Done {
    let (before, after) = (stable_part(before), stable_part(after));
    match before == after {
        true => Done::Unchanged,
        false => Done::Changed(Some(before), Some(after)),
    }
}

fn text<'a>(object: &'a Json, pointer: &str) -> &'a str {
    object.pointer(pointer).and_then(Json::as_str).unwrap_or_default()
}

/// Returns `NAMESPACE/NAME`.
fn full_name(object: &Json) -> String {
    format!("{}/{}", text(object, "/metadata/namespace"), text(object, "/metadata/name"))
}

/// Removes apiVersion and kind, because objects read individually include them and may use another
/// version.
fn without_kind(mut object: Json) -> Json {
    if let Some(map) = object.as_object_mut() {
        map.shift_remove("apiVersion");
        map.shift_remove("kind");
    }
    object
}

/// Returns the resource of a kind in the version in which it was saved.
fn resource_of<'a>(
    resources: &'a [Resource],
    api_version: &str,
    kind: &str,
) -> Result<&'a Resource, ApiError> {
    let found = resources
        .iter()
        .find(|resource| resource.kind == kind && resource.api_version == api_version);

    found.ok_or_else(|| {
        let other = resources.iter().find(|resource| {
            resource.kind == kind && resource.group() == discovery::group_of(api_version)
        });
        ApiError::Other(match other {
            Some(other) => format!(
                "the cluster serves {kind} in {} but no longer in {api_version}: convert the \
                 object to that version",
                other.api_version
            ),
            None => format!("the cluster does not serve {kind} in {api_version}"),
        })
    })
}

/// Waits until the restored kinds can be used.
async fn await_definitions(api: &Api, put: &[ObjectResult]) -> Result<(), ApiError> {
    let poll = Poll::new(ESTABLISHED, Duration::from_millis(500));
    for put in put.iter().filter(|put| matches!(put.done, Done::Changed(..))) {
        let name = put.name.rsplit('/').next().unwrap_or_default();
        let path = DEFINITIONS.object(name)?;
        let check = || async {
            let definition: Conditioned = api.fetch_at(&path).await?.unwrap_or_default();
            let established = Condition::find(&definition.status.conditions, "Established")
                .is_some_and(Condition::is_true);
            Ok::<_, ApiError>(Check::new(established, ()))
        };
        // If the kind does not become available, its objects will report the error.
        poll.until(check, |()| {}).await?;
    }
    Ok(())
}

/// Deletes selected objects that are not in the export. Only kinds with at least one object in the
/// export are considered: a kind without any may not have been readable.
async fn prune(
    api: &Api,
    resources: &[Resource],
    saved: &HashSet<String>,
    services: &WithoutSelector,
    options: &Options<'_>,
) -> Result<Vec<ObjectResult>, ApiError> {
    let mut done = Vec::new();
    let may_go = |resource: &&Resource| resource.can("list") && resource.can("delete");
    for resource in resources.iter().filter(may_go) {
        let objects = match api.list(&resource.collection(None)?, &Query::default()).await {
            Ok(objects) => objects,
            // The resource is in the discovery document but cannot be listed.
            Err(ApiError::Status { .. }) => continue,
            Err(error) => return Err(error),
        };
        for object in objects {
            let name = resource.name_of(&object);
            if !(options.wanted)(&name) || saved.contains(&name) {
                continue;
            }
            // Keep objects that the cluster creates itself.
            if exclusions::reason(&resource.with_kind(object.clone()), services).is_some() {
                continue;
            }
            let path = resource.path_of(&object)?;
            if !options.dry {
                api.delete(&path, &json!({"propagationPolicy": "Background"})).await?;
            }
            done.push(ObjectResult::new(name, Done::Changed(Some(stable_part(&object)), None)));
        }
    }
    Ok(done)
}
