//! An etcd that kubeadm does not manage (`etcd.external` in its ClusterConfiguration), which may be a service of the
//! control planes or of other hosts. kubeadm passes its endpoints and certificates to the apiserver.

use std::collections::BTreeMap;
use std::net::TcpStream;
use std::path::PathBuf;
use std::time::Duration;

use super::member::{Credentials, LocalMember};
use crate::binaries::Service;
use crate::flags;
use crate::layout::{API_SERVER, ETCD, Root};
use crate::static_pod::{self, Manifest};
use kup_host::module_utils::process::Process;
use kup_host::module_utils::resolve::addresses;
use kup_host::module_utils::{Context, Failure};
use kup_host::version::Version;

/// The endpoint of the member that kubeadm would manage.
const MANAGED: &str = "https://127.0.0.1:2379";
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
        if let Some(service) =
            Settings::read(context).and_then(|service| service.member(&endpoints))
        {
            return Some(Self { client: Some(client), ..service });
        }
        let reachable = endpoints.iter().find(|endpoint| is_reachable(endpoint, context));
        let endpoint = reachable.or(endpoints.first())?.clone();
        Some(Self { endpoint, client: Some(client), ..Self::default() })
    }

    /// Returns the member that is a service of this host, with or without a control plane.
    pub(crate) fn from_service(context: &Context, root: Root) -> Result<Self, Failure> {
        let member = Self::external(context, root).or_else(|| Self::standalone(context, root));
        member.filter(|member| member.service.is_some()).ok_or_else(|| {
            Failure::new("etcd.service is not a member that this host's API server uses")
        })
    }

    /// Returns the member that is a service of a host without a control plane. The host cannot tell which cluster uses it.
    pub(crate) fn standalone(context: &Context, root: Root) -> Option<Self> {
        if [ETCD, API_SERVER].iter().any(|name| static_pod::path(root, name).is_some()) {
            return None;
        }
        let settings = Settings::read(context)?;
        let endpoint = settings.client_urls().next()?;
        Some(Self { client: settings.credentials(), ..settings.member(&[endpoint.to_owned()])? })
    }
}

/// Returns the endpoints of the external etcd that the apiserver of this host uses.
pub(crate) fn endpoints(root: Root) -> Vec<String> {
    let used = static_pod::manifest(root, API_SERVER).as_ref().and_then(used_by_apiserver);
    used.map(|(endpoints, _)| endpoints).unwrap_or_default()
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
struct Settings {
    /// Options by their name, such as `data-dir`.
    options: BTreeMap<String, String>,
    /// Options for etcdctl among its variables, such as `cacert`. Kubespray writes them.
    client_options: BTreeMap<String, String>,
    version: Option<Version>,
}

impl Settings {
    fn read(context: &Context) -> Option<Self> {
        let service = Service { name: ETCD, context };
        let (program, command) = service.command()?;
        let files = service.environment_files().into_iter().map(|(_, text)| text);
        let texts: Vec<_> = service.variables().into_iter().chain(files).collect();

        let asked = Process::new(program)
            .arg("--version")
            .in_context(context)
            .with_query_timeout()
            .run()
            .ok();
        let version = asked.as_ref().and_then(|output| super::tool::parse_version(&output.stdout));
        Some(Self::new(&texts, &command, version))
    }

    /// Takes texts with `NAME=VALUE`, and the command line, whose flags take precedence.
    fn new(environments: &[String], command: &str, version: Option<Version>) -> Self {
        let words: Vec<_> = command.split_whitespace().map(str::to_owned).collect();
        let flags = flags::occurrences(&words)
            .into_iter()
            .map(|flag| (flag.name.to_owned(), flag.value.trim_matches(['"', '\'']).to_owned()));
        Self {
            options: variables(environments, "ETCD_").chain(flags).collect(),
            client_options: variables(environments, "ETCDCTL_").collect(),
            version,
        }
    }

    fn option(&self, name: &str) -> Option<&str> {
        self.options.get(name).map(String::as_str)
    }

    fn client_urls(&self) -> impl Iterator<Item = &str> {
        let urls = self.option("advertise-client-urls").into_iter();
        urls.flat_map(|urls| urls.split(',')).map(|url| url.trim_end_matches('/'))
    }

    /// Returns the files for etcdctl, or else the member's own. A peer certificate is always valid for a client, but may be from
    /// another CA.
    fn credentials(&self) -> Option<Credentials> {
        let read = |options: &BTreeMap<String, String>, names: [&str; 3]| {
            let [ca, certificate, key] = names.map(|name| options.get(name).map(PathBuf::from));
            Some(Credentials { ca: ca?, certificate: certificate?, key: key? })
        };
        let own = &self.options;
        let has_one_ca = self.option("trusted-ca-file") == self.option("peer-trusted-ca-file");

        read(&self.client_options, ["cacert", "cert", "key"])
            .or_else(|| {
                read(own, ["trusted-ca-file", "peer-cert-file", "peer-key-file"])
                    .filter(|_| has_one_ca)
            })
            .or_else(|| read(own, ["trusted-ca-file", "cert-file", "key-file"]))
    }

    /// Returns the member, if it belongs to the cluster with these endpoints.
    fn member(&self, endpoints: &[String]) -> Option<LocalMember> {
        let option = |name: &str| self.option(name).map(str::to_owned);
        let is_used =
            |url: &&str| endpoints.iter().any(|other| other.trim_end_matches('/') == *url);
        let endpoint = self.client_urls().find(is_used)?.to_owned();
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
            service: Some(ETCD.to_owned()),
            ..LocalMember::default()
        })
    }
}

/// Returns the options that the variables with a prefix set, such as `data-dir` for `ETCD_DATA_DIR`.
fn variables(environments: &[String], prefix: &str) -> impl Iterator<Item = (String, String)> {
    environments.iter().flat_map(|text| text.lines()).filter_map(move |line| {
        let (name, value) = line.trim().strip_prefix(prefix)?.split_once('=')?;
        let name = name.trim().to_ascii_lowercase().replace('_', "-");
        Some((name, value.trim().trim_matches(['"', '\'']).to_owned()))
    })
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
    fn standalone_member_prefers_the_certificate_for_etcdctl() {
        let own = "ETCD_TRUSTED_CA_FILE=ca\nETCD_CERT_FILE=server\nETCD_KEY_FILE=key\n\
                   ETCD_PEER_TRUSTED_CA_FILE=ca\nETCD_PEER_CERT_FILE=peer\nETCD_PEER_KEY_FILE=key";
        for (more, certificate) in [
            ("ETCDCTL_CACERT=ca\nETCDCTL_CERT=admin\nETCDCTL_KEY=key", "admin"),
            ("", "peer"),
            ("ETCD_PEER_TRUSTED_CA_FILE=other", "server"),
        ] {
            let settings = Settings::new(&[own.to_owned(), more.to_owned()], "", None);
            assert_eq!(
                settings.credentials().expect("files").certificate,
                PathBuf::from(certificate)
            );
        }
    }

    #[test]
    fn member_of_a_service_is_read_from_its_settings() {
        let file = "# Kubespray\nETCD_DATA_DIR=/var/lib/etcd\nETCD_NAME=\"etcd2\"\n\
                    ETCD_ADVERTISE_CLIENT_URLS=https://10.0.0.2:2379\n\
                    ETCD_INITIAL_ADVERTISE_PEER_URLS=https://10.0.0.2:2380\n";
        let command =
            "{ path=/usr/local/bin/etcd ; argv[]=/usr/local/bin/etcd --data-dir /data ; }";
        let service = Settings::new(&[file.to_owned()], command, Version::parse("3.5.16"));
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
