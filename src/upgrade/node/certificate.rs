//! The properties of an X.509 certificate that checks and renewals depend on.

use std::collections::HashSet;
use std::fs;
use std::net::IpAddr;
use std::path::Path;

use jiff::Timestamp;
use x509_parser::extensions::GeneralName;
use x509_parser::pem::Pem;

#[derive(Clone, Debug)]
pub struct Parsed {
    pub begins: Timestamp,
    pub expires: Timestamp,
    pub common_name: String,
    pub subject: String,
    pub issuer: String,
    /// True for a certificate authority.
    pub is_authority: bool,
    /// True if the certificate has an extended key usage (server or client authentication).
    pub has_usages: bool,
    /// Names and addresses of a server.
    pub names: Vec<String>,
}

impl Parsed {
    /// Parses the first certificate of a file, which can also have a key.
    pub fn from_pem(text: &[u8]) -> Result<Self, String> {
        let wrong =
            |what: &dyn ToString| format!("cannot parse the certificate: {}", what.to_string());
        let mut blocks = Pem::iter_from_buffer(text);
        let pem = blocks.find(|pem| pem.as_ref().map_or(true, |pem| pem.label == "CERTIFICATE"));
        let pem = pem.ok_or_else(|| wrong(&"it is not in PEM format"))?.map_err(|it| wrong(&it))?;
        let certificate = pem.parse_x509().map_err(|error| wrong(&error))?;
        let time = |seconds| Timestamp::from_second(seconds).map_err(|error| wrong(&error));
        let names = certificate.subject_alternative_name().ok().flatten();
        let common_name =
            certificate.subject().iter_common_name().next().and_then(|it| it.as_str().ok());
        Ok(Self {
            begins: time(certificate.validity().not_before.timestamp())?,
            expires: time(certificate.validity().not_after.timestamp())?,
            common_name: common_name.unwrap_or_default().to_owned(),
            subject: certificate.subject().to_string(),
            issuer: certificate.issuer().to_string(),
            is_authority: certificate.is_ca(),
            has_usages: certificate.extended_key_usage().is_ok_and(|usages| usages.is_some()),
            names: names.iter().flat_map(|it| &it.value.general_names).filter_map(name).collect(),
        })
    }

    pub(crate) fn read(path: &Path) -> Option<Self> {
        Self::from_pem(&fs::read(path).ok()?).ok()
    }
}

fn name(name: &GeneralName) -> Option<String> {
    match name {
        GeneralName::DNSName(name) => Some((*name).to_owned()),
        GeneralName::IPAddress(bytes) => {
            let short = <[u8; 4]>::try_from(*bytes).map(IpAddr::from);
            let address = short.or_else(|_| <[u8; 16]>::try_from(*bytes).map(IpAddr::from));
            address.ok().map(|address| address.to_string())
        }
        _ => None,
    }
}

/// Returns whether two PEM files have no certificate in common.
pub fn are_disjoint(one: &str, other: &str) -> bool {
    bodies(one).is_disjoint(&bodies(other))
}

fn bodies(pem: &str) -> HashSet<String> {
    let (begin, end) = ("-----BEGIN CERTIFICATE-----", "-----END CERTIFICATE-----");
    let blocks = pem.split(begin).skip(1).filter_map(|block| block.split_once(end));
    blocks.map(|(body, _)| body.split_whitespace().collect()).collect()
}

/// Formats a time as `2026-11-28 05:33 UTC`.
pub fn minute(time: Timestamp) -> String {
    time.strftime("%Y-%m-%d %H:%M UTC").to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn first_certificate_of_a_file_is_parsed() {
        let pem = include_str!("../../../tests/data/kubeadm/apiserver.crt");
        let with_key = format!("-----BEGIN PUBLIC KEY-----\nAAAA\n-----END PUBLIC KEY-----\n{pem}");
        let parsed = Parsed::from_pem(with_key.as_bytes()).expect("a certificate");
        assert_eq!(parsed.common_name, "kube-apiserver");
        assert!(!parsed.is_authority && parsed.has_usages && parsed.begins < parsed.expires);
        assert!(parsed.names.contains(&"kubernetes.default".to_owned()), "{:?}", parsed.names);
        for text in ["", "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"] {
            assert!(Parsed::from_pem(text.as_bytes()).is_err());
        }
    }

    #[test]
    fn certificates_are_compared_without_their_layout() {
        let block =
            |body: &str| format!("-----BEGIN CERTIFICATE-----{body}-----END CERTIFICATE-----\n");
        let old = format!("# the cluster\n{}", block("\r\nMIIC\r\nAAAA\r\n"));
        let new = block("\nMIIC\nBBBB\n");

        assert!(are_disjoint(&old, &new) && are_disjoint(&old, ""));
        assert!(!are_disjoint(&old, &(new + &block("\nMIICAA\nAA\n"))));
    }
}
