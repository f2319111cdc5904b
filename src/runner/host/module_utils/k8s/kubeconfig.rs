//! Reads and merges kubeconfigs.

use std::path::{Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};

use super::plugin::Plugin;
use super::{Library, Problem};
use crate::limits;

/// One or several merged kubeconfigs.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub(super) struct Kubeconfig {
    current_context: Option<String>,
    clusters: Option<Vec<Entry>>,
    contexts: Option<Vec<Entry>>,
    users: Option<Vec<Entry>>,
}

/// An element of one of the three lists.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Entry {
    name: String,
    cluster: Option<Cluster>,
    context: Option<Context>,
    user: Option<User>,
    /// Directory of the entry's file, where its relative paths start.
    #[serde(skip)]
    directory: PathBuf,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Context {
    cluster: String,
    user: Option<String>,
}

/// An API server, as a kubeconfig describes it.
#[derive(Clone, Default, PartialEq, Deserialize, Serialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct Cluster {
    pub server: String,
    #[serde(skip_serializing)]
    pub(super) certificate_authority: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub certificate_authority_data: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) insecure_skip_tls_verify: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) tls_server_name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) proxy_url: Option<String>,
}

/// An account, as a kubeconfig describes it. Paths are never serialized, because they belong to one host.
#[derive(Clone, Default, PartialEq, Deserialize, Serialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct User {
    #[serde(skip_serializing)]
    pub(super) client_certificate: Option<String>,
    #[serde(skip_serializing)]
    pub(super) client_key: Option<String>,
    #[serde(skip_serializing, rename = "tokenFile")]
    pub(super) token_file: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) client_certificate_data: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) client_key_data: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) token: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) username: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) password: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none", rename = "as")]
    pub(super) impersonate: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none", rename = "as-groups")]
    pub(super) impersonate_groups: Option<Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) exec: Option<Plugin>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) auth_provider: Option<Provider>,
}

/// The older form of a plugin, whose settings have its last token.
#[derive(Clone, Default, PartialEq, Deserialize, Serialize)]
#[serde(default)]
pub(super) struct Provider {
    name: String,
    pub(super) config: Map<String, Json>,
}

impl Kubeconfig {
    /// Merges those of the files that exist. The first entry of each name counts.
    pub(super) fn from_files(paths: &[PathBuf], library: Library) -> Result<Self, Problem> {
        let mut merged: Option<Self> = None;
        for path in paths.iter().filter(|path| path.exists()) {
            let next = Self::from_file(path)?;
            merged = Some(merged.unwrap_or_default().merge(next, library));
        }
        merged.ok_or_else(|| {
            Problem::Missing(format!(
                "cannot read the kubeconfig {}: file not found",
                joined(paths)
            ))
        })
    }

    pub(super) fn from_mapping(mapping: &Map<String, Json>) -> Result<Self, Problem> {
        // The error may quote a key.
        Self::deserialize(mapping).map_err(|_| {
            Problem::Unusable("cannot use the argument kubeconfig: invalid kubeconfig".to_owned())
        })
    }

    fn from_file(path: &Path) -> Result<Self, Problem> {
        let problem = |reason: String| {
            Problem::Unusable(format!("cannot read the kubeconfig {}: {reason}", path.display()))
        };
        let bytes = limits::read_file(path).map_err(|error| problem(error.to_string()))?;
        let (text, ..) = encoding_rs::UTF_8.decode(&bytes);
        let mut kubeconfig: Self = serde_yaml::from_str(&text).map_err(|error| {
            // The error itself may quote a key.
            let line = error.location().map(|location| format!(" in line {}", location.line()));
            problem(format!("invalid kubeconfig{}", line.unwrap_or_default()))
        })?;

        let lists = [&mut kubeconfig.clusters, &mut kubeconfig.users];
        for entry in lists.into_iter().flatten().flatten() {
            entry.directory = path.parent().unwrap_or(path).to_owned();
        }
        Ok(kubeconfig)
    }

    fn merge(self, next: Self, library: Library) -> Self {
        let both = |first: Option<Vec<Entry>>, second: Option<Vec<Entry>>| {
            Some(first.into_iter().chain(second).flatten().collect())
        };
        let first = self.current_context;
        Self {
            // Unlike kubectl and Helm, the Python client takes it from the last file.
            current_context: match library {
                Library::Python => next.current_context.or(first),
                Library::Helm => first.filter(|name| !name.is_empty()).or(next.current_context),
            },
            clusters: both(self.clusters, next.clusters),
            contexts: both(self.contexts, next.contexts),
            users: both(self.users, next.users),
        }
    }

    /// Returns the server and the account of a context, with the contents of their files.
    pub(super) fn select(&self, name: Option<&str>) -> Result<(Cluster, User), Problem> {
        let current = self.current_context.as_deref().filter(|name| !name.is_empty());
        let name = name.or(current).ok_or_else(|| self.missing_context("current context"))?;
        let context = find(self.contexts.as_deref(), name).and_then(|entry| entry.context.as_ref());
        let context = context.ok_or_else(|| self.missing_context(&format!("context '{name}'")))?;

        let entry = find(self.clusters.as_deref(), &context.cluster);
        let found = entry.and_then(|entry| Some((entry.cluster.clone()?, &entry.directory)));
        let (mut cluster, directory) =
            found.filter(|(cluster, _)| !cluster.server.is_empty()).ok_or_else(|| {
                Problem::Unusable(format!("the kubeconfig has no server for the context '{name}'"))
            })?;
        include(
            &mut cluster.certificate_authority_data,
            cluster.certificate_authority.take(),
            directory,
        )?;

        let entry = context.user.as_ref().and_then(|name| find(self.users.as_deref(), name));
        let user = entry.and_then(|entry| Some(entry.user.clone()?.with_files(&entry.directory)));
        Ok((cluster, user.transpose()?.unwrap_or_default()))
    }

    fn missing_context(&self, what: &str) -> Problem {
        let names: Vec<_> =
            self.contexts.iter().flatten().map(|entry| entry.name.as_str()).collect();
        let known = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
        Problem::Unusable(format!("the kubeconfig has no {what}; available contexts: {known}"))
    }
}

impl User {
    fn with_files(mut self, directory: &Path) -> Result<Self, Problem> {
        include(&mut self.client_certificate_data, self.client_certificate.take(), directory)?;
        include(&mut self.client_key_data, self.client_key.take(), directory)?;
        if let Some(path) = self.token_file.take().filter(|_| self.token.is_none()) {
            self.token = Some(read_token(&directory.join(path))?);
        }
        self.exec = self.exec.map(|plugin| plugin.in_directory(directory));
        Ok(self)
    }

    /// Returns the values that must not be stored.
    pub fn secrets(&self) -> impl Iterator<Item = &String> {
        [&self.client_key_data, &self.token, &self.password].into_iter().flatten()
    }

    /// Removes the programs that provide credentials. Those of a host must never run on the controller.
    pub fn without_plugins(self) -> Self {
        Self { exec: None, auth_provider: None, ..self }
    }
}

fn find<'a>(entries: Option<&'a [Entry]>, name: &str) -> Option<&'a Entry> {
    entries?.iter().find(|entry| entry.name == name)
}

/// Sets missing data to the contents of a file.
fn include(
    data: &mut Option<String>,
    path: Option<String>,
    directory: &Path,
) -> Result<(), Problem> {
    if let Some(path) = path.filter(|path| !path.is_empty() && data.is_none()) {
        *data = Some(read_data(&directory.join(path))?);
    }
    Ok(())
}

/// Reads a certificate or a key in the form that a kubeconfig has.
pub(super) fn read_data(path: &Path) -> Result<String, Problem> {
    read(path).map(|bytes| STANDARD.encode(bytes))
}

pub(super) fn read_token(path: &Path) -> Result<String, Problem> {
    read(path).map(|bytes| String::from_utf8_lossy(&bytes).trim().to_owned())
}

fn read(path: &Path) -> Result<Vec<u8>, Problem> {
    limits::read_file(path)
        .map_err(|error| Problem::Unusable(format!("cannot read {}: {error}", path.display())))
}

/// Returns paths in the form of `KUBECONFIG`.
pub(super) fn joined(paths: &[PathBuf]) -> String {
    paths.iter().map(|path| path.display().to_string()).collect::<Vec<_>>().join(":")
}
