//! Module `upgrade_path`: finds the versions on the way to the one that the user wants.

mod choice;
mod parts;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

pub(crate) use self::choice::TargetVersion;
use self::choice::{Installed, Offered};
use self::parts::{NodeVersions, Parts};
use super::plan::{self, Kubelets, component_versions, system_pods, usual_roles};
use super::precheck::{self, FINDINGS_WIDTH, Report};
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Effect, Error, Failure, Locking, Milestone,
    Outcome, Part, Repeat, hinted, output,
};
use crate::events::{EXPLANATION, Event};
use crate::kubernetes::health::Baseline;
use crate::kubernetes::{self, Api, Node, node};
use crate::upgrade::cluster::{self, ClusterContext, Roles, control_planes};
use kup_host::module_utils::args::{Flag, Text};
use kup_host::module_utils::packages::fetched;
use kup_host::module_utils::programs::Source;
use kup_host::module_utils::{SchemaOf, schema_of};
use kup_host::version::Version;
use kup_node::emulation::{self, Step};
use kup_node::kube_versions::KubeVersions;

/// Finds the next version to upgrade to, and sets `kube_version` to it for the rest of the run, or until
/// the playbook is repeated, even if the command line sets it. `kube_target_version` is the last one. Upgrades go one minor version at a time;
/// the result lists them as `steps`, and those that upgrade the kubelets too as `kubelet_steps`. `kubelets` tells
/// whether the next one does. A later run of an upgrade with `--limit` keeps the version of the first, and switches `rollback_automatically` off.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct UpgradePath {
    /// The version to reach: `1.34.9`; `1.34` for its newest patch version; `patch` or `minor` for the
    /// newest patch version of the current or next minor version. If it is empty, the task fails and lists
    /// the versions that the package repositories have.
    #[serde(default)]
    version: Text,
    /// Package repositories of later minor versions, as `address` of `kube_repository`. Default: `switch`.
    #[serde(default = "switch")]
    repository: Text,
    /// Source of the programs on hosts without packages of Kubernetes, as in `kube_packages`.
    programs: Option<Source>,
    /// Steps that upgrade the kubelets: `every`, or only the `last`, as far as kubeadm accepts older kubelets. Default:
    /// `every`.
    #[serde(default)]
    kubelets: Kubelets,
    /// Set `kube_version` to the last version. The repositories then need not have those before a complete one. Default:
    /// false.
    #[serde(default)]
    direct: Flag,
    /// Go to the version in one step, and complete an upgrade to it that has begun. Default: false.
    #[serde(default)]
    single: Flag,
    /// Step of an upgrade in two steps: `soak` upgrades no kubelet, and `finish` takes the version of the newest API server.
    /// Default: `whole`.
    #[serde(default)]
    step: Step,
}

/// The versions on the way to the one that the user wants.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub(crate) struct Path {
    /// The next version, which is also `kube_version`.
    pub version: String,
    /// The last version, which is also `kube_target_version`.
    pub target: String,
    /// Version of the cluster; none in commands that only ask.
    pub current: Option<String>,
    /// Whether the kubelets get the next version.
    pub kubelets: bool,
    /// Minor version that the control plane emulates after a soak.
    pub emulates: Option<String>,
    /// The versions that the kubelets get.
    pub kubelet_steps: Vec<String>,
    /// All versions, one for each minor version.
    pub steps: Vec<String>,
    /// Whether the run continues an upgrade that an earlier part has begun.
    #[serde(default)]
    pub is_later_part: bool,
}

impl Path {
    /// Returns the path with only the last version.
    fn direct(version: &str) -> Self {
        let version = version.to_owned();
        Self {
            target: version.clone(),
            current: None,
            kubelets: true,
            emulates: None,
            kubelet_steps: vec![version.clone()],
            steps: vec![version.clone()],
            is_later_part: false,
            version,
        }
    }
}

pub(super) fn switch() -> Text {
    Text("switch".to_owned())
}

impl Action for UpgradePath {
    const DECLARATION: Declaration =
        Declaration::new("upgrade_path", Repeat::Reads, Locking::None, ClusterEffect::None)
            .with_part(Part::Upgrade)
            .step();
    const RESULTS: &'static [SchemaOf] = &[schema_of::<Path>];
    const ONCE: bool = true;
    const INTERRUPTIBLE: bool = true;
    const NAMES_CLUSTER: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let newest =
            if self.step == Step::Finish { Some(self.newest(context).await?) } else { None };
        let text = newest.as_deref().unwrap_or(&self.version.0).trim();
        let target = match TargetVersion::parse(text) {
            None if !text.is_empty() => {
                return Err(Error::failed(format!(
                    "kube_version must be a version such as 1.34.9 or 1.34, or patch or minor, not '{text}'"
                )));
            }
            target => target,
        };
        if let Some(TargetVersion::Exact(version)) = target.filter(|_| self.direct.0) {
            return choose(context, &Path::direct(&version.to_string()));
        }
        let read = self.installed(context).await;
        let is_known = read.is_ok();
        let (installed, parts) = match (read, target) {
            (Ok(installed), _) => installed,
            // precheck reports the problem of the cluster, with others.
            (Err(_), Some(TargetVersion::Exact(version))) => {
                (Installed { version, kubelet: None }, Parts::default())
            }
            (Err(error), _) => return Err(error),
        };
        let current = installed.version;
        let Some(target) = target else {
            let (offered, _) =
                self.offered(context, current.minor..=current.minor + 1, Vec::new()).await?;
            let msg = "kube_version is not set";
            let explanation = format!("{msg}: {}", choice::choices(current, &offered));
            return Err(Failure::new(msg).with(EXPLANATION, explanation).into());
        };
        let begun = parts.begun();
        let continued = begun.or(parts.unfinished().filter(|_| self.single.0));
        let target = continued.map_or(target, |begun| target.within(begun, current));
        let target = Box::pin(with_open_upgrade(context, target, current)).await?;
        let mut path = match target {
            TargetVersion::Exact(version) if self.single.0 => vec![version],
            _ => self.steps(context, target, installed).await?,
        };
        if self.single.0 {
            path.drain(..path.len().saturating_sub(1));
        }
        if let Some(refusal) = parts.refusal(&path) {
            return Err(Error::failed(refusal));
        }
        let steps: Vec<_> = path.iter().map(ToString::to_string).collect();
        let last = steps.last().cloned().unwrap_or_default();
        if self.direct.0 {
            return choose(context, &Path::direct(&last));
        }
        let is_later_part = begun.is_some() && begun.as_ref() == path.last();
        if is_later_part {
            context.urgent(format!(
                "continuing the upgrade to {last}; a later run is never rolled back automatically"
            ));
        }
        let emulates = path.first().and_then(|next| self.step.emulated(*next)).map(emulation::text);
        let kubelets = if emulates.is_some() {
            Vec::new()
        } else {
            self.kubelets.versions(&path, installed.kubelet)
        };
        let kubelet_steps: Vec<_> = kubelets.iter().map(ToString::to_string).collect();
        let msg = format!("from {current} to {}", steps.join(", then "));
        if steps.len() > 1 && emulates.is_none() {
            let drains = match kubelet_steps.len() < steps.len() {
                true => format!("; nodes are drained only for {}", kubelet_steps.join(" and ")),
                false => String::new(),
            };
            context.urgent(format!("upgrading in steps {msg}{drains}"));
        }
        let target = Milestone::Target {
            current: is_known.then(|| current.to_string()),
            steps: steps.clone(),
            emulates: emulates.clone(),
        };
        let chosen = Path {
            version: steps.first().unwrap_or(&last).clone(),
            target: last,
            current: Some(current.to_string()),
            kubelets: kubelets.first() == path.first(),
            emulates,
            kubelet_steps,
            steps,
            is_later_part,
        };
        Ok(choose(context, &chosen)?.with_milestones([target]).with("msg", msg))
    }
}

/// Replaces `minor` by the version of an upgrade that is not complete, so that a repeated command does not begin the next one.
async fn with_open_upgrade(
    context: &Context,
    target: TargetVersion,
    current: Version,
) -> Result<TargetVersion, Error> {
    if target != TargetVersion::NextMinor {
        return Ok(target);
    }
    let baseline = match Baseline::read(&cluster::api(context).await?).await {
        Err(error) if error.is_hidden() && context.clusters().setup.is_api_only => None,
        baseline => baseline?,
    };

    let open = baseline.as_ref().and_then(Baseline::open_upgrade);
    let Some(version) = open.and_then(|open| target.unfinished(open, current)) else {
        return Ok(target);
    };
    let text =
        format!("'minor' means {version}, because the upgrade to that version is not complete");
    context.session.events.emit(Event::Warning { text });
    Ok(TargetVersion::Exact(version))
}

/// Sets the variables with the next version and the last one, and switches the rollback of a later run off.
fn choose(context: &Context, path: &Path) -> Result<Outcome, Error> {
    let variables = [("kube_version", &path.version), ("kube_target_version", &path.target)];
    let variables = variables.map(|(name, version)| (name.to_owned(), json!(version)));
    let rollback = path.is_later_part.then(|| ("rollback_automatically".to_owned(), json!(false)));
    context.effect(Effect::Chosen(variables.into_iter().chain(rollback).collect()));
    output::proving(path.clone())
}

impl UpgradePath {
    async fn installed(&self, context: &Context) -> Result<(Installed, Parts), Error> {
        let api = cluster::api(context).await?;
        installed(context, &api).await
    }

    async fn steps(
        &self,
        context: &Context,
        target: TargetVersion,
        installed: Installed,
    ) -> Result<Vec<Version>, Error> {
        let undecided = target.undecided(installed);
        let (offered, reasons) = match undecided.is_empty() {
            true => Default::default(),
            false if context.clusters().setup.is_api_only => {
                if undecided.contains(&installed.version.minor) && !installed.is_interrupted() {
                    let text = "cannot choose a patch version without the hosts' repositories";
                    return Err(Error::Failed(hinted!(
                        "{text}";
                        hint: "name a whole version with --to"
                    )));
                }
                // The first release stands for its minor version.
                (
                    undecided
                        .map(|minor| (minor, vec![Version { major: 1, minor, patch: 0 }]))
                        .collect(),
                    Vec::new(),
                )
            }
            false => {
                let later = undecided.clone().filter(|minor| *minor > installed.version.minor);
                self.offered(context, undecided, later.collect()).await?
            }
        };
        target.path(installed, &offered).map_err(|missing| match reasons.first() {
            Some(reason) => Error::failed(format!("{missing}: {reason}")),
            None => Error::failed(missing),
        })
    }

    /// Returns the version of the newest API server.
    async fn newest(&self, context: &Context) -> Result<String, Error> {
        let api = cluster::api(context).await?;
        let newest = plan::apiservers(&system_pods(&api).await?).into_values().max();
        newest
            .map(|version| version.to_string())
            .ok_or_else(|| Error::failed("cannot find the version of the cluster"))
    }

    /// Asks a control plane node for the versions in its package repositories. Also returns why some could not be read. Fails
    /// if a `needed` one is missing because the host has a former repository.
    async fn offered(
        &self,
        context: &Context,
        minors: std::ops::RangeInclusive<u32>,
        needed: Vec<u32>,
    ) -> Result<(Offered, Vec<String>), Error> {
        if context.environment.contains_key(fetched::VARIABLE) {
            return Err(Error::Failed(hinted!(
                "cannot choose a version: only your kubeadm/packages.yml knows which ones exist";
                hint: "name a whole version such as 1.34.9, at most one minor version ahead"
            )));
        }

        context.progress("reading the package repositories");
        let call = KubeVersions::call(minors, self.repository.clone(), self.programs.clone());
        let host = control_planes::choose(context).await?.host.clone();
        let found = context.call(&host, call).await?;

        let versions: Vec<_> =
            found.versions.iter().filter_map(|text| Version::parse(text)).collect();
        let is_missing = |minor: &u32| versions.iter().all(|version| version.minor != *minor);
        if let Some((former, minor)) = found.former.zip(needed.into_iter().find(is_missing)) {
            let finding = precheck::former_repository(
                &host,
                &former,
                minor,
                &self.repository.0,
                &context.repeated_options(),
            );
            let report = Report::new(None, String::new(), Vec::new(), vec![finding], &[]);
            let msg =
                format!("the package repositories of the control plane have no version 1.{minor}");
            let explanation = format!("{msg}\n{}", report.stopping(FINDINGS_WIDTH));
            let failure = Failure::new(msg).with("findings", json!(report.findings));
            return Err(failure.with(EXPLANATION, explanation).into());
        }

        let mut reasons = Vec::new();
        for (minor, error) in found.errors {
            context.urgent(format!("cannot find versions {minor}: {error}"));
            reasons.push(error);
        }
        let mut offered = Offered::new();
        for version in versions {
            offered.entry(version.minor).or_default().push(version);
        }
        Ok((offered, reasons))
    }
}

/// Reads the versions of the control planes and of the nodes in the inventory.
async fn installed(context: &Context, api: &Api) -> Result<(Installed, Parts), Error> {
    let served = Version::parse(&api.server_version().await?);
    let components = component_versions(&system_pods(api).await?);
    let oldest = components.values().flat_map(|node| node.values().flatten()).min().copied();
    let version =
        oldest.or(served).ok_or_else(|| Error::failed("cannot find the version of the cluster"))?;

    let Roles { control_planes, workers } = usual_roles(context);
    let hosts = [control_planes, workers].concat();
    let selected = context.session.hosts.within_limit(hosts.clone());
    let (names, nodes) = (context.node_names().await, node::all(api).await?);
    let nodes = hosts.into_iter().map(|host| {
        let name = names.node(&host);
        NodeVersions {
            is_selected: selected.contains(&host),
            kubelet: nodes.iter().find(|node| node.name() == name).and_then(Node::kubelet),
            components: components
                .get(name)
                .into_iter()
                .flat_map(|own| own.values().flatten())
                .copied()
                .collect(),
            host,
        }
    });

    let recorded = match kubernetes::parts::begun(api).await {
        Err(error) if error.is_hidden() && context.clusters().setup.is_api_only => None,
        recorded => recorded?,
    };
    let parts = Parts { recorded, nodes: nodes.collect() };
    let kubelet = parts.nodes.iter().filter_map(|node| node.kubelet).min();
    Ok((Installed { version, kubelet }, parts))
}
