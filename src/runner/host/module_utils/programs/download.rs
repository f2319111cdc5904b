//! Downloads files through the host's proxies, and verifies their checksums.

use std::fs;
use std::io::{self, Write};
use std::path::Path;
use std::time::Duration;

use sha2::Sha256;

use crate::module_utils::files::{cannot, digest_of};
use crate::module_utils::http::{self, Answer, Request};
use crate::module_utils::{Context, Failure};

/// Time to wait for a response, or for more of one.
const TIMEOUT: Duration = Duration::from_secs(60);
/// File with the proxies of a host. `sudo` does not pass on the login's variables.
const ENVIRONMENT: &str = "/etc/environment";

/// Downloads a file to `path`, which is created only if it has the expected SHA-256.
pub fn verified(context: &Context, url: &str, expected: &str, path: &Path) -> Result<(), Failure> {
    let mut answer = get(url, context)?;
    // A download that was killed is overwritten by the next one.
    let partial = path.with_extension("part");
    let mut store = || -> io::Result<()> {
        let mut file = fs::File::create(&partial)?;
        if let Some(body) = &mut answer.body {
            io::copy(body, &mut file)?;
        }
        file.flush()?;
        file.sync_all()
    };
    let stored = store().map_err(|error| {
        Failure::new(format!("cannot download {url} to {}: {error}", partial.display()))
    });
    let verified = stored.and_then(|()| {
        let found = digest_of::<Sha256>(&partial).map_err(|e| cannot("read", &partial, &e))?;
        if found == expected {
            return Ok(());
        }
        Err(Failure::new(format!(
            "checksum mismatch of {url}: its SHA-256 is {found}, not {expected}; nothing was \
                 installed"
        )))
    });
    let moved = verified
        .and_then(|()| fs::rename(&partial, path).map_err(|error| cannot("create", path, &error)));
    moved.inspect_err(|_| drop(fs::remove_file(&partial)))
}

/// Returns the SHA-256 at the beginning of a text. The name of the file may follow.
pub fn parse_checksum(text: &str) -> Option<String> {
    let sum = text.split_whitespace().next()?.trim_start_matches("sha256:").to_lowercase();
    (sum.len() == 64 && sum.chars().all(|c| c.is_ascii_hexdigit())).then_some(sum)
}

/// Returns the contents of a small file.
pub fn read(url: &str, context: &Context) -> Result<String, Failure> {
    text(get(url, context)?)
}

pub(super) fn text(mut answer: Answer) -> Result<String, Failure> {
    let bytes = answer.read();
    let bytes =
        bytes.map_err(|error| Failure::new(format!("cannot read {}: {error}", answer.url)))?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

fn get(url: &str, context: &Context) -> Result<Answer, Failure> {
    good(request(url, context), url)
}

pub(super) fn request(url: &str, context: &Context) -> Answer {
    let context = with_proxies(context, &fs::read_to_string(ENVIRONMENT).unwrap_or_default());
    http::fetch(&Request { timeout: TIMEOUT, decompress: false, ..Request::get(url) }, &context)
}

pub(super) fn good(answer: Answer, url: &str) -> Result<Answer, Failure> {
    if answer.is_good() {
        return Ok(answer);
    }
    Err(Failure::new(format!("cannot download {url}: {}", answer.msg)))
}

/// Adds the proxies of the host to the environment, unless the task or the login sets them.
fn with_proxies(context: &Context, environment: &str) -> Context {
    let mut context = context.clone();
    for line in environment.lines() {
        let line = line.trim().trim_start_matches("export ");
        let Some((name, value)) = line.split_once('=') else { continue };
        let small = name.to_ascii_lowercase();
        let is_set = [&small, &small.to_uppercase()].iter().any(|name| {
            context.environment.contains_key(*name) || std::env::var_os(name).is_some()
        });
        if ["http_proxy", "https_proxy", "no_proxy"].contains(&small.as_str()) && !is_set {
            context.environment.insert(small, value.trim_matches(['"', '\'']).to_owned());
        }
    }
    context
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn proxies_of_the_host_apply_unless_task_sets_them() {
        let environment =
            "PATH=/bin\nexport HTTPS_PROXY=\"http://proxy.example:3128\"\nno_proxy=a\n";
        let context = with_proxies(&Context::default(), environment);
        let proxy = context.environment.get("https_proxy").map(String::as_str);
        assert!(
            proxy == Some("http://proxy.example:3128") || std::env::var_os("https_proxy").is_some()
        );
        let own = BTreeMap::from([("HTTPS_PROXY".to_owned(), "http://other.example".to_owned())]);
        let context = Context { environment: own, ..Context::default() };
        assert!(!with_proxies(&context, environment).environment.contains_key("https_proxy"));
    }
}
