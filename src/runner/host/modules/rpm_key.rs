//! `rpm_key`: trusted keys of rpm.

use std::fs;
use std::path::{Path, PathBuf};

use schemars::JsonSchema;
use serde::Deserialize;

use crate::module_utils::args::{Flag, Text, TextList};
use crate::module_utils::http::{self, Request};
use crate::module_utils::process::Process;
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat, commands,
};

/// Adds a GPG key to the rpm database, or removes it. Reads keys with the host's gpg.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct RpmKey {
    /// Path of a key file on the managed host, URL of a key, or, to remove a key, its ID.
    key: Text,
    /// Desired state: `present` adds the key, `absent` removes it. Default: `present`.
    #[serde(default)]
    state: State,
    /// Expected fingerprint of the key.
    fingerprint: Option<TextList>,
    /// Verify TLS certificates when downloading the key. Default: `true`.
    #[serde(default = "Flag::yes")]
    validate_certs: Flag,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    #[default]
    Present,
    Absent,
}

impl Module for RpmKey {
    const DECLARATION: Declaration =
        Declaration::new("rpm_key", Repeat::Converges, Locking::None, ClusterEffect::None);

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        commands::program(context, "rpm")?;
        commands::program(context, "gpg")?;
        let given = self.key.0.as_str();
        let (file, id) = if given.contains("://") {
            let file = self.download(context)?;
            let id = key_id(&file, context)?;
            (Some(file), id)
        } else if is_id(given) {
            (None, given.to_owned())
        } else if Path::new(given).is_file() {
            let file = PathBuf::from(given);
            let id = key_id(&file, context)?;
            (Some(file), id)
        } else {
            return Err(Failure::new(format!("Not a valid key {given}")));
        };
        let id = normalize(&id);
        let there = is_imported(&id, context)?;
        if there == (self.state == State::Present) {
            return Ok(Outcome::default());
        }
        match (self.state, file) {
            (State::Present, None) => {
                let msg = "When importing a key, a valid file must be given";
                return Err(Failure::new(msg));
            }
            (State::Present, Some(file)) => {
                self.check_fingerprint(&file, context)?;
                if !context.check {
                    must(&commands::command(context, "rpm")?.arg("--import").arg(file))?;
                }
            }
            (State::Absent, _) if !context.check => remove_key(&id, context)?,
            (State::Absent, _) => {}
        }
        Ok(Outcome::changed(true))
    }
}

impl RpmKey {
    fn download(&self, context: &Context) -> Result<PathBuf, Failure> {
        let url = &self.key.0;
        let request = Request { validate_certs: self.validate_certs.0, ..Request::get(url) };
        let mut answer = http::fetch(&request, context);
        if answer.status != Some(200) {
            let msg = format!("failed to fetch key at {url} , error was: {}", answer.msg);
            return Err(Failure::new(msg));
        }
        let key = answer.read().map_err(|error| Failure::new(error.to_string()))?;
        let text = String::from_utf8_lossy(&key);
        let (begin, end) =
            ("-----BEGIN PGP PUBLIC KEY BLOCK-----", "-----END PGP PUBLIC KEY BLOCK-----");
        if !text.contains(begin) || !text.contains(end) {
            return Err(Failure::new(format!("Not a public key: {url}")));
        }
        let path = context.scratch.join("key");
        fs::write(&path, key)
            .map_err(|error| crate::module_utils::files::cannot("write", &path, &error))?;
        Ok(path)
    }

    /// Fails unless the file contains a key with the expected fingerprint.
    fn check_fingerprint(&self, file: &Path, context: &Context) -> Result<(), Failure> {
        let Some(wanted) = &self.fingerprint else { return Ok(()) };
        let wanted: Vec<_> =
            wanted.0.iter().map(|text| text.replace(' ', "").to_uppercase()).collect();
        let found = fields(file, "fpr:", 9, context)?;
        if found.is_empty() {
            return Err(Failure::new("Failed to get fingerprint"));
        }
        if wanted.iter().all(|print| found.contains(print)) {
            return Ok(());
        }
        Err(Failure::new(format!(
            "The specified fingerprint, '{}', does not match any key fingerprints in '{}'",
            wanted.join(", "),
            found.join(", ")
        )))
    }
}

fn is_id(text: &str) -> bool {
    let text = text.replace(' ', "");
    let text = text.strip_prefix("0x").or_else(|| text.strip_prefix("0X")).unwrap_or(&text);
    text.len() >= 8 && text.chars().take(8).all(|c| c.is_ascii_hexdigit())
}

fn normalize(id: &str) -> String {
    let id = id.trim().to_uppercase();
    id.strip_prefix("0X").unwrap_or(&id).to_owned()
}

/// Returns a field of the lines with the given prefix in gpg's listing of a key file.
fn fields(file: &Path, start: &str, at: usize, context: &Context) -> Result<Vec<String>, Failure> {
    let output = commands::command(context, "gpg")?
        .args(["--no-tty", "--batch", "--with-colons", "--fixed-list-mode", "--show-keys"])
        .arg(file)
        .run()?;
    if !output.success() {
        return Err(Failure::new(output.stderr));
    }
    Ok(columns(&output.stdout, start, at))
}

fn columns(text: &str, start: &str, at: usize) -> Vec<String> {
    let lines = text.lines().filter(|line| line.starts_with(start));
    lines.filter_map(|line| line.split(':').nth(at)).map(str::to_owned).collect()
}

fn key_id(file: &Path, context: &Context) -> Result<String, Failure> {
    let found = fields(file, "pub:", 4, context)?.into_iter().next();
    found.ok_or_else(|| Failure::new("Failed to get keyid"))
}

/// Returns whether a key is imported. rpm stores keys as packages, with the key in their
/// description.
fn is_imported(id: &str, context: &Context) -> Result<bool, Failure> {
    if !commands::command(context, "rpm")?.args(["-q", "gpg-pubkey"]).run()?.success() {
        return Ok(false);
    }
    let query = ["-q", "gpg-pubkey", "--qf", "%{description}"];
    let keys = must(&commands::command(context, "rpm")?.args(query))?;
    let output = commands::command(context, "gpg")?
        .args(["--no-tty", "--batch", "--with-colons", "--fixed-list-mode", "--show-keys", "-"])
        .stdin(keys.into_bytes())
        .run()?;
    let ids = columns(&output.stdout, "pub:", 4).into_iter();
    let mut ids = ids.chain(columns(&output.stdout, "sub:", 4));
    let prints = columns(&output.stdout, "fpr:", 9);
    Ok(ids.any(|own| own.ends_with(id)) || prints.iter().any(|print| print == id))
}

fn remove_key(id: &str, context: &Context) -> Result<(), Failure> {
    let short = id.get(id.len().saturating_sub(8)..).unwrap_or(id).to_lowercase();
    let package = format!("gpg-pubkey-{short}");
    let command = commands::command(context, "rpm")?;
    must(&command.args(["--erase", "--allmatches", &package])).map(drop)
}

fn must(command: &Process) -> Result<String, Failure> {
    let output = command.run()?;
    if output.success() { Ok(output.stdout) } else { Err(Failure::new(output.stderr)) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_ids_are_normalized() {
        assert!(is_id("0xDEADB33F") && is_id("DEAD B33F 0000 0001") && !is_id("/etc/key"));
        assert_eq!(normalize(" 0xdeadb33f "), "DEADB33F");
        let text = "pub:-:4096:1:D8576A8BA88D21E9:1::\nfpr:::::::::36A1:\n";
        assert_eq!(columns(text, "pub:", 4), ["D8576A8BA88D21E9"]);
        assert_eq!(columns(text, "fpr:", 9), ["36A1"]);
    }
}
