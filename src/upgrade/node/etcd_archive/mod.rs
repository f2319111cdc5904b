//! `etcd_archive`: installs etcd from its release, on a host that runs its member as a service.

mod settings;

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;

use crate::binaries::{self, Checksums, File, Health, Release, Replacement, Service};
use crate::etcd::{self, Etcd, LocalMember, Member, V2Use};
use crate::layout::{ETCD, Root};
use crate::releases::etcd::{crashes_on_old_log, drops_v2};
use crate::wait::{self, Limit};
use kup_host::module_utils::args::{Number, Text};
use kup_host::module_utils::files::{cannot, write_private};
use kup_host::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Needs, Outcome, Part, Repeat,
    hinted,
};
use kup_host::version::Version;
use settings::Settings;

const URL: &str = "https://github.com/etcd-io/etcd/releases/download/v{version}/etcd-v{version}-linux-{arch}.tar.gz";
const PAUSE: Duration = Duration::from_secs(1);

/// Installs etcd, etcdctl and etcdutl from a release archive, renames the settings that the new version knows only under
/// another name, and restarts `etcd.service`. If the member does not become healthy, the task restores the previous files,
/// unless etcd has converted its data, and fails. A later version on the host is left alone.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct EtcdArchive {
    /// Step of the installation.
    state: State,
    /// Version and location of the release, as in the setting `etcd_programs`.
    source: Source,
    /// Seconds to wait for the members before the restart, and for the new one after it. Default: `180`.
    #[serde(default = "three_minutes")]
    timeout: Number,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    /// Finishes an interrupted installation, or undoes it if the member does not work.
    Settled,
    /// Downloads the binaries, and lets the new etcd check the flags of the service.
    Downloaded,
    /// Also installs them, once all members are healthy.
    Installed,
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Source {
    /// Version of etcd, such as `3.5.26`.
    version: Text,
    /// URL of the archive, with the placeholders `{version}` and `{arch}`. Default: its release on GitHub.
    #[serde(default)]
    url: Text,
    /// SHA-256 checksums by keys such as `etcd-3.5.26-amd64`. Default: the published ones.
    #[serde(default)]
    checksums: BTreeMap<String, String>,
}

fn three_minutes() -> Number {
    Number(180)
}

impl Module for EtcdArchive {
    const DECLARATION: Declaration =
        Declaration::new("etcd_archive", Repeat::Converges, Locking::Takes, ClusterEffect::Changes)
            .with_part(Part::Kubernetes)
            .step();
    const NEEDS: Needs<Self> = Some(|task, situation| match task.state {
        State::Installed => situation.drained(),
        State::Settled | State::Downloaded => Vec::new(),
    });

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let service = Service { name: ETCD, context };
        let (own, time) = (OwnMember(context), self.timeout.seconds());
        let replacement = Replacement { service, health: &own, time, root: Root::HOST };
        let release = self.source.release()?;
        let _lock = replacement.lock()?;
        let has_settled = replacement.settle()?;
        if has_settled && !context.check {
            release.delete()?;
        }
        if self.state == State::Settled || service.runs_at_least(release.version)? {
            return Ok(Outcome::changed(has_settled));
        }

        let program = service.program()?;
        if let Some(process) = service.other_users()?.first() {
            return Err(hinted!(
                "cannot replace {}: process {process} also runs it, and would get the new version unchecked", program.display();
                hint: "find its service with systemctl status {process}, and let that start a copy of the binary"
            ));
        }

        let installed = binaries::version(context, &program)?;
        if drops_v2(installed, release.version)
            && let Some(found) = V2Use::find(context, &own.settings()?)?
        {
            return Err(hinted!(
                "cannot install etcd {}: it would crash, because this member {found}", release.version;
                hint: "{}", found.hint()
            ));
        }
        let settings = Settings::read(service, installed, release.version)?;
        if self.state == State::Downloaded || context.check {
            let changed = release.download(context)? || self.state == State::Installed;
            if !context.check {
                settings::check_flags(service, &release)?;
            }
            return Ok(Outcome::changed(changed).with("warnings", settings.warnings));
        }

        if crashes_on_old_log(installed, release.version) {
            etcd::old_log::supersede(context, &own.settings()?)?;
        }
        let replaced = replace(&replacement, &release, settings);
        // After a failure, the next run may have another source.
        replaced.and(release.delete())?;
        let msg = format!("etcd has changed from {installed} to {}", release.version);
        Ok(Outcome::changed(true).with("msg", msg))
    }
}

fn replace(
    replacement: &Replacement,
    release: &Release,
    settings: Settings,
) -> Result<(), Failure> {
    let service = replacement.service;
    let (context, program) = (service.context, service.program()?);
    release.require(context)?;
    settings::check_flags(service, release)?;

    let mut others: Vec<_> =
        release.other_programs().map(|source| File::next_to(&program, source)).collect();
    for (index, (path, text)) in settings.renamed.into_iter().enumerate() {
        let source = release.program().with_extension(format!("{index}.env"));
        write_private(&source, &mut text.as_bytes())?;
        let target = fs::canonicalize(&path).map_err(|error| cannot("read", &path, &error))?;
        others.push(File { source, target });
    }

    wait::retry(Limit::new(replacement.time, PAUSE), || OwnMember(context).check_cluster())
        .map_err(
            |reason| hinted!("cannot restart etcd: {reason}"; hint: "see kup-play etcd status"),
        )?;
    replacement.apply(others, File { source: release.program(), target: program })
}

impl Source {
    fn release(&self) -> Result<Release<'_>, Failure> {
        let text = &self.version.0;
        let version = Version::parse(text).ok_or_else(|| {
            Failure::new(format!(
                "cannot download etcd '{text}': expected a version such as 3.5.26"
            ))
        })?;
        Ok(Release {
            name: ETCD,
            others: &["etcdctl", "etcdutl"],
            version,
            url: if self.url.0.is_empty() { URL } else { &self.url.0 },
            checksums: &self.checksums,
            published: Checksums::File("SHA256SUMS"),
            root: Root::HOST,
        })
    }
}

/// The member that is a service of this host.
struct OwnMember<'a>(&'a Context);

impl OwnMember<'_> {
    fn settings(&self) -> Result<LocalMember, Failure> {
        LocalMember::from_service(self.0, Root::HOST)
    }

    fn cluster(&self) -> Result<Etcd, Failure> {
        match etcd::external_status(self.0, &self.settings()?) {
            Some(Etcd { error: Some(reason), .. }) => Err(Failure::new(reason)),
            Some(etcd) => Ok(etcd),
            None => Err(Failure::new("the host has no etcdctl that works")),
        }
    }

    /// Fails unless the cluster can do without this member.
    fn check_cluster(&self) -> Result<(), Failure> {
        self.cluster()?.members.iter().try_for_each(check_member)
    }
}

impl Health for OwnMember<'_> {
    fn check(&self) -> Result<(), Failure> {
        let (own, cluster) = (self.settings()?, self.cluster()?);
        let member = cluster.members.iter().find(|member| own.is(member));
        check_member(member.ok_or_else(|| Failure::new("it is not a member of the cluster"))?)
    }

    /// Within a minor version, the format of the data is the same.
    fn check_return(&self, previous: &Path) -> Result<(), Failure> {
        let previous = binaries::version(self.0, previous)?;
        let own = self.settings()?;
        let is_patch = Version::parse(own.image.trim_start_matches("etcd:"))
            .is_some_and(|new| (new.major, new.minor) == (previous.major, previous.minor));
        if is_patch { Ok(()) } else { etcd::check_data_version(&own.database(), Some(previous)) }
    }
}

fn check_member(member: &Member) -> Result<(), Failure> {
    if member.healthy && member.responds && !member.learner {
        return Ok(());
    }
    Err(Failure::new(format!("member {} is not healthy: {}", member.name, member.error)))
}
