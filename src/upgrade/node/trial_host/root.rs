//! The root directory of a component, as in its container.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use super::isolation::{self, FILES};
use super::manifest::{Component, Flags};
use kup_host::module_utils::Failure;
use kup_host::module_utils::process::Output;

/// Directories and files of the host that programs need: libraries, devices and names.
const SHARED: [&str; 8] =
    ["/usr", "/lib", "/lib64", "/dev", "/proc", "/etc/hosts", "/etc/passwd", "/etc/localtime"];

/// A component with its program and its files, which it can only read.
pub(super) struct Root {
    pub component: Component,
    directory: PathBuf,
}

impl Root {
    /// Creates the root with the files that the component mounts. `program` is that of its image.
    pub(super) fn new(component: Component, program: &Path) -> Result<Self, Failure> {
        // A rollback has two of etcd.
        let name = format!("{}-{:x}", component.name, rand::random::<u32>());
        let directory = Path::new(FILES).join("roots").join(name);
        let root = Self { component, directory };
        root.prepare(program).map_err(|error| {
            let name = &root.component.name;
            Failure::new(format!("cannot create the files of {name} for the trial: {error}"))
        })?;
        Ok(root)
    }

    fn prepare(&self, program: &Path) -> io::Result<()> {
        fs::create_dir_all(self.directory.join("tmp"))?;
        for shared in SHARED.map(Path::new) {
            self.bind(shared, shared)?;
        }
        for mount in &self.component.mounts {
            self.bind(&mount.from, &mount.to)?;
        }
        self.bind(program, Path::new(&self.program()))
    }

    /// Makes a file or directory of the host visible, if it exists.
    pub(super) fn bind(&self, from: &Path, to: &Path) -> io::Result<()> {
        let Ok(metadata) = fs::metadata(from) else { return Ok(()) };
        let to = self.inside(to);
        if metadata.is_dir() {
            fs::create_dir_all(&to)?;
        } else if !to.exists() {
            if let Some(parent) = to.parent() {
                fs::create_dir_all(parent)?;
            }
            File::create(&to)?;
        }
        kup_host::system::bind_read_only(from, &to)
    }

    /// Returns the path of a file of the component as the trial sees it.
    pub(super) fn inside(&self, path: &Path) -> PathBuf {
        self.directory.join(path.strip_prefix("/").unwrap_or(path))
    }

    fn program(&self) -> String {
        format!("/{}", self.component.program)
    }

    /// Returns a command that runs the program in the trial's network.
    fn command(&self, flags: &[String]) -> Command {
        let mut command = isolation::command("chroot");
        command.arg(&self.directory).arg(self.program()).args(flags);
        command.env_clear().envs(&self.component.environment);
        command.env("PATH", "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin");
        command.stdin(Stdio::null());
        command
    }

    fn log(&self) -> PathBuf {
        Path::new(FILES).join(format!("{}.log", self.component.name))
    }

    /// Starts the program, which writes its messages to a file of the trial.
    pub(super) fn start(&self, flags: &Flags) -> Result<Running, Failure> {
        let start = || {
            let log = File::create(self.log())?;
            let mut command = self.command(&flags.0);
            command.stdout(log.try_clone()?).stderr(log).spawn()
        };
        let process = start().map_err(|error| {
            Failure::new(format!("cannot start {} for the trial: {error}", self.component.name))
        })?;
        Ok(Running { process, log: self.log() })
    }

    /// Returns the message of the program about flags that it does not accept. With `--version`, it only parses them.
    pub(super) fn parse_flags(&self) -> Result<Option<String>, Failure> {
        let flags = [self.component.flags.0.as_slice(), &["--version".to_owned()]].concat();
        let output = self.command(&flags).output().map_err(|error| {
            Failure::new(format!("cannot start {} for the trial: {error}", self.component.name))
        })?;
        let text = [output.stdout, output.stderr].concat();
        let text = String::from_utf8_lossy(&text);
        Ok((!output.status.success()).then(|| crate::exit_reason::find(&text)))
    }
}

/// A program that runs in the trial.
pub(super) struct Running {
    process: Child,
    log: PathBuf,
}

impl Running {
    /// Returns the program's messages if it has ended.
    pub(super) fn ended(&mut self) -> Option<String> {
        match self.process.try_wait() {
            Ok(None) => None,
            _ => Some(self.messages()),
        }
    }

    pub(super) fn messages(&self) -> String {
        let bytes = fs::read(&self.log).unwrap_or_default();
        String::from_utf8_lossy(&bytes).into_owned()
    }
}

/// Runs a command of the trial that has to succeed.
pub(super) fn must(output: Output, what: &str) -> Result<Output, Failure> {
    match output.success() {
        true => Ok(output),
        false => {
            let text = format!("{}\n{}", output.stdout, output.stderr);
            Err(Failure::new(format!("{what}: {}", crate::exit_reason::find(&text))))
        }
    }
}
