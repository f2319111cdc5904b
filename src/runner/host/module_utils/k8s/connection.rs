//! The arguments with which a task of kubernetes.core connects to a cluster.

use std::fmt;

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Map, Value as Json};

use super::Variables;
use crate::module_utils::args::{Flag, Text, TextList};

/// The software with which a module of kubernetes.core connects. Each has its own arguments and rules.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub enum Library {
    /// The Python client of Kubernetes.
    Python,
    Helm,
}

impl Library {
    /// Returns the names of the connection arguments, with their aliases.
    pub const fn arguments(self) -> &'static [&'static str] {
        match self {
            Self::Python => &[
                "kubeconfig",
                "context",
                "host",
                "api_key",
                "username",
                "password",
                "validate_certs",
                "verify_ssl",
                "ca_cert",
                "ssl_ca_cert",
                "client_cert",
                "cert_file",
                "client_key",
                "key_file",
                "proxy",
                "no_proxy",
                "proxy_headers",
                "persist_config",
                "impersonate_user",
                "impersonate_groups",
            ],
            Self::Helm => &[
                "kubeconfig",
                "kubeconfig_path",
                "context",
                "kube_context",
                "host",
                "api_key",
                "validate_certs",
                "verify_ssl",
                "ca_cert",
                "ssl_ca_cert",
            ],
        }
    }
}

/// Value of the argument `kubeconfig`.
#[derive(Clone, PartialEq, Serialize)]
#[serde(untagged)]
pub enum KubeconfigArgument {
    /// Paths, separated by colons.
    Paths(String),
    Contents(Map<String, Json>),
}

impl<'de> Deserialize<'de> for KubeconfigArgument {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        match Json::deserialize(deserializer)? {
            Json::String(paths) => Ok(Self::Paths(paths)),
            Json::Object(contents) => Ok(Self::Contents(contents)),
            // The value can contain keys, so the error does not quote it.
            _ => Err(D::Error::custom("kubeconfig must be a path or a mapping")),
        }
    }
}

/// The connection arguments of a task.
#[derive(Clone, Default, PartialEq, Deserialize, Serialize)]
#[serde(default)]
pub struct Connection {
    #[serde(alias = "kubeconfig_path")]
    pub kubeconfig: Option<KubeconfigArgument>,
    #[serde(alias = "kube_context")]
    pub context: Option<Text>,
    pub host: Option<Text>,
    pub api_key: Option<Text>,
    pub username: Option<Text>,
    pub password: Option<Text>,
    #[serde(alias = "verify_ssl")]
    pub validate_certs: Option<Flag>,
    #[serde(alias = "ssl_ca_cert")]
    pub ca_cert: Option<Text>,
    #[serde(alias = "cert_file")]
    pub client_cert: Option<Text>,
    #[serde(alias = "key_file")]
    pub client_key: Option<Text>,
    pub proxy: Option<Text>,
    pub no_proxy: Option<Text>,
    pub proxy_headers: Option<ProxyHeaders>,
    pub impersonate_user: Option<Text>,
    pub impersonate_groups: Option<TextList>,
}

/// Headers for the proxy. Only its own login has an effect.
#[derive(Clone, Default, PartialEq, Deserialize, Serialize)]
#[serde(default)]
pub struct ProxyHeaders {
    /// `USER:PASSWORD`
    pub proxy_basic_auth: Option<Text>,
}

impl fmt::Debug for Connection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Connection").field("context", &self.context).finish_non_exhaustive()
    }
}

impl Connection {
    /// Arguments that are not displayed. For `kubeconfig`, that concerns only a mapping.
    pub const SECRETS: &[&str] = &["api_key", "password", "proxy_headers"];

    /// Removes the connection arguments from those of a task, and reads them.
    pub fn take(library: Library, arguments: &mut Map<String, Json>) -> serde_json::Result<Self> {
        let taken = library.arguments().iter().filter_map(|name| {
            let value = arguments.shift_remove(*name).filter(|value| !value.is_null())?;
            Some(((*name).to_owned(), value))
        });
        serde_json::from_value(Json::Object(taken.collect()))
    }

    /// Takes each missing argument from its variable `K8S_AUTH_…`. An empty argument hides the variable, and counts as
    /// not given.
    pub fn with_variables(self, library: Library, variables: &Variables) -> Self {
        // Helm's modules have one variable for each argument, and the last name here is that one.
        let variable = |names: &[&str]| {
            let names = match library {
                Library::Python => names,
                Library::Helm => &names[names.len() - 1..],
            };
            let known = names.iter().filter(|name| library.arguments().contains(name));
            known
                .into_iter()
                .find_map(|name| variables.get(&format!("K8S_AUTH_{}", name.to_uppercase())))
        };
        let text = |given: Option<Text>, names: &[&str]| {
            given.or_else(|| variable(names).map(Text)).filter(|text| !text.0.is_empty())
        };

        let kubeconfig =
            self.kubeconfig.or_else(|| variable(&["kubeconfig"]).map(KubeconfigArgument::Paths));
        let validates = variable(&["validate_certs", "verify_ssl"])
            .map(|text| Flag(!["0", "false", "no"].contains(&text.to_lowercase().as_str())));
        let groups = variable(&["impersonate_groups"]).map(|names| {
            TextList(names.split(',').filter(|name| !name.is_empty()).map(str::to_owned).collect())
        });
        let proxy_login = variables.get("K8S_AUTH_PROXY_HEADERS_PROXY_BASIC_AUTH");
        let proxy_headers =
            proxy_login.map(|login| ProxyHeaders { proxy_basic_auth: Some(Text(login)) });
        Self {
            kubeconfig: kubeconfig.filter(|kubeconfig| match kubeconfig {
                KubeconfigArgument::Paths(paths) => !paths.is_empty(),
                KubeconfigArgument::Contents(contents) => !contents.is_empty(),
            }),
            context: text(self.context, &["context"]),
            host: text(self.host, &["host"]),
            api_key: text(self.api_key, &["api_key"]),
            username: text(self.username, &["username"]),
            password: text(self.password, &["password"]),
            validate_certs: self.validate_certs.or(validates),
            ca_cert: text(self.ca_cert, &["ca_cert", "ssl_ca_cert"]),
            client_cert: text(self.client_cert, &["client_cert", "cert_file"]),
            client_key: text(self.client_key, &["client_key", "key_file"]),
            proxy: text(self.proxy, &["proxy"]),
            no_proxy: text(self.no_proxy, &["no_proxy"]),
            proxy_headers: self.proxy_headers.or(proxy_headers),
            impersonate_user: text(self.impersonate_user, &["impersonate_user"]),
            impersonate_groups: self
                .impersonate_groups
                .or(groups)
                .filter(|groups| !groups.0.is_empty()),
        }
    }

    /// Returns the paths in `kubeconfig`, separated by colons.
    pub fn paths(&self) -> Option<&str> {
        match &self.kubeconfig {
            Some(KubeconfigArgument::Paths(paths)) => Some(paths),
            _ => None,
        }
    }

    /// Returns true if the arguments have no more than one file and a context.
    pub fn is_plain(&self) -> bool {
        let is_one_file = self.paths().is_some_and(|paths| !paths.contains(':'));
        let others = Self { kubeconfig: None, context: None, ..self.clone() };
        (is_one_file || self.kubeconfig.is_none()) && others == Self::default()
    }

    /// Returns true if the arguments have a server and an account, so that no kubeconfig is read.
    pub fn has_server_and_account(&self) -> bool {
        let has_account = self.api_key.is_some()
            || self.username.is_some() && self.password.is_some()
            || self.client_cert.is_some() && self.client_key.is_some();
        self.host.is_some() && has_account
    }
}
