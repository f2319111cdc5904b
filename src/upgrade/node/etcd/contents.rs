//! The contents of a snapshot, or of the database of a member, as far as a restore depends on them.

use std::collections::{BTreeSet, HashMap};
use std::io;
use std::path::Path;
use std::sync::LazyLock;

use regex::bytes::Regex;
use serde::{Deserialize, Serialize};

use crate::etcd::answers::ListedMember;
use crate::etcd::bolt::{self, Database};
use crate::etcd::protobuf::{Field, fields};
use kup_host::module_utils::Failure;
use kup_host::module_utils::files::cannot;
use kup_host::version::Version;

/// Ends of the keys that identify a cluster. `--etcd-prefix` chooses their beginning.
const NAMESPACE: &[u8] = b"/namespaces/kube-system";
const AUTHORITY: &[u8] = b"/configmaps/kube-system/kube-root-ca.crt";
/// Start of an encrypted value, which continues with `PROVIDER:VERSION:KEY:`.
const ENCRYPTED: &[u8] = b"k8s:enc:";
/// Length of a revision in the bucket `key`. A deletion has one more byte.
const REVISION: usize = 17;
/// Numbers of fields in etcd's messages `KeyValue` and `AlarmMember`.
const KEY: u64 = 1;
const VALUE: u64 = 5;
const ALARM: u64 = 2;
/// Value of the alarm CORRUPT.
const CORRUPT: u64 = 2;

/// Summary of a database of etcd.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Contents {
    pub revision: i64,
    /// Peer URLs of the members. etcd 3.5 does not store the names of those that have joined.
    pub members: BTreeSet<String>,
    /// Keys with which objects are encrypted, each as `PROVIDER:NAME`.
    pub keys: BTreeSet<String>,
    /// UID of the namespace kube-system, unless it is missing or encrypted.
    pub uid: Option<String>,
    /// Certificates of the cluster's CA as pods get them, unless they are missing or encrypted.
    pub authority: Option<String>,
    /// Whether etcd has raised the alarm CORRUPT.
    pub is_corrupt: bool,
    /// Names of the Nodes.
    #[serde(default)]
    pub nodes: BTreeSet<String>,
    /// UIDs of the pods, unless they are encrypted.
    #[serde(default)]
    pub pods: BTreeSet<String>,
    /// Newest version among the mirror pods of the API servers, unless they are encrypted.
    #[serde(default)]
    pub version: Option<Version>,
}

impl Contents {
    /// Reads each entry of the database, so it also fails if a page or an entry is damaged.
    pub fn read(path: &Path) -> Result<Self, Failure> {
        Self::from_file(path).map_err(|error| cannot("read", path, &error))
    }

    fn from_file(path: &Path) -> io::Result<Self> {
        let database = Database::open(path)?;
        let mut reader = Reader::default();
        for bucket in database.buckets()? {
            database.each(&bucket, &mut |key, value| reader.add(&bucket.name, key, value))?;
        }

        if reader.is_damaged {
            return Err(io::Error::new(io::ErrorKind::InvalidData, "it has a damaged entry"));
        }
        Ok(Self {
            keys: reader.encrypted.into_values().collect(),
            pods: reader.pods.into_values().collect(),
            version: reader.api_servers.into_values().flatten().max(),
            ..reader.contents
        })
    }
}

/// Returns the peer URLs of the members in a database that etcd may be writing to.
pub(crate) fn stored_members(path: &Path) -> BTreeSet<String> {
    let entries = bolt::live_bucket(path, "members").unwrap_or_default();
    entries.iter().filter_map(|(_, member)| peer_url(member)).collect()
}

/// Returns the version to which etcd has converted a database. An earlier minor version refuses to open it.
fn data_version(path: &Path) -> Result<Option<Version>, Failure> {
    let entries =
        bolt::live_bucket(path, "cluster").map_err(|error| cannot("read", path, &error))?;
    let entry = entries.iter().find(|(key, _)| key == b"clusterVersion");
    Ok(entry.and_then(|(_, version)| Version::parse(&String::from_utf8_lossy(version))))
}

/// Fails if a version of etcd cannot open a database.
pub(crate) fn check_data_version(path: &Path, etcd: Option<Version>) -> Result<(), Failure> {
    match data_version(path)?.zip(etcd) {
        Some((data, own)) if (data.major, data.minor) > (own.major, own.minor) => Err(
            Failure::new(format!("etcd has converted its data to {}.{}", data.major, data.minor)),
        ),
        _ => Ok(()),
    }
}

fn peer_url(member: &[u8]) -> Option<String> {
    serde_json::from_slice::<ListedMember>(member).ok()?.peer_urls.into_iter().next()
}

#[derive(Default)]
struct Reader {
    contents: Contents,
    /// The key of each object whose latest revision is encrypted.
    encrypted: HashMap<Vec<u8>, String>,
    /// The UID of each pod, by its key.
    pods: HashMap<Vec<u8>, String>,
    /// The version of each API server's mirror pod, by its key.
    api_servers: HashMap<Vec<u8>, Option<Version>>,
    is_damaged: bool,
}

impl Reader {
    fn add(&mut self, bucket: &[u8], key: &[u8], value: &[u8]) {
        match bucket {
            b"key" => self.is_damaged |= self.add_revision(key, value).is_none(),
            b"members" => self.contents.members.extend(peer_url(value)),
            b"alarm" => {
                let fields = fields(key).unwrap_or_default();
                self.contents.is_corrupt |= fields.contains(&(ALARM, Field::Number(CORRUPT)));
            }
            _ => {}
        }
    }

    /// Adds the next revision. Returns `None` if it cannot be decoded.
    fn add_revision(&mut self, revision: &[u8], message: &[u8]) -> Option<()> {
        self.contents.revision = i64::from_be_bytes(*revision.first_chunk()?);
        let fields = fields(message)?;
        let bytes = |wanted: u64| {
            let mut found = fields.iter().filter(|(number, _)| *number == wanted);
            match found.next() {
                Some((_, Field::Bytes(bytes))) => *bytes,
                _ => &[],
            }
        };
        let key = bytes(KEY);
        let value = if revision.len() > REVISION { &[] } else { bytes(VALUE) };

        match encryption_key(value) {
            Some(name) => self.encrypted.insert(key.to_vec(), name),
            None => self.encrypted.remove(key),
        };
        self.add_object(key, value);
        if key.ends_with(NAMESPACE) {
            static UID: LazyLock<Regex> =
                LazyLock::new(|| pattern("[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}"));
            self.contents.uid = find(&UID, value);
        } else if key.ends_with(AUTHORITY) {
            static PEM: LazyLock<Regex> = LazyLock::new(|| {
                pattern("(?s-u)-----BEGIN CERTIFICATE-----.*-----END CERTIFICATE-----")
            });
            self.contents.authority = find(&PEM, value);
        }
        Some(())
    }

    /// Notes a Node or a pod. The value of a deletion is empty.
    fn add_object(&mut self, key: &[u8], value: &[u8]) {
        // Number and length of the field in `ObjectMeta`.
        static UID: LazyLock<Regex> = LazyLock::new(|| pattern(r"\x2a\x24[0-9a-f-]{36}"));
        static IMAGE: LazyLock<Regex> =
            LazyLock::new(|| pattern(r"kube-apiserver(-[a-z0-9]+)?:v[0-9]+\.[0-9]+\.[0-9]+"));

        let path = String::from_utf8_lossy(key);
        if path.contains("/pods/kube-system/kube-apiserver-") {
            let version =
                find(&IMAGE, value).and_then(|image| Version::parse(image.rsplit(':').next()?));
            self.api_servers.insert(key.to_vec(), version);
        }
        match path.split('/').collect::<Vec<_>>()[..] {
            [.., "pods", _, _] => match find(&UID, value) {
                Some(field) => drop(self.pods.insert(key.to_vec(), field[2..].to_owned())),
                None => drop(self.pods.remove(key)),
            },
            [.., "minions", name] if value.is_empty() => drop(self.contents.nodes.remove(name)),
            [.., "minions", name] => self.contents.nodes.extend([name.to_owned()]),
            _ => {}
        }
    }
}

fn pattern(text: &str) -> Regex {
    Regex::new(text).expect("a valid pattern")
}

fn find(pattern: &Regex, value: &[u8]) -> Option<String> {
    Some(String::from_utf8_lossy(pattern.find(value)?.as_bytes()).into_owned())
}

fn encryption_key(value: &[u8]) -> Option<String> {
    let mut parts = value.strip_prefix(ENCRYPTED)?.split(|byte| *byte == b':');
    let provider = String::from_utf8_lossy(parts.next()?);
    Some(format!("{provider}:{}", String::from_utf8_lossy(parts.nth(1)?)))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Adds a revision that sets a key, or deletes it.
    fn write(reader: &mut Reader, key: &str, value: Option<&str>) {
        let mut revision = (reader.contents.revision + 1).to_be_bytes().to_vec();
        revision.resize(REVISION + usize::from(value.is_none()), 0);
        let field = |tag: u8, text: &str| [&[tag, text.len() as u8], text.as_bytes()].concat();
        let message = [field(0x0a, key), vec![0x10, 0xac, 0x02], field(0x2a, value.unwrap_or(""))];
        reader.add(b"key", &revision, &message.concat());
    }

    #[test]
    fn only_latest_revisions_need_their_keys() {
        let mut reader = Reader::default();
        write(&mut reader, "/registry/secrets/a", Some("k8s:enc:aescbc:v1:old:data"));
        write(&mut reader, "/registry/secrets/a", Some("k8s:enc:aescbc:v1:new:da:ta"));
        write(&mut reader, "/registry/secrets/b", Some("k8s:enc:kms:v2:vault:data"));
        write(&mut reader, "/registry/secrets/b", None);
        write(&mut reader, "/registry/secrets/c", Some("k8s:enc:secretbox:v1:box:data"));
        write(&mut reader, "/registry/secrets/c", Some("k8s plain"));

        assert_eq!(reader.encrypted.into_values().collect::<Vec<_>>(), ["aescbc:new"]);
        assert_eq!((reader.contents.revision, reader.is_damaged), (6, false));
    }

    #[test]
    fn cluster_is_identified_with_any_prefix() {
        let uid = "0b1c2d3e-1111-4222-8333-444455556666";
        let pem = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----";
        let mut reader = Reader::default();
        write(&mut reader, "/own/namespaces/kube-system", Some(&format!("k8s*${uid}2")));
        write(
            &mut reader,
            "/own/configmaps/kube-system/kube-root-ca.crt",
            Some(&format!("x{pem}\n")),
        );

        assert_eq!(reader.contents.uid.as_deref(), Some(uid));
        assert_eq!(reader.contents.authority.as_deref(), Some(pem));
    }

    #[test]
    fn member_without_a_name_is_listed() {
        let mut reader = Reader::default();
        reader.add(b"members", b"7", br#"{"id":7,"peerURLs":["https://b:2380"],"isLearner":true}"#);
        assert_eq!(Vec::from_iter(reader.contents.members), ["https://b:2380"]);
    }

    #[test]
    fn truncated_entry_and_alarm_are_found() {
        let mut reader = Reader::default();
        reader.add(b"alarm", &[0x08, 0x07, 0x10, 0x01], &[]);
        assert!(!reader.contents.is_corrupt);
        reader.add(b"alarm", &[0x08, 0x07, 0x10, 0x02], &[]);
        assert!(reader.contents.is_corrupt);

        reader.add(b"key", &[0; REVISION], &[0x0a, 0x05, b'a']);
        assert!(reader.is_damaged);
    }
}
