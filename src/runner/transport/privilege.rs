//! Privilege escalation: the command line, and the password dialogue.

use std::io;
use std::time::Duration;

use rand::distr::{Alphanumeric, SampleString};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};

use super::channel::{Channel, Link, Output, Stderr};
use super::{Become, ConnectionError};

/// Time limit of the dialogue, which allows for slow PAM modules (sudo itself waits two seconds
/// after a wrong password).
const TIMEOUT: Duration = Duration::from_secs(90);
/// Time for a failed command to exit.
const GRACE: Duration = Duration::from_secs(2);
/// Maximum amount of output from a login shell before the command starts, in bytes.
const MAX_GREETING: usize = 256 * 1024;

/// Parts of the messages about a missing or incorrect password, of sudo, su and sudo-rs.
const PASSWORD_ERRORS: [&str; 7] = [
    "a password is required",
    "terminal is required",
    "incorrect password",
    "Authentication failure",
    "no password was",
    "authentication is required",
    "incorrect authentication attempt",
];

/// Part of the message of a sudo with the option `requiretty`.
const NEEDS_TERMINAL: &str = "must have a tty";

/// A command line that runs a script in `/bin/sh` as another user, and the markers in its output.
pub(super) struct PrivilegedCommand {
    pub command: String,
    /// Printed on a separate line once the script runs as the other user.
    ready: String,
    /// Password prompt of sudo; the prompt of su cannot be changed.
    prompt: String,
}

/// Returns the program that changes the user, with its flags.
pub(super) fn program(target: &Become) -> String {
    let flags = match target.method.as_str() {
        "sudo" => sudo_flags(target),
        _ => target.flags.clone().unwrap_or_default(),
    };
    format!("{} {flags}", target.exe.as_deref().unwrap_or(&target.method))
}

/// Reads the rest of a line. Without a newline, it stops at the maximum length.
async fn next_line(stdout: &mut BufReader<Output>, line: &mut Vec<u8>) -> io::Result<usize> {
    stdout.take(MAX_GREETING as u64).read_until(b'\n', line).await
}

impl PrivilegedCommand {
    pub(super) fn new(target: &Become, script: &str) -> Result<Self, ConnectionError> {
        let key = Alphanumeric.sample_string(&mut rand::rng(), 24);
        let ready = format!("BECOME-SUCCESS-{key}");
        let prompt = format!("[{} via kup-play, key={key}] password:", target.method);
        let script = quote(&format!("echo {ready}; {script}"))?;
        let exe = quote(target.exe.as_deref().unwrap_or(&target.method))?;
        let user = quote(&target.user)?;
        let command = match target.method.as_str() {
            "sudo" => {
                let flags = sudo_flags(target);
                format!("{exe} {flags} -p {} -u {user} /bin/sh -c {script}", quote(&prompt)?)
            }
            "su" => {
                let flags = target.flags.as_deref().unwrap_or("");
                let inner = quote(&format!("/bin/sh -c {script}"))?;
                format!("{exe} {flags} {user} -c {inner}")
            }
            other => {
                return Err(ConnectionError::Become(format!(
                    "become method '{other}' is not supported: use sudo or su"
                )));
            }
        };
        Ok(Self { command, ready, prompt })
    }

    /// Starts the command and provides the password if it is requested; returns when the script
    /// runs.
    pub(super) async fn start(
        &self,
        link: &Link,
        target: &Become,
    ) -> Result<(Channel, Stderr), ConnectionError> {
        let mut channel = link.shell(&self.command).await?;
        let mut stderr = Stderr::new(&mut channel);
        let talk = self.authenticate(&mut channel, &mut stderr, target);
        match tokio::time::timeout(TIMEOUT, talk).await {
            Ok(Ok(true)) => Ok((channel, stderr)),
            Ok(Ok(false)) => {
                let lost = link.loss_reason().await;
                if let Some(words) = lost {
                    return Err(ConnectionError::lost(words));
                }
                // The process may continue to run; then the error contains its output so far.
                let ended = tokio::time::timeout(GRACE, channel.process.wait()).await;
                let code = ended.ok().flatten();
                let _ = tokio::time::timeout(GRACE, stderr.ended()).await;
                if stderr.text().contains(NEEDS_TERMINAL) {
                    return Err(needs_terminal(link).await);
                }
                Err(self.refused(target, code, &stderr.text()))
            }
            Ok(Err(error)) => Err(error),
            Err(_) => Err(ConnectionError::Become(format!(
                "timed out waiting for {} to become {}: {}",
                target.method,
                target.user,
                self.without_prompt(&stderr.text()).trim()
            ))),
        }
    }

    /// Waits for the marker of the other user's shell; returns false if the command ends before
    /// that.
    async fn authenticate(
        &self,
        channel: &mut Channel,
        stderr: &mut Stderr,
        target: &Become,
    ) -> Result<bool, ConnectionError> {
        let mut line = Vec::new();
        let mut greeting = 0;
        let mut is_sent = false;
        loop {
            tokio::select! {
                read = next_line(&mut channel.stdout, &mut line) => {
                    if !matches!(read, Ok(1..)) || greeting > MAX_GREETING {
                        return Ok(false);
                    }
                    if line.trim_ascii_end() == self.ready.as_bytes() {
                        return Ok(true);
                    }
                    greeting += line.len();
                    line.clear();
                }
                () = stderr.changed() => {
                    match (self.count_prompts(target, &stderr.text()), &target.password) {
                        (0, _) => {}
                        (_, None) => return Err(missing_password(target)),
                        (1, Some(_)) if is_sent => {}
                        (1, Some(password)) => {
                            is_sent = true;
                            let mut answer = password.expose().as_bytes().to_vec();
                            answer.push(b'\n');
                            // If the command has already ended, its stdout ends too.
                            let _ = channel.stdin.write_all(&answer).await;
                            let _ = channel.stdin.flush().await;
                        }
                        (_, Some(_)) => return Err(incorrect_password(target)),
                    }
                }
            }
        }
    }

    fn count_prompts(&self, target: &Become, text: &str) -> usize {
        if target.method == "su" {
            // The prompt of su is translated, but ends with a colon in every language.
            usize::from(text.trim_end().ends_with([':', '：']))
        } else {
            text.matches(&self.prompt).count()
        }
    }

    /// Returns the error for a command that ended before the script was started.
    fn refused(&self, target: &Become, code: Option<i32>, stderr: &str) -> ConnectionError {
        let words = self.without_prompt(stderr);
        let words = words.trim();
        let contains = |part: &str| words.contains(part);
        if PASSWORD_ERRORS.into_iter().any(contains) {
            return match target.password {
                Some(_) => incorrect_password(target),
                None => missing_password(target),
            };
        }
        let (method, user) = (&target.method, &target.user);
        let exe = target.exe.as_deref().unwrap_or(method);
        if code == Some(127) || contains("not found") && !contains("sudoers") {
            return ConnectionError::Become(format!(
                "{exe} not found on the host: {words}\nInstall it, or log in as {user}."
            ));
        }
        ConnectionError::Become(format!(
            "{method} does not allow this login to become {user}: {words}\nCheck the sudoers file of \
             the host, become_user and become_method."
        ))
    }

    /// Removes the password prompt from the output on stderr.
    pub(super) fn without_prompt(&self, text: &str) -> String {
        let of_sudo_rs = format!("[sudo: {}] Password:", self.prompt);
        text.replace(&format!("{of_sudo_rs} "), "")
            .replace(&of_sudo_rs, "")
            .replace(&self.prompt, "")
    }
}

/// Returns the flags for sudo. Ansible's defaults are `-H -S -n`, but `-n` is incompatible with a
/// password.
fn sudo_flags(target: &Become) -> String {
    let given = target.flags.as_deref().unwrap_or("-H -S -n");
    if target.password.is_none() {
        return given.to_owned();
    }
    let mut flags: Vec<&str> = given.split_whitespace().filter(|flag| *flag != "-n").collect();
    if !flags.iter().any(|flag| matches!(*flag, "-S" | "--stdin")) {
        flags.push("-S");
    }
    flags.join(" ")
}

/// Returns the error for `requiretty`. The host is asked for the login, which ssh's configuration can choose.
async fn needs_terminal(link: &Link) -> ConnectionError {
    let asked = Box::pin(super::raw::run(link, None, "id -un", &[])).await;
    let login = asked.as_ref().ok().and_then(|output| output.stdout.lines().last());
    ConnectionError::Become(format!(
        "cannot use sudo: its option requiretty demands a terminal\n\
         hint: add this line to the end of the sudoers file of each host: Defaults:{} !requiretty",
        login.unwrap_or("LOGIN")
    ))
}

fn missing_password(target: &Become) -> ConnectionError {
    let method = &target.method;
    ConnectionError::Become(format!(
        "Missing {method} password\nhint: add -K, which asks for it, or --become-password-file FILE"
    ))
}

fn incorrect_password(target: &Become) -> ConnectionError {
    ConnectionError::Become(format!("Incorrect {} password", target.method))
}

/// Quotes text as a single shell word.
pub(super) fn quote(text: &str) -> Result<String, ConnectionError> {
    match shlex::try_quote(text) {
        Ok(quoted) => Ok(quoted.into_owned()),
        Err(_) => {
            Err(ConnectionError::Agent("a command cannot contain a NUL character".to_owned()))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::secret::Secret;

    fn target(password: Option<&str>, flags: Option<&str>) -> Become {
        Become {
            method: "sudo".to_owned(),
            user: "root".to_owned(),
            password: password.map(Secret::new),
            flags: flags.map(str::to_owned),
            exe: None,
        }
    }

    #[test]
    fn password_is_not_in_command_line() {
        let wrapped = PrivilegedCommand::new(&target(Some("s3cret"), None), "id").unwrap();
        assert!(!wrapped.command.contains("s3cret"));
        assert!(wrapped.command.starts_with("sudo -H -S -p "), "{}", wrapped.command);
    }

    #[test]
    fn custom_sudo_flags_keep_stdin_for_password() {
        assert_eq!(sudo_flags(&target(None, None)), "-H -S -n");
        assert_eq!(sudo_flags(&target(Some("x"), Some("-n -E"))), "-E -S");
    }

    #[test]
    fn password_errors_of_sudo_rs_are_known() {
        let refused = |password, words| {
            let target = target(password, None);
            let command = PrivilegedCommand::new(&target, "id").unwrap();
            command.refused(&target, Some(1), words).to_string()
        };
        let required = "sudo: interactive authentication is required";
        assert!(refused(None, required).contains("Missing sudo password"));
        let wrong = "sudo: maximum 3 incorrect authentication attempts";
        assert!(refused(Some("x"), wrong).contains("Incorrect sudo password"));
    }

    #[test]
    fn unknown_become_method_is_an_error() {
        let unknown = Become { method: "runas".to_owned(), ..target(None, None) };
        let error = PrivilegedCommand::new(&unknown, "id").err().unwrap();
        assert!(error.to_string().contains("runas"));
    }
}
