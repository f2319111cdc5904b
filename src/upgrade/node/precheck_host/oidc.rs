//! The keys of the OIDC issuers that this host's API server trusts.

use std::fs;
use std::path::PathBuf;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::Deserialize;
use serde::de::DeserializeOwned;

use crate::static_pod::Manifest;
use crate::{partial, tree};
use kup_host::module_utils::files::cannot;
use kup_host::module_utils::http::{self, Request};
use kup_host::module_utils::{Context, Failure};

const MAX_RSA_BYTES: usize = 4096 / 8;

partial::structs! {
    struct Authentication {
        jwt: Vec<Authenticator>,
    }

    struct Authenticator {
        issuer: Issuer,
    }

    struct Issuer {
        url: String,
        #[serde(rename = "discoveryURL")]
        discovery_url: Option<String>,
        /// Certificates as PEM.
        certificate_authority: Option<String>,
    }
}

#[derive(Deserialize)]
struct Discovery {
    jwks_uri: String,
}

#[derive(Deserialize)]
struct KeySet {
    keys: Vec<Key>,
}

#[derive(Deserialize)]
struct Key {
    /// Modulus of an RSA key.
    n: Option<String>,
}

/// Returns the URLs of the issuers that have an RSA key of more than 4096 bits.
pub(super) fn with_large_keys(
    context: &Context,
    manifest: &Manifest,
) -> Result<Vec<String>, Failure> {
    let mut found = Vec::new();
    for issuer in issuers(manifest)? {
        if issuer.keys(context)?.iter().any(Key::is_too_large) {
            found.push(issuer.url);
        }
    }
    Ok(found)
}

fn issuers(manifest: &Manifest) -> Result<Vec<Issuer>, Failure> {
    let read =
        |path: PathBuf| fs::read_to_string(&path).map_err(|error| cannot("read", &path, &error));

    if let Some(path) = manifest.host_path("authentication-config") {
        let file = tree::read(&read(path)?).map_err(|error| {
            Failure::new(format!("cannot parse --authentication-config: {error}"))
        })?;
        let Authentication { jwt } = partial::from_json(&file);
        return Ok(jwt.into_iter().map(|authenticator| authenticator.issuer).collect());
    }

    let Some(url) = manifest.flag("oidc-issuer-url").filter(|url| !url.is_empty()) else {
        return Ok(Vec::new());
    };
    let certificate_authority = manifest.host_path("oidc-ca-file").map(read).transpose()?;
    Ok(vec![Issuer { url: url.to_owned(), discovery_url: None, certificate_authority }])
}

impl Issuer {
    fn keys(&self, context: &Context) -> Result<Vec<Key>, Failure> {
        let usual = format!("{}/.well-known/openid-configuration", self.url.trim_end_matches('/'));
        let Discovery { jwks_uri } =
            self.get(context, self.discovery_url.as_ref().unwrap_or(&usual))?;
        self.get(context, &jwks_uri).map(|KeySet { keys }| keys)
    }

    fn get<T: DeserializeOwned>(&self, context: &Context, url: &str) -> Result<T, Failure> {
        let failed = |reason: String| Failure::new(format!("cannot read {url}: {reason}"));
        // The issuer names the second URL, which must not be a file of this host.
        if !url.starts_with("http") {
            return Err(failed("it is not a web address".to_owned()));
        }

        let mut request = Request { use_netrc: false, ..Request::get(url) };
        if let Some(certificates) =
            self.certificate_authority.as_ref().filter(|text| !text.is_empty())
        {
            let path = context.scratch.join("oidc-ca.crt");
            fs::write(&path, certificates).map_err(|error| cannot("write", &path, &error))?;
            request.ca_path = Some(path);
        }

        let mut answer = http::fetch(&request, context);
        if !answer.is_good() {
            return Err(failed(answer.msg));
        }
        let body = answer.read().map_err(|error| failed(error.to_string()))?;
        serde_json::from_slice(&body).map_err(|error| failed(error.to_string()))
    }
}

impl Key {
    fn is_too_large(&self) -> bool {
        let modulus = self
            .n
            .as_ref()
            .and_then(|text| URL_SAFE_NO_PAD.decode(text.trim_end_matches('=')).ok());
        // Some issuers put a zero before it.
        modulus.is_some_and(|bytes| {
            bytes.iter().skip_while(|byte| **byte == 0).count() > MAX_RSA_BYTES
        })
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader, Write};
    use std::net::TcpListener;
    use std::thread;

    use serde_json::json;

    use super::*;
    use crate::layout::API_SERVER;

    /// Starts an issuer whose RSA key has a number of bits, and returns its URL.
    fn issuer(bits: usize) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let url = format!("http://{}", listener.local_addr().expect("an address"));
        let modulus = URL_SAFE_NO_PAD.encode([vec![0], vec![0xff; bits / 8]].concat());
        let body = json!({"jwks_uri": format!("{url}/keys"), "keys": [{"kty": "EC"}, {"kty": "RSA", "n": modulus}]}).to_string();

        thread::spawn(move || {
            for mut stream in listener.incoming().flatten() {
                BufReader::new(&stream).lines().map_while(Result::ok).find(String::is_empty);
                write!(stream, "HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n{body}", body.len())
                    .expect("an answer");
            }
        });
        url
    }

    fn found(flag: &str) -> Result<Vec<String>, Failure> {
        let pod = json!({"spec": {"containers": [{"command": [API_SERVER, flag]}]}});
        with_large_keys(&Context::default(), &Manifest::new(API_SERVER, &pod))
    }

    #[test]
    fn only_keys_above_4096_bits_are_reported() {
        let [usual, large] = [4096, 8192].map(issuer);
        let file = tempfile::NamedTempFile::new().expect("a file");
        let jwt = [&usual, &large].map(|url| json!({"issuer": {"url": url}}));
        fs::write(&file, json!({"jwt": jwt}).to_string()).expect("written");

        for flag in [
            format!("--oidc-issuer-url={large}"),
            format!("--authentication-config={}", file.path().display()),
        ] {
            assert_eq!(found(&flag).expect("keys"), [large.as_str()]);
        }
        assert!(found("--v=2").expect("no issuer").is_empty());
        assert!(
            found("--oidc-issuer-url=http://127.0.0.1:1").is_err(),
            "unknown keys are not small ones"
        );
    }
}
