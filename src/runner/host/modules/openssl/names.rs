//! Parses subjects, alternative names and OIDs in arguments.

use std::net::IpAddr;

use x509_cert::attr::AttributeTypeAndValue;
use x509_cert::der::asn1::{Ia5String, ObjectIdentifier, OctetString, PrintableStringRef};
use x509_cert::der::{Any, Decode, Tag};
use x509_cert::ext::pkix::name::{GeneralName, OtherName};
use x509_cert::name::{Name, RdnSequence, RelativeDistinguishedName};

use super::encode::invalid;
use crate::module_utils::Failure;
use crate::module_utils::certificate::oid_of;

const COUNTRY: &str = "2.5.4.6";
/// Attributes that are not written in UTF-8: country, serial number and qualifier; e-mail and domain.
const PRINTABLE: [&str; 3] = [COUNTRY, "2.5.4.5", "2.5.4.46"];
const ASCII: [&str; 2] = ["1.2.840.113549.1.9.1", "0.9.2342.19200300.100.1.25"];

/// Parses the name of an OID, or its numbers.
pub(super) fn oid(name: &str) -> Result<ObjectIdentifier, Failure> {
    ObjectIdentifier::new(oid_of(name).unwrap_or(name))
        .map_err(|_| Failure::new(format!("Cannot find OID for \"{name}\"")))
}

/// Returns a name with these attributes in their order.
pub(super) fn subject<T: AsRef<str>>(attributes: &[(T, T)]) -> Result<Name, Failure> {
    let mut all = RdnSequence::default();
    for (name, value) in attributes {
        all.push(relative(&[(name, value)])?);
    }
    Ok(Name::hazmat_from_rdn_sequence(all))
}

/// Returns a set of attributes.
pub(super) fn relative<T: AsRef<str>>(
    attributes: &[(T, T)],
) -> Result<RelativeDistinguishedName, Failure> {
    let all = attributes.iter().map(|(name, value)| attribute(name.as_ref(), value.as_ref()));
    all.collect::<Result<Vec<_>, _>>()?.try_into().map_err(invalid)
}

fn attribute(name: &str, value: &str) -> Result<AttributeTypeAndValue, Failure> {
    let oid = oid(name)?;
    let numbers = oid.to_string();
    let (tag, is_valid, expected) = if numbers == COUNTRY && value.len() != 2 {
        (Tag::PrintableString, false, "a code of two letters")
    } else if PRINTABLE.contains(&&*numbers) {
        (Tag::PrintableString, PrintableStringRef::new(value).is_ok(), "letters and digits")
    } else if ASCII.contains(&&*numbers) {
        (Tag::Ia5String, value.is_ascii(), "ASCII")
    } else {
        (Tag::Utf8String, !value.is_empty(), "a text")
    };
    if !is_valid {
        return Err(Failure::new(format!("invalid {name} '{value}': expected {expected}")));
    }
    Ok(AttributeTypeAndValue { oid, value: Any::new(tag, value.as_bytes()).map_err(invalid)? })
}

/// Parses names such as `DNS:web.example`. `what` is their purpose, for the message.
pub(super) fn general(what: &str, names: &[String]) -> Result<Vec<GeneralName>, Failure> {
    let parsed = names.iter().map(|name| {
        general_name(name)
            .map_err(|reason| Failure::new(format!("Cannot parse {what} \"{name}\" ({reason})")))
    });
    parsed.collect()
}

fn general_name(name: &str) -> Result<GeneralName, &'static str> {
    let (kind, value) = name.split_once(':').ok_or("forgot \"DNS:\" prefix?")?;
    let ascii = || Ia5String::new(value).map_err(|_| "write its domain in ASCII, with xn--");
    match kind {
        "DNS" => ascii().map(GeneralName::DnsName),
        "email" => ascii().map(GeneralName::Rfc822Name),
        "URI" => ascii().map(GeneralName::UniformResourceIdentifier),
        "IP" => {
            address(value).map(GeneralName::IpAddress).ok_or("expected an address or a network")
        }
        "RID" => {
            ObjectIdentifier::new(value).map(GeneralName::RegisteredId).or(Err("expected an OID"))
        }
        "otherName" => {
            other(value).map(GeneralName::OtherName).ok_or("expected OID;UTF8:TEXT or OID;HEX")
        }
        "dirName" => {
            directory(value).map(GeneralName::DirectoryName).ok_or("expected NAME=VALUE,…")
        }
        _ => Err("expected DNS, IP, email, URI, RID, otherName or dirName before the colon"),
    }
}

/// Parses an address; that of a network is followed by its mask.
fn address(text: &str) -> Option<OctetString> {
    let (address, length) = text.split_once('/').map_or((text, None), |(a, b)| (a, Some(b)));
    let mut bytes = match address.parse().ok()? {
        IpAddr::V4(address) => address.octets().to_vec(),
        IpAddr::V6(address) => address.octets().to_vec(),
    };
    if let Some(length) = length {
        let length = length.parse::<u32>().ok().filter(|bits| *bits as usize <= bytes.len() * 8)?;
        let mask = (!u128::MAX.checked_shr(length).unwrap_or(0)).to_be_bytes();
        if bytes.iter().zip(mask).any(|(byte, mask)| byte & !mask != 0) {
            return None;
        }
        bytes.extend(mask.into_iter().take(bytes.len()));
    }
    OctetString::new(bytes).ok()
}

fn other(text: &str) -> Option<OtherName> {
    let (oid, value) = text.split_once(';')?;
    let value = match value.strip_prefix("UTF8:").or_else(|| value.strip_prefix("UTF8String:")) {
        Some(text) => Any::new(Tag::Utf8String, text.as_bytes()).ok()?,
        None => Any::from_der(&bytes(value)?).ok()?,
    };
    Some(OtherName { type_id: ObjectIdentifier::new(oid).ok()?, value })
}

/// Parses a name without escapes: `/O=Own/CN=web`, or `CN=web,O=Own` with the last attribute first.
fn directory(text: &str) -> Option<Name> {
    let parts: Vec<&str> = match text.strip_prefix('/') {
        Some(rest) => rest.split('/').collect(),
        None => text.rsplit(',').collect(),
    };
    let attributes = parts.iter().map(|part| part.trim_start().split_once('='));
    subject(&attributes.collect::<Option<Vec<_>>>().filter(|_| !text.contains('\\'))?).ok()
}

/// Parses hexadecimal digits, with or without colons.
pub(super) fn bytes(text: &str) -> Option<Vec<u8>> {
    let digits = text.chars().filter(|c| *c != ':').map(|c| u8::try_from(c.to_digit(16)?).ok());
    let digits: Vec<u8> = digits.collect::<Option<_>>()?;
    let (pairs, rest) = digits.as_chunks();
    rest.is_empty().then(|| pairs.iter().map(|[high, low]| high << 4 | low).collect())
}
