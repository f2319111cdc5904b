//! The program `openssl`, and the private keys that it reads.

use std::fs;
use std::path::Path;

use crate::module_utils::args::{HostPath, Text};
use crate::module_utils::certificate::KeyInfo;
use crate::module_utils::process::Output;
use crate::module_utils::{Context, Failure, commands, files};

/// Variable that holds a passphrase for openssl: arguments are visible in the list of processes.
const VARIABLE: &str = "KUP_PLAY_PASSPHRASE";
/// Value of the options of openssl that read a passphrase.
pub(super) const PASSPHRASE: &str = "env:KUP_PLAY_PASSPHRASE";

/// Runs openssl and returns its output, also if it refuses. Fails if it was killed: that says nothing about a key or a
/// certificate, which must not be replaced for it.
pub(super) fn run(
    context: &Context,
    words: &[&str],
    passphrase: Option<&str>,
    input: &str,
) -> Result<Output, Failure> {
    let process = commands::command(context, "openssl")?.args(words);
    let output = process.env(VARIABLE, passphrase.unwrap_or_default()).stdin(input).run()?;
    if matches!(output.rc, 0 | 1) { Ok(output) } else { Err(failure(&output)) }
}

fn failure(output: &Output) -> Failure {
    let (rc, reason) = (output.rc, output.stderr.trim());
    Failure::new(format!("openssl has ended with {rc}: {reason}")).with("rc", rc)
}

/// Runs openssl and returns its stdout.
pub(super) fn must(
    context: &Context,
    words: &[&str],
    passphrase: Option<&str>,
    input: &str,
) -> Result<String, Failure> {
    let output = run(context, words, passphrase, input)?;
    if output.success() { Ok(output.stdout) } else { Err(failure(&output)) }
}

/// Writes a file that is deleted with the task, and returns its path.
pub(super) fn temporary(
    context: &Context,
    name: &str,
    mut bytes: &[u8],
) -> Result<String, Failure> {
    fs::create_dir_all(&context.scratch)
        .map_err(|error| files::cannot("create", &context.scratch, &error))?;
    let path = context.scratch.join(name);
    files::write_private(&path, &mut bytes)?;
    Ok(path.display().to_string())
}

/// Returns the text of an argument that is a path or a content. `what` names the file if it is missing.
pub(super) fn text_of(
    what: &str,
    path: Option<&HostPath>,
    content: Option<&Text>,
) -> Result<Option<String>, Failure> {
    let Some(path) = path else { return Ok(content.map(|text| text.0.clone())) };
    let missing = || Failure::new(format!("The {what} file {} does not exist", path.display()));
    read(path)?.ok_or_else(missing).map(Some)
}

/// Reads a file; returns None if it does not exist. One that is not text is not valid PEM either.
pub(super) fn read(path: &Path) -> Result<Option<String>, Failure> {
    match fs::read(path) {
        Ok(bytes) => Ok(Some(String::from_utf8_lossy(&bytes).into_owned())),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(files::cannot("read", path, &error)),
    }
}

/// A private key that can be read. It reaches openssl through stdin, and no file.
pub(super) struct Key {
    pub(super) pem: String,
    pub(super) passphrase: Option<String>,
    pub(super) public: KeyInfo,
}

impl Key {
    /// Reads a key; the inner error tells why the text is not one with this passphrase.
    pub(super) fn parse(
        pem: &str,
        passphrase: Option<&Text>,
        context: &Context,
    ) -> Result<Result<Self, Failure>, Failure> {
        let passphrase = passphrase.map(|text| text.0.as_str()).filter(|text| !text.is_empty());
        let words = ["pkey", "-pubout", "-passin", PASSPHRASE];
        let output = run(context, &words, passphrase, pem)?;
        let is_encrypted = pem.contains("ENCRYPTED PRIVATE KEY") || pem.contains("4,ENCRYPTED");
        if !output.success() || is_encrypted != passphrase.is_some() {
            let wrong =
                "Wrong passphrase provided for private key, or private key cannot be parsed";
            return Ok(Err(Failure::new(match (is_encrypted, passphrase) {
                (true, Some(_)) => format!("{wrong}: Incorrect password, could not decrypt key"),
                (false, _) if !output.success() => wrong.to_owned(),
                _ => "Wrong or empty passphrase provided for private key".to_owned(),
            })));
        }
        let public = KeyInfo::from_pem(&output.stdout).map_err(Failure::new)?;
        Ok(Ok(Self { pem: pem.to_owned(), passphrase: passphrase.map(str::to_owned), public }))
    }

    /// Runs openssl with this key as its input.
    pub(super) fn openssl(&self, words: &[&str], context: &Context) -> Result<String, Failure> {
        must(context, words, self.passphrase.as_deref(), &self.pem)
    }
}
