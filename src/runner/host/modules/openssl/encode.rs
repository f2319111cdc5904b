//! Encodes and signs requests and certificates, from parts in DER.

use std::fmt::Display;

use jiff::civil::DateTime;
use x509_cert::der::asn1::{BitStringRef, OctetString};
use x509_cert::der::{self, AnyRef, Encode, Tag, TagNumber};
use x509_cert::serial_number::SerialNumber;
use x509_cert::time::Time;

use super::names;
use super::program::Key;
use super::signature::Algorithm;
use crate::module_utils::certificate::{Extension, KeyInfo, pem_text};
use crate::module_utils::{Context, Failure};

/// Attribute of a request that holds its extensions.
const EXTENSION_REQUEST: &str = "1.2.840.113549.1.9.14";

pub(super) fn invalid(error: impl Display) -> Failure {
    Failure::new(format!("cannot encode the arguments: {error}"))
}

/// The statements of a request or a certificate about its subject.
pub(super) struct Content<'a> {
    pub(super) subject: &'a [u8],
    pub(super) key: &'a KeyInfo,
    pub(super) extensions: &'a [Extension],
}

/// The parts that the issuer adds to a certificate.
pub(super) struct Issuance<'a> {
    pub(super) issuer: &'a [u8],
    pub(super) validity: [DateTime; 2],
}

/// The key that signs.
pub(super) struct Signer<'a> {
    key: &'a Key,
    algorithm: Algorithm,
}

impl<'a> Signer<'a> {
    pub(super) fn new(key: &'a Key, digest: &str) -> Result<Self, Failure> {
        Ok(Self { key, algorithm: Algorithm::of(&key.public, digest)? })
    }

    /// Returns a request in PEM (RFC 2986).
    pub(super) fn request(&self, content: &Content, context: &Context) -> Result<String, Failure> {
        let attributes = match extensions(content.extensions)? {
            Some(all) => {
                sequence(&[&der(&names::oid(EXTENSION_REQUEST)?)?, &tagged(Tag::Set, &all)?])?
            }
            None => Vec::new(),
        };
        let parts = [&der(&0_u8)?, content.subject, &content.key.der, &field(0, &attributes)?];
        self.sign("CERTIFICATE REQUEST", &sequence(&parts)?, context)
    }

    /// Returns a certificate of version 3 in PEM (RFC 5280).
    pub(super) fn certificate(
        &self,
        content: &Content,
        issuance: &Issuance,
        context: &Context,
    ) -> Result<String, Failure> {
        // A positive number of 20 bytes at most.
        let mut serial: [u8; 20] = rand::random();
        serial[0] &= 0x7f;
        let serial: SerialNumber = SerialNumber::new(&serial).map_err(invalid)?;
        let extensions = extensions(content.extensions)?.map(|all| field(3, &all)).transpose()?;
        let [from, to] = issuance.validity;
        let parts = [
            &field(0, &der(&2_u8)?)?,
            &der(&serial)?,
            &self.identifier()?,
            issuance.issuer,
            &sequence(&[&time(from)?, &time(to)?])?,
            content.subject,
            &content.key.der,
            &extensions.unwrap_or_default(),
        ];
        self.sign("CERTIFICATE", &sequence(&parts)?, context)
    }

    fn identifier(&self) -> Result<Vec<u8>, Failure> {
        let parameters =
            if self.algorithm.key_type == "RSA" { der(&AnyRef::NULL)? } else { Vec::new() };
        sequence(&[&der(&names::oid(self.algorithm.oid)?)?, &parameters])
    }

    fn sign(&self, label: &str, data: &[u8], context: &Context) -> Result<String, Failure> {
        let signature = self.algorithm.sign(data, self.key, context)?;
        let signature = der(&BitStringRef::from_bytes(&signature).map_err(invalid)?)?;
        Ok(pem_text(label, &sequence(&[data, &self.identifier()?, &signature])?))
    }
}

pub(super) fn der(value: &impl Encode) -> Result<Vec<u8>, Failure> {
    value.to_der().map_err(invalid)
}

fn tagged(tag: Tag, content: &[u8]) -> Result<Vec<u8>, Failure> {
    der(&AnyRef::new(tag, content).map_err(invalid)?)
}

fn sequence(parts: &[&[u8]]) -> Result<Vec<u8>, Failure> {
    tagged(Tag::Sequence, &parts.concat())
}

fn field(number: u32, content: &[u8]) -> Result<Vec<u8>, Failure> {
    tagged(Tag::ContextSpecific { constructed: true, number: TagNumber(number) }, content)
}

fn extensions(all: &[Extension]) -> Result<Option<Vec<u8>>, Failure> {
    let mut encoded = Vec::new();
    for extension in all {
        encoded.push(x509_cert::ext::Extension {
            extn_id: names::oid(&extension.oid)?,
            critical: extension.critical,
            extn_value: OctetString::new(&*extension.value).map_err(invalid)?,
        });
    }
    (!all.is_empty()).then(|| der(&encoded)).transpose()
}

fn time(time: DateTime) -> Result<Vec<u8>, Failure> {
    let parsed = format!("{time}Z").parse::<der::DateTime>();
    let wrong = |_| Failure::new(format!("invalid time {time}: expected one from 1970 on"));
    der(&Time::from(parsed.map_err(wrong)?))
}
