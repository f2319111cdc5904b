//! Certificates that a rollback keeps.
//!
//! `kubeadm upgrade` renews the certificates of a control plane node. Weeks later the saved
//! certificates may have expired, and clients would reject a control plane node that gets them
//! back.

use jiff::{SignedDuration, Timestamp};

use super::input::Host;
use kup_node::certificate::{Parsed, minute};
use kup_node::host_state::Record;
use kup_node::precheck_host::Certificate;

/// Minimum remaining validity of a saved certificate that is restored.
const MIN_VALIDITY: SignedDuration = SignedDuration::from_hours(7 * 24);

/// Returns the certificate files to keep, with their keys; or the problems that prevent a rollback.
pub(super) fn files_to_keep(
    host: &Host,
    saved: &Record,
    now: Timestamp,
) -> Result<Vec<String>, Vec<String>> {
    let mut keep = Vec::new();
    let mut problems = Vec::new();
    for (file, to) in saved.certificates.iter().filter_map(|file| Some((file, expiry(file)?))) {
        if to > now + MIN_VALIDITY {
            continue;
        }
        let path = &file.path;
        let renewed = host
            .certificates
            .iter()
            .find(|one| one.path == *path)
            .and_then(expiry)
            .filter(|end| *end > to && *end > now);
        match renewed {
            Some(_) if !same_authorities(host, saved) => problems.push(format!(
                "the saved {path} expires on {}, and the renewed one was signed by another \
                 certificate authority; restore the certificates manually, or restore a newer state",
                minute(to)
            )),
            Some(_) => {
                keep.push(path.clone());
                keep.extend(path.strip_suffix(".crt").map(|stem| format!("{stem}.key")));
            }
            None if to <= now => problems.push(format!(
                "the saved {path} expired on {}, and the current one is not valid for longer; renew \
                 it first with kup-play renew-certificates",
                minute(to)
            )),
            // The saved certificate expires soon, but there is no better one.
            None => {}
        }
    }
    if problems.is_empty() { Ok(keep) } else { Err(problems) }
}

/// Returns the earliest expiry of the certificates in a file, without certificate authorities.
fn expiry(file: &Certificate) -> Option<Timestamp> {
    let all = file.pem.iter().filter_map(|pem| Parsed::from_pem(pem.as_bytes()).ok());
    all.filter(|one| !one.is_authority).map(|one| one.expires).min()
}

/// Returns true if the host still has the certificate authorities of the saved state.
pub(super) fn same_authorities(host: &Host, saved: &Record) -> bool {
    let authorities = saved.certificates.iter().filter(|file| file.path.ends_with("ca.crt"));
    authorities.into_iter().all(|file| host.certificates.contains(file))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::upgrade::rollback::testing::host;

    /// Issued by the same certificate authority; valid until 2024-06-01 and 2025-06-01.
    const SAVED: &str = include_str!("../../../tests/data/certificates/saved.crt");
    const RENEWED: &str = include_str!("../../../tests/data/certificates/renewed.crt");
    const AUTHORITY: &str = include_str!("../../../tests/data/certificates/ca.crt");

    fn certificate(name: &str, pem: &str) -> Certificate {
        let path = format!("/etc/kubernetes/{name}");
        Certificate { path, pem: vec![pem.to_owned()], error: None }
    }

    fn at(time: &str, saved: &[Certificate], now: &[Certificate]) -> Result<Vec<String>, String> {
        let host = Host { certificates: now.to_vec(), ..host() };
        let record = Record { certificates: saved.to_vec(), ..Record::default() };
        let time = time.parse().expect("a time");
        files_to_keep(&host, &record, time).map_err(|problems| problems.join("\n"))
    }

    #[test]
    fn renewed_certificates_are_kept_when_saved_ones_expire_soon() {
        let all = |leaf: &str| {
            [
                certificate("pki/ca.crt", AUTHORITY),
                certificate("pki/apiserver.crt", leaf),
                certificate("admin.conf", leaf),
            ]
        };
        let paths = ["pki/apiserver.crt", "pki/apiserver.key", "admin.conf"];
        let paths = paths.map(|path| format!("/etc/kubernetes/{path}")).to_vec();
        let (saved, renewed) = (all(SAVED), all(RENEWED));
        assert_eq!(at("2024-05-20T00:00:00Z", &saved, &renewed), Ok(vec![]));
        assert_eq!(at("2024-05-28T00:00:00Z", &saved, &renewed), Ok(paths.clone()));
        assert_eq!(at("2024-07-01T00:00:00Z", &saved, &renewed), Ok(paths));
        assert_eq!(at("2024-05-28T00:00:00Z", &saved, &saved), Ok(vec![]));
        let problem = at("2024-07-01T00:00:00Z", &saved, &saved).expect_err("nothing is valid");
        assert!(problem.contains("admin.conf expired on 2024-06-01"), "{problem}");
    }

    #[test]
    fn rollback_is_refused_when_certificate_authority_has_changed() {
        let saved = [certificate("pki/ca.crt", AUTHORITY), certificate("pki/apiserver.crt", SAVED)];
        let now = [certificate("pki/ca.crt", RENEWED), certificate("pki/apiserver.crt", RENEWED)];
        let problem = at("2024-07-01T00:00:00Z", &saved, &now).expect_err("refused");
        assert!(problem.contains("another certificate authority"), "{problem}");
    }
}
