//! Tests of the cluster that a rehearsal makes from a backup.

use std::fs;

use flate2::Compression;
use flate2::write::GzEncoder;
use serde_json::{Value as Json, json};

use super::configuration::Configuration;
use super::original::Original;
use super::{LeftOut, labels};
use crate::upgrade::backup::HOST_FILES;
use crate::upgrade::cluster::Roles;

/// Writes and opens a backup with the control plane node cp1, which has these files, and two workers.
fn original(configuration: &Json, files: &[(&str, &str)]) -> (Original, tempfile::TempDir) {
    let directory = tempfile::tempdir().expect("a directory");
    let write = |name: &str, content: &[u8]| {
        let path = directory.path().join(name);
        fs::create_dir_all(path.with_file_name(""))
            .and_then(|()| fs::write(path, content))
            .expect("a file");
    };
    let object = |name: &str, object: Json| {
        write(&format!("resources/{name}"), object.to_string().as_bytes());
    };

    object(
        "cluster.json",
        json!({"at": "", "uid": "1", "version": "v1.35.2", "nodes": ["cp1", "w1", "w2"], "served": []}),
    );
    object(
        "kube-system/configmaps/kubeadm-config.yaml",
        json!({"data": {"ClusterConfiguration": configuration.to_string()}}),
    );
    for (name, labels) in [
        ("cp1", json!({"node-role.kubernetes.io/control-plane": ""})),
        ("w1", json!({"zone": "a", "kubernetes.io/hostname": "w1"})),
        ("w2", json!({"zone": "b", "gpu": "yes"})),
    ] {
        object(
            &format!("_cluster/nodes/{name}.yaml"),
            json!({"metadata": {"name": name, "labels": labels}}),
        );
    }

    let mut archive = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::fast()));
    for (path, text) in files {
        let mut header = tar::Header::new_gnu();
        header.set_size(text.len() as u64);
        header.set_mode(0o600);
        header.set_uid(0);
        header.set_gid(0);
        archive
            .append_data(&mut header, path.trim_start_matches('/'), text.as_bytes())
            .expect("an entry");
    }
    write(
        &format!("cp1/{HOST_FILES}"),
        &archive.into_inner().and_then(GzEncoder::finish).expect("an archive"),
    );
    (Original::read(directory.path().to_owned(), Vec::new()).expect("a backup"), directory)
}

/// Returns all that the rehearsal gets from a cluster whose API server has these flags, and what its plan says is left out.
fn rehearsed(flags: &[(&str, &str)], files: &[(&str, &str)]) -> (String, String) {
    let flags: Vec<_> =
        flags.iter().map(|(name, value)| json!({"name": name, "value": value})).collect();
    let etcd = json!({"external": {"endpoints": ["https://etcd.outside.example:2379"]}});
    let (original, _directory) =
        original(&json!({"apiServer": {"extraArgs": flags}, "etcd": etcd}), files);

    let made = Configuration::new(&original, &original.nodes[0]);
    let files: String = made.files.iter().map(|file| file.with_key(&[0; 32])).collect();
    (made.cluster.to_string() + &files, made.left_out.lines().join("\n"))
}

#[test]
fn flags_with_slashes_are_kept() {
    let flags = [
        ("oidc-issuer-url", "https://login.example/realm"),
        ("oidc-client-id", "kubernetes"),
        ("runtime-config", "api/all=true"),
    ];

    let (given, _) = rehearsed(&flags, &[]);

    assert!(flags.iter().all(|(_, value)| given.contains(value)), "{given}");
}

#[test]
fn credentials_and_endpoints_are_left_out_and_listed() {
    let encryption = "resources: [{resources: [secrets], providers: [{kms: {endpoint: 'unix:///outside.sock'}}, \
        {aescbc: {keys: [{name: a, secret: outside}]}}]}]";
    let authorization = "authorizers: [{type: Webhook, name: opa, webhook: {connectionInfo: outside}}, {type: RBAC, name: rbac}]";
    let files = [
        ("/etc/enc.yaml", encryption),
        ("/etc/authz.yaml", authorization),
        ("/etc/other", "token: outside"),
    ];
    let dropped = [
        ("audit-webhook-config-file", "/etc/other"),
        ("token-auth-file", "/etc/other"),
        ("unknown-file", "/etc/other"),
        ("unknown-url", "https://outside.example"),
        ("etcd-servers-overrides", "/events#https://outside.example"),
        ("cloud-provider", "outside"),
    ];
    let kept = [
        ("encryption-provider-config", "/etc/enc.yaml"),
        ("authorization-config", "/etc/authz.yaml"),
    ];

    let (given, left_out) = rehearsed(&[&dropped[..], &kept].concat(), &files);

    assert!(!given.contains("outside") && !given.contains("/etc/other"), "{given}");
    assert!(given.contains("secretbox") && given.contains("RBAC"), "{given}");
    for name in dropped.iter().map(|(name, _)| *name).chain([
        "the external etcd",
        "the KMS plugin",
        "the webhook opa",
    ]) {
        assert!(left_out.contains(name), "{name}: {left_out}");
    }
}

#[test]
fn labels_are_kept_as_far_as_the_hosts_suffice() {
    let (original, _directory) = original(&json!({"kind": "ClusterConfiguration"}), &[]);
    let hosts = Roles { control_planes: vec!["a".to_owned()], workers: vec!["b".to_owned()] };
    let mut left_out = LeftOut::default();

    let labels = labels::distribute(&original, &hosts, &mut left_out);

    assert_eq!(json!(labels), json!({"a": {}, "b": {"zone": "a", "gpu": "yes"}}));
    assert_eq!(left_out.lines(), ["the rehearsal has too few nodes for these labels: zone=b"]);
}
