//! Module `reboot`: reboots a host and waits until it is available again.

use std::time::{Duration, Instant};

use schemars::JsonSchema;
use serde::Deserialize;
use tokio::time::{sleep, timeout};

use super::raw::quote;
use super::{
    Action, ClusterEffect, Context, Declaration, Error, Failure, Locking, Outcome, Quirks, Remote,
    Repeat,
};
use crate::transport::{ConnectionKind, RawOutput};
use kup_host::module_utils::Needs;
use kup_host::module_utils::args::{Number, Text, TextList};

/// Time limit of a command in addition to the connection timeout: a connection to a host that goes
/// down may not be closed.
const PATIENCE: Duration = Duration::from_secs(20);
/// Default time limit of a reboot.
pub const DEFAULT_TIMEOUT: Duration = Duration::from_mins(10);
/// Maximum delay between connection attempts.
const LONGEST_PAUSE: Duration = Duration::from_secs(12);

/// Reboots a host and waits until it is available again.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Reboot {
    /// Delay before the reboot in seconds, rounded down to minutes. Default: 0.
    #[serde(default, alias = "pre_reboot_delay_sec")]
    pre_reboot_delay: Number,
    /// Delay in seconds after the reboot command before the host is checked. Default: 0.
    #[serde(default, alias = "post_reboot_delay_sec")]
    post_reboot_delay: Number,
    /// Time limit in seconds for the reboot, and again for the test command. Default: 600.
    #[serde(default = "default_timeout", alias = "reboot_timeout_sec")]
    reboot_timeout: Number,
    /// Timeout of a single connection attempt in seconds. Default: the connection timeout of the
    /// host.
    #[serde(alias = "connect_timeout_sec")]
    connect_timeout: Option<Number>,
    /// Command that succeeds when the host is ready. Default: `whoami`.
    #[serde(default = "whoami")]
    test_command: Text,
    /// Message to users who are logged in to the host. Default: `Reboot initiated by Ansible`.
    #[serde(default = "message")]
    msg: Text,
    /// Directories in which `shutdown` is searched. Default: the usual directories for system
    /// programs.
    #[serde(default = "search_paths")]
    search_paths: TextList,
    /// Command whose output changes with every boot. Default: it prints the boot id of the kernel.
    #[serde(default = "boot_id")]
    boot_time_command: Text,
    /// Command that reboots the host. Default: `shutdown -r`.
    reboot_command: Option<Text>,
}

fn default_timeout() -> Number {
    Number(DEFAULT_TIMEOUT.as_secs().cast_signed())
}

fn whoami() -> Text {
    Text("whoami".to_owned())
}

fn message() -> Text {
    Text("Reboot initiated by Ansible".to_owned())
}

fn boot_id() -> Text {
    Text("cat /proc/sys/kernel/random/boot_id".to_owned())
}

fn search_paths() -> TextList {
    let paths = ["/sbin", "/bin", "/usr/sbin", "/usr/bin", "/usr/local/sbin"];
    TextList(paths.map(str::to_owned).to_vec())
}

impl Action for Reboot {
    const DECLARATION: Declaration =
        Declaration::new("reboot", Repeat::Unsafe, Locking::None, ClusterEffect::None)
            .with_quirks(Quirks { calls_arguments_options: true, ..Quirks::NONE });
    const NEEDS: Needs<Self> = Some(|_, situation| situation.drained());

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        if context.remote.endpoint.connection == ConnectionKind::Local {
            let msg = "Running reboot with local connection would reboot the control node.";
            let failure = Failure::new(msg).with("elapsed", 0).with("rebooted", false);
            return Err(failure.into());
        }
        if context.check {
            return Ok(Outcome::changed(true).with("elapsed", 0).with("rebooted", true));
        }
        let started = Instant::now();
        let elapsed = || started.elapsed().as_secs();
        let before = self.boot_time(&context.remote).await.map_err(Failure::new)?;
        let command = self.command(&context.remote).await?;
        if let Err(failure) = start_reboot(&context.remote, &command).await {
            return Err(failure.with("elapsed", elapsed()).into());
        }
        sleep(self.pre_reboot_delay.seconds()).await;
        sleep(self.post_reboot_delay.seconds()).await;
        self.wait_for_boot(context, &before)
            .await
            .map_err(|failure| failure.with("elapsed", elapsed()))?;
        Ok(Outcome::changed(true).with("rebooted", true).with("elapsed", elapsed()))
    }
}

impl Reboot {
    pub fn with_timeout(reboot_timeout: Number) -> Self {
        Self {
            pre_reboot_delay: Number(0),
            post_reboot_delay: Number(0),
            reboot_timeout,
            connect_timeout: None,
            test_command: whoami(),
            msg: Text("Reboot initiated by kup-play".to_owned()),
            search_paths: search_paths(),
            boot_time_command: boot_id(),
            reboot_command: None,
        }
    }

    /// Waits until the host answers, which can be in the middle of a reboot.
    pub async fn wait_for_host(&self, context: &Context) -> Result<(), Failure> {
        self.until(context, &context.remote, self.reboot_timeout.seconds(), Step::TestCommand).await
    }

    async fn boot_time(&self, remote: &Remote) -> Result<String, String> {
        let output = raw(remote, &self.boot_time_command.0).await?;
        if output.rc != 0 {
            return Err(format!(
                "reboot: failed to get host boot time info, rc: {}, stdout: {}, stderr: {}",
                output.rc, output.stdout, output.stderr
            ));
        }
        Ok(output.stdout.trim().to_owned())
    }

    /// Returns the command line for the reboot, with the full path of `shutdown`.
    async fn command(&self, remote: &Remote) -> Result<String, Error> {
        let (program, arguments) = match &self.reboot_command {
            Some(command) => {
                let (program, rest) = command.0.split_once(' ').unwrap_or((&command.0, ""));
                (program.to_owned(), rest.to_owned())
            }
            None => {
                let message = quote(&self.msg.0)?;
                let minutes = self.pre_reboot_delay.seconds().as_secs() / 60;
                // Without `+`, a number other than 0 would be a time of day.
                let time = if minutes == 0 { "0".to_owned() } else { format!("+{minutes}") };
                ("shutdown".to_owned(), format!("-r {time} {message}"))
            }
        };
        if program.starts_with('/') {
            return Ok(format!("{program} {arguments}"));
        }
        let mut look = String::new();
        for directory in &self.search_paths.0 {
            let path = quote(&format!("{directory}/{program}"))?;
            look += &format!("if [ -e {path} ]; then echo {path}; exit 0; fi; ");
        }
        let found = raw(remote, &look).await.map_err(Error::failed)?;
        match found.stdout.lines().next() {
            Some(path) => Ok(format!("{path} {arguments}")),
            None => Err(Error::failed(format!(
                "Unable to find command \"{program}\" in search paths: {:?}",
                self.search_paths.0
            ))),
        }
    }

    /// Waits for a new boot id, then for the test command.
    async fn wait_for_boot(&self, context: &Context, before: &str) -> Result<(), Failure> {
        let mut remote = context.remote.clone();
        if let Some(number) = self.connect_timeout {
            remote.endpoint.timeout = number.seconds().max(Duration::from_secs(1));
        }
        let remote = &remote;
        let limit = self.reboot_timeout.seconds();
        for step in [Step::BootTime(before), Step::TestCommand] {
            self.until(context, remote, limit, step).await?;
        }
        if remote.endpoint != context.remote.endpoint {
            remote.pool.reset(&remote.endpoint).await;
        }
        Ok(())
    }

    /// Repeats a step with increasing delays, on a new connection each time.
    async fn until(
        &self,
        context: &Context,
        remote: &Remote,
        limit: Duration,
        step: Step<'_>,
    ) -> Result<(), Failure> {
        let what = step.name();
        let started = Instant::now();
        let mut pause = Duration::from_secs(1);
        while started.elapsed() < limit {
            // The first attempt uses the existing connection; a failure closes it.
            match self.attempt(remote, step).await {
                Ok(()) => return Ok(()),
                Err(error) => {
                    let last = error.lines().last().unwrap_or_default().to_owned();
                    context.detail(format!("reboot: {what}: {last}"));
                }
            }
            let reset = async {
                remote.pool.reset(&context.remote.endpoint).await;
                remote.pool.reset(&remote.endpoint).await;
            };
            // Closing the connection to a host that is down may block.
            let _ = timeout(PATIENCE, reset).await;
            let left = limit.saturating_sub(started.elapsed());
            let jitter = Duration::from_millis(rand::random_range(0..1000));
            sleep((pause.min(LONGEST_PAUSE) + jitter).min(left)).await;
            pause *= 2;
        }
        let msg = format!("Timed out waiting for {what} (timeout={})", limit.as_secs());
        Err(Failure::new(msg).with("rebooted", true))
    }

    async fn attempt(&self, remote: &Remote, step: Step<'_>) -> Result<(), String> {
        match step {
            Step::BootTime(before) => {
                let now = self.boot_time(remote).await?;
                if now.is_empty() || now == before {
                    // An existing connection may still belong to the previous boot.
                    return Err("boot time has not changed".to_owned());
                }
                Ok(())
            }
            Step::TestCommand => {
                let output = raw(remote, &self.test_command.0).await?;
                if output.rc != 0 {
                    let (stdout, stderr) = (output.stdout, output.stderr);
                    return Err(format!("Test command failed: {stderr} {stdout}"));
                }
                Ok(())
            }
        }
    }
}

/// A check after the reboot.
#[derive(Clone, Copy)]
enum Step<'a> {
    /// The boot id differs from this one.
    BootTime(&'a str),
    TestCommand,
}

impl Step<'_> {
    fn name(self) -> &'static str {
        match self {
            Self::BootTime(_) => "last boot time check",
            Self::TestCommand => "post-reboot test command",
        }
    }
}

/// Runs the reboot command; a lost connection counts as success.
async fn start_reboot(remote: &Remote, command: &str) -> Result<(), Failure> {
    let run = remote.pool.raw(&remote.endpoint, remote.become_.as_ref(), command, &[]);
    let output = match timeout(PATIENCE, run).await {
        Ok(Ok(output)) => output,
        Ok(Err(crate::transport::ConnectionError::Become(msg))) => {
            return Err(Failure::new(msg).with("rebooted", false));
        }
        Ok(Err(_)) | Err(_) => RawOutput::default(),
    };
    // -1 means that a signal terminated the command, because the host went down.
    if output.rc == 0 || output.rc == -1 {
        return Ok(());
    }
    let (stdout, stderr) = (output.stdout.trim(), output.stderr.trim());
    let msg = format!("Reboot command failed. Error was: '{stdout}, {stderr}'");
    Err(Failure::new(msg).with("rebooted", false))
}

/// Runs a command with a time limit, as the user of the task.
pub async fn raw(remote: &Remote, command: &str) -> Result<RawOutput, String> {
    let run = remote.pool.raw(&remote.endpoint, remote.become_.as_ref(), command, &[]);
    match timeout(remote.endpoint.timeout + PATIENCE, run).await {
        Ok(output) => output.map_err(|error| error.to_string()),
        Err(_) => Err("timed out".to_owned()),
    }
}
