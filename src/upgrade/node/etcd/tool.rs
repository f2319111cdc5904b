//! Programs that restore snapshots while etcd is stopped: etcdutl, or etcdctl before 3.6, from etcd's
//! image or from the host.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::image::Image;
use crate::images::crio::Storage;
use crate::images::{has_ctr, snapshotter};
use crate::layout::Root;
use crate::proxy::Proxy;
use crate::releases::containerd::BREAKS_CTR;
use kup_host::module_utils::process::{Output, Process};
use kup_host::module_utils::{Context, Failure, commands, hinted};
use kup_host::version::Version;

/// Name of the container in which a program of the image runs.
const CONTAINER: &str = "kup-play-etcd";
/// Time limit of requests. A restore has none, because its duration depends on the size of the
/// database.
const TIMEOUT: Duration = Duration::from_secs(120);
/// Smallest amount by which the revision is raised if the tool supports it: more than a cluster writes
/// between a snapshot and its restore (see etcd's documentation on disaster recovery).
const BUMP: i64 = 1_000_000_000;

/// A program that can restore snapshots.
#[derive(Debug)]
pub(crate) struct Tool {
    program: Program,
    /// Set if it can raise the revision, so that clients watching the API notice the restore.
    pub bumps: bool,
}

#[derive(Debug)]
enum Program {
    /// A program of the host, or a file in an image of CRI-O.
    Host(PathBuf),
    Image {
        name: &'static str,
        image: String,
        snapshotter: Option<String>,
    },
}

/// Configuration of the restored member.
pub(crate) struct NewMember<'a> {
    pub name: &'a str,
    pub peer_url: &'a str,
    /// All members as `name=url`, separated by commas.
    pub cluster: &'a str,
    pub token: &'a str,
    pub data_dir: &'a Path,
    /// Smallest amount by which the revision is raised.
    pub distance: i64,
}

impl Tool {
    /// Finds a program of etcd's own minor version, preferably one that can raise the revision.
    /// With the data that another minor version writes, etcd may not start.
    pub(crate) fn find(context: &Context, image: &str) -> Result<Self, Failure> {
        let etcd = Image::new(image).version();
        let minor = |version: Version| (version.major, version.minor);
        let mut first = None;
        for program in candidates(context, image, etcd) {
            let Some((tool, version)) = Self::probe(program, context) else { continue };
            if etcd.is_some_and(|etcd| minor(version) != minor(etcd)) {
                continue;
            }
            if tool.bumps {
                return Ok(tool);
            }
            first = first.or(Some(tool));
        }
        first.ok_or_else(|| match etcd {
            Some(etcd) => {
                let wanted = format!("{}.{}", etcd.major, etcd.minor);
                hinted!(
                    "cannot find a program that restores snapshots of etcd {wanted}: {image} has \
                     none, and neither has this host";
                    hint: "copy etcdutl {wanted} to /usr/local/bin, or pull a later image of etcd \
                     {wanted}, which contains it"
                )
            }
            None => Failure::new(
                "cannot find a program that restores snapshots: this host has no image of etcd, no \
                 etcdutl, and no etcdctl before 3.6",
            ),
        })
    }

    /// Probes a program; returns `None` if it is missing or cannot restore snapshots (etcdctl from
    /// 3.6 on).
    fn probe(program: Program, context: &Context) -> Option<(Self, Version)> {
        let ask = |words: &[&str]| {
            let output = program.process(context, &[], words).timeout(TIMEOUT).run().ok()?;
            Some(output.stdout + &output.stderr)
        };
        let help = ask(&["snapshot", "restore", "--help"])?;
        if !can_restore(&help) {
            return None;
        }
        let bumps = help.contains("--bump-revision") && help.contains("--mark-compacted");
        let version = parse_version(&ask(&["version"])?)?;
        Some((Self { program, bumps }, version))
    }

    pub(crate) fn name(&self) -> String {
        match &self.program {
            Program::Host(path) => path.display().to_string(),
            Program::Image { name, image, .. } => format!("{name} of {image}"),
        }
    }

    /// Creates the data directory of the restored member.
    pub(crate) fn restore(
        &self,
        context: &Context,
        snapshot: &Path,
        wanted: &NewMember<'_>,
    ) -> Result<(), Failure> {
        let (snapshot, data_dir) = (snapshot.display().to_string(), wanted.data_dir.display());
        let data_dir = data_dir.to_string();
        let bump = wanted.distance.max(BUMP).to_string();
        let mut words = vec![
            "snapshot",
            "restore",
            &snapshot,
            "--name",
            wanted.name,
            "--initial-cluster",
            wanted.cluster,
            "--initial-cluster-token",
            wanted.token,
            "--initial-advertise-peer-urls",
            wanted.peer_url,
            "--data-dir",
            &data_dir,
        ];
        if self.bumps {
            words.extend(["--bump-revision", &bump, "--mark-compacted"]);
        }
        let dirs: Vec<&Path> = [Path::new(&snapshot), wanted.data_dir]
            .iter()
            .filter_map(|path| path.parent())
            .collect();
        let done = self.program.process(context, &dirs, &words).run()?;
        succeeded(done, &self.name(), "snapshot restore").map(drop)
    }
}

/// Returns whether a program can restore snapshots, by its help about that. etcdctl cannot from 3.6 on.
pub(crate) fn can_restore(help: &str) -> bool {
    help.contains("--initial-advertise-peer-urls")
}

/// Parses the version in the first line of a program's output, such as `etcdutl version: 3.5.16`.
pub(super) fn parse_version(text: &str) -> Option<Version> {
    text.lines().next()?.rsplit(' ').next().and_then(Version::parse)
}

fn succeeded(output: Output, tool: &str, what: &str) -> Result<Output, Failure> {
    if output.success() {
        return Ok(output);
    }
    let why = if output.timed_out { "timed out" } else { output.stderr.trim() };
    Err(Failure::new(format!("{tool} {what} failed: {why}"))
        .with("rc", output.rc)
        .with("stderr", output.stderr.clone()))
}

impl Program {
    /// Creates the process. `dirs` are directories that a program in a container needs access
    /// to.
    fn process(&self, context: &Context, dirs: &[&Path], words: &[&str]) -> Process {
        match self {
            Self::Host(name) => on_host(context, name).args(words),
            Self::Image { name, image, snapshotter } => {
                remove_container(context);
                let mut process = ctr().args(["run", "--rm", "--env", "ETCDCTL_API=3"]);
                if let Some(snapshotter) = snapshotter {
                    process = process.args(["--snapshotter", snapshotter]);
                }
                for dir in dirs {
                    let path = dir.display();
                    let mount = format!("type=bind,src={path},dst={path},options=rbind:rw");
                    process = process.args(["--mount", &mount]);
                }
                process.args([image.as_str(), CONTAINER, name]).args(words).in_context(context)
            }
        }
    }
}

/// Returns etcdctl or etcdutl of the host. They refuse a flag for which they also have a variable, so of those in the login they
/// get only the account.
pub(crate) fn on_host(context: &Context, program: impl AsRef<OsStr>) -> Process {
    let is_flag = |name: &str| {
        name.strip_prefix("ETCDCTL_").is_some_and(|flag| !matches!(flag, "USER" | "PASSWORD"))
    };
    let process = Process::new(program).without_inherited(is_flag).in_context(context);
    Proxy::none(context).limit(process).env("ETCDCTL_API", "3")
}

/// Returns `ctr` for containerd's Kubernetes namespace.
fn ctr() -> Process {
    Process::new("ctr").args(["-n", "k8s.io"])
}

/// Removes a container that remained because the agent was killed.
fn remove_container(context: &Context) {
    for words in
        [["tasks", "delete", "--force", CONTAINER].as_slice(), &["containers", "delete", CONTAINER]]
    {
        // Usually there is none.
        let _ = ctr().args(words).in_context(context).timeout(TIMEOUT).run();
    }
}

/// Lists the programs in the order of preference: those of etcd's image, of another image of the
/// same minor version (some have no etcdutl), and of the host.
fn candidates(context: &Context, image: &str, etcd: Option<Version>) -> Vec<Program> {
    let names = ["etcdutl", "etcdctl"];
    let mut all = Vec::new();
    let images = images(context, image, etcd);
    let snapshotter = if images.is_empty() { None } else { snapshotter(context) };
    for image in images {
        all.extend(names.map(|name| Program::Image {
            name,
            image: image.clone(),
            snapshotter: snapshotter.clone(),
        }));
    }
    let on_host = names.into_iter().filter(|name| commands::find(context, name).is_some());
    let storage = Storage::find(Root::HOST);
    let of_crio = names.into_iter().filter_map(|name| storage.program(image, name));
    all.extend(of_crio.chain(on_host.map(PathBuf::from)).map(Program::Host));
    all
}

/// Returns whether there is any program to try.
pub(crate) fn has_candidates(context: &Context, image: &str) -> bool {
    !candidates(context, image, None).is_empty()
}

fn has_broken_ctr(context: &Context) -> bool {
    let printed = commands::query(context, "ctr", ["--version"]);
    printed.is_some_and(|printed| parse_version(&printed) == Some(BREAKS_CTR))
}

/// Returns the images of etcd that containerd has: the given one, and those of its minor version.
fn images(context: &Context, image: &str, etcd: Option<Version>) -> Vec<String> {
    if image.is_empty() || !has_ctr(context) || has_broken_ctr(context) {
        return Vec::new();
    }
    let listed = ctr().args(["images", "list", "-q"]).in_context(context).timeout(TIMEOUT).run();
    let listed = listed.map(|output| output.stdout).unwrap_or_default();
    let is_similar = |other: &&str| {
        let other = Image::new(other);
        let minor = |version: Version| (version.major, version.minor);
        other.name.ends_with("/etcd")
            && etcd.is_some()
            && other.version().map(minor) == etcd.map(minor)
    };
    let lines = || listed.lines().map(str::trim);
    let own = lines().filter(|line| *line == image);
    let others = lines().filter(|line| *line != image).filter(is_similar);
    own.chain(others).map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::fs;
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    /// Creates a directory for PATH with programs that print a version and a help text.
    fn programs(programs: &[(&str, &str, &str)]) -> (tempfile::TempDir, Context) {
        let dir = tempfile::tempdir().expect("create temporary directory");
        for (name, version, help) in programs {
            let path = dir.path().join(name);
            let text = format!(
                "#!/bin/sh\nif [ $1 = version ]; then echo '{name} version: {version}'; else echo '{help}'; fi\n"
            );
            fs::write(&path, text).expect("write file");
            fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).expect("mode");
        }
        let path = dir.path().display().to_string();
        let environment = BTreeMap::from([("PATH".to_owned(), path)]);
        (dir, Context { environment, ..Context::default() })
    }

    const RESTORES: &str = "--initial-advertise-peer-urls";
    const BUMPS: &str = "--initial-advertise-peer-urls --bump-revision --mark-compacted";

    #[test]
    fn find_prefers_a_tool_that_raises_revisions() {
        let (_dir, context) =
            programs(&[("etcdctl", "3.5.16", BUMPS), ("etcdutl", "3.5.16", RESTORES)]);
        let tool = Tool::find(&context, "registry.k8s.io/etcd:3.5.16-0").expect("tool");
        assert_eq!((tool.name().as_str(), tool.bumps), ("etcdctl", true));
    }

    #[test]
    fn find_uses_only_etcds_minor_version() {
        let (_dir, context) =
            programs(&[("etcdctl", "3.4.23", RESTORES), ("etcdutl", "3.5.16", BUMPS)]);
        let tool = Tool::find(&context, "k8s.gcr.io/etcd:3.4.13-0").expect("tool");
        assert_eq!((tool.name().as_str(), tool.bumps), ("etcdctl", false));
        let failure = Tool::find(&context, "registry.k8s.io/etcd:3.6.4-0").expect_err("must fail");
        assert!(failure.to_string().contains("copy etcdutl 3.6"), "{failure}");
    }

    #[test]
    fn find_skips_an_etcdctl_without_restore() {
        let (_dir, context) = programs(&[("etcdctl", "3.6.4", "save | status")]);
        assert!(Tool::find(&context, "registry.k8s.io/etcd:3.6.4-0").is_err());
    }

    #[test]
    fn find_uses_another_image_of_the_same_minor_version() {
        let (dir, mut context) = programs(&[]);
        let script = "#!/bin/sh
case \"$*\" in
*'images list'*) echo registry.k8s.io/etcd:3.5.24-0; echo registry.k8s.io/etcd:3.6.4-0; echo registry.k8s.io/etcd:3.6.5-0;;
*'etcd:3.6.5-0 '*'etcdutl snapshot'*) echo --initial-advertise-peer-urls --bump-revision --mark-compacted;;
*'etcd:3.6.5-0 '*'etcdutl version'*) echo etcdutl version: 3.6.5;;
*) exit 1;;
esac
";
        let path = dir.path().join("ctr");
        fs::write(&path, script).expect("write file");
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).expect("mode");
        context.environment.insert("PATH".to_owned(), format!("{}:/bin", dir.path().display()));
        let tool = Tool::find(&context, "registry.k8s.io/etcd:3.6.4-0").expect("tool");
        assert_eq!(tool.name(), "etcdutl of registry.k8s.io/etcd:3.6.5-0");
    }
}
