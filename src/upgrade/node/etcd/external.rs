//! An etcd that kubeadm does not manage (`etcd.external` in its ClusterConfiguration), which may be a service of the
//! control planes. kubeadm passes its endpoints and certificates to the apiserver.

use std::collections::BTreeMap;
use std::fs;
use std::net::TcpStream;
use std::path::PathBuf;
use std::time::Duration;

use super::member::{Credentials, LocalMember};
use crate::flags;
use crate::layout::{API_SERVER, Root};
use crate::static_pod::{self, Manifest};
use kup_host::module_utils::process::{Output, Process};
use kup_host::module_utils::resolve::addresses;
use kup_host::module_utils::{Context, shell_words};
use kup_host::version::Version;

/// The endpoint of the member that kubeadm would manage.
const MANAGED: &str = "https://127.0.0.1:2379";
/// Name of the service.
const SERVICE: &str = "etcd";
/// Time to wait for a connection to an endpoint.
const TIMEOUT: Duration = Duration::from_secs(3);

impl LocalMember {
    /// Returns the external etcd that the apiserver of this host uses: the member of this host if there is one, or
    /// else the first that accepts connections, of which only its endpoint is known.
    pub(crate) fn external(context: &Context, root: Root) -> Option<Self> {
        if static_pod::path(root, "etcd").is_some() {
            return None;
        }
        let manifest = static_pod::manifest(root, API_SERVER)?;
        let (endpoints, client) = used_by_apiserver(&manifest)?;
        if let Some(service) = Service::read(context).and_then(|service| service.member(&endpoints))
        {
            return Some(Self { client: Some(client), ..service });
        }
        let reachable = endpoints.iter().find(|endpoint| is_reachable(endpoint, context));
        let endpoint = reachable.or(endpoints.first())?.clone();
        Some(Self { endpoint, client: Some(client), ..Self::default() })
    }
}

/// Returns the endpoints and the certificates in the apiserver's manifest, unless they are those of a member that
/// kubeadm manages.
fn used_by_apiserver(manifest: &Manifest) -> Option<(Vec<String>, Credentials)> {
    let servers = manifest.flag("etcd-servers")?;
    let file = |name: &str| manifest.host_path(name);
    let client = Credentials {
        ca: file("etcd-cafile")?,
        certificate: file("etcd-certfile")?,
        key: file("etcd-keyfile")?,
    };
    let is_managed =
        servers == MANAGED && client.certificate.ends_with("apiserver-etcd-client.crt");
    let endpoints = servers.split(',').map(|url| url.trim().to_owned()).collect();
    (!is_managed).then_some((endpoints, client))
}

fn is_reachable(endpoint: &str, context: &Context) -> bool {
    let address = endpoint.split("://").last().unwrap_or_default();
    let Some((host, port)) = address.trim_end_matches('/').rsplit_once(':') else { return false };
    let Ok(port) = port.parse() else { return false };
    let mut all = addresses(host, context).into_iter();
    all.any(|ip| TcpStream::connect_timeout(&(ip, port).into(), TIMEOUT).is_ok())
}

/// Settings of the service.
struct Service {
    /// Options by their name, such as `data-dir`.
    options: BTreeMap<String, String>,
    version: Option<Version>,
}

impl Service {
    fn read(context: &Context) -> Option<Self> {
        let show = |property: &str| {
            let words = ["show", "-p", property, SERVICE];
            let shown = Process::new("systemctl").args(words).in_context(context).run().ok();
            let shown = shown.filter(Output::success)?.stdout;
            Some(shown.trim().split_once('=')?.1.to_owned())
        };
        let command = show("ExecStart").filter(|command| !command.is_empty())?;
        let files = show("EnvironmentFiles").unwrap_or_default();
        // One line for each file: PATH (ignore_errors=no)
        let files = files.lines().filter_map(|line| {
            let path = line.trim_start_matches("EnvironmentFiles=").split(" (").next()?;
            fs::read_to_string(path).ok()
        });
        let environment = show("Environment").unwrap_or_default();
        let environment = shell_words::split(&environment).unwrap_or_default().join("\n");
        let texts: Vec<_> = std::iter::once(environment).chain(files).collect();
        let program = command.split("path=").nth(1)?.split(' ').next()?;
        let asked = Process::new(program).arg("--version").in_context(context).run().ok();
        let version = asked.as_ref().and_then(|output| super::tool::parse_version(&output.stdout));
        Some(Self { options: options(&texts, &command), version })
    }

    /// Returns the member, if it belongs to the cluster with these endpoints.
    fn member(&self, endpoints: &[String]) -> Option<LocalMember> {
        let option = |name: &str| self.options.get(name).cloned();
        let urls = option("advertise-client-urls")?;
        let mut urls = urls.split(',').map(|url| url.trim_end_matches('/'));
        let is_used =
            |url: &&str| endpoints.iter().any(|other| other.trim_end_matches('/') == *url);
        let endpoint = urls.find(is_used)?.to_owned();
        let peers = option("initial-advertise-peer-urls").unwrap_or_default();
        let version = self.version.map_or_else(String::new, |version| format!("etcd:{version}"));
        Some(LocalMember {
            name: option("name").unwrap_or_else(|| "default".to_owned()),
            endpoint,
            peer_url: peers.split(',').next().unwrap_or_default().to_owned(),
            data_dir: option("data-dir").map(PathBuf::from)?,
            wal_dir: option("wal-dir").filter(|dir| !dir.is_empty()).map(PathBuf::from),
            image: version,
            quota: option("quota-backend-bytes").and_then(|bytes| bytes.parse().ok()),
            service: Some(SERVICE.to_owned()),
            ..LocalMember::default()
        })
    }
}

/// Returns the options that texts with `ETCD_NAME=VALUE` and the command line set; the latter take precedence.
fn options(environments: &[String], command: &str) -> BTreeMap<String, String> {
    let variables = environments.iter().flat_map(|text| text.lines()).filter_map(|line| {
        let (name, value) = line.trim().strip_prefix("ETCD_")?.split_once('=')?;
        let name = name.trim().to_ascii_lowercase().replace('_', "-");
        Some((name, value.trim().trim_matches(['"', '\'']).to_owned()))
    });
    let words: Vec<_> = command.split_whitespace().map(str::to_owned).collect();
    let flags = flags::occurrences(&words)
        .into_iter()
        .map(|flag| (flag.name.to_owned(), flag.value.trim_matches(['"', '\'']).to_owned()));
    variables.chain(flags).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const APISERVER: &str = "spec:
  containers:
  - command:
    - kube-apiserver
    - --etcd-cafile=/etc/ssl/etcd/ssl/ca.pem
    - --etcd-certfile=/etc/ssl/etcd/ssl/node-cp1.pem
    - --etcd-keyfile=/etc/ssl/etcd/ssl/node-cp1-key.pem
    - --etcd-servers=https://10.0.0.1:2379,https://10.0.0.2:2379
";

    #[test]
    fn external_etcd_is_that_of_the_apiserver() {
        let (endpoints, client) =
            used_by_apiserver(&Manifest::parse(API_SERVER, APISERVER)).expect("an external etcd");
        assert_eq!(endpoints, ["https://10.0.0.1:2379", "https://10.0.0.2:2379"]);
        assert_eq!(client.key, PathBuf::from("/etc/ssl/etcd/ssl/node-cp1-key.pem"));
        let managed = "spec:
  containers:
  - command:
    - --etcd-cafile=/etc/kubernetes/pki/etcd/ca.crt
    - --etcd-certfile=/etc/kubernetes/pki/apiserver-etcd-client.crt
    - --etcd-keyfile=/etc/kubernetes/pki/apiserver-etcd-client.key
    - --etcd-servers=https://127.0.0.1:2379
";
        assert_eq!(used_by_apiserver(&Manifest::parse(API_SERVER, managed)), None);
    }

    #[test]
    fn member_of_a_service_is_read_from_its_settings() {
        let file = "# Kubespray\nETCD_DATA_DIR=/var/lib/etcd\nETCD_NAME=\"etcd2\"\n\
                    ETCD_ADVERTISE_CLIENT_URLS=https://10.0.0.2:2379\n\
                    ETCD_INITIAL_ADVERTISE_PEER_URLS=https://10.0.0.2:2380\n";
        let command =
            "{ path=/usr/local/bin/etcd ; argv[]=/usr/local/bin/etcd --data-dir /data ; }";
        let service = Service {
            options: options(&[file.to_owned()], command),
            version: Version::parse("3.5.16"),
        };
        let (endpoints, _) =
            used_by_apiserver(&Manifest::parse(API_SERVER, APISERVER)).expect("an external etcd");
        let member = service.member(&endpoints).expect("a member");
        assert_eq!((member.name.as_str(), member.image.as_str()), ("etcd2", "etcd:3.5.16"));
        assert_eq!(member.endpoint, "https://10.0.0.2:2379");
        assert_eq!(member.peer_url, "https://10.0.0.2:2380");
        assert_eq!(member.data_dir, PathBuf::from("/data"));
        // The etcd of something else on the host.
        assert_eq!(service.member(&["https://10.0.0.3:2379".to_owned()]), None);
    }
}
