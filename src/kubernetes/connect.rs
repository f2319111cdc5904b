//! Clients from kubeconfig files.

use std::path::PathBuf;
use std::time::Duration;

use kube::config::{KubeConfigOptions, Kubeconfig, KubeconfigError};
use kube::{Client, Config};

use super::{Api, ApiError};
use kup_language::secret::Secret;

const CONNECT: Duration = Duration::from_secs(10);
const READ: Duration = Duration::from_secs(60);

/// Source of the credentials for the cluster.
pub enum Source {
    /// A kubeconfig file on the controller.
    File { path: PathBuf, context: Option<String> },
    /// The files in $KUBECONFIG, or else ~/.kube/config, or else the service account of this pod.
    Environment { context: Option<String> },
    /// The contents of a kubeconfig.
    Contents(Secret),
    /// The contents of a kubeconfig (admin.conf of a control plane node) whose server is reached
    /// through a tunnel. The server's certificate is still verified against its own name.
    Tunnel { kubeconfig: Secret, address: (String, u16) },
}

/// Creates an API client; sends no request.
pub async fn connect(source: &Source) -> Result<Api, ApiError> {
    let config = config(source).await?;
    let address = config.cluster_url.to_string().trim_end_matches('/').to_owned();
    let client = client_of(config)?;
    Ok(match source {
        // The address is that of the tunnel.
        Source::Tunnel { .. } => Api::new(client),
        _ => Api::at(address, client),
    })
}

/// Creates the underlying client.
pub async fn client(source: &Source) -> Result<Client, ApiError> {
    client_of(config(source).await?)
}

/// Returns the URL of the API server.
pub async fn server_url(source: &Source) -> Result<String, ApiError> {
    Ok(config(source).await?.cluster_url.to_string().trim_end_matches('/').to_owned())
}

/// Reads a kubeconfig, unless the file is too large to be one.
pub fn read_kubeconfig(path: &std::path::Path) -> Result<Kubeconfig, KubeconfigError> {
    check_size(path)?;
    Kubeconfig::read_from(path)
}

/// Reads and merges the files in `$KUBECONFIG`, or reads the default one.
fn read_environment() -> Result<Kubeconfig, KubeconfigError> {
    let paths = std::env::var_os("KUBECONFIG").unwrap_or_default();
    std::env::split_paths(&paths).try_for_each(|path| check_size(&path))?;
    Kubeconfig::read()
}

fn check_size(path: &std::path::Path) -> Result<(), KubeconfigError> {
    kup_host::limits::check_file(path)
        .map_err(|error| KubeconfigError::ReadConfig(error, path.into()))
}

async fn config(source: &Source) -> Result<Config, ApiError> {
    let (kubeconfig, context) = match source {
        Source::File { path, context } => {
            let read = read_kubeconfig(path);
            (
                read.map_err(|error| kubeconfig_error(&error, &path.display().to_string()))?,
                context.clone(),
            )
        }
        Source::Environment { context } => match (read_environment(), Config::incluster()) {
            (Ok(kubeconfig), _) => (kubeconfig, context.clone()),
            (Err(_), Ok(config)) if context.is_none() => return Ok(config),
            (Err(error), _) => return Err(kubeconfig_error(&error, "$KUBECONFIG")),
        },
        Source::Contents(kubeconfig) => (parse(kubeconfig.expose(), "the kubeconfig")?, None),
        Source::Tunnel { kubeconfig, .. } => (parse(kubeconfig.expose(), "admin.conf")?, None),
    };
    if let Some(name) = &context {
        check_context(&kubeconfig, name)?;
    }
    let options = KubeConfigOptions { context, ..KubeConfigOptions::default() };
    let mut config = Config::from_custom_kubeconfig(kubeconfig, &options)
        .await
        .map_err(|error| ApiError::Other(format!("cannot use the kubeconfig: {error}")))?;
    if let Source::Tunnel { address: (host, port), .. } = source {
        let server = host_of(&config.cluster_url).unwrap_or_default().to_owned();
        if config.tls_server_name.is_none() {
            config.tls_server_name = Some(server);
        }
        let url = url(host, *port);
        config.cluster_url =
            url.parse().map_err(|error| ApiError::Other(format!("{url}: {error}")))?;
    }
    Ok(config)
}

fn client_of(mut config: Config) -> Result<Client, ApiError> {
    config.connect_timeout = Some(CONNECT);
    config.read_timeout = Some(READ);
    config.write_timeout = Some(READ);
    // The client's own retries of 429 responses wait for minutes and hide the reason of a budget;
    // `Api` and the drain retry requests themselves.
    config.default_retry = false;
    Client::try_from(config)
        .map_err(|error| ApiError::Other(format!("cannot use the kubeconfig: {error}")))
}

/// Returns the host and port of the API server in a kubeconfig.
pub fn server_of(kubeconfig: &Secret) -> Result<(String, u16), ApiError> {
    let wrong = || ApiError::Other("admin.conf does not specify a server".to_owned());
    let parsed = parse(kubeconfig.expose(), "admin.conf")?;
    let server = parsed
        .clusters
        .first()
        .and_then(|cluster| cluster.cluster.as_ref()?.server.clone())
        .ok_or_else(wrong)?;
    let uri: http::Uri = server.parse().map_err(|_| wrong())?;
    Ok((host_of(&uri).ok_or_else(wrong)?.to_owned(), uri.port_u16().unwrap_or(443)))
}

/// Returns the host of a URL. Only a URL has brackets around an IPv6 address; TLS and tunnels need
/// it without them.
fn host_of(uri: &http::Uri) -> Option<&str> {
    Some(uri.host()?.trim_matches(['[', ']']))
}

fn url(host: &str, port: u16) -> String {
    match host.contains(':') {
        true => format!("https://[{host}]:{port}"),
        false => format!("https://{host}:{port}"),
    }
}

fn parse(text: &str, name: &str) -> Result<Kubeconfig, ApiError> {
    Kubeconfig::from_yaml(text).map_err(|error| kubeconfig_error(&error, name))
}

fn kubeconfig_error(error: &KubeconfigError, name: &str) -> ApiError {
    ApiError::Other(match error {
        KubeconfigError::ReadConfig(error, path) => {
            format!("cannot read the kubeconfig {}: {error}", path.display())
        }
        KubeconfigError::FindPath => {
            "cannot find a kubeconfig: there is no home directory".to_owned()
        }
        // The error itself may quote a part of the file, which contains keys.
        _ => format!("cannot parse {name}: invalid kubeconfig"),
    })
}

fn check_context(kubeconfig: &Kubeconfig, wanted: &str) -> Result<(), ApiError> {
    let names: Vec<&str> = kubeconfig.contexts.iter().map(|known| known.name.as_str()).collect();
    if names.contains(&wanted) {
        return Ok(());
    }
    let known = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
    Err(ApiError::Other(format!(
        "the kubeconfig has no context '{wanted}'; available contexts: {known}"
    )))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn admin_conf(server: &str) -> Secret {
        Secret::new(format!(
            "{{apiVersion: v1, kind: Config, current-context: a,\n\
             clusters: [{{name: a, cluster: {{server: \"{server}\"}}}}],\n\
             users: [{{name: a, user: {{}}}}],\n\
             contexts: [{{name: a, context: {{cluster: a, user: a}}}}]}}\n"
        ))
    }

    #[test]
    fn ipv6_address_has_brackets_only_in_urls() {
        let server = |url: &str| server_of(&admin_conf(url)).expect("a server");
        assert_eq!(server("https://[fd00::1]:6443"), ("fd00::1".to_owned(), 6443));
        assert_eq!(server("https://api.example"), ("api.example".to_owned(), 443));
        assert_eq!(url("fd00::1", 6443), "https://[fd00::1]:6443");
        assert_eq!(url("10.0.0.1", 6443), "https://10.0.0.1:6443");
    }

    #[tokio::test]
    async fn error_names_the_server_that_does_not_respond() {
        let source = Source::Contents(admin_conf("https://127.0.0.1:1"));
        let error = connect(&source).await.expect("a client").ready().await.expect_err("no server");
        let start = "cannot reach the Kubernetes API: https://127.0.0.1:1: ";
        assert!(error.to_string().starts_with(start), "{error}");
    }

    #[tokio::test]
    async fn client_connects_through_tunnel_when_server_is_ipv6() {
        for host in ["127.0.0.1", "fd00::1"] {
            let kubeconfig = admin_conf("https://[fd00::1]:6443");
            let address = (host.to_owned(), 6443);
            let made = client(&Source::Tunnel { kubeconfig, address }).await;
            assert!(made.is_ok(), "through {host}: {:?}", made.err());
        }
    }
}
