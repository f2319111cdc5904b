//! `openssl_csr`: requests for certificates.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value as Json, json};
use x509_parser::num_bigint::BigUint;

use super::encode::{self, Content, Signer};
use super::extensions::{self, DistributionPoint};
use super::program::{self, Key};
use super::target::{self, Change, Properties, State, Target};
use super::{exclusive, names, signature};
use crate::module_utils::args::{Flag, HostPath, Text, TextList};
use crate::module_utils::certificate::{Document, Extension, KeyInfo};
use crate::module_utils::files::Attributes;
use crate::module_utils::mode::Mode;
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat, shell_words,
};

/// Creates a request for a certificate. Needs `openssl` on the host, but neither Python nor cryptography. Signatures
/// of Ed25519 and Ed448 need OpenSSL 3. Write international domains as `xn--`.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(in crate::modules) struct OpensslCsr {
    /// Path of the request.
    path: HostPath,
    /// State: `present` or `absent`. Default: `present`.
    #[serde(default)]
    state: State,
    /// Path of the private key.
    privatekey_path: Option<HostPath>,
    /// The private key itself, instead of its path.
    privatekey_content: Option<Text>,
    /// Passphrase of the private key.
    privatekey_passphrase: Option<Text>,
    /// Digest of the signature. Default: `sha256`.
    #[serde(default = "sha256")]
    digest: Text,
    /// Names and values of the subject, such as `{CN: web.example}`; a value can be a list.
    #[serde(default)]
    subject: Map<String, Json>,
    /// Names and values of the subject in their order, each in a mapping of its own.
    #[serde(default)]
    subject_ordered: Vec<Map<String, Json>>,
    /// Country of the subject.
    #[serde(alias = "C", alias = "countryName")]
    country_name: Option<Text>,
    /// State or province of the subject.
    #[serde(alias = "ST", alias = "stateOrProvinceName")]
    state_or_province_name: Option<Text>,
    /// Locality of the subject.
    #[serde(alias = "L", alias = "localityName")]
    locality_name: Option<Text>,
    /// Organization of the subject.
    #[serde(alias = "O", alias = "organizationName")]
    organization_name: Option<Text>,
    /// Unit of the organization.
    #[serde(alias = "OU", alias = "organizationalUnitName")]
    organizational_unit_name: Option<Text>,
    /// Common name of the subject.
    #[serde(alias = "CN", alias = "commonName")]
    common_name: Option<Text>,
    /// E-mail address of the subject.
    #[serde(alias = "E", alias = "emailAddress")]
    email_address: Option<Text>,
    /// Alternative names with their types, such as `DNS:web.example` or `IP:192.0.2.1`.
    #[serde(default, alias = "subjectAltName")]
    subject_alt_name: TextList,
    /// Marks the alternative names as critical.
    #[serde(default, alias = "subjectAltName_critical")]
    subject_alt_name_critical: Flag,
    /// Uses the common name as alternative name if there is none. Default: `true`.
    #[serde(default = "Flag::yes", alias = "useCommonNameForSAN")]
    use_common_name_for_san: Flag,
    /// Purposes of the key, such as `digitalSignature`.
    #[serde(default, alias = "keyUsage")]
    key_usage: TextList,
    /// Marks `key_usage` as critical.
    #[serde(default, alias = "keyUsage_critical")]
    key_usage_critical: Flag,
    /// Further purposes, such as `serverAuth`.
    #[serde(default, alias = "extKeyUsage", alias = "extendedKeyUsage")]
    extended_key_usage: TextList,
    /// Marks `extended_key_usage` as critical.
    #[serde(default, alias = "extKeyUsage_critical", alias = "extendedKeyUsage_critical")]
    extended_key_usage_critical: Flag,
    /// Constraints, such as `CA:TRUE` and `pathlen:0`.
    #[serde(default, alias = "basicConstraints")]
    basic_constraints: TextList,
    /// Marks `basic_constraints` as critical.
    #[serde(default, alias = "basicConstraints_critical")]
    basic_constraints_critical: Flag,
    /// Requires that servers staple an OCSP response.
    #[serde(default, alias = "ocspMustStaple")]
    ocsp_must_staple: Flag,
    /// Marks `ocsp_must_staple` as critical.
    #[serde(default, alias = "ocspMustStaple_critical")]
    ocsp_must_staple_critical: Flag,
    /// Adds an identifier of the key.
    #[serde(default)]
    create_subject_key_identifier: Flag,
    /// Identifier of the key in hexadecimal, instead of a created one.
    subject_key_identifier: Option<Text>,
    /// Identifier of the CA's key in hexadecimal.
    authority_key_identifier: Option<Text>,
    /// Names of the issuer of the CA's certificate. Needs `authority_cert_serial_number`.
    #[serde(default)]
    authority_cert_issuer: TextList,
    /// Serial number of the CA's certificate.
    authority_cert_serial_number: Option<Text>,
    /// Names for which a CA may sign, such as `DNS:.example` or `IP:192.0.2.0/24`.
    #[serde(default)]
    name_constraints_permitted: TextList,
    /// Names for which it must not sign.
    #[serde(default)]
    name_constraints_excluded: TextList,
    /// Marks the name constraints as critical.
    #[serde(default)]
    name_constraints_critical: Flag,
    /// Places of revocation lists.
    #[serde(default)]
    crl_distribution_points: Vec<DistributionPoint>,
    /// Creates a new request even if there is one.
    #[serde(default)]
    force: Flag,
    /// Creates a backup of the old request.
    #[serde(default)]
    backup: Flag,
    /// Returns the request as `csr`.
    #[serde(default)]
    return_content: Flag,
    /// Name or ID of the user that owns the file.
    owner: Option<Text>,
    /// Name or ID of the group that owns the file.
    group: Option<Text>,
    /// Permissions of the file.
    mode: Option<Mode>,
    // Accepted for compatibility: there is only version 1.
    #[serde(default, rename = "version")]
    _version: Json,
    #[serde(default, rename = "select_crypto_backend")]
    _select_crypto_backend: Json,
}

fn sha256() -> Text {
    Text("sha256".to_owned())
}

impl Module for OpensslCsr {
    const DECLARATION: Declaration =
        Declaration::new("openssl_csr", Repeat::Converges, Locking::None, ClusterEffect::None);
    const SECRETS: &'static [&'static str] = &["privatekey_content", "privatekey_passphrase"];

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let attributes = Attributes {
            owner: self.owner.clone(),
            group: self.group.clone(),
            mode: self.mode.clone(),
        };
        let target = Target { path: &self.path, backup: self.backup, attributes };
        let subject = self.subject()?;
        let alternatives = self.alternative_names(&subject);
        let old = target.read()?.filter(|_| self.state == State::Present);
        let (outcome, text) = if self.state == State::Absent {
            (target.remove(context)?, None)
        } else {
            let change = self.change(old.as_deref(), &subject, &alternatives, context)?;
            (target.write(&change, context)?, change.text(old.as_deref()).map(str::to_owned))
        };
        let before = old.as_deref().map(|text| properties(text, context)).transpose()?;
        let after = match &text {
            Some(_) if text == old => before.clone(),
            text => text.as_deref().map(|text| properties(text, context)).transpose()?,
        };
        let list = |list: &[String]| if list.is_empty() { Json::Null } else { json!(list) };
        let key = self.privatekey_path.as_ref().map(|path| path.display().to_string());
        let outcome = outcome
            .with_diff(target::diff("can_parse_csr", before, after))
            .with("privatekey", key)
            .with("subject", json!(subject))
            .with("subjectAltName", list(&alternatives))
            .with("keyUsage", list(&self.key_usage.0))
            .with("extendedKeyUsage", list(&self.extended_key_usage.0))
            .with("basicConstraints", list(&self.basic_constraints.0))
            .with("ocspMustStaple", self.ocsp_must_staple.0)
            .with("name_constraints_permitted", self.name_constraints_permitted.0.clone())
            .with("name_constraints_excluded", self.name_constraints_excluded.0.clone());
        Ok(if self.return_content.0 { outcome.with("csr", text) } else { outcome })
    }
}

fn properties(text: &str, context: &Context) -> Result<Properties, Failure> {
    let Ok(mut request) = Document::request(text) else { return Ok(None) };
    let is_valid = signature::is_valid(&request.signature, &request.key, context)?;
    request.properties.insert("signature_valid".to_owned(), json!(is_valid));
    Ok(Some(request.properties))
}

impl OpensslCsr {
    fn change(
        &self,
        old: Option<&str>,
        subject: &[(String, String)],
        alternatives: &[String],
        context: &Context,
    ) -> Result<Change, Failure> {
        let (path, content) = (self.privatekey_path.as_ref(), self.privatekey_content.as_ref());
        exclusive("privatekey_path|privatekey_content", path.is_some(), content.is_some())?;
        let old = old.filter(|_| !self.force.0).and_then(|text| Document::request(text).ok());
        // In check mode, the task before this one has not created the key.
        if old.is_none() && context.check && path.is_some_and(|path| !path.exists()) {
            return Ok(Change::Planned);
        }
        let key = program::text_of("private key", path, content)?.ok_or_else(|| {
            Failure::new(
                "state is present but any of the following are missing: privatekey_path, privatekey_content",
            )
        })?;
        let key = Key::parse(&key, self.privatekey_passphrase.as_ref(), context)??;
        let subject = encode::der(&names::subject(subject)?)?;
        let extensions = self.extensions(alternatives, &key.public)?;
        let content = Content { subject: &subject, key: &key.public, extensions: &extensions };
        let new = Signer::new(&key, &self.digest.0)?.request(&content, context)?;
        let wanted = Document::request(&new).map_err(Failure::new)?;
        let is_current = match old {
            Some(old) if self.is_same(&old, &wanted) => {
                signature::is_valid(&old.signature, &old.key, context)?
            }
            _ => false,
        };
        Change::new(!is_current, context, || Ok(new))
    }

    /// Returns whether two requests ask for the same, in any order of their lists.
    fn is_same(&self, old: &Document, new: &Document) -> bool {
        let is_equal = |name: &str| old.get(name) == new.get(name);
        let has_same_items = |name: &str| {
            let [old, new] = [old, new].map(|request| {
                let items = request.get(name).as_array().into_iter().flatten();
                items.map(Json::to_string).collect::<BTreeSet<_>>()
            });
            old == new
        };
        let [old_points, new_points] = [old, new].map(|request| {
            request.extensions.iter().find(|found| found.oid == extensions::DISTRIBUTION_POINTS)
        });
        let is_unordered = |name: &str| match name {
            "subject_ordered" => self.subject_ordered.is_empty(),
            _ => new.get(name).is_array(),
        };
        let mut compared = new
            .properties
            .keys()
            .filter(|name| !matches!(name.as_str(), "subject" | "extensions_by_oid"));
        old_points == new_points
            && compared
                .all(|name| if is_unordered(name) { has_same_items(name) } else { is_equal(name) })
    }

    /// Returns the names and values of the subject.
    fn subject(&self) -> Result<Vec<(String, String)>, Failure> {
        let is_ordered = !self.subject_ordered.is_empty();
        exclusive("subject|subject_ordered", !self.subject.is_empty(), is_ordered)?;
        let single = [
            ("C", &self.country_name),
            ("ST", &self.state_or_province_name),
            ("L", &self.locality_name),
            ("O", &self.organization_name),
            ("OU", &self.organizational_unit_name),
            ("CN", &self.common_name),
            ("emailAddress", &self.email_address),
        ];
        let single = single
            .into_iter()
            .filter_map(|(name, value)| Some((name.to_owned(), value.as_ref()?.0.clone())));
        let mut all: Vec<_> = single.filter(|(_, value)| !value.is_empty()).collect();
        if is_ordered && !all.is_empty() {
            return Err(Failure::new(
                "subject_ordered cannot be combined with any other subject field",
            ));
        }
        for (name, value) in self.subject_ordered.iter().chain([&self.subject]).flatten() {
            let values = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
            all.extend(values.iter().map(|value| (name.clone(), shell_words::plain(value))));
        }
        Ok(all)
    }

    fn alternative_names(&self, subject: &[(String, String)]) -> Vec<String> {
        let given = &self.subject_alt_name.0;
        match subject.iter().find(|(name, _)| matches!(name.as_str(), "CN" | "commonName")) {
            Some((_, name)) if given.is_empty() && self.use_common_name_for_san.0 => {
                vec![format!("DNS:{name}")]
            }
            _ => given.clone(),
        }
    }

    fn extensions(
        &self,
        alternatives: &[String],
        key: &KeyInfo,
    ) -> Result<Vec<Extension>, Failure> {
        type Encoder = fn(&[String]) -> Result<Extension, Failure>;
        let lists: [(&[String], Encoder, Flag); 4] = [
            (alternatives, extensions::alternative_names, self.subject_alt_name_critical),
            (&self.key_usage.0, extensions::key_usage, self.key_usage_critical),
            (
                &self.extended_key_usage.0,
                extensions::extended_key_usage,
                self.extended_key_usage_critical,
            ),
            (
                &self.basic_constraints.0,
                extensions::basic_constraints,
                self.basic_constraints_critical,
            ),
        ];
        let mut all = Vec::new();
        let mut add = |extension, Flag(critical)| all.push(Extension { critical, ..extension });
        for (list, encode, critical) in lists.into_iter().filter(|(list, ..)| !list.is_empty()) {
            add(encode(list)?, critical);
        }
        if self.ocsp_must_staple.0 {
            add(extensions::must_staple(), self.ocsp_must_staple_critical);
        }
        let (permitted, excluded) =
            (&self.name_constraints_permitted.0, &self.name_constraints_excluded.0);
        if !permitted.is_empty() || !excluded.is_empty() {
            add(extensions::name_constraints(permitted, excluded)?, self.name_constraints_critical);
        }
        all.extend(self.subject_key(key)?);
        all.extend(self.authority_key()?);
        if !self.crl_distribution_points.is_empty() {
            all.push(extensions::distribution_points(&self.crl_distribution_points)?);
        }
        Ok(all)
    }

    fn subject_key(&self, key: &KeyInfo) -> Result<Option<Extension>, Failure> {
        let given = identifier("subject_key_identifier", self.subject_key_identifier.as_ref())?;
        match (given, self.create_subject_key_identifier.0) {
            (Some(_), true) => Err(Failure::new(
                "subject_key_identifier cannot be specified if create_subject_key_identifier is true",
            )),
            (Some(given), false) => extensions::subject_key(&given).map(Some),
            (None, true) => extensions::subject_key(&key.identifier).map(Some),
            (None, false) => Ok(None),
        }
    }

    fn authority_key(&self) -> Result<Option<Extension>, Failure> {
        let key = identifier("authority_key_identifier", self.authority_key_identifier.as_ref())?;
        let (issuer, serial) = (&self.authority_cert_issuer.0, &self.authority_cert_serial_number);
        if issuer.is_empty() != serial.is_none() {
            return Err(Failure::new(
                "parameters are required together: authority_cert_issuer, authority_cert_serial_number",
            ));
        }
        let serial = serial.as_ref().map(|Text(text)| {
            let wrong =
                |_| Failure::new(format!("invalid serial number '{text}': expected digits"));
            text.parse::<BigUint>().map(|number| number.to_bytes_be()).map_err(wrong)
        });
        match (key, serial.transpose()?) {
            (None, None) => Ok(None),
            (key, serial) => {
                extensions::authority_key(key.as_deref(), issuer, serial.as_deref()).map(Some)
            }
        }
    }
}

fn identifier(argument: &str, text: Option<&Text>) -> Result<Option<Vec<u8>>, Failure> {
    let wrong =
        || Failure::new(format!("Cannot parse {argument}: expected pairs of hexadecimal digits"));
    text.map(|text| names::bytes(&text.0).ok_or_else(wrong)).transpose()
}
