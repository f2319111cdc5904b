//! The server and the credentials in a kubeconfig.

use std::fs;
use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value as Json;

use super::certificate::Parsed;
use super::tree;

const CERTIFICATE: &str = "client-certificate-data";
const KEY: &str = "client-key-data";

/// Returns the end of the first client certificate in a kubeconfig.
pub fn client_expiry(kubeconfig: &str) -> Option<jiff::Timestamp> {
    Some(Kubeconfig::parse(kubeconfig)?.users().next()?.certificate()?.expires)
}

pub(super) struct Kubeconfig {
    pub text: String,
    pub document: Json,
}

/// A user whose certificate and key are embedded, both in base64.
#[derive(Clone, Copy)]
pub(super) struct User<'a> {
    name: &'a Json,
    pub certificate: &'a str,
    pub key: &'a str,
}

impl Kubeconfig {
    pub(super) fn parse(text: &str) -> Option<Self> {
        Some(Self { document: tree::read(text).ok()?, text: text.to_owned() })
    }

    pub(super) fn read(path: &Path) -> Option<Self> {
        // A user's file could be a pipe.
        Self::parse(&path.is_file().then(|| fs::read_to_string(path))?.ok()?)
    }

    fn entries(&self, list: &str) -> impl Iterator<Item = &Json> {
        self.document[list].as_array().into_iter().flatten()
    }

    pub(super) fn users(&self) -> impl Iterator<Item = User<'_>> {
        self.entries("users").filter_map(|entry| {
            let (certificate, key) =
                (entry["user"][CERTIFICATE].as_str()?, entry["user"][KEY].as_str()?);
            Some(User { name: &entry["name"], certificate, key })
        })
    }

    /// Returns the embedded client certificates, each unless it is not valid base64.
    pub(super) fn certificates(&self) -> impl Iterator<Item = Option<String>> {
        let texts = self.entries("users").filter_map(|entry| entry["user"][CERTIFICATE].as_str());
        texts.map(|text| String::from_utf8(STANDARD.decode(text.trim()).ok()?).ok())
    }

    /// Returns the URL of the first cluster in a file.
    pub(super) fn server(path: &Path) -> Option<String> {
        Some(
            Self::read(path)?.entries("clusters").next()?["cluster"]["server"].as_str()?.to_owned(),
        )
    }

    /// Returns the authority of the first cluster with which a user has a context.
    pub(super) fn authority_of(&self, user: User) -> Option<&str> {
        let context = self.entries("contexts").find(|it| it["context"]["user"] == *user.name)?;
        let cluster =
            self.entries("clusters").find(|it| it["name"] == context["context"]["cluster"])?;
        cluster["cluster"]["certificate-authority-data"].as_str()
    }
}

impl User<'_> {
    pub(super) fn certificate(self) -> Option<Parsed> {
        Parsed::from_pem(&STANDARD.decode(self.certificate.trim()).ok()?).ok()
    }

    /// Returns the certificate and the key as one file.
    pub(super) fn pem(self) -> Option<String> {
        let parts =
            [self.certificate, self.key].map(|text| STANDARD.decode(text).unwrap_or_default());
        String::from_utf8(parts.concat()).ok()
    }
}
