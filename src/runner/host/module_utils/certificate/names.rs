//! Names of OIDs, subjects and alternative names, as OpenSSL and community.crypto write them.

use std::net::{Ipv4Addr, Ipv6Addr};

use x509_parser::der_parser::oid::Oid;
use x509_parser::extensions::GeneralName;
use x509_parser::x509::X509Name;

use super::text::colons;

/// Names of attributes, algorithms and usages that have no short name in a certificate.
const NAMES: &[(&str, &str)] = &[
    ("0.9.2342.19200300.100.1.1", "userId"),
    ("0.9.2342.19200300.100.1.25", "domainComponent"),
    ("1.2.840.10040.4.3", "dsa-with-sha1"),
    ("1.2.840.10045.4.1", "ecdsa-with-SHA1"),
    ("1.2.840.10045.4.3.1", "ecdsa-with-SHA224"),
    ("1.2.840.10045.4.3.2", "ecdsa-with-SHA256"),
    ("1.2.840.10045.4.3.3", "ecdsa-with-SHA384"),
    ("1.2.840.10045.4.3.4", "ecdsa-with-SHA512"),
    ("1.2.840.113549.1.1.4", "md5WithRSAEncryption"),
    ("1.2.840.113549.1.1.5", "sha1WithRSAEncryption"),
    ("1.2.840.113549.1.1.10", "rsassaPss"),
    ("1.2.840.113549.1.1.11", "sha256WithRSAEncryption"),
    ("1.2.840.113549.1.1.12", "sha384WithRSAEncryption"),
    ("1.2.840.113549.1.1.13", "sha512WithRSAEncryption"),
    ("1.2.840.113549.1.1.14", "sha224WithRSAEncryption"),
    ("1.2.840.113549.1.9.1", "emailAddress"),
    ("1.3.101.112", "ED25519"),
    ("1.3.101.113", "ED448"),
    ("1.3.6.1.5.5.7.3.1", "TLS Web Server Authentication"),
    ("1.3.6.1.5.5.7.3.2", "TLS Web Client Authentication"),
    ("1.3.6.1.5.5.7.3.3", "Code Signing"),
    ("1.3.6.1.5.5.7.3.4", "E-mail Protection"),
    ("1.3.6.1.5.5.7.3.8", "Time Stamping"),
    ("1.3.6.1.5.5.7.3.9", "OCSP Signing"),
    ("1.3.6.1.5.5.7.3.17", "ipsec Internet Key Exchange"),
    ("1.3.6.1.4.1.311.20.2.2", "Microsoft Smartcardlogin"),
    ("2.16.840.1.101.3.4.3.1", "dsa_with_SHA224"),
    ("2.16.840.1.101.3.4.3.2", "dsa_with_SHA256"),
    ("2.5.29.37.0", "Any Extended Key Usage"),
    ("2.5.4.3", "commonName"),
    ("2.5.4.4", "surname"),
    ("2.5.4.5", "serialNumber"),
    ("2.5.4.6", "countryName"),
    ("2.5.4.7", "localityName"),
    ("2.5.4.8", "stateOrProvinceName"),
    ("2.5.4.9", "streetAddress"),
    ("2.5.4.10", "organizationName"),
    ("2.5.4.11", "organizationalUnitName"),
    ("2.5.4.12", "title"),
    ("2.5.4.13", "description"),
    ("2.5.4.15", "businessCategory"),
    ("2.5.4.17", "postalCode"),
    ("2.5.4.42", "givenName"),
    ("2.5.4.46", "dnQualifier"),
    ("2.5.4.65", "pseudonym"),
    ("2.5.4.97", "organizationIdentifier"),
];

/// Abbreviations in names that are written on one line.
const SHORT: &[(&str, &str)] = &[
    ("0.9.2342.19200300.100.1.1", "UID"),
    ("0.9.2342.19200300.100.1.25", "DC"),
    ("2.5.4.3", "CN"),
    ("2.5.4.6", "C"),
    ("2.5.4.7", "L"),
    ("2.5.4.8", "ST"),
    ("2.5.4.9", "STREET"),
    ("2.5.4.10", "O"),
    ("2.5.4.11", "OU"),
];

/// Other names that arguments can use.
const ALIASES: &[(&str, &str)] = &[
    ("1.3.6.1.4.1.311.20.2.2", "msSmartcardLogin"),
    ("1.3.6.1.5.5.7.3.1", "serverAuth"),
    ("1.3.6.1.5.5.7.3.2", "clientAuth"),
    ("1.3.6.1.5.5.7.3.3", "codeSigning"),
    ("1.3.6.1.5.5.7.3.4", "emailProtection"),
    ("1.3.6.1.5.5.7.3.8", "timeStamping"),
    ("1.3.6.1.5.5.7.3.9", "OCSPSigning"),
    ("1.3.6.1.5.5.7.3.17", "ipsecIKE"),
    ("2.5.29.37.0", "anyExtendedKeyUsage"),
    ("2.5.4.4", "SN"),
    ("2.5.4.9", "street"),
    ("2.5.4.42", "GN"),
];

/// Returns the OID of an attribute or a usage, such as `2.5.4.3` for `CN`.
pub fn oid_of(name: &str) -> Option<&'static str> {
    let mut all = NAMES.iter().chain(SHORT).chain(ALIASES);
    all.find(|(_, known)| *known == name).map(|(oid, _)| *oid)
}

pub(super) fn name_of(oid: &Oid<'_>) -> String {
    let id = oid.to_id_string();
    let known = NAMES.iter().find(|(known, _)| *known == id);
    known.map_or(id, |(_, name)| (*name).to_owned())
}

/// Returns the attributes of a name, in their order.
pub(super) fn attributes(name: &X509Name<'_>) -> Vec<(String, String)> {
    let all = name.iter_attributes();
    all.map(|attribute| {
        let value = attribute.attr_value();
        let text = attribute
            .as_str()
            .map_or_else(|_| String::from_utf8_lossy(value.data).into_owned(), str::to_owned);
        (name_of(attribute.attr_type()), text)
    })
    .collect()
}

/// Writes a name on one line, the last attribute first (RFC 4514).
fn one_line(name: &X509Name<'_>) -> String {
    let all = name.iter_attributes().zip(attributes(name));
    let mut parts: Vec<String> = all
        .map(|(attribute, (_, value))| {
            let id = attribute.attr_type().to_id_string();
            let short =
                SHORT.iter().find(|(known, _)| *known == id).map_or(&*id, |(_, short)| short);
            let mut text = format!("{short}=");
            for character in value.chars() {
                if matches!(character, ',' | '+' | '"' | '\\' | '<' | '>' | ';') {
                    text.push('\\');
                }
                text.push(character);
            }
            text
        })
        .collect();
    parts.reverse();
    parts.join(",")
}

pub(super) fn general_name(name: &GeneralName<'_>) -> String {
    match name {
        GeneralName::DNSName(name) => format!("DNS:{name}"),
        GeneralName::RFC822Name(name) => format!("email:{name}"),
        GeneralName::URI(uri) => format!("URI:{uri}"),
        GeneralName::RegisteredID(oid) => format!("RID:{}", oid.to_id_string()),
        GeneralName::DirectoryName(name) => format!("dirName:{}", one_line(name)),
        GeneralName::IPAddress(bytes) => {
            match (<[u8; 4]>::try_from(*bytes), <[u8; 16]>::try_from(*bytes)) {
                (Ok(v4), _) => format!("IP:{}", Ipv4Addr::from(v4)),
                (_, Ok(v6)) => format!("IP:{}", Ipv6Addr::from(v6)),
                _ => format!("IP:{}", network(bytes).unwrap_or_else(|| colons(bytes))),
            }
        }
        GeneralName::OtherName(oid, value) => {
            format!("otherName:{};{}", oid.to_id_string(), colons(value))
        }
        GeneralName::X400Address(any) | GeneralName::EDIPartyName(any) => colons(any.data),
        GeneralName::Invalid(_, bytes) => colons(bytes),
    }
}

/// Writes an address that is followed by its mask, as in name constraints.
fn network(bytes: &[u8]) -> Option<String> {
    let (address, mask) = bytes.split_at(bytes.len() / 2);
    let length: u32 = mask.iter().map(|byte| byte.count_ones()).sum();
    match (<[u8; 4]>::try_from(address), <[u8; 16]>::try_from(address)) {
        (Ok(v4), _) => Some(format!("{}/{length}", Ipv4Addr::from(v4))),
        (_, Ok(v6)) => Some(format!("{}/{length}", Ipv6Addr::from(v6))),
        _ => None,
    }
}
