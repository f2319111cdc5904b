//! `containerd_change`: keeps what a new version of containerd would change, however it is installed.

use std::fs;
use std::path::Path;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::images;
use super::images::containerd::{self, CONFIGURATION, Containerd};
use super::layout::Root;
pub use containerd::Usage;
use kup_host::format::Format;
use kup_host::module_utils::args::Flag;
use kup_host::module_utils::files::{self, cannot, write_private};
use kup_host::module_utils::{
    Call, ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat, commands,
    hinted, processes,
};

const RECORD: &str = "/var/lib/kup-play/containerd.json";
const FORMAT: Format = Format(1);
/// Drop-in for the limit of open files. The user's own ones come later, and win.
const LIMITS: &str = "/etc/systemd/system/containerd.service.d/00-kup-play-limits.conf";
const PULL_TIMEOUT: Duration = Duration::from_secs(60);

/// Surrounds the steps that can replace containerd. After a change of its version, containers keep their limit of open files,
/// and the task fails if the kubelet could not use it, or if a mirror has stopped working. Does nothing on a host without
/// containerd, and in check mode.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ContainerdChange {
    /// Step of the change.
    state: State,
    /// With `recorded`, test a pull if containerd has mirrors, so that `checked` demands it. Default: false.
    #[serde(default)]
    pull: Flag,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    /// Returns the version, and the features in use that other versions lack.
    Described,
    /// Records the present state, unless an interrupted run has done that.
    Recorded,
    /// Restores the configuration, if a package has replaced it.
    Restored,
    /// Keeps the limit, starts the new version, checks it, and deletes the record.
    Checked,
}

/// containerd before the change.
#[derive(Debug, Serialize, Deserialize)]
struct Record {
    format: Format,
    version: String,
    /// Soft and hard limit of open files, as systemd prints them.
    limits: Option<[String; 2]>,
    /// Text of the configuration, until the packages are installed. Later changes are a person's.
    configuration: Option<String>,
    /// An image that it could pull.
    pulled: Option<String>,
}

impl ContainerdChange {
    pub fn describe() -> Call<Usage> {
        Call::new(&Self { state: State::Described, pull: Flag(false) })
    }
}

impl Module for ContainerdChange {
    const DECLARATION: Declaration = Declaration::new(
        "containerd_change",
        Repeat::Converges,
        Locking::None,
        ClusterEffect::None,
    )
    .step();

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let is_running = processes::outside_of_containers("containerd").next().is_some();
        if self.state == State::Described {
            let usage = if is_running { Usage::read(context) } else { Usage::default() };
            return Ok(Outcome::from_output(&usage));
        }
        if context.check {
            return Ok(Outcome::default());
        }

        let host = Host { root: Root::HOST, context };
        match self.state {
            State::Recorded if is_running => host.record(self.pull.0).map(|()| Outcome::default()),
            State::Described | State::Recorded => Ok(Outcome::default()),
            State::Restored => host.restore().map(Outcome::changed),
            State::Checked => host.check(),
        }
    }
}

struct Host<'a> {
    root: Root<'a>,
    context: &'a Context,
}

impl Host<'_> {
    fn record(&self, pull: bool) -> Result<(), Failure> {
        let Some(version) = containerd::version(self.context) else { return Ok(()) };
        if self.read()?.is_some_and(|record| record.version != version) {
            return Ok(());
        }

        let has_mirrors = || Containerd::read(self.context).is_some_and(|own| own.has_mirrors());
        let image = (pull && has_mirrors()).then(|| images::pause(self.context)).flatten();
        self.write(&Record {
            format: FORMAT,
            version,
            limits: self.limits(),
            configuration: fs::read_to_string(self.root.path(CONFIGURATION)).ok(),
            pulled: image.filter(|image| self.pull(image).is_ok()),
        })
    }

    /// Returns whether the configuration was replaced. containerd converts an older one in memory at each start.
    fn restore(&self) -> Result<bool, Failure> {
        let Some(mut record) = self.read()? else { return Ok(false) };
        let path = self.root.path(CONFIGURATION);
        let before = record.configuration.take();
        let replaced = before.filter(|text| fs::read_to_string(&path).ok().as_ref() != Some(text));

        if let Some(text) = &replaced {
            // In place, so that the file keeps its mode and its label.
            fs::write(&path, text).map_err(|error| cannot("restore", &path, &error))?;
            self.restart()?;
        }
        self.write(&record)?;
        Ok(replaced.is_some())
    }

    fn check(&self) -> Result<Outcome, Failure> {
        let Some(record) = self.read()? else { return Ok(Outcome::default()) };
        let new = containerd::version(self.context).filter(|version| *version != record.version);

        let mut outcome = Outcome::default();
        if let Some(new) = new {
            let mut msg = format!("containerd has changed from {} to {new}", record.version);
            commands::must(self.context, "systemctl", ["daemon-reload"])?;
            if self.keep_limits(&record)? {
                msg += &format!("; {LIMITS} keeps the limit of open files");
            }
            self.restart()?;
            self.test(&record).map_err(|reason| {
                hinted!(
                    "cannot use containerd {new}: {reason}";
                    hint: "read 'journalctl -u containerd' on the host, and change {CONFIGURATION}"
                )
            })?;

            let is_major = new.split('.').next() != record.version.split('.').next();
            outcome = Outcome::changed(true)
                .with("warnings", Vec::from_iter(is_major.then(|| msg.clone())));
            outcome = outcome.with("msg", msg);
        }

        let path = self.root.path(RECORD);
        fs::remove_file(&path).map_err(|error| cannot("delete", &path, &error))?;
        Ok(outcome)
    }

    /// Returns whether the new unit has a lower limit. Containers inherit it, and that of containerd 2 is 1,024.
    fn keep_limits(&self, record: &Record) -> Result<bool, Failure> {
        let (Some(before), Some(now)) = (&record.limits, self.limits()) else { return Ok(false) };
        // `infinity` is not a number.
        let number = |text: &String| text.parse().unwrap_or(u64::MAX);
        if before.iter().zip(&now).all(|(before, now)| number(now) >= number(before)) {
            return Ok(false);
        }

        let text = format!(
            "# kup-play: containers keep the limit that they had with containerd {}.\n[Service]\nLimitNOFILE={}\n",
            record.version,
            before.join(":")
        );
        let path = self.root.path(LIMITS);
        create_parent(&path)?;
        write_private(&path, &mut text.as_bytes())?;
        files::give(&path, None, 0o644)
            .map_err(|error| cannot("set the mode of", &path, &error))?;
        commands::must(self.context, "systemctl", ["daemon-reload"])?;
        Ok(true)
    }

    /// Returns the reason why the kubelet could not use the running containerd. It only logs a plugin that fails.
    fn test(&self, record: &Record) -> Result<(), String> {
        let plugins = commands::query(self.context, "ctr", ["plugins", "list"]).unwrap_or_default();
        if plugins.lines().any(|line| line.contains("cri") && line.trim_end().ends_with("error")) {
            return Err("its plugin for the kubelet has not started".to_owned());
        }

        let Some(image) = &record.pulled else { return Ok(()) };
        self.pull(image).map_err(|reason| format!("it cannot pull {image} any more: {reason}"))
    }

    /// Pulls an image as the kubelet does. That asks the registry also for an image that the host has.
    fn pull(&self, image: &str) -> Result<(), String> {
        let crictl = commands::command(self.context, "crictl");
        let output =
            crictl.and_then(|crictl| crictl.args(["pull", image]).timeout(PULL_TIMEOUT).run());
        let output = output.map_err(String::from)?;
        if output.success() {
            Ok(())
        } else {
            Err(output.stderr.lines().last().unwrap_or("no answer").to_owned())
        }
    }

    fn limits(&self) -> Option<[String; 2]> {
        let value = |property: &str| {
            let words = ["show", "--value", "--property", property, "containerd"];
            let output = commands::query(self.context, "systemctl", words)?;
            Some(output.trim().to_owned()).filter(|value| !value.is_empty())
        };
        Some([value("LimitNOFILESoft")?, value("LimitNOFILE")?])
    }

    fn restart(&self) -> Result<(), Failure> {
        commands::must(self.context, "systemctl", ["restart", "containerd"]).map(drop)
    }

    fn read(&self) -> Result<Option<Record>, Failure> {
        FORMAT.read_whole(&self.root.path(RECORD)).map_err(|newer| Failure::new(newer.to_string()))
    }

    /// The configuration can have the passwords of registries.
    fn write(&self, record: &Record) -> Result<(), Failure> {
        let path = self.root.path(RECORD);
        create_parent(&path)?;
        write_private(&path, &mut serde_json::json!(record).to_string().as_bytes())
    }
}

fn create_parent(path: &Path) -> Result<(), Failure> {
    let parent = path.parent().unwrap_or(path);
    fs::create_dir_all(parent).map_err(|error| cannot("create", parent, &error))
}

#[cfg(test)]
mod tests {
    use super::*;
    use kup_host::module_utils::testing::FakeHost;

    fn with_version(fake: FakeHost, version: &str, limit: &str) -> FakeHost {
        let containerd = format!("echo containerd github.com/containerd/containerd v{version} 0a");
        fake.program("containerd", &containerd)
            .program("systemctl", &format!("echo {limit}"))
            .program("ctr", "")
    }

    #[test]
    fn new_version_keeps_limit_and_configuration_also_after_an_interruption() {
        let directory = tempfile::tempdir().expect("a directory");
        let root = Root::new(directory.path());
        create_parent(&root.path(CONFIGURATION)).expect("created");
        fs::write(root.path(CONFIGURATION), "version = 2\n").expect("written");
        let fake = with_version(FakeHost::new(), "1.7.24", "infinity");
        Host { root, context: &fake.context }.record(false).expect("recorded");

        let fake = with_version(fake, "2.1.4", "1024");
        fs::write(root.path(CONFIGURATION), "version = 3\n").expect("written");
        let host = Host { root, context: &fake.context };
        host.record(false).expect("recorded");
        assert!(host.restore().expect("restored"));
        let outcome = host.check().expect("checked");

        let text = |path| fs::read_to_string(root.path(path)).expect("a file");
        assert_eq!(text(CONFIGURATION), "version = 2\n");
        assert!(text(LIMITS).ends_with("LimitNOFILE=infinity:infinity\n"));
        assert!(outcome.result["warnings"].to_string().contains("from 1.7.24 to 2.1.4"));
        assert!(!root.path(RECORD).exists());
    }

    #[test]
    fn failed_plugin_or_pull_fails_the_check() {
        let record = |pulled: Option<&str>| Record {
            format: FORMAT,
            version: "1.7.24".to_owned(),
            limits: None,
            configuration: None,
            pulled: pulled.map(str::to_owned),
        };
        let test = |plugins: &str, record: &Record| {
            let fake = FakeHost::new()
                .program("ctr", plugins)
                .program("crictl", "echo no route >&2; exit 1");
            Host { root: Root::HOST, context: &fake.context }.test(record)
        };

        assert_eq!(test("echo io.containerd.grpc.v1 cri - ok", &record(None)), Ok(()));
        assert!(test("echo io.containerd.cri.v1 images - error", &record(None)).is_err());
        assert_eq!(
            test("", &record(Some("pause:3"))),
            Err("it cannot pull pause:3 any more: no route".to_owned())
        );
    }
}
