//! The server and the account that connection arguments lead to.

use std::path::Path;

use serde::{Deserialize, Serialize};
use serde_json::json;

use super::kubeconfig::{self, Kubeconfig, read_data, read_token};
use super::{Cluster, Connection, KubeconfigArgument, Library, User, Variables};
use crate::module_utils::args::Text;
use crate::module_utils::http::proxies;

const DEFAULT_KUBECONFIG: &str = "~/.kube/config";
/// Directory with the account of a pod.
const SERVICE_ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

/// A server and an account. They refer to no files.
#[derive(Clone, Deserialize, Serialize)]
pub struct Target {
    pub cluster: Cluster,
    pub user: User,
    /// The kubeconfig or other source, for messages.
    pub source: String,
    /// Arguments that have no effect.
    pub ignored: Vec<String>,
}

/// Reason why connection arguments lead nowhere.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
pub enum Problem {
    /// None of the kubeconfigs exists.
    Missing(String),
    Unusable(String),
}

impl Problem {
    pub fn message(self) -> String {
        let (Self::Missing(reason) | Self::Unusable(reason)) = self;
        reason
    }
}

impl Target {
    fn new(cluster: Cluster, user: User, source: String) -> Self {
        Self { cluster, user, source, ignored: Vec::new() }
    }

    /// Finds the target of a task's arguments, with the files of this host.
    pub fn find(
        connection: &Connection,
        library: Library,
        variables: &Variables,
    ) -> Result<Self, Problem> {
        let mut connection = connection.clone().with_variables(library, variables);
        if library == Library::Helm {
            let variable = |name| variables.get(name).map(Text);
            connection.context = connection.context.or(variable("HELM_KUBECONTEXT"));
            connection.host = connection.host.or(variable("HELM_KUBEAPISERVER"));
            connection.api_key = connection.api_key.or(variable("HELM_KUBETOKEN"));
            connection.ca_cert = connection.ca_cert.or(variable("HELM_KUBECAFILE"));
        }

        let is_named = connection.kubeconfig.is_some() || connection.context.is_some();
        let from_arguments =
            Self::new(Cluster::default(), User::default(), "the argument host".to_owned());
        let from_kubeconfig = || Self::from_kubeconfig(&connection, library, variables);
        let target = match library {
            Library::Python if connection.has_server_and_account() => from_arguments,
            Library::Python if is_named => from_kubeconfig()?,
            Library::Python => Self::from_pod(variables).map_or_else(from_kubeconfig, Ok)?,
            Library::Helm => match from_kubeconfig() {
                Err(Problem::Missing(_)) if !is_named && connection.host.is_some() => {
                    from_arguments
                }
                Err(problem @ Problem::Missing(_)) if !is_named => {
                    Self::from_pod(variables).ok_or(problem)?
                }
                found => found?,
            },
        };
        target.with_arguments(connection, library, variables)
    }

    fn from_kubeconfig(
        connection: &Connection,
        library: Library,
        variables: &Variables,
    ) -> Result<Self, Problem> {
        let (kubeconfig, source) = if let Some(KubeconfigArgument::Contents(mapping)) =
            &connection.kubeconfig
        {
            (Kubeconfig::from_mapping(mapping)?, "the argument kubeconfig".to_owned())
        } else {
            let paths =
                connection.paths().map(str::to_owned).or_else(|| variables.get("KUBECONFIG"));
            let paths = paths.as_deref().unwrap_or(DEFAULT_KUBECONFIG).split(':');
            let paths: Vec<_> =
                paths.filter(|path| !path.is_empty()).map(|path| variables.path(path)).collect();
            (Kubeconfig::from_files(&paths, library)?, kubeconfig::joined(&paths))
        };
        let (cluster, user) =
            kubeconfig.select(connection.context.as_ref().map(|name| name.0.as_str()))?;
        Ok(Self::new(cluster, user, source))
    }

    /// Returns the cluster and the account of the pod in which this process runs.
    fn from_pod(variables: &Variables) -> Option<Self> {
        let host = variables.get("KUBERNETES_SERVICE_HOST")?;
        let port = variables.get("KUBERNETES_SERVICE_PORT")?;
        let host = if host.contains(':') { format!("[{host}]") } else { host };

        let directory = Path::new(SERVICE_ACCOUNT);
        let cluster = Cluster {
            server: format!("https://{host}:{port}"),
            certificate_authority_data: Some(read_data(&directory.join("ca.crt")).ok()?),
            ..Cluster::default()
        };
        let user =
            User { token: Some(read_token(&directory.join("token")).ok()?), ..User::default() };
        Some(Self::new(cluster, user, "the service account of the pod".to_owned()))
    }

    /// Lets the arguments override the kubeconfig.
    fn with_arguments(
        mut self,
        mut connection: Connection,
        library: Library,
        variables: &Variables,
    ) -> Result<Self, Problem> {
        let (cluster, user) = (&mut self.cluster, &mut self.user);
        // Before each request, the Python client takes the token and the server from such a kubeconfig again.
        if library == Library::Python
            && (user.token.is_some() || user.exec.is_some() || user.auth_provider.is_some())
        {
            let host = connection
                .host
                .take()
                .filter(|host| host.0.trim_end_matches('/') != cluster.server);
            let ignored = [host.map(|_| "host"), connection.api_key.take().map(|_| "api_key")];
            self.ignored = ignored.into_iter().flatten().map(str::to_owned).collect();
        }

        let files = [
            (&connection.ca_cert, &mut cluster.certificate_authority_data),
            (&connection.client_cert, &mut user.client_certificate_data),
            (&connection.client_key, &mut user.client_key_data),
        ];
        for (path, data) in files {
            if let Some(path) = path {
                *data = Some(read_data(&variables.path(&path.0))?);
            }
        }

        let server = connection.host.as_ref().map_or(&cluster.server, |host| &host.0);
        let scheme = if server.contains("://") { "" } else { "https://" };
        cluster.server = format!("{scheme}{}", server.trim_end_matches('/'));
        if let Some(validates) =
            connection.validate_certs.filter(|flag| library == Library::Python || !flag.0)
        {
            cluster.insecure_skip_tls_verify = Some(!validates.0);
        }
        cluster.proxy_url = proxy(&connection, cluster, variables);

        if let Some(token) = connection.api_key {
            *user = User { token: Some(token.0), ..user.clone().without_plugins() };
        }
        user.impersonate =
            connection.impersonate_user.map(|name| name.0).or(user.impersonate.take());
        user.impersonate_groups =
            connection.impersonate_groups.map(|names| names.0).or(user.impersonate_groups.take());
        user.exec = user.exec.take().map(|plugin| plugin.with_variables(variables));
        Ok(self)
    }

    /// Returns a kubeconfig with only this target.
    pub fn to_kubeconfig(&self) -> String {
        let mut cluster = self.cluster.clone();
        // kubectl refuses both together.
        if cluster.insecure_skip_tls_verify == Some(true) {
            cluster.certificate_authority_data = None;
        }
        let kubeconfig = json!({
            "apiVersion": "v1",
            "kind": "Config",
            "current-context": "task",
            "contexts": [{"name": "task", "context": {"cluster": "task", "user": "task"}}],
            "clusters": [{"name": "task", "cluster": cluster}],
            "users": [{"name": "task", "user": self.user}],
        });
        kubeconfig.to_string()
    }
}

/// Returns the URL of the proxy for a server, with its login.
fn proxy(connection: &Connection, cluster: &Cluster, variables: &Variables) -> Option<String> {
    let variable = |name: &str| variables.get(name);
    let text = |argument: &Option<Text>| argument.as_ref().map(|text| text.0.clone());
    let exceptions = text(&connection.no_proxy).or_else(|| proxies::exceptions(variable));
    if proxies::is_excepted(&cluster.server, &exceptions.unwrap_or_default()) {
        return None;
    }

    let named =
        text(&connection.proxy).or_else(|| cluster.proxy_url.clone()).filter(|url| !url.is_empty());
    let url = named.or_else(|| proxies::for_scheme(&cluster.server, variable))?;
    let login =
        connection.proxy_headers.as_ref().and_then(|headers| text(&headers.proxy_basic_auth));
    Some(proxies::with_login(&url, login.as_deref()))
}
