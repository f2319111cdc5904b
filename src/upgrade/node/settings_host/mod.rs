//! `settings_host`: the host's part of changing the settings of a cluster.
//!
//! kubeadm writes the files for the old and for the new configuration. Only their differences are applied to the host's
//! files, so its edits stay.

mod change;
mod names;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use super::edits::patches::Directory;
use super::edits::record::{self, SETTINGS};
use super::edits::render::{self, Configuration, Renderer};
use super::edits::survey::running_version;
use super::edits::{self, Edit, file};
use super::layout::{self, API_SERVER};
use super::signal;
use super::static_pod::{Component, component, outage, overdue};
use crate::layout::Root;
pub use change::Change;
use kup_host::format::Format;
use kup_host::module_utils::files::write_private;
use kup_host::module_utils::{
    Call, ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat, commands,
};
pub use names::Names;

/// Plans, applies or undoes a change of the settings on this host.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SettingsHost {
    /// Action to perform.
    state: State,
    /// The settings, for `planned` and `applied`.
    #[serde(default)]
    request: Request,
    /// Identifier of the plan. `restored` undoes only the changes of the same one.
    #[serde(default)]
    plan: String,
    /// Seconds to wait for each component.
    #[serde(default)]
    timeout: u64,
    /// Whether outages of the API server are shortened.
    #[serde(default)]
    shorten: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    Planned,
    /// Writes the files, and waits for the static pods. The kubelet is not restarted.
    Applied,
    Restored,
    /// The cluster has stored the settings.
    Completed,
}

/// A change of the cluster's configuration.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Request {
    pub old: Configuration,
    pub new: Configuration,
    /// The new `KubeProxyConfiguration`, which kubeadm only checks.
    pub proxy: Json,
    /// Directory with kubeadm's patches.
    pub patches: Option<PathBuf>,
    /// Other locations that get the value of the new configuration.
    pub places: Vec<Edit>,
}

/// The changes on one host.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Plan {
    pub changes: Vec<Change>,
    pub names: Names,
}

/// Changes that are on the host, and not yet in the cluster's configuration.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Unstored {
    format: Format,
    plan: String,
    /// The files before that plan.
    files: BTreeMap<PathBuf, String>,
    /// The changes of all plans since the settings were stored.
    changes: Vec<Change>,
}

impl Module for SettingsHost {
    const DECLARATION: Declaration =
        Declaration::new("settings_host", Repeat::Converges, Locking::None, ClusterEffect::None)
            .internal();

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let mut unstored = record::read::<Unstored>(Root::HOST, SETTINGS)?.unwrap_or_default();
        if unstored.plan != self.plan {
            (unstored.plan, unstored.files) = (self.plan.clone(), BTreeMap::new());
        }
        match self.state {
            State::Planned => {
                Ok(Outcome::from_output(&self.request.plan(context, &unstored.changes)?))
            }
            _ if context.check => Ok(Outcome::changed(true)),
            State::Applied => self.apply(context, unstored),
            State::Restored => {
                let files: Vec<_> = unstored.files.clone().into_iter().collect();
                self.write(context, &files, &unstored, |_| SystemTime::UNIX_EPOCH)
            }
            State::Completed => record::remove(Root::HOST, SETTINGS).map(|()| Outcome::default()),
        }
    }
}

impl SettingsHost {
    /// Returns what a request would change on the host.
    pub fn preview(request: Request) -> Call<Plan> {
        Call::new(&Self {
            state: State::Planned,
            request,
            plan: String::new(),
            timeout: 0,
            shorten: false,
        })
    }

    pub fn change(request: Request, plan: String, timeout: u64, shorten: bool) -> Call {
        Call::new(&Self { state: State::Applied, request, plan, timeout, shorten })
    }

    pub fn restore(plan: String, timeout: u64, shorten: bool) -> Call {
        Call::new(&Self {
            state: State::Restored,
            request: Request::default(),
            plan,
            timeout,
            shorten,
        })
    }

    pub fn complete() -> Call {
        let request = Request::default();
        Call::new(&Self {
            state: State::Completed,
            request,
            plan: String::new(),
            timeout: 0,
            shorten: false,
        })
    }

    fn apply(&self, context: &Context, mut unstored: Unstored) -> Result<Outcome, Failure> {
        let Plan { changes, names } = self.request.plan(context, &unstored.changes)?;
        let edits: Vec<_> = changes.iter().map(|change| change.edit.clone()).collect();
        let mut files = names.files(context, &self.request.new.cluster)?;
        files.extend(
            edits::apply(&render::live(Root::HOST), &edits)?
                .into_iter()
                .map(|(name, text)| (file(&name).into(), text)),
        );
        for (path, _) in &files {
            unstored
                .files
                .entry(path.clone())
                .or_insert_with(|| fs::read_to_string(path).unwrap_or_default());
        }
        for change in changes {
            let earlier =
                unstored.changes.iter_mut().find(|it| it.edit.is_in_place_of(&change.edit));
            match earlier {
                Some(earlier) => earlier.edit = change.edit,
                None => unstored.changes.push(change),
            }
        }
        record::write(Root::HOST, SETTINGS, &unstored)?;
        self.write(context, &files, &unstored, |path| component::modified(path))
    }

    /// Writes files, and waits for the components of all files of the plan, also those that an interrupted task has written.
    /// `since` returns the time after which the component of a manifest must have started.
    fn write(
        &self,
        context: &Context,
        files: &[(PathBuf, String)],
        unstored: &Unstored,
        since: impl Fn(&Path) -> SystemTime,
    ) -> Result<Outcome, Failure> {
        let write = || {
            replace(files, self.shorten)?;
            let manifest = |it: &Component| PathBuf::from(layout::manifest(it.name));
            let components = Component::all(Root::HOST).into_iter();
            // The components after a changed one depend on it.
            for component in components.skip_while(|it| !unstored.files.contains_key(&manifest(it)))
            {
                let path = manifest(&component);
                let since = if unstored.files.contains_key(&path) {
                    since(&path)
                } else {
                    SystemTime::UNIX_EPOCH
                };
                component.wait(since, Duration::from_secs(self.timeout))?;
            }
            names::wait(unstored.files.keys())
        };
        let (written, outage) =
            overdue::follow(&context.progress, || outage::follow(self.shorten, write));
        written.map_err(|failure| Failure { changed: true, ..failure })?;
        Ok(Outcome::changed(!unstored.files.is_empty()).with_milestones(outage))
    }
}

/// Writes files. Without the shortcuts, the API server ends before its etcd does: it would hold its requests until they fail.
fn replace(files: &[(PathBuf, String)], shorten: bool) -> Result<(), Failure> {
    let server = Component::all(Root::HOST)
        .iter()
        .find(|it| it.name == API_SERVER)
        .and_then(Component::process);
    let (etcd, others): (Vec<_>, Vec<_>) =
        files.iter().partition(|(path, _)| path == Path::new(layout::ETCD_MANIFEST));
    let write = |(path, text): &(PathBuf, String)| write_private(path, &mut text.as_bytes());
    others.into_iter().try_for_each(write)?;
    server.filter(|_| !shorten && !etcd.is_empty()).into_iter().for_each(signal::terminate);
    etcd.into_iter().try_for_each(write)
}

impl Request {
    /// `unstored` are the changes of plans that were not completed.
    fn plan(&self, context: &Context, unstored: &[Change]) -> Result<Plan, Failure> {
        let live = render::live(Root::HOST);
        let renderer = Renderer::new(context, &commands::program(context, "kubeadm")?, &live)?;
        let version = running_version(&live, &renderer);
        let known = renderer.unknown_fields(version, &self.old, &Json::Null)?;
        let mut unknown = renderer.unknown_fields(version, &self.new, &self.proxy)?;
        unknown.retain(|field| !known.contains(field));
        if !unknown.is_empty() {
            let fields = unknown.join(", ");
            return Err(Failure::new(format!(
                "kubeadm {} does not know the field {fields}",
                renderer.kubeadm
            )));
        }
        let patches = self.patches.as_deref().map(Directory::read).transpose()?.unwrap_or_default();
        let documents = |configuration| {
            render::documents(&renderer.files(version, configuration, &patches.of_user)?)
        };
        let [old, new, live] =
            [documents(&self.old)?, documents(&self.new)?, render::documents(&live)?];
        Ok(Plan {
            changes: change::all([&old, &new, &live], &self.places, unstored),
            names: Names::new(context, &self.old.cluster, &self.new.cluster)?,
        })
    }
}
