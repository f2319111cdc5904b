//! Public keys.

use serde_json::{Value as Json, json};
use sha1::{Digest, Sha1};
use x509_parser::asn1_rs::Integer;
use x509_parser::num_bigint::BigUint;
use x509_parser::prelude::FromDer;
use x509_parser::public_key::PublicKey;
use x509_parser::x509::SubjectPublicKeyInfo;

use super::text::{fingerprints, number, pem_block, pem_text, unreadable};

/// Curves, with the size of their keys.
const CURVES: &[(&str, &str, u32)] = &[
    ("1.2.840.10045.3.1.1", "secp192r1", 192),
    ("1.2.840.10045.3.1.7", "secp256r1", 256),
    ("1.3.132.0.1", "sect163k1", 163),
    ("1.3.132.0.15", "sect163r2", 163),
    ("1.3.132.0.16", "sect283k1", 283),
    ("1.3.132.0.17", "sect283r1", 283),
    ("1.3.132.0.26", "sect233k1", 233),
    ("1.3.132.0.27", "sect233r1", 233),
    ("1.3.132.0.36", "sect409k1", 409),
    ("1.3.132.0.37", "sect409r1", 409),
    ("1.3.132.0.38", "sect571k1", 571),
    ("1.3.132.0.39", "sect571r1", 571),
    ("1.3.132.0.10", "secp256k1", 256),
    ("1.3.132.0.33", "secp224r1", 224),
    ("1.3.132.0.34", "secp384r1", 384),
    ("1.3.132.0.35", "secp521r1", 521),
    ("1.3.36.3.3.2.8.1.1.7", "brainpoolP256r1", 256),
    ("1.3.36.3.3.2.8.1.1.11", "brainpoolP384r1", 384),
    ("1.3.36.3.3.2.8.1.1.13", "brainpoolP512r1", 512),
];

/// Returns the names of the curves, as community.crypto has them.
pub fn curves() -> impl Iterator<Item = &'static str> {
    CURVES.iter().map(|(_, name, _)| *name)
}

/// Properties of a public key.
#[derive(Clone, Debug, PartialEq)]
pub struct KeyInfo {
    /// Type under the name that community.crypto uses, such as `RSA`.
    pub name: String,
    pub numbers: Json,
    /// The key with its algorithm.
    pub der: Vec<u8>,
    /// Identifier by the first method of RFC 5280.
    pub identifier: Vec<u8>,
}

impl KeyInfo {
    /// Parses a public key in PEM.
    pub fn from_pem(text: &str) -> Result<Self, String> {
        let der = pem_block(text, "PUBLIC KEY")?;
        Ok(Self::new(&SubjectPublicKeyInfo::from_der(&der).map_err(unreadable)?.1))
    }

    pub(super) fn new(key: &SubjectPublicKeyInfo<'_>) -> Self {
        let (name, numbers) = public_key(key);
        let identifier = Sha1::digest(&key.subject_public_key.data).to_vec();
        Self { name, numbers, der: key.raw.to_vec(), identifier }
    }

    pub fn pem(&self) -> String {
        pem_text("PUBLIC KEY", &self.der)
    }

    pub fn fingerprints(&self) -> Json {
        fingerprints(&self.der)
    }
}

/// Returns the type of a public key and its numbers.
fn public_key(key: &SubjectPublicKeyInfo<'_>) -> (String, Json) {
    let oid = key.algorithm.algorithm.to_id_string();
    match (oid.as_str(), key.parsed()) {
        (_, Ok(PublicKey::RSA(rsa))) => {
            let modulus = BigUint::from_bytes_be(rsa.modulus);
            let data = json!({
                "size": modulus.bits(), "modulus": number(&modulus),
                "exponent": number(&BigUint::from_bytes_be(rsa.exponent)),
            });
            ("RSA".to_owned(), data)
        }
        (_, Ok(PublicKey::EC(point))) => {
            let parameters = key.algorithm.parameters.as_ref();
            let id =
                parameters.and_then(|any| any.clone().oid().ok()).map(|oid| oid.to_id_string());
            let curve = CURVES.iter().find(|(known, _, _)| Some(*known) == id.as_deref());
            // The first byte tells that both coordinates follow.
            let data = point.data().get(1..).unwrap_or_default();
            let (x, y) = data.split_at(data.len() / 2);
            let data = json!({
                "curve": curve.map(|(_, name, _)| *name), "exponent_size": curve.map(|(_, _, size)| *size),
                "x": number(&BigUint::from_bytes_be(x)), "y": number(&BigUint::from_bytes_be(y)),
            });
            ("ECC".to_owned(), data)
        }
        (_, Ok(PublicKey::DSA(y))) => {
            let mut rest = key.algorithm.parameters.as_ref().map_or(&[][..], |any| any.data);
            let [p, q, g] = [(); 3].map(|()| {
                let Ok((after, integer)) = Integer::from_der(rest) else { return BigUint::ZERO };
                rest = after;
                BigUint::from_bytes_be(integer.as_ref())
            });
            let data = json!({
                "size": p.bits(), "p": number(&p), "q": number(&q), "g": number(&g),
                "y": number(&BigUint::from_bytes_be(y)),
            });
            ("DSA".to_owned(), data)
        }
        ("1.3.101.110", _) => ("X25519".to_owned(), json!({})),
        ("1.3.101.111", _) => ("X448".to_owned(), json!({})),
        ("1.3.101.112", _) => ("Ed25519".to_owned(), json!({})),
        ("1.3.101.113", _) => ("Ed448".to_owned(), json!({})),
        _ => (format!("unknown ({oid})"), json!({})),
    }
}
