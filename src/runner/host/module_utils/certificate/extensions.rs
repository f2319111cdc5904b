//! Properties that the extensions of a certificate or request describe.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Map, Value as Json, json};
use x509_parser::extensions::{GeneralName, GeneralSubtree, ParsedExtension, X509Extension};
use x509_parser::num_bigint::BigUint;

use super::names::{general_name, name_of};
use super::text::{colons, number};

/// Extension with the features of TLS that a certificate requires.
pub const TLS_FEATURE: &str = "1.3.6.1.5.5.7.1.24";
/// Its value for "OCSP Must Staple".
pub const MUST_STAPLE: &[u8] = &[0x30, 0x03, 0x02, 0x01, 0x05];

/// Properties of certificates and requests.
const COMMON: [&str; 9] = [
    "key_usage",
    "extended_key_usage",
    "basic_constraints",
    "subject_alt_name",
    "ocsp_must_staple",
    "subject_key_identifier",
    "authority_key_identifier",
    "authority_cert_issuer",
    "authority_cert_serial_number",
];

/// Returns the properties that certificates and requests have, and those in `own`.
pub(super) fn properties(extensions: &[X509Extension<'_>], own: &[&str]) -> Map<String, Json> {
    let mut info = Map::new();
    for name in COMMON.iter().chain(own) {
        info.insert((*name).to_owned(), Json::Null);
        info.extend(critical_flag(name).map(|flag| (flag, json!(false))));
    }
    let mut by_oid = Map::new();
    for extension in extensions {
        let oid = extension.oid.to_id_string();
        for (name, value) in extension_info(extension.parsed_extension(), &oid, extension.value) {
            if let Some(property) = info.get_mut(name) {
                *property = value;
                info.extend(critical_flag(name).map(|flag| (flag, json!(extension.critical))));
            }
        }
        let value = BASE64_STANDARD.encode(extension.value);
        by_oid.insert(oid, json!({"critical": extension.critical, "value": value}));
    }
    info.insert("extensions_by_oid".to_owned(), by_oid.into());
    info
}

/// Returns the property that tells whether another one is critical.
fn critical_flag(name: &str) -> Option<String> {
    match name {
        "key_usage" | "extended_key_usage" | "basic_constraints" | "subject_alt_name"
        | "ocsp_must_staple" => Some(format!("{name}_critical")),
        "name_constraints_permitted" => Some("name_constraints_critical".to_owned()),
        _ => None,
    }
}

/// Returns the properties that an extension describes.
fn extension_info(
    extension: &ParsedExtension<'_>,
    oid: &str,
    raw: &[u8],
) -> Vec<(&'static str, Json)> {
    match extension {
        ParsedExtension::KeyUsage(usage) => {
            let usages = [
                (usage.crl_sign(), "CRL Sign"),
                (usage.key_cert_sign(), "Certificate Sign"),
                (usage.data_encipherment(), "Data Encipherment"),
                (usage.key_agreement() && usage.decipher_only(), "Decipher Only"),
                (usage.digital_signature(), "Digital Signature"),
                (usage.key_agreement() && usage.encipher_only(), "Encipher Only"),
                (usage.key_agreement(), "Key Agreement"),
                (usage.key_encipherment(), "Key Encipherment"),
                (usage.non_repudiation(), "Non Repudiation"),
            ];
            let usages = usages.iter().filter(|(is_set, _)| *is_set).map(|(_, name)| *name);
            vec![("key_usage", json!(usages.collect::<Vec<_>>()))]
        }
        ParsedExtension::ExtendedKeyUsage(usage) => {
            let known = [
                (usage.any, "Any Extended Key Usage"),
                (usage.server_auth, "TLS Web Server Authentication"),
                (usage.client_auth, "TLS Web Client Authentication"),
                (usage.code_signing, "Code Signing"),
                (usage.email_protection, "E-mail Protection"),
                (usage.time_stamping, "Time Stamping"),
                (usage.ocsp_signing, "OCSP Signing"),
            ];
            let known =
                known.iter().filter(|(is_set, _)| *is_set).map(|(_, name)| (*name).to_owned());
            let mut usages: Vec<String> = known.chain(usage.other.iter().map(name_of)).collect();
            usages.sort();
            vec![("extended_key_usage", json!(usages))]
        }
        ParsedExtension::BasicConstraints(constraints) => {
            let ca = if constraints.ca { "CA:TRUE" } else { "CA:FALSE" };
            let length = constraints.path_len_constraint.map(|length| format!("pathlen:{length}"));
            let all = [Some(ca.to_owned()), length];
            vec![("basic_constraints", json!(all.into_iter().flatten().collect::<Vec<_>>()))]
        }
        ParsedExtension::SubjectAlternativeName(names) => {
            let names = names.general_names.iter().map(general_name);
            vec![("subject_alt_name", json!(names.collect::<Vec<_>>()))]
        }
        ParsedExtension::SubjectKeyIdentifier(id) => {
            vec![("subject_key_identifier", json!(colons(id.0)))]
        }
        ParsedExtension::AuthorityKeyIdentifier(id) => {
            let issuer = id.authority_cert_issuer.as_ref();
            let issuer = issuer.map(|names| names.iter().map(general_name).collect::<Vec<_>>());
            vec![
                (
                    "authority_key_identifier",
                    json!(id.key_identifier.as_ref().map(|id| colons(id.0))),
                ),
                ("authority_cert_issuer", json!(issuer)),
                (
                    "authority_cert_serial_number",
                    id.authority_cert_serial
                        .map_or(Json::Null, |serial| number(&BigUint::from_bytes_be(serial))),
                ),
            ]
        }
        ParsedExtension::AuthorityInfoAccess(access) => {
            let uri = |method: &str| {
                access.accessdescs.iter().find_map(|entry| match &entry.access_location {
                    GeneralName::URI(uri) if entry.access_method.to_id_string() == method => {
                        Some(*uri)
                    }
                    _ => None,
                })
            };
            vec![
                ("ocsp_uri", json!(uri("1.3.6.1.5.5.7.48.1"))),
                ("issuer_uri", json!(uri("1.3.6.1.5.5.7.48.2"))),
            ]
        }
        ParsedExtension::NameConstraints(constraints) => {
            let names = |trees: &Option<Vec<GeneralSubtree<'_>>>| {
                trees.iter().flatten().map(|tree| general_name(&tree.base)).collect()
            };
            vec![
                ("name_constraints_permitted", names(&constraints.permitted_subtrees)),
                ("name_constraints_excluded", names(&constraints.excluded_subtrees)),
            ]
        }
        _ if oid == TLS_FEATURE => vec![("ocsp_must_staple", json!(raw == MUST_STAPLE))],
        _ => Vec::new(),
    }
}
