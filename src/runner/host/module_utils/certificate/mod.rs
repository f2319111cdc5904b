//! Reads X.509 certificates and requests, with their properties under the names of community.crypto.

mod extensions;
mod key;
mod names;
mod text;

use jiff::Timestamp;
use serde_json::{Map, Value as Json, json};
use x509_parser::certification_request::X509CertificationRequest;
use x509_parser::cri_attributes::ParsedCriAttribute;
use x509_parser::extensions::{ParsedExtension, X509Extension};
use x509_parser::prelude::{FromDer, X509Certificate};
use x509_parser::time::ASN1Time;
use x509_parser::x509::{SubjectPublicKeyInfo, X509Name, X509Version};

pub use extensions::{MUST_STAPLE, TLS_FEATURE};
pub use key::{KeyInfo, curves};
pub use names::oid_of;
pub use text::pem_text;
use text::{fingerprints, number, pem_block, unreadable};

/// Form of the times of a certificate.
pub const TIME: &str = "%Y%m%d%H%M%SZ";

/// A certificate, or a request for one.
#[derive(Clone, Debug)]
pub struct Document {
    /// The subject in DER.
    pub subject: Vec<u8>,
    pub key: KeyInfo,
    /// Identifier of the key, if an extension has one.
    pub key_identifier: Option<Vec<u8>>,
    pub extensions: Vec<Extension>,
    pub signature: Signature,
    pub properties: Map<String, Json>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Extension {
    pub oid: String,
    pub critical: bool,
    pub value: Vec<u8>,
}

#[derive(Clone, Debug)]
pub struct Signature {
    /// OID of the algorithm.
    pub algorithm: String,
    /// The bytes that are signed.
    pub data: Vec<u8>,
    pub value: Vec<u8>,
}

impl Document {
    /// Parses the first certificate in a PEM text.
    pub fn certificate(pem: &str) -> Result<Self, String> {
        let der = pem_block(pem, "CERTIFICATE")?;
        let (_, certificate) = X509Certificate::from_der(&der).map_err(unreadable)?;
        let signature = Signature {
            algorithm: certificate.signature_algorithm.algorithm.to_id_string(),
            data: certificate.tbs_certificate.as_ref().to_vec(),
            value: certificate.signature_value.data.to_vec(),
        };
        let mut properties =
            extensions::properties(certificate.extensions(), &["ocsp_uri", "issuer_uri"]);
        properties.extend(issuance(&certificate));
        properties.insert("fingerprints".to_owned(), fingerprints(&der));
        let (subject, key) = (certificate.subject(), certificate.public_key());
        Ok(Self::new(subject, key, certificate.extensions(), signature, properties))
    }

    /// Parses the first request in a PEM text.
    pub fn request(pem: &str) -> Result<Self, String> {
        let der = pem_block(pem, "CERTIFICATE REQUEST")?;
        let (_, request) = X509CertificationRequest::from_der(&der).map_err(unreadable)?;
        let info = &request.certification_request_info;
        let signature = Signature {
            algorithm: request.signature_algorithm.algorithm.to_id_string(),
            data: info.raw.to_vec(),
            value: request.signature_value.data.to_vec(),
        };
        let requested =
            info.iter_attributes().find_map(|attribute| match attribute.parsed_attribute() {
                ParsedCriAttribute::ExtensionRequest(requested) => Some(&*requested.extensions),
                _ => None,
            });
        let requested = requested.unwrap_or_default();
        let own = ["name_constraints_permitted", "name_constraints_excluded"];
        let properties = extensions::properties(requested, &own);
        Ok(Self::new(&info.subject, &info.subject_pki, requested, signature, properties))
    }

    fn new(
        subject: &X509Name<'_>,
        key: &SubjectPublicKeyInfo<'_>,
        extensions: &[X509Extension<'_>],
        signature: Signature,
        mut properties: Map<String, Json>,
    ) -> Self {
        let key = KeyInfo::new(key);
        properties.extend(name_properties("subject", subject));
        properties.extend([
            ("public_key".to_owned(), json!(key.pem())),
            ("public_key_type".to_owned(), json!(key.name)),
            ("public_key_data".to_owned(), key.numbers.clone()),
            ("public_key_fingerprints".to_owned(), key.fingerprints()),
        ]);
        let key_identifier = extensions.iter().find_map(|found| match found.parsed_extension() {
            ParsedExtension::SubjectKeyIdentifier(identifier) => Some(identifier.0.to_vec()),
            _ => None,
        });
        let extensions = extensions.iter().map(|extension| Extension {
            oid: extension.oid.to_id_string(),
            critical: extension.critical,
            value: extension.value.to_vec(),
        });
        let (subject, extensions) = (subject.as_raw().to_vec(), extensions.collect());
        Self { subject, key, key_identifier, extensions, signature, properties }
    }

    /// Returns a property; null if there is none of this name.
    pub fn get(&self, name: &str) -> &Json {
        self.properties.get(name).unwrap_or(&Json::Null)
    }
}

/// Returns the properties that the issuer of a certificate sets.
fn issuance(certificate: &X509Certificate<'_>) -> Map<String, Json> {
    let (before, after) = (certificate.validity().not_before, certificate.validity().not_after);
    let is_expired = after.timestamp() < Timestamp::now().as_second();
    let version = match certificate.version() {
        X509Version::V1 => json!(1),
        X509Version::V3 => json!(3),
        _ => json!("unknown"),
    };
    let all = [
        ("version", version),
        ("serial_number", number(&certificate.serial)),
        ("signature_algorithm", json!(names::name_of(&certificate.signature_algorithm.algorithm))),
        ("not_before", json!(time_text(before))),
        ("not_after", json!(time_text(after))),
        ("expired", json!(is_expired)),
    ];
    let all = all.map(|(name, value)| (name.to_owned(), value));
    all.into_iter().chain(name_properties("issuer", certificate.issuer())).collect()
}

/// Writes a time as [`TIME`]. A [`Timestamp`] cannot hold the last day of 9999, which stands for no end.
fn time_text(time: ASN1Time) -> String {
    let time = time.to_datetime();
    let (year, month, day) = (time.year(), u8::from(time.month()), time.day());
    let (hour, minute, second) = time.to_hms();
    format!("{year:04}{month:02}{day:02}{hour:02}{minute:02}{second:02}Z")
}

fn name_properties(name: &str, value: &X509Name<'_>) -> [(String, Json); 2] {
    let ordered = names::attributes(value);
    let mapping: Map<_, _> =
        ordered.iter().map(|(key, value)| (key.clone(), json!(value))).collect();
    [(name.to_owned(), mapping.into()), (format!("{name}_ordered"), json!(ordered))]
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `tests/data/certificates` has results of community.crypto's filter, with large numbers as strings and only the
    /// fingerprints that are supported here.
    #[test]
    fn properties_equal_those_of_community_crypto() {
        let directory = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../tests/data/certificates");
        let mut count = 0;
        for file in std::fs::read_dir(directory).expect("a directory").flatten() {
            let path = file.path();
            if path.extension().is_none_or(|extension| extension != "pem") {
                continue;
            }
            let text = std::fs::read_to_string(&path).expect("a certificate");
            let recorded = std::fs::read_to_string(path.with_extension("json")).expect("a result");
            let recorded: Json = serde_json::from_str(&recorded).expect("JSON");
            let info = Document::certificate(&text).expect("properties").properties;
            for (name, value) in recorded.as_object().expect("an object") {
                assert_eq!(info.get(name), Some(value), "{name} in {}", path.display());
            }
            count += 1;
        }
        assert_eq!(count, 4);
        assert!(Document::certificate("no certificate").is_err());
    }
}
