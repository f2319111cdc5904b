//! The etcd member of this host, as configured in its static pod manifest.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::Member;
use crate::layout::{self, ETCD, Root};
use crate::static_pod::{self, Manifest};
use kup_host::module_utils::{Context, Failure, hinted};

const DATA: &str = "/var/lib/etcd";

/// Endpoint, certificates and directories of an etcd member.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct LocalMember {
    /// Empty if there is no manifest.
    pub name: String,
    pub endpoint: String,
    /// URL at which other members reach it.
    pub peer_url: String,
    /// Directory of its certificates.
    pub pki: PathBuf,
    /// Directory of its data on the host.
    pub data_dir: PathBuf,
    /// The same directory in its container.
    #[serde(skip)]
    pub mounted_dir: PathBuf,
    /// Directory of its write-ahead log, if not in `data_dir`.
    pub wal_dir: Option<PathBuf>,
    /// Image of its container; for a service `etcd:` and its version.
    pub image: String,
    /// Name of its systemd unit, if it is not a static pod.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub service: Option<String>,
    /// Maximum size of the database in bytes, if it is set.
    #[serde(skip)]
    pub quota: Option<u64>,
    /// Credentials for clients, if they are not in `pki`.
    #[serde(skip)]
    pub client: Option<Credentials>,
}

/// Files with which a client authenticates.
#[derive(Clone, Debug, PartialEq)]
pub struct Credentials {
    pub ca: PathBuf,
    pub certificate: PathBuf,
    pub key: PathBuf,
}

impl LocalMember {
    /// Returns the member of this host, or an external one. Arguments of the task take precedence over
    /// the configuration of the host, and kubeadm's defaults apply otherwise.
    pub(crate) fn find(
        context: &Context,
        root: Root,
        endpoint: Option<String>,
        pki: Option<PathBuf>,
    ) -> Self {
        let found = Self::from_manifest(root).or_else(|| Self::external(context, root));
        let found = found.unwrap_or_else(|| Self::new(&Manifest::default()));
        Self {
            endpoint: endpoint.unwrap_or(found.endpoint),
            client: found.client.filter(|_| pki.is_none()),
            pki: pki.unwrap_or(found.pki),
            ..found
        }
    }

    /// Returns the member from the manifest, even if its pod is stopped, or `None` without a
    /// manifest.
    pub(crate) fn from_manifest(root: Root) -> Option<Self> {
        static_pod::manifest(root, ETCD).as_ref().map(Self::new)
    }

    pub(crate) fn new(manifest: &Manifest) -> Self {
        let flag = |name: &str| manifest.flag(name).map(str::to_owned);
        let urls = flag("listen-client-urls").unwrap_or_default();
        let local = urls.split(',').find(|url| url.contains("127.0.0.1") || url.contains("[::1]"));
        let endpoint = local.or(urls.split(',').next()).filter(|url| !url.is_empty());
        let pki =
            flag("trusted-ca-file").and_then(|path| Path::new(&path).parent().map(PathBuf::from));
        let peers = flag("initial-advertise-peer-urls").unwrap_or_default();
        Self {
            name: flag("name").unwrap_or_default(),
            endpoint: endpoint.unwrap_or("https://127.0.0.1:2379").to_owned(),
            peer_url: peers.split(',').next().unwrap_or_default().to_owned(),
            pki: pki.unwrap_or_else(|| PathBuf::from(layout::ETCD_PKI)),
            data_dir: manifest.host_path("data-dir").unwrap_or_else(|| DATA.into()),
            mounted_dir: manifest.flag("data-dir").unwrap_or(DATA).into(),
            wal_dir: manifest.host_path("wal-dir"),
            image: manifest.image().unwrap_or_default().to_owned(),
            quota: flag("quota-backend-bytes").and_then(|bytes| bytes.parse().ok()),
            ..Self::default()
        }
    }

    /// Returns whether a member of the cluster is this one.
    pub fn is(&self, member: &Member) -> bool {
        member.name == self.name || member.peer_urls.contains(&self.peer_url)
    }

    /// Returns the path of its database on the host.
    pub(crate) fn database(&self) -> PathBuf {
        self.data_dir.join("member/snap/db")
    }

    /// Returns the credentials for clients.
    pub(crate) fn credentials(&self) -> Result<Credentials, Failure> {
        if let Some(client) = &self.client {
            return Ok(client.clone());
        }
        let file = |name: String| self.pki.join(name);
        let pair = ["healthcheck-client", "server"]
            .into_iter()
            .find(|name| file(format!("{name}.crt")).exists())
            .ok_or_else(|| {
                hinted!(
                    "cannot find a client certificate of etcd in {}", self.pki.display();
                    hint: "run this task on a control plane with a local etcd member"
                )
            })?;
        Ok(Credentials {
            ca: file("ca.crt".to_owned()),
            certificate: file(format!("{pair}.crt")),
            key: file(format!("{pair}.key")),
        })
    }

    /// Returns the flags of etcdctl for this member.
    pub(crate) fn flags(&self) -> Result<Vec<String>, Failure> {
        let Credentials { ca, certificate, key } = self.credentials()?;
        Ok(vec![
            format!("--endpoints={}", self.endpoint),
            format!("--cacert={}", ca.display()),
            format!("--cert={}", certificate.display()),
            format!("--key={}", key.display()),
        ])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn member_is_read_from_the_manifest() {
        let manifest = "spec:\n  containers:\n  - command:\n    - etcd\n    - --quota-backend-bytes=8589934592\n    - --data-dir=/data/etcd\n    - --initial-advertise-peer-urls=https://10.0.0.1:2380\n    - --listen-client-urls=https://10.0.0.1:2379,https://127.0.0.1:2379\n    - --name=cp1\n    - --trusted-ca-file=/pki/etcd/ca.crt\n    image: k8s.gcr.io/etcd:3.4.13-0\n";
        let member = LocalMember::new(&Manifest::parse(ETCD, manifest));
        assert_eq!(
            (member.name.as_str(), member.peer_url.as_str()),
            ("cp1", "https://10.0.0.1:2380")
        );
        assert_eq!(member.quota, Some(8 << 30));
        assert_eq!(member.image, "k8s.gcr.io/etcd:3.4.13-0");
        assert_eq!(member.endpoint, "https://127.0.0.1:2379");
        assert_eq!((member.pki, member.data_dir), ("/pki/etcd".into(), "/data/etcd".into()));
    }

    #[test]
    fn member_has_kubeadms_defaults_without_a_manifest() {
        let member = LocalMember::new(&Manifest::default());
        assert_eq!(member.endpoint, "https://127.0.0.1:2379");
        assert_eq!(member.data_dir, Path::new("/var/lib/etcd"));
    }
}
