//! `synchronize`: runs rsync. The action on the controller determines the source and destination.

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::json;

use crate::module_utils::args::{Flag, HostPath, Number, Text, TextList};
use crate::module_utils::process::Process;
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat, commands,
};

/// Synchronizes files and directories with rsync. It runs over ssh from this machine, or from the host that the task
/// is delegated to, and without ssh passwords.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Synchronize {
    /// Path to copy from. With a trailing `/`, only the contents of a directory are copied.
    src: Text,
    /// Path to copy to.
    dest: Text,
    /// Direction of the transfer: `push` copies from this machine to the host, `pull` from the
    /// host to this machine.
    #[serde(default, rename = "mode")]
    _mode: Mode,
    /// SSH port of the destination host. Default: that of the connection.
    dest_port: Option<Number>,
    /// Delete files in the destination that do not exist in the source. Default: `false`.
    #[serde(default)]
    delete: Flag,
    /// Path of the SSH private key.
    private_key: Option<HostPath>,
    /// Path of the rsync program on the remote side.
    rsync_path: Option<Text>,
    /// Copy recursively and preserve links, permissions, times, owner and group (`rsync
    /// --archive`). Default: `true`.
    #[serde(default = "Flag::yes")]
    archive: Flag,
    /// Compare files by checksum instead of time and size. Default: `false`.
    #[serde(default)]
    checksum: Flag,
    /// Compress the data during the transfer. Default: `true`.
    #[serde(default = "Flag::yes")]
    compress: Flag,
    /// Only update files that already exist in the destination. Default: `false`.
    #[serde(default)]
    existing_only: Flag,
    /// Copy directories without their contents. Default: `false`.
    #[serde(default)]
    dirs: Flag,
    /// Copy directories recursively. Default: the value of `archive`.
    recursive: Option<Flag>,
    /// Copy symbolic links as links. Default: the value of `archive`.
    links: Option<Flag>,
    /// Copy the targets of symbolic links instead of the links. Default: `false`.
    #[serde(default)]
    copy_links: Flag,
    /// Preserve permissions. Default: the value of `archive`.
    perms: Option<Flag>,
    /// Preserve modification times. Default: the value of `archive`.
    times: Option<Flag>,
    /// Preserve the owner. Default: the value of `archive`.
    owner: Option<Flag>,
    /// Preserve the group. Default: the value of `archive`.
    group: Option<Flag>,
    /// Handled on this machine: adds the remote user to the path.
    #[serde(rename = "set_remote_user")]
    _set_remote_user: Option<Flag>,
    /// Time limit in seconds without any data transfer; 0 for no limit.
    #[serde(default)]
    rsync_timeout: Number,
    /// Additional options for rsync.
    #[serde(default)]
    rsync_opts: TextList,
    /// Handled on this machine: uses the SSH arguments of the connection.
    #[serde(default, rename = "use_ssh_args")]
    _use_ssh_args: Flag,
    /// SSH arguments, set by the controller.
    _ssh_args: Option<Text>,
    /// Reuse an existing SSH connection. Default: `false`.
    #[serde(default)]
    ssh_connection_multiplexing: Flag,
    /// Keep partially transferred files. Default: `false`.
    #[serde(default)]
    partial: Flag,
    /// Verify the SSH host key. Default: `false`.
    #[serde(default)]
    verify_host: Flag,
    /// Replace the files only after all of them are transferred. Default: `true`.
    #[serde(default = "Flag::yes")]
    delay_updates: Flag,
    /// Directories on the destination whose unchanged files are hard-linked instead of copied.
    #[serde(default)]
    link_dest: TextList,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum Mode {
    Pull,
    #[default]
    Push,
}

/// Marks the changes in rsync's output.
const MARK: &str = "<<CHANGED>>";

impl Module for Synchronize {
    const DECLARATION: Declaration =
        Declaration::new("synchronize", Repeat::Converges, Locking::None, ClusterEffect::None);

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let program = commands::program(context, "rsync")?.display().to_string();
        let mut arguments = self.options(context)?;
        arguments.push(format!("--out-format={MARK}%i %n%L"));
        arguments.extend([self.src.0.clone(), self.dest.0.clone()]);
        let line = format_command(&program, &arguments);
        let output = Process::new(&program).args(&arguments).in_context(context).run()?;
        if !output.success() {
            return Err(Failure::new(output.stderr).with("rc", output.rc).with("cmd", line));
        }
        let changed = match self.link_dest.0.is_empty() {
            true => output.stdout.contains(MARK),
            false => !output.stdout.contains(&format!("{MARK}.")),
        };
        let text = output.stdout.replace(MARK, "");
        let lines: Vec<&str> = text.split('\n').filter(|line| !line.is_empty()).collect();
        let mut outcome = Outcome::changed(changed)
            .with("rc", 0)
            .with("cmd", line)
            .with("stdout_lines", json!(lines))
            .with("msg", text.clone());
        if context.diff {
            outcome = outcome.with("diff", json!({"prepared": text}));
        }
        if self.rsync_opts.0.iter().any(String::is_empty) {
            let warning = "The empty string is present in rsync_opts which will cause rsync to \
                           transfer the current working directory. If this is intended, use \".\" \
                           instead to get rid of this warning. If this is unintended, check for \
                           problems in your playbook leading to empty string in rsync_opts.";
            outcome = outcome.with("warnings", json!([warning]));
        }
        Ok(outcome)
    }
}

impl Synchronize {
    fn options(&self, context: &Context) -> Result<Vec<String>, Failure> {
        let mut options: Vec<String> = Vec::new();
        let mut add = |wanted: bool, words: &[&str]| {
            if wanted {
                options.extend(words.iter().map(|word| (*word).to_owned()));
            }
        };
        add(self.delay_updates.0, &["--delay-updates", "-F"]);
        add(self.compress.0, &["--compress"]);
        add(self.rsync_timeout.0 != 0, &[&format!("--timeout={}", self.rsync_timeout.0)]);
        add(context.check, &["--dry-run"]);
        add(self.delete.0, &["--delete-after"]);
        add(self.existing_only.0, &["--existing"]);
        add(self.checksum.0, &["--checksum"]);
        add(self.copy_links.0, &["--copy-links"]);
        add(self.archive.0, &["--archive"]);
        for (name, flag) in [
            ("recursive", self.recursive),
            ("links", self.links),
            ("perms", self.perms),
            ("times", self.times),
            ("owner", self.owner),
            ("group", self.group),
        ] {
            match (self.archive.0, flag.map(|flag| flag.0)) {
                (true, Some(false)) => add(true, &[&format!("--no-{name}")]),
                (false, Some(true)) => add(true, &[&format!("--{name}")]),
                _ => {}
            }
        }
        add(self.dirs.0, &["--dirs"]);
        let (src, dest) = (&self.src.0, &self.dest.0);
        let daemon = |path: &str| path.starts_with("rsync://");
        if daemon(src) && daemon(dest) {
            return Err(Failure::new("either src or dest must be a localhost").with("rc", 1));
        }
        let remote = !daemon(src) && !daemon(dest) && (src.contains(':') || dest.contains(':'));
        if remote && !self.rsync_opts.0.iter().any(|option| option.contains("--rsh")) {
            add(true, &[&format!("--rsh={}", self.shell(context)?)]);
        }
        if let Some(path) = self.rsync_path.as_ref().filter(|path| !path.0.is_empty()) {
            add(true, &[&format!("--rsync-path={}", path.0)]);
        }
        self.rsync_opts.0.iter().for_each(|option| add(true, &[option]));
        add(self.partial.0, &["--partial"]);
        add(!self.link_dest.0.is_empty(), &["-H", "-vv"]);
        for path in &self.link_dest.0 {
            let absolute = |path: &str| {
                std::path::absolute(path).map(|p| p.display().to_string()).unwrap_or_default()
            };
            let (link, dir) = (absolute(path), absolute(dest.rsplit_once('/').map_or("", |d| d.0)));
            if dir.starts_with(&link) {
                return Err(Failure::new(format!(
                    "Hardlinking into a subdirectory of the source would cause recursion. \
                     {dir} and {dest}"
                )));
            }
            add(true, &[&format!("--link-dest={link}")]);
        }
        Ok(options)
    }

    /// Returns the ssh command for rsync.
    fn shell(&self, context: &Context) -> Result<String, Failure> {
        let mut words = vec![commands::program(context, "ssh")?.display().to_string()];
        let mut add = |more: &[&str]| words.extend(more.iter().map(|word| (*word).to_owned()));
        if !self.ssh_connection_multiplexing.0 {
            add(&["-S", "none"]);
        }
        if let Some(key) = &self.private_key {
            add(&["-i", &key.display().to_string()]);
        }
        if let Some(port) = self.dest_port {
            add(&["-o", &format!("Port={}", port.0)]);
        }
        if !self.verify_host.0 {
            add(&["-o", "StrictHostKeyChecking=no", "-o", "UserKnownHostsFile=/dev/null"]);
        }
        let line = shlex::try_join(words.iter().map(String::as_str));
        let line = line.map_err(|error| Failure::new(error.to_string()))?;
        Ok(match &self._ssh_args {
            Some(more) => format!("{line} {}", more.0),
            None => line,
        })
    }
}

/// Formats the command as Ansible does: only the value of an option is quoted.
fn format_command(program: &str, arguments: &[String]) -> String {
    let quoted = |text: &str| match shlex::try_quote(text) {
        Ok(quoted) => quoted.into_owned(),
        Err(_) => text.to_owned(),
    };
    let words = arguments.iter().map(|argument| match argument.split_once('=') {
        Some((name, value)) if name.starts_with("--") => format!("{name}={}", quoted(value)),
        _ => quoted(argument),
    });
    std::iter::once(program.to_owned()).chain(words).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::Value as Json;

    fn module(arguments: Json) -> Synchronize {
        serde_json::from_value(arguments).expect("arguments")
    }

    #[test]
    fn options_match_the_command_line() {
        let all = module(json!({
            "src": "/a/", "dest": "u@h:/b", "delete": true, "owner": false, "dest_port": 22,
            "rsync_opts": ["--exclude=.git"]
        }));
        let options = all.options(&Context { check: true, ..Context::default() });
        let text = options.expect("options").join(" ");
        let start =
            "--delay-updates -F --compress --dry-run --delete-after --archive --no-owner --rsh=";
        assert!(text.starts_with(start), "{text}");
        assert!(
            text.contains("-S none -o 'Port=22' -o") || text.contains("-S none -o Port=22 -o"),
            "{text}"
        );
        assert!(text.ends_with("--exclude=.git"), "{text}");
    }

    #[test]
    fn directory_is_copied_only_once() {
        let dir = tempfile::tempdir().expect("create temporary directory");
        let base = dir.path();
        std::fs::create_dir(base.join("a")).expect("create directory");
        std::fs::write(base.join("a/f"), "text").expect("write file");
        let run = || {
            let arguments =
                json!({"src": format!("{}/", base.join("a").display()), "dest": base.join("b")});
            module(arguments).run(&Context::default()).expect("run").changed
        };
        assert!(run() && !run() && base.join("b/f").exists());
    }
}
