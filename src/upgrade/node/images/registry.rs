//! Asks a registry whether it has an image, without credentials and without pulling it.

use std::collections::HashMap;
use std::io::ErrorKind;
use std::net::{TcpStream, ToSocketAddrs};
use std::time::Duration;

use serde::Deserialize;

use super::reference::Reference;
use kup_host::module_utils::Context;
use kup_host::module_utils::http::{self, Answer, Request};

const TIMEOUT: Duration = Duration::from_secs(3);
const MANIFESTS: &str = "application/vnd.oci.image.index.v1+json, \
    application/vnd.oci.image.manifest.v1+json, \
    application/vnd.docker.distribution.manifest.list.v2+json, \
    application/vnd.docker.distribution.manifest.v2+json, */*";

/// The reason why a registry cannot be reached.
#[derive(Clone, Debug)]
pub(crate) struct Unreachable {
    pub reason: String,
    /// True if it may only be slow.
    pub is_silent: bool,
}

#[derive(Deserialize)]
struct Token {
    token: Option<String>,
    access_token: Option<String>,
}

/// Checks that a server, given as `HOST` or `HOST:PORT`, accepts connections.
pub(crate) fn reach(server: &str) -> Result<(), Unreachable> {
    let addresses = server.to_socket_addrs().or_else(|_| (server, 443).to_socket_addrs());
    let unknown = Unreachable { reason: format!("{server} does not resolve"), is_silent: false };

    let mut result = Err(unknown);
    for address in addresses.into_iter().flatten().take(2) {
        let Err(error) = TcpStream::connect_timeout(&address, TIMEOUT) else { return Ok(()) };
        let is_silent = error.kind() == ErrorKind::TimedOut;
        result = Err(Unreachable { reason: format!("{server}: {error}"), is_silent });
    }
    result
}

/// Returns whether the registry says that it does not have the image.
pub(crate) fn lacks(image: &Reference, context: &Context) -> bool {
    let server = image.server();
    let is_local = server.starts_with("127.") || server.split(':').next() == Some("localhost");
    let head = |scheme: &str, token: Option<&str>| {
        let url =
            format!("{scheme}://{server}/v2/{}/manifests/{}", image.repository, image.version);
        let mut headers = vec![("Accept".to_owned(), MANIFESTS.to_owned())];
        headers.extend(token.map(|token| ("Authorization".to_owned(), format!("Bearer {token}"))));
        http::fetch(&Request { method: "HEAD".to_owned(), headers, ..request(&url) }, context)
    };

    // Runtimes also use a registry on their own host without TLS.
    let schemes: &[&str] = if is_local { &["https", "http"] } else { &["https"] };
    schemes.iter().any(|scheme| {
        let mut answer = head(scheme, None);
        if let Some(token) = anonymous_token(&answer, image, context) {
            answer = head(scheme, Some(&token));
        }
        answer.status == Some(404)
    })
}

fn request(url: &str) -> Request {
    Request { timeout: TIMEOUT, use_proxy: false, use_netrc: false, ..Request::get(url) }
}

/// Gets the token for which a registry has asked.
fn anonymous_token(answer: &Answer, image: &Reference, context: &Context) -> Option<String> {
    let challenge = answer.header("www-authenticate")?.strip_prefix("Bearer ")?;
    let fields = challenge.split(',').filter_map(|field| field.trim().split_once('='));
    let fields: HashMap<_, _> = fields.map(|(key, value)| (key, value.trim_matches('"'))).collect();

    let realm = fields.get("realm").filter(|realm| realm.starts_with("http"))?;
    let service = fields.get("service").copied().unwrap_or_default();
    let url = format!("{realm}?service={service}&scope=repository:{}:pull", image.repository);
    let body = http::fetch(&request(&url), context).read().ok()?;
    let Token { token, access_token } = serde_json::from_slice(&body).ok()?;
    token.or(access_token)
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::net::TcpListener;
    use std::thread;

    use super::*;

    /// Starts a registry that demands a token, and has only `app:1`. Returns its address.
    fn registry() -> String {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let address = listener.local_addr().expect("an address").to_string();
        let challenge =
            format!("401 No\r\nwww-authenticate: Bearer realm=\"http://{address}/token\"");

        thread::spawn(move || {
            for mut stream in listener.incoming().flatten() {
                let mut buffer = [0; 4096];
                let length = stream.read(&mut buffer).unwrap_or(0);
                let request = String::from_utf8_lossy(&buffer[..length]);
                let (status, body) = match () {
                    () if request.starts_with("GET /token") => ("200 OK", r#"{"token": "t"}"#),
                    () if !request.contains("Bearer t") => (challenge.as_str(), ""),
                    () if request.starts_with("HEAD /v2/app/manifests/1 ") => ("200 OK", ""),
                    () => ("404 Not Found", ""),
                };
                let _ = write!(stream, "HTTP/1.1 {status}\r\nconnection: close\r\n\r\n{body}");
            }
        });
        address
    }

    #[test]
    fn registry_tells_which_tag_it_lacks() {
        let server = registry();
        let lacks =
            |tag| lacks(&Reference::new(&format!("{server}/app:{tag}")), &Context::default());

        assert!(reach(&server).is_ok());
        assert_eq!([lacks(1), lacks(2)], [false, true]);
    }
}
