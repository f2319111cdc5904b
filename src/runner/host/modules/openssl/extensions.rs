//! Encodes the extensions of requests and certificates.

use schemars::JsonSchema;
use serde::Deserialize;
use x509_cert::der::Encode;
use x509_cert::der::asn1::OctetString;
use x509_cert::der::flagset::FlagSet;
use x509_cert::der::oid::AssociatedOid;
use x509_cert::ext::pkix::constraints::name::GeneralSubtree;
use x509_cert::ext::pkix::crl::dp::{self, Reasons};
use x509_cert::ext::pkix::name::DistributionPointName;
use x509_cert::ext::pkix::{
    AuthorityKeyIdentifier, BasicConstraints, CrlDistributionPoints, ExtendedKeyUsage, KeyUsage,
    KeyUsages, NameConstraints, SubjectAltName, SubjectKeyIdentifier,
};
use x509_cert::serial_number::SerialNumber;

use super::encode::invalid;
use super::{exclusive, names};
use crate::module_utils::Failure;
use crate::module_utils::args::TextList;
use crate::module_utils::certificate::{Extension, MUST_STAPLE, TLS_FEATURE};

pub(super) const SUBJECT_KEY: &str = "2.5.29.14";
pub(super) const DISTRIBUTION_POINTS: &str = "2.5.29.31";
pub(super) const AUTHORITY_KEY: &str = "2.5.29.35";

const KEY_USAGES: [(&str, &str, KeyUsages); 9] = [
    ("digitalSignature", "Digital Signature", KeyUsages::DigitalSignature),
    ("nonRepudiation", "Non Repudiation", KeyUsages::NonRepudiation),
    ("keyEncipherment", "Key Encipherment", KeyUsages::KeyEncipherment),
    ("dataEncipherment", "Data Encipherment", KeyUsages::DataEncipherment),
    ("keyAgreement", "Key Agreement", KeyUsages::KeyAgreement),
    ("keyCertSign", "Certificate Sign", KeyUsages::KeyCertSign),
    ("cRLSign", "CRL Sign", KeyUsages::CRLSign),
    ("encipherOnly", "Encipher Only", KeyUsages::EncipherOnly),
    ("decipherOnly", "Decipher Only", KeyUsages::DecipherOnly),
];

/// A place of revocation lists.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct DistributionPoint {
    /// Names of the list, such as `URI:https://ca.example/revoked.crl`.
    #[serde(default)]
    full_name: TextList,
    /// Name of the list relative to its issuer, such as `CN=list`. Excludes `full_name`.
    #[serde(default)]
    relative_name: TextList,
    /// Names of the issuer of the list.
    #[serde(default)]
    crl_issuer: TextList,
    /// Reasons of the revocations in the list, such as `key_compromise`.
    #[serde(default)]
    reasons: Vec<Reason>,
}

#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
enum Reason {
    KeyCompromise,
    CaCompromise,
    AffiliationChanged,
    Superseded,
    CessationOfOperation,
    CertificateHold,
    PrivilegeWithdrawn,
    AaCompromise,
}

fn encoded<T: AssociatedOid + Encode>(value: &T) -> Result<Extension, Failure> {
    Ok(Extension {
        oid: T::OID.to_string(),
        critical: false,
        value: value.to_der().map_err(invalid)?,
    })
}

/// Returns None for an empty list, which DER leaves out.
fn filled<T>(list: Vec<T>) -> Option<Vec<T>> {
    Some(list).filter(|list| !list.is_empty())
}

pub(super) fn alternative_names(names: &[String]) -> Result<Extension, Failure> {
    encoded(&SubjectAltName(names::general("Subject Alternative Name", names)?))
}

pub(super) fn key_usage(usages: &[String]) -> Result<Extension, Failure> {
    let mut flags = FlagSet::default();
    for usage in usages {
        let known = KEY_USAGES.iter().find(|(short, long, _)| usage == short || usage == long);
        flags |= known.ok_or_else(|| Failure::new(format!("Unknown key usage \"{usage}\"")))?.2;
    }
    encoded(&KeyUsage(flags))
}

pub(super) fn extended_key_usage(usages: &[String]) -> Result<Extension, Failure> {
    let usages = usages.iter().map(|usage| names::oid(usage));
    encoded(&ExtendedKeyUsage(usages.collect::<Result<_, _>>()?))
}

pub(super) fn basic_constraints(constraints: &[String]) -> Result<Extension, Failure> {
    let mut all = BasicConstraints { ca: false, path_len_constraint: None };
    for constraint in constraints {
        let error = |text: String| Failure::new(text);
        match constraint.split_once(':') {
            Some(("CA", value @ ("TRUE" | "FALSE"))) => all.ca = value == "TRUE",
            Some(("CA", value)) => {
                return Err(error(format!("Unknown basic constraint value \"{value}\" for CA")));
            }
            Some(("pathlen", value)) => {
                let wrong = |_| error(format!("Cannot parse path length constraint \"{value}\""));
                all.path_len_constraint = Some(value.trim().parse().map_err(wrong)?);
            }
            _ => return Err(error(format!("Unknown basic constraint \"{constraint}\""))),
        }
    }
    if all.path_len_constraint.is_some() && !all.ca {
        return Err(Failure::new("the constraint pathlen requires CA:TRUE"));
    }
    encoded(&all)
}

pub(super) fn must_staple() -> Extension {
    Extension { oid: TLS_FEATURE.to_owned(), critical: false, value: MUST_STAPLE.to_vec() }
}

pub(super) fn name_constraints(
    permitted: &[String],
    excluded: &[String],
) -> Result<Extension, Failure> {
    let trees = |what: &str, list: &[String]| {
        if let Some(name) = list.iter().find(|name| name.starts_with("IP:") && !name.contains('/'))
        {
            return Err(Failure::new(format!(
                "Cannot parse {what} \"{name}\" (expected a network)"
            )));
        }
        let tree = |base| GeneralSubtree { base, minimum: 0, maximum: None };
        Ok(filled(names::general(what, list)?.into_iter().map(tree).collect()))
    };
    encoded(&NameConstraints {
        permitted_subtrees: trees("name constraints permitted", permitted)?,
        excluded_subtrees: trees("name constraints excluded", excluded)?,
    })
}

pub(super) fn subject_key(identifier: &[u8]) -> Result<Extension, Failure> {
    encoded(&SubjectKeyIdentifier(OctetString::new(identifier).map_err(invalid)?))
}

pub(super) fn authority_key(
    identifier: Option<&[u8]>,
    issuer: &[String],
    serial_number: Option<&[u8]>,
) -> Result<Extension, Failure> {
    encoded(&AuthorityKeyIdentifier {
        key_identifier: identifier.map(OctetString::new).transpose().map_err(invalid)?,
        authority_cert_issuer: filled(names::general("authority cert issuer", issuer)?),
        authority_cert_serial_number: serial_number
            .map(SerialNumber::new)
            .transpose()
            .map_err(invalid)?,
    })
}

pub(super) fn distribution_points(points: &[DistributionPoint]) -> Result<Extension, Failure> {
    let points = points.iter().map(DistributionPoint::parsed);
    encoded(&CrlDistributionPoints(points.collect::<Result<_, _>>()?))
}

impl DistributionPoint {
    fn parsed(&self) -> Result<dp::DistributionPoint, Failure> {
        let (full, relative) = (&self.full_name.0, &self.relative_name.0);
        exclusive("full_name|relative_name", !full.is_empty(), !relative.is_empty())?;
        let crl_issuer = filled(names::general("CRL issuer", &self.crl_issuer.0)?);
        let distribution_point = if !full.is_empty() {
            Some(DistributionPointName::FullName(names::general("full name", full)?))
        } else if !relative.is_empty() {
            let parts = relative.iter().map(|part| part.split_once('=').unwrap_or((part, "")));
            let name = names::relative(&parts.collect::<Vec<_>>())?;
            Some(DistributionPointName::NameRelativeToCRLIssuer(name))
        } else if crl_issuer.is_some() {
            None
        } else {
            return Err(Failure::new(
                "one of the following is required: full_name, relative_name, crl_issuer",
            ));
        };
        let reasons = self.reasons.iter().map(|reason| FlagSet::from(reason.flag()));
        let reasons = reasons.reduce(|all, reason| all | reason);
        Ok(dp::DistributionPoint { distribution_point, reasons, crl_issuer })
    }
}

impl Reason {
    fn flag(self) -> Reasons {
        match self {
            Self::KeyCompromise => Reasons::KeyCompromise,
            Self::CaCompromise => Reasons::CaCompromise,
            Self::AffiliationChanged => Reasons::AffiliationChanged,
            Self::Superseded => Reasons::Superseded,
            Self::CessationOfOperation => Reasons::CessationOfOperation,
            Self::CertificateHold => Reasons::CertificateHold,
            Self::PrivilegeWithdrawn => Reasons::PrivilegeWithdrawn,
            Self::AaCompromise => Reasons::AaCompromise,
        }
    }
}
