//! Sources of vault passwords: files, programs and prompts.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use super::{DEFAULT_ID, Vault, is_vault};
use crate::encoding;
use crate::secret::Secret;

/// Purpose of a password prompt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Asked {
    /// Decrypting existing content.
    Known,
    /// Encrypting new content. Asks for the password twice.
    New,
}

/// Password sources named on the command line and in the settings, in order.
#[derive(Clone, Debug, Default)]
pub struct Sources {
    /// `[ID@]SOURCE`, where the source is a file, a program or `prompt`.
    pub ids: Vec<String>,
    pub files: Vec<PathBuf>,
    /// Set by `--ask-vault-password`.
    pub ask: bool,
    /// Vault ID of passwords that are given without one (DEFAULT_VAULT_IDENTITY).
    pub default_id: Option<String>,
    /// Decrypts content only with passwords of its own vault ID (DEFAULT_VAULT_ID_MATCH).
    pub match_ids: bool,
}

impl Sources {
    pub fn is_empty(&self) -> bool {
        self.ids.is_empty() && self.files.is_empty() && !self.ask
    }

    /// Reads all passwords. A source that fails causes a warning, and an error only if no other
    /// source provides a password.
    pub fn load(
        &self,
        asked: Asked,
        ask: &dyn Fn(&str) -> Result<Secret, String>,
        warnings: &mut Vec<String>,
    ) -> Result<Vault, String> {
        let mut found: Vec<(String, Secret)> = Vec::new();
        let mut failed = None;
        for (id, source) in self.all() {
            let name = id.clone().unwrap_or_else(|| self.default_id().to_owned());
            if source == "prompt" || source == "prompt_ask_vault_pass" {
                let password = prompt(&name, source == "prompt", asked, ask)?;
                found.push((name, password));
                continue;
            }
            let path = expanded(&source);
            let passwords = is_executable(&path)
                .map_err(|reason| ("Error getting vault password file", reason))
                .and_then(|program| {
                    match program {
                        true => from_program(&path, &name).map(|password| vec![password]),
                        false => from_file(&path, &found, asked),
                    }
                    .map_err(|reason| ("Error in vault password file loading", reason))
                });
            match passwords {
                Ok(passwords) => found.extend(passwords.into_iter().map(|it| (name.clone(), it))),
                Err((what, reason)) => {
                    let id = id.as_deref().unwrap_or("None");
                    warnings.push(format!("{what} ({id}): {reason}"));
                    failed = Some(reason);
                }
            }
        }
        match failed {
            Some(reason) if found.is_empty() => Err(reason),
            _ if self.match_ids => Ok(Vault::new(found).matching(self.default_id())),
            _ => Ok(Vault::new(found)),
        }
    }

    fn default_id(&self) -> &str {
        self.default_id.as_deref().unwrap_or(DEFAULT_ID)
    }

    /// Returns every source with the vault ID that was given for it.
    fn all(&self) -> Vec<(Option<String>, String)> {
        let split = |text: &String| match text.split_once('@') {
            Some((id, source)) => (Some(id.to_owned()), source.to_owned()),
            None => (None, text.clone()),
        };
        let file =
            |path: &PathBuf| (Some(self.default_id().to_owned()), path.display().to_string());
        let asked = self
            .ask
            .then(|| (Some(self.default_id().to_owned()), "prompt_ask_vault_pass".to_owned()));
        self.ids.iter().map(split).chain(self.files.iter().map(file)).chain(asked).collect()
    }
}

fn prompt(
    id: &str,
    with_id: bool,
    asked: Asked,
    ask: &dyn Fn(&str) -> Result<Secret, String>,
) -> Result<Secret, String> {
    let texts = match (asked, with_id) {
        (Asked::Known, true) => vec![format!("Vault password ({id}): ")],
        (Asked::Known, false) => vec!["Vault password: ".to_owned()],
        (Asked::New, true) => vec![
            format!("New vault password ({id}): "),
            format!("Confirm new vault password ({id}): "),
        ],
        (Asked::New, false) => {
            vec!["New Vault password: ".to_owned(), "Confirm New Vault password: ".to_owned()]
        }
    };
    let mut answers = texts.iter().map(|text| ask(text)).collect::<Result<Vec<_>, _>>()?;
    let first = answers.swap_remove(0);
    if answers.iter().any(|answer| *answer != first) {
        return Err("Passwords do not match".to_owned());
    }
    non_empty(first.expose(), "Invalid vault password was provided".to_owned())
}

fn is_executable(path: &Path) -> Result<bool, String> {
    let shown = path.display();
    let Ok(metadata) = path.metadata() else {
        return Err(format!("The vault password file {shown} was not found"));
    };
    if metadata.is_dir() {
        return Err(format!("The vault password file provided '{shown}' can not be a directory"));
    }
    Ok(metadata.permissions().mode() & 0o111 != 0)
}

/// Reads the password from a file. If the file starts with a byte-order mark, also returns the
/// password with that mark: ansible-vault treats it as part of the password, and content encrypted
/// that way must stay readable.
fn from_file(path: &Path, found: &[(String, Secret)], asked: Asked) -> Result<Vec<Secret>, String> {
    let shown = path.display();
    let unreadable =
        |reason: String| format!("Could not read vault password file {shown}: {reason}");
    let mut bytes =
        kup_host::limits::read_file(path).map_err(|error| unreadable(error.to_string()))?;
    if is_vault(&bytes) {
        // A password file can be encrypted with a password that was read before it.
        let text =
            encoding::decode(bytes).map_err(|_| unreadable("it is not valid UTF-8".to_owned()))?;
        let vault = Vault::new(found.to_vec());
        bytes = vault.decrypt(&text).map_err(|error| error.with_path(path))?;
    }
    // The decoding error would reveal a character of the password.
    let marked = asked == Asked::Known && bytes.starts_with("\u{feff}".as_bytes());
    let text =
        encoding::decode(bytes).map_err(|_| unreadable("it is not valid UTF-8".to_owned()))?;
    let text = text.trim();
    let password =
        non_empty(text, format!("Invalid vault password was provided from file ({shown})"))?;
    let with_mark = marked.then(|| Secret::new(format!("\u{feff}{text}")));
    Ok(std::iter::once(password).chain(with_mark).collect())
}

/// Runs a program that prints the password. If its name ends with `-client`, it gets the vault ID
/// as an argument.
fn from_program(path: &Path, id: &str) -> Result<Secret, String> {
    let shown = path.display();
    let stem = path.file_stem().unwrap_or_default().to_string_lossy();
    let client = stem.ends_with("-client");
    let mut command = Command::new(std::path::absolute(path).unwrap_or_else(|_| path.to_owned()));
    if client {
        command.args(["--vault-id", id]);
    }
    // The program can prompt on the terminal.
    let output = kup_host::limits::output(command.stderr(Stdio::piped()).stdin(Stdio::inherit()))
        .map_err(|error| {
        format!(
            "Problem running vault password script {shown} ({error}). If this is not a script, \
             remove the executable bit from the file."
        )
    })?;
    let errors = String::from_utf8_lossy(&output.stderr).trim_end().to_owned();
    match output.status.code() {
        Some(0) => {}
        Some(2) if client => {
            return Err(format!(
                "Vault password client script {shown} did not find a secret for vault-id={id}: {errors}"
            ));
        }
        code => {
            let kind = if client { "client script" } else { "script" };
            let code = code.map_or_else(|| "a signal".to_owned(), |code| code.to_string());
            return Err(format!(
                "Vault password {kind} {shown} returned non-zero ({code}): {errors}"
            ));
        }
    }
    let text = String::from_utf8(output.stdout)
        .map_err(|_| format!("Vault password script {shown} did not print valid UTF-8"))?;
    let text = text.trim_matches(['\r', '\n']);
    non_empty(text, format!("Invalid vault password was provided from script ({shown})"))
}

fn non_empty(text: &str, otherwise: String) -> Result<Secret, String> {
    if text.is_empty() { Err(otherwise) } else { Ok(Secret::new(text)) }
}

fn expanded(path: &str) -> PathBuf {
    kup_host::paths::expand_home(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn no_answer(_: &str) -> Result<Secret, String> {
        Err("nobody answers".to_owned())
    }

    fn program(directory: &Path, name: &str, text: &str) -> String {
        let path = directory.join(name);
        std::fs::write(&path, text).unwrap();
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o700)).unwrap();
        path.display().to_string()
    }

    #[test]
    fn only_client_programs_receive_the_vault_id() {
        let directory = tempfile::tempdir().unwrap();
        let client = program(directory.path(), "keys-client.sh", "#!/bin/sh\necho \"$2\"\n");
        let plain = program(directory.path(), "keys", "#!/bin/sh\necho \"none$#\"\n");
        let ids = vec![format!("prod@{client}"), format!("dev@{plain}")];
        let sources = Sources { ids, ..Sources::default() };
        let vault = sources.load(Asked::Known, &no_answer, &mut Vec::new()).unwrap();
        let password = |id| vault.password(Some(id)).map(|(_, secret)| secret.expose());
        assert_eq!(password("prod"), Some("prod"));
        assert_eq!(password("dev"), Some("none0"));
    }

    #[test]
    fn password_file_is_read_in_any_text_encoding() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("password");
        let utf16 = "\u{feff}fish\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
        let forms: [Vec<u8>; 5] = [
            b"fish".to_vec(),
            b"fish \r\n".to_vec(),
            b"fish\r".to_vec(),
            b"\xef\xbb\xbffish\n".to_vec(),
            utf16,
        ];
        for form in forms {
            std::fs::write(&file, &form).unwrap();
            let sources = Sources { files: vec![file.clone()], ..Sources::default() };
            let vault = sources.load(Asked::Known, &no_answer, &mut Vec::new()).unwrap();
            assert_eq!(
                vault.password(None).map(|found| found.1.expose()),
                Some("fish"),
                "{form:?}"
            );
        }
    }

    #[test]
    fn content_encrypted_with_a_byte_order_mark_in_the_password_is_decrypted() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("password");
        std::fs::write(&file, "\u{feff}fish\n").unwrap();
        let sources = Sources { files: vec![file], ..Sources::default() };
        let vault = sources.load(Asked::Known, &no_answer, &mut Vec::new()).unwrap();
        let sealed = crate::vault::Envelope::seal(b"x", &Secret::new("\u{feff}fish"), None, None);
        assert_eq!(vault.decrypt(&sealed.to_string()), Ok(b"x".to_vec()));
    }

    #[test]
    fn missing_password_file_is_an_error_only_without_another_password() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("password");
        std::fs::write(&file, "fish\n").unwrap();
        let missing = directory.path().join("missing");
        let mut warnings = Vec::new();
        let mut sources = Sources { files: vec![missing.clone(), file], ..Sources::default() };
        assert!(sources.load(Asked::Known, &no_answer, &mut warnings).is_ok());
        assert_eq!(warnings.len(), 1);
        sources.files.truncate(1);
        let error = sources.load(Asked::Known, &no_answer, &mut warnings).err();
        let expected = format!("The vault password file {} was not found", missing.display());
        assert_eq!(error, Some(expected));
    }
}
