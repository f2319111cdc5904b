//! The rules by which a rehearsal gets a flag of the original cluster, or does not.

use std::net::IpAddr;
use std::path::Path;
use std::sync::LazyLock;

use regex::{Captures, Regex};

use super::original::Original;
use kup_host::module_utils::glob;
use kup_node::layout::{self, ETCD, KUBELET};

pub(super) const OUTSIDE: &str =
    "they have credentials, or lead to something that the original uses";
pub(super) const OF_HOSTS: &str = "they need files, addresses or directories of the original hosts";
pub(super) const OF_JOIN: &str = "they would keep nodes from joining";
pub(super) const ON_REQUEST: &str = "rehearse_drop_edits has them";

/// Flags that kubeadm sets for each host and cluster.
const OWN: &str = "advertise-address cluster-name external-hostname port secure-port *kubeconfig etcd-servers etcd-cafile \
    etcd-certfile etcd-keyfile";
const OWN_OF_ETCD: &str = "name data-dir initial-advertise-peer-urls initial-cluster* advertise-client-urls listen-client-* \
    listen-peer-urls discovery* force-new-cluster";
const OWN_OF_KUBELET: &str = "*kubeconfig config config-dir container-runtime container-runtime-endpoint cgroup-driver \
    hostname-override node-ip node-labels pod-infra-container-image register-with-taints resolv-conf";
/// Flags with credentials, or with an endpoint to which a component writes.
const OF_OUTSIDE: &str = "*cloud* *webhook* *-endpoint egress-selector-* *tracing* token-auth-file basic-auth-file \
    etcd-servers-overrides image-credential-provider-* provider-id master";
/// Flags that depend on the certificates, the addresses or the data of the original.
const OF_ORIGINAL: &str = "kubelet-certificate-authority emulated-version wal-dir";
/// Flags with a URL that is only a name, or from which only public keys are read.
const WITH_URL: &str = "api-audiences cors-allowed-origins listen-metrics-urls oidc-* service-account-issuer service-account-jwks-uri";
/// Flags with a path that need not exist.
const WITH_OUTPUT: &str = "audit-log-path flex-volume-plugin-dir volume-plugin-dir log-dir log-file cni-bin-dir cni-conf-dir";
/// Files that kubeadm creates in the directory of the certificates.
const OF_KUBEADM: &str = "ca apiserver apiserver-etcd-client apiserver-kubelet-client front-proxy-ca front-proxy-client sa \
    etcd/ca etcd/server etcd/peer etcd/healthcheck-client";

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Verdict {
    Kept,
    /// It is kept, and its path has to be mounted.
    Output,
    /// It is kept if its file can be.
    File,
    /// The rehearsal has a value of its own.
    Own,
    LeftOut(&'static str),
}

fn is_among(patterns: &str, name: &str) -> bool {
    patterns.split_whitespace().any(|pattern| glob::matches(pattern, name))
}

pub(super) fn is_own(component: &str, name: &str) -> bool {
    match component {
        ETCD => is_among(OWN_OF_ETCD, name),
        KUBELET => is_among(OWN_OF_KUBELET, name),
        _ => is_among(OWN, name),
    }
}

/// Judges a flag. The addresses in `replaced` become that of the rehearsal's host.
pub(super) fn judge(
    original: &Original,
    component: &str,
    name: &str,
    value: &str,
    replaced: &[IpAddr],
) -> Verdict {
    // The probes would ask the previous address.
    let is_replaced = |address: &IpAddr| replaced.contains(address) && name != "bind-address";
    let is_of_node =
        |address: &IpAddr| original.nodes.iter().any(|node| node.addresses.contains(address));
    // The beginning of a range is not a host.
    let has_address = !name.contains("cidr")
        && addresses(value).any(|address| is_of_node(&address) && !is_replaced(&address));

    match name {
        _ if is_own(component, name) || value.is_empty() => Verdict::Own,
        _ if original.drops(component, &format!("--{name}")) => Verdict::LeftOut(ON_REQUEST),
        // The kubelet asks its own API server.
        "authentication-token-webhook" | "authorization-mode" if component == KUBELET => {
            Verdict::Kept
        }
        _ if is_among(OF_OUTSIDE, name) || value == "CloudAllocator" => Verdict::LeftOut(OUTSIDE),
        "anonymous-auth" if component == layout::API_SERVER && value != "true" => {
            Verdict::LeftOut(OF_JOIN)
        }
        _ if has_address || is_among(OF_ORIGINAL, name) => Verdict::LeftOut(OF_HOSTS),
        _ if value.contains("://") => match is_among(WITH_URL, name) && !value.contains('@') {
            true => Verdict::Kept,
            false => Verdict::LeftOut(OUTSIDE),
        },
        _ if value.starts_with('/') && is_among(WITH_OUTPUT, name) => Verdict::Output,
        _ if value.starts_with('/') && is_of_kubeadm(original, Path::new(value)) => Verdict::Kept,
        _ if value.starts_with('/') => Verdict::File,
        _ if value.contains("=/") || value.contains(",/") => Verdict::LeftOut(OF_HOSTS),
        _ => Verdict::Kept,
    }
}

/// Returns whether kubeadm creates a certificate or a key.
pub(super) fn is_of_kubeadm(original: &Original, path: &Path) -> bool {
    let name = path.strip_prefix(original.certificates()).map(|name| name.with_extension(""));
    let is_known =
        path.extension().is_some_and(|end| ["crt", "key", "pub"].iter().any(|known| end == *known));
    is_known && name.is_ok_and(|name| is_among(OF_KUBEADM, &name.to_string_lossy()))
}

/// Addresses of IPv4, and those of IPv6 in brackets or on their own.
static ADDRESS: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"\b\d+\.\d+\.\d+\.\d+\b|\[[0-9a-fA-F:]+\]|^[0-9a-fA-F]*:[0-9a-fA-F:]+$")
        .expect("a valid pattern")
});

fn parse(found: &str) -> Option<IpAddr> {
    found.trim_matches(['[', ']']).parse().ok()
}

fn addresses(value: &str) -> impl Iterator<Item = IpAddr> {
    ADDRESS.find_iter(value).filter_map(|found| parse(found.as_str()))
}

/// Returns a value with another address in place of some.
pub(super) fn with_address(value: &str, replaced: &[IpAddr], address: &str) -> String {
    let replace = |found: &Captures| match parse(&found[0]) {
        Some(old) if replaced.contains(&old) => address.to_owned(),
        _ => found[0].to_owned(),
    };
    ADDRESS.replace_all(value, replace).into_owned()
}
