//! Options for the sources of vault passwords.

use std::path::PathBuf;

use clap::Args;
use serde::{Deserialize, Serialize};

use super::passwords::{PASSWORDS, ask};
use crate::engine::LoadError;
use crate::settings::Config;
use crate::vault::{self, Asked, Sources, Vault};

#[derive(Clone, Debug, Default, Args, Serialize, Deserialize)]
pub(crate) struct VaultOptions {
    /// Vault password source: a file, a program or `prompt`, with its ID if it has one
    /// (ID@SOURCE); may be repeated
    #[arg(help_heading = PASSWORDS, long, value_name = "ID")]
    pub vault_id: Vec<String>,

    /// Read a vault password from this file, or from the output of this program; may be repeated
    #[arg(help_heading = PASSWORDS, long, value_name = "FILE", visible_alias = "vault-pass-file")]
    pub vault_password_file: Vec<PathBuf>,

    /// Ask for the vault password
    #[arg(help_heading = PASSWORDS, short = 'J',
        long,
        visible_alias = "ask-vault-pass",
        conflicts_with = "vault_password_file"
    )]
    pub ask_vault_password: bool,
}

impl VaultOptions {
    /// Returns the sources from the settings and the command line, in Ansible's order.
    pub(crate) fn sources(&self, config: &Config) -> Sources {
        let mut ids = config.list("DEFAULT_VAULT_IDENTITY_LIST");
        ids.extend(self.vault_id.iter().cloned());
        let mut files = self.vault_password_file.clone();
        files.extend(config.path("DEFAULT_VAULT_PASSWORD_FILE"));
        Sources {
            ids,
            files,
            ask: self.ask_vault_password || config.flag("DEFAULT_ASK_VAULT_PASS"),
            default_id: config.text("DEFAULT_VAULT_IDENTITY"),
            match_ids: config.flag("DEFAULT_VAULT_ID_MATCH"),
        }
    }

    /// Loads the passwords and installs them for this run. With `only_looks`, the run only lists or
    /// checks.
    pub(crate) fn install(&self, config: &Config, only_looks: bool) -> Result<(), LoadError> {
        let vault = load(&self.sources(config), Asked::Known).map_err(LoadError::new)?;
        vault::install(if only_looks { vault.only_looking() } else { vault });
        Ok(())
    }
}

/// Loads the passwords; prints warnings to stderr.
pub(crate) fn load(sources: &Sources, asked: Asked) -> Result<Vault, String> {
    let mut warnings = Vec::new();
    let ask = |prompt: &str| ask(prompt).map_err(|error| error.to_string());
    let vault = sources.load(asked, &ask, &mut warnings);
    for warning in warnings {
        eprintln!("[WARNING]: {warning}");
    }
    vault
}
