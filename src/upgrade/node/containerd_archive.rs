//! `containerd_archive`: installs containerd and runc from their releases, on a host on which no package owns them.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::binaries::{self, Checksums, File, Health, Release, Replacement, Service};
use crate::images::containerd::Containerd;
use crate::kubelet;
use crate::layout::Root;
use crate::releases::containerd::RuncNeed;
use kup_host::module_utils::args::{Number, Text};
use kup_host::module_utils::{
    Call, ClusterEffect, Context, Declaration, Failure, Locking, Module, Needs, Outcome, Part,
    Repeat, commands, hinted,
};
use kup_host::version::Version;

const CONTAINERD: &str = "containerd";
const RUNC: &str = "runc";
const RUNC_URL: &str =
    "https://github.com/opencontainers/runc/releases/download/v{version}/runc.{arch}";

/// Installs containerd from a release archive, with the runc that it needs, and restarts it. If the new containerd does not
/// start, the task restores the previous binaries and fails. A later version on the host is left alone.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ContainerdArchive {
    /// Step of the installation.
    state: State,
    /// Version of containerd, such as `2.1.4`.
    version: Text,
    /// Location of the releases, as in the setting `containerd_programs`.
    source: Source,
    /// Seconds to wait for containerd after a restart. Default: `180`.
    #[serde(default = "three_minutes")]
    timeout: Number,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    /// Checks that the installation is possible, and returns what happens to runc.
    Described,
    /// Downloads the binaries, and lets the new containerd check the host's configuration.
    Downloaded,
    /// Also installs them.
    Installed,
}

fn three_minutes() -> Number {
    Number(180)
}

/// The location of the releases of containerd and runc.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Source {
    /// URL of the archive, with the placeholders `{version}` and `{arch}`.
    url: Text,
    /// SHA-256 checksums by keys such as `containerd-2.1.4-amd64`. Default: the published ones.
    checksums: BTreeMap<String, String>,
    /// Version of runc. Default: the version that containerd is tested with, if the host's is too old.
    runc_version: Text,
    /// URL of runc, with the same placeholders. Default: its release on GitHub.
    runc_url: Text,
}

impl Source {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Returns the reason why the settings cannot be used.
    pub fn validate(&self) -> Result<(), String> {
        let runc = &self.runc_version.0;
        if !self.is_empty() && self.url.0.is_empty() {
            return Err("it has no url".to_owned());
        }
        if !runc.is_empty() && Version::parse(runc).is_none() {
            return Err(format!("expected a runc_version such as 1.3.3, not '{runc}'"));
        }
        Ok(())
    }
}

/// The versions of runc on a host.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct RuncVersions {
    /// Installed version; `None` if containerd uses another runtime.
    pub old: Option<String>,
    /// Version that replaces it.
    pub new: Option<String>,
    /// Version that the new containerd was released with, if runc stays older than that.
    pub lacking: Option<String>,
}

impl ContainerdArchive {
    pub fn describe(version: &str, source: Source) -> Call<RuncVersions> {
        let version = Text(version.to_owned());
        Call::new(&Self { state: State::Described, version, source, timeout: three_minutes() })
    }
}

impl Module for ContainerdArchive {
    const DECLARATION: Declaration = Declaration::new(
        "containerd_archive",
        Repeat::Converges,
        Locking::None,
        ClusterEffect::None,
    )
    .with_part(Part::Packages)
    .step();
    const NEEDS: Needs<Self> = Some(|task, situation| match task.state {
        State::Installed => situation.drained(),
        State::Described | State::Downloaded => Vec::new(),
    });

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let version = self.version()?;
        let service = Service { name: CONTAINERD, context };
        match self.state {
            State::Described => self.describe_host(service, version),
            State::Installed if !context.check => self.install(service, version),
            State::Downloaded | State::Installed => self.download(service, version),
        }
    }
}

impl ContainerdArchive {
    fn describe_host(&self, service: Service, version: Version) -> Result<Outcome, Failure> {
        service.program()?;
        let runc = Runc::find(service, version, &self.source);
        for release in self.releases(version, runc.as_ref()) {
            release.checksum(service.context)?;
        }
        Ok(Outcome::from_output(&runc.as_ref().map(Runc::versions).unwrap_or_default()))
    }

    fn download(&self, service: Service, version: Version) -> Result<Outcome, Failure> {
        let context = service.context;
        if service.runs_at_least(version)? {
            return Ok(Outcome::default());
        }

        let mut changed = self.state == State::Installed;
        for release in self.releases(version, Runc::find(service, version, &self.source).as_ref()) {
            changed |= release.download(context)?;
        }
        if !context.check {
            check_configuration(service, &self.containerd(version))?;
        }
        Ok(Outcome::changed(changed))
    }

    fn install(&self, service: Service, version: Version) -> Result<Outcome, Failure> {
        let (health, time) = (Cri(service.context), self.timeout.seconds());
        let replacement = Replacement { service, health: &health, time, root: Root::HOST };
        let _lock = replacement.lock()?;
        let has_settled = replacement.settle()?;

        let changed = match service.runs_at_least(version)? {
            true => Ok(has_settled),
            false => self.replace(&replacement, version).map(|()| true),
        };
        // After a failure, the next run may have another source.
        let deleted = self.containerd(version).delete().and(self.runc(version).delete());
        changed.and_then(|changed| deleted.map(|()| Outcome::changed(changed)))
    }

    fn replace(&self, replacement: &Replacement, version: Version) -> Result<(), Failure> {
        let service = replacement.service;
        let (containerd, program) = (self.containerd(version), service.program()?);
        let runc = Runc::find(service, version, &self.source);
        for release in self.releases(version, runc.as_ref()) {
            release.require(service.context)?;
        }
        check_configuration(service, &containerd)?;

        let runc = runc.and_then(|runc| {
            Some(File { source: self.runc(runc.new?).program(), target: runc.path })
        });
        let others = containerd.other_programs().map(|source| File::next_to(&program, source));
        let others = others.chain(runc).collect();
        replacement.apply(others, File { source: containerd.program(), target: program })
    }

    /// Returns the releases that the host needs.
    fn releases(&self, version: Version, runc: Option<&Runc>) -> Vec<Release<'_>> {
        let runc = runc.and_then(|runc| runc.new).map(|version| self.runc(version));
        [self.containerd(version)].into_iter().chain(runc).collect()
    }

    fn version(&self) -> Result<Version, Failure> {
        let text = &self.version.0;
        self.source
            .validate()
            .map_err(|reason| Failure::new(format!("cannot use containerd_programs: {reason}")))?;
        Version::parse(text).ok_or_else(|| {
            hinted!(
                "cannot download containerd {text}: an archive needs an exact version";
                hint: "add the patch version to containerd_version"
            )
        })
    }

    fn containerd(&self, version: Version) -> Release<'_> {
        Release {
            name: CONTAINERD,
            others: &["containerd-shim-runc-v2", "ctr"],
            version,
            url: &self.source.url.0,
            checksums: &self.source.checksums,
            published: Checksums::Suffix(".sha256sum"),
            root: Root::HOST,
        }
    }

    fn runc(&self, version: Version) -> Release<'_> {
        let url = &self.source.runc_url.0;
        Release {
            name: RUNC,
            others: &[],
            url: if url.is_empty() { RUNC_URL } else { url },
            published: Checksums::File("runc.sha256sum"),
            ..self.containerd(version)
        }
    }
}

/// The runc that containerd starts.
struct Runc {
    path: PathBuf,
    old: Version,
    new: Option<Version>,
    need: RuncNeed,
}

impl Runc {
    fn find(service: Service, containerd: Version, source: &Source) -> Option<Self> {
        let context = service.context;
        let configured = Containerd::read(context).and_then(|own| own.runc());
        let path = configured.or_else(|| in_path(&service.environment()))?.canonicalize().ok()?;
        let old = binaries::version(context, &path).ok()?;

        let need = RuncNeed::from_containerd(containerd);
        let new = need.choose(old, Version::parse(&source.runc_version.0));
        let new = new.filter(|_| !binaries::is_packaged(context, &path));
        Some(Self { path, old, new, need })
    }

    fn versions(&self) -> RuncVersions {
        let is_lacking = self.new.unwrap_or(self.old) < self.need.oldest;
        RuncVersions {
            old: Some(self.old.to_string()),
            new: self.new.map(|version| version.to_string()),
            lacking: is_lacking.then(|| self.need.oldest.to_string()),
        }
    }
}

/// Finds runc as a process with this environment does. The login can have another `PATH`.
fn in_path(environment: &[String]) -> Option<PathBuf> {
    let directories = environment.iter().find_map(|variable| variable.strip_prefix("PATH="))?;
    directories.split(':').map(|path| Path::new(path).join(RUNC)).find(|path| path.is_file())
}

/// Lets the new binary read the configuration, with the flags of the running one.
fn check_configuration(service: Service, release: &Release) -> Result<(), Failure> {
    let words = [service.arguments(), vec!["config".to_owned(), "dump".to_owned()]].concat();
    let output = binaries::run(service.context, &release.program(), &words)?;
    if output.success() {
        return Ok(());
    }

    let reason = output.stderr.lines().last().unwrap_or("no reason given");
    Err(hinted!(
        "cannot install containerd {}: it rejects the host's configuration: {reason}", release.version;
        hint: "change the configuration so that both versions accept it, and run the upgrade again"
    ))
}

/// Checks containerd's plugin for the kubelet. containerd keeps running if that fails to load.
struct Cri<'a>(&'a Context);

impl Health for Cri<'_> {
    fn check(&self) -> Result<(), Failure> {
        let endpoint = kubelet::runtime::endpoint_or_default();
        let socket = endpoint.trim_start_matches("unix://");
        let words =
            ["--address", socket, "--connect-timeout=2s", "--timeout=10s", "plugins", "list"];
        if has_cri(&commands::must(self.0, "ctr", words)?) {
            return Ok(());
        }
        Err(Failure::new("its plugin for the kubelet has not started"))
    }
}

fn has_cri(plugins: &str) -> bool {
    plugins.lines().any(|line| {
        let columns: Vec<_> = line.split_whitespace().collect();
        matches!(columns.as_slice(), ["io.containerd.grpc.v1", "cri", .., "ok"])
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_plugin_for_the_kubelet_counts() {
        let others = "io.containerd.snapshotter.v1 zfs linux/amd64 error\nio.containerd.cri.v1 images - ok\n";

        assert!(has_cri(&format!("{others}io.containerd.grpc.v1 cri linux/amd64 ok \n")));
        assert!(!has_cri(&format!("{others}io.containerd.grpc.v1 cri - error\n")));
        assert!(!has_cri(others));
    }
}
