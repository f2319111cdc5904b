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

    /// Fails if the settings cannot be used.
    pub fn validate(&self) -> Result<(), SourceError> {
        let runc = &self.runc_version.0;
        if !self.is_empty() && self.url.0.is_empty() {
            return Err(SourceError::NoUrl);
        }
        if !runc.is_empty() && Version::parse(runc).is_none() {
            return Err(SourceError::RuncVersion(runc.clone()));
        }
        Ok(())
    }
}

/// A reason why a [`Source`] cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum SourceError {
    #[error("it has no url")]
    NoUrl,
    #[error("expected a runc_version such as 1.3.3, not '{0}'")]
    RuncVersion(String),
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
        let service = Service { name: CONTAINERD, context };
        let installation =
            Installation { task: &self, service, version: self.version()?, root: Root::HOST };
        match self.state {
            State::Described => installation.describe(),
            State::Installed if !context.check => installation.install(),
            State::Downloaded | State::Installed => installation.download(),
        }
    }
}

/// The work of a task on its host.
#[derive(Clone, Copy)]
struct Installation<'a> {
    task: &'a ContainerdArchive,
    service: Service<'a>,
    version: Version,
    root: Root<'a>,
}

impl Installation<'_> {
    fn describe(&self) -> Result<Outcome, Failure> {
        let Self { service, version, .. } = *self;
        service.program()?;
        let runc = Runc::find(service, version, &self.task.source);
        for release in self.releases(runc.as_ref()) {
            release.checksum(service.context)?;
        }
        Ok(Outcome::from_output(&runc.as_ref().map(Runc::versions).unwrap_or_default()))
    }

    fn download(&self) -> Result<Outcome, Failure> {
        let Self { service, version, .. } = *self;
        let context = service.context;
        if service.runs_at_least(version)? {
            return Ok(Outcome::default());
        }

        let mut changed = self.task.state == State::Installed;
        for release in self.releases(Runc::find(service, version, &self.task.source).as_ref()) {
            changed |= release.download(context)?;
        }
        if !context.check {
            check_configuration(service, &self.containerd())?;
        }
        Ok(Outcome::changed(changed))
    }

    fn install(&self) -> Result<Outcome, Failure> {
        let Self { service, version, .. } = *self;
        let (health, time) = (Cri(service.context), self.task.timeout.seconds());
        let replacement = Replacement { service, health: &health, time, root: self.root };
        let _lock = replacement.lock()?;
        let has_settled = replacement.settle()?;

        let changed = match service.runs_at_least(version)? {
            true => Ok(has_settled),
            false => self.replace(&replacement).map(|()| true),
        };
        // After a failure, the next run may have another source.
        let deleted = self.containerd().delete().and(self.runc(version).delete());
        changed.and_then(|changed| deleted.map(|()| Outcome::changed(changed)))
    }

    fn replace(&self, replacement: &Replacement) -> Result<(), Failure> {
        let Self { service, version, .. } = *self;
        let (containerd, program) = (self.containerd(), service.program()?);
        let runc = Runc::find(service, version, &self.task.source);
        for release in self.releases(runc.as_ref()) {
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
    fn releases(&self, runc: Option<&Runc>) -> Vec<Release<'_>> {
        let runc = runc.and_then(|runc| runc.new).map(|version| self.runc(version));
        [self.containerd()].into_iter().chain(runc).collect()
    }

    fn containerd(&self) -> Release<'_> {
        Release {
            name: CONTAINERD,
            others: &["containerd-shim-runc-v2", "ctr"],
            version: self.version,
            url: &self.task.source.url.0,
            checksums: &self.task.source.checksums,
            published: Checksums::Suffix(".sha256sum"),
            root: self.root,
        }
    }

    fn runc(&self, version: Version) -> Release<'_> {
        let url = &self.task.source.runc_url.0;
        Release {
            name: RUNC,
            others: &[],
            version,
            url: if url.is_empty() { RUNC_URL } else { url },
            published: Checksums::File("runc.sha256sum"),
            ..self.containerd()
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
    use std::fs;

    use sha2::Sha256;

    use super::*;
    use kup_host::module_utils::files::digest_of;
    use kup_host::module_utils::programs::architecture;
    use kup_host::module_utils::testing::FakeHost;

    const VERSION: Version = Version { major: 2, minor: 1, patch: 4 };

    /// Returns a host with containerd 1.7 and runc 1.1, on which packages own the files that match a pattern.
    fn host(packaged: &str) -> FakeHost {
        let owns = format!("case $* in {packaged}) ;; *) exit 1 ;; esac");
        let containerd = r#"[ "$1" = config ] && echo "BinaryName = \"${0%/*}/runc\"" || echo containerd v1.7.27"#;
        let host = FakeHost::new()
            .program(
                "systemctl",
                r#"[ "$3" != ExecStart ] || echo "ExecStart={ path=${0%/*}/containerd ; }""#,
            )
            .program("containerd", containerd)
            .program("runc", "echo runc version 1.1.12");
        let managers = ["apt-get", "dnf", "dpkg-query", "rpm", "zypper"];
        managers.into_iter().fold(host, |host, name| host.program(name, &owns))
    }

    #[test]
    fn rejected_configuration_changes_nothing() {
        let new = r#"[ "$1" = --version ] && echo containerd v2.1.4 || { echo unknown plugin aufs >&2; exit 1; }"#;
        let host = host("*/runc").program("new", new);
        let (root, before) =
            (host.path("root"), fs::read(host.path("containerd")).expect("a file"));
        let checksum = digest_of::<Sha256>(&host.path("new")).expect("a checksum");
        let source = Source {
            url: Text(format!("file://{}", host.path("new").display())),
            checksums: [(format!("containerd-{VERSION}-{}", architecture()), checksum)].into(),
            ..Source::default()
        };
        let task = ContainerdArchive {
            state: State::Installed,
            version: Text(VERSION.to_string()),
            source,
            timeout: Number(0),
        };
        let service = Service { name: CONTAINERD, context: &host.context };
        let installation =
            Installation { task: &task, service, version: VERSION, root: Root::new(&root) };

        for result in [installation.download(), installation.install()] {
            let failure = result.expect_err("a refusal");
            assert!(failure.msg.ends_with("configuration: unknown plugin aufs"), "{failure}");
        }

        assert_eq!(fs::read(host.path("containerd")).expect("a file"), before);
        assert!(!host.log().iter().any(|line| line.contains("restart") || line.contains("stop")));
        assert!(!installation.containerd().program().exists());
    }

    #[test]
    fn runc_of_a_package_is_left_alone() {
        for (packaged, new, lacking) in
            [("none", Some("1.3.6"), None), ("*/runc", None, Some("1.3.0"))]
        {
            let host = host(packaged);
            let service = Service { name: CONTAINERD, context: &host.context };

            let runc = Runc::find(service, VERSION, &Source::default()).expect("a runc").versions();

            assert_eq!((runc.new.as_deref(), runc.lacking.as_deref()), (new, lacking));
        }
    }

    #[test]
    fn only_the_plugin_for_the_kubelet_counts() {
        let others = "io.containerd.snapshotter.v1 zfs linux/amd64 error\nio.containerd.cri.v1 images - ok\n";

        assert!(has_cri(&format!("{others}io.containerd.grpc.v1 cri linux/amd64 ok \n")));
        assert!(!has_cri(&format!("{others}io.containerd.grpc.v1 cri - error\n")));
        assert!(!has_cri(others));
    }
}
