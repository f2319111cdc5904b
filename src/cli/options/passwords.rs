//! Passwords for login and privilege escalation, from a prompt, a file or a program.

use std::fs::File;
use std::io::{self, BufRead, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use clap::Args;
use serde::{Deserialize, Serialize};

use crate::encoding;
use crate::engine::LoadError;
use crate::secret::Secret;
use crate::settings::Config;

/// Heading of the help. Each option has it, because clap would extend that of a struct to all later options.
pub(super) const PASSWORDS: &str = "Passwords";

#[derive(Clone, Debug, Default, Args, Serialize, Deserialize)]
pub(crate) struct PasswordOptions {
    /// Ask for the connection password
    #[arg(help_heading = PASSWORDS, short = 'k', long, conflicts_with = "connection_password_file")]
    pub ask_pass: bool,

    /// File with the connection password, or a program that prints it ('-' reads stdin)
    #[arg(help_heading = PASSWORDS, long, value_name = "FILE", visible_alias = "conn-pass-file")]
    pub connection_password_file: Option<PathBuf>,

    /// Ask for the privilege escalation password
    #[arg(help_heading = PASSWORDS, short = 'K', long, conflicts_with = "become_password_file")]
    pub ask_become_pass: bool,

    /// File with the privilege escalation password, or a program that prints it ('-' reads stdin)
    #[arg(help_heading = PASSWORDS, long, value_name = "FILE", visible_alias = "become-pass-file")]
    pub become_password_file: Option<PathBuf>,
}

/// Passwords for hosts that do not define their own.
#[derive(Clone, Debug, Default)]
pub(crate) struct Passwords {
    pub connection: Option<Secret>,
    pub become_: Option<Secret>,
}

impl PasswordOptions {
    /// Prompts for the passwords or reads them from files. The prompt names `become_method` if the
    /// settings ask for that.
    pub(crate) fn load(
        &self,
        config: &Config,
        become_method: &str,
    ) -> Result<Passwords, LoadError> {
        let asked = self.ask_pass || config.flag("DEFAULT_ASK_PASS");
        let file = |typed: &Option<PathBuf>, name: &str| match typed {
            Some(path) => Some(path.clone()),
            None => config.path(name),
        };
        let connection = if asked {
            match prompt_for("SSH password: ")? {
                Some(password) => Some(password),
                // The input has ended: Ansible does not ask for the second password either.
                None => return Ok(Passwords::default()),
            }
        } else {
            let path = file(&self.connection_password_file, "CONNECTION_PASSWORD_FILE");
            path.map(|path| from_file(&path)).transpose()?
        };
        let become_ = if self.ask_become_pass || config.flag("DEFAULT_BECOME_ASK_PASS") {
            let method = match config.flag("AGNOSTIC_BECOME_PROMPT") {
                true => "BECOME".to_owned(),
                false => become_method.to_uppercase(),
            };
            let default = if asked { "[defaults to SSH password]" } else { "" };
            match prompt_for(&format!("{method} password{default}: "))? {
                Some(empty) if asked && empty.expose().is_empty() => connection.clone(),
                answer => answer,
            }
        } else {
            let path = file(&self.become_password_file, "BECOME_PASSWORD_FILE");
            path.map(|path| from_file(&path)).transpose()?
        };
        let given = |password: Option<Secret>| password.filter(|p| !p.expose().is_empty());
        Ok(Passwords { connection: given(connection), become_: given(become_) })
    }
}

/// Prompts for a line on the terminal without echo, or reads it from stdin if there is no terminal.
pub(crate) fn ask(prompt: &str) -> Result<Secret, LoadError> {
    let ended = || LoadError::new("cannot read the password: the input has ended");
    prompt_for(prompt)?.ok_or_else(ended)
}

/// Prompts like [`ask`]; returns None if the input has ended.
fn prompt_for(prompt: &str) -> Result<Option<Secret>, LoadError> {
    let typed = match terminal() {
        Ok(terminal) => crate::terminal::read_hidden(&terminal, &terminal, prompt).map(Some),
        Err(_) => line(prompt),
    };
    let failed = |error| LoadError::new(format!("cannot read the password: {error}"));
    Ok(typed.map_err(failed)?.map(Secret::new))
}

/// Opens the terminal itself, even if the standard streams are redirected.
fn terminal() -> io::Result<File> {
    File::options().read(true).write(true).open("/dev/tty")
}

fn line(prompt: &str) -> io::Result<Option<String>> {
    let mut stderr = io::stderr().lock();
    write!(stderr, "Warning: Password input may be echoed.\n{prompt}")?;
    stderr.flush()?;
    let mut line = String::new();
    let read = io::stdin().lock().read_line(&mut line)?;
    Ok((read > 0).then(|| line.trim_end_matches(['\r', '\n']).to_owned()))
}

fn from_file(path: &Path) -> Result<Secret, LoadError> {
    let shown = path.display();
    let unreadable =
        |error: io::Error| LoadError::new(format!("Could not read password file {shown}: {error}"));
    let bytes = if path == Path::new("-") {
        kup_host::limits::read(io::stdin().lock()).map_err(unreadable)?
    } else {
        let Ok(metadata) = path.metadata() else {
            return Err(LoadError::new(format!("The password file {shown} was not found")));
        };
        match metadata.is_file() && metadata.permissions().mode() & 0o111 != 0 {
            true => from_program(path)?,
            false => kup_host::limits::read_file(path).map_err(unreadable)?,
        }
    };
    let text = encoding::decode(bytes)
        .map_err(|_| LoadError::new(format!("The password from {shown} is not UTF-8 text")))?;
    let password = text.trim_matches(['\r', '\n']);
    if password.is_empty() {
        let message = format!("Empty password was provided from file ({shown})");
        return Err(LoadError::new(message));
    }
    Ok(Secret::new(password))
}

fn from_program(path: &Path) -> Result<Vec<u8>, LoadError> {
    let shown = path.display();
    let mut command = Command::new(std::path::absolute(path).unwrap_or_else(|_| path.to_owned()));
    let output = kup_host::limits::output(command.stdin(Stdio::inherit()).stderr(Stdio::piped()))
        .map_err(|error| {
        LoadError::new(format!(
            "Problem occurred when trying to run the password script {shown} ({error}). If \
                 this is not a script, remove the executable bit from the file."
        ))
    })?;
    if output.status.success() {
        return Ok(output.stdout);
    }
    let code = output.status.code().map_or_else(|| "a signal".to_owned(), |code| code.to_string());
    let words = String::from_utf8_lossy(&output.stderr);
    Err(LoadError::new(format!(
        "The password script {shown} had an error (rc={code}): {}",
        words.trim_end()
    )))
}
