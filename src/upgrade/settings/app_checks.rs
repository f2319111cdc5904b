//! Checks of the user's applications, as `tasks/app-checks.yml` reads them. Messages do not quote values, which may
//! be secret.

use serde_json::Value as Json;

use super::readers::Verdict;
use kup_host::module_utils::args::TextList;

/// Keys that choose a task.
const KINDS: [&str; 3] = ["http", "tcp", "command"];
/// Keys that only the task for `http` reads.
const OF_HTTP: [&str; 3] = ["contains", "status", "validate_certs"];

pub(super) fn check(value: &Json) -> Verdict {
    let checks = value.as_array().ok_or("expected a list")?;
    Ok(checks.iter().map(one).collect::<Result<Vec<_>, _>>()?.concat())
}

fn one(check: &Json) -> Verdict {
    let has = |key: &&str| check.get(key).is_some();
    if !KINDS.iter().any(has) {
        return Err("it needs http, tcp or command".to_owned());
    }
    for key in KINDS.into_iter().filter(has) {
        let text = check[key].as_str().map(str::trim).filter(|text| !text.is_empty());
        match (key, text) {
            (_, None) => return Err(format!("expected a string that is not empty for '{key}'")),
            ("http", Some(url)) => check_url(url)?,
            ("tcp", Some(address)) => check_address(address)?,
            _ => {}
        }
    }
    if !has(&"http") {
        let idle = OF_HTTP.into_iter().filter(has);
        return Ok(idle.map(|key| format!("'{key}' applies only to http")).collect());
    }
    match check["status"].is_null() || is_status(&check["status"]) {
        true => Ok(Vec::new()),
        false => Err("expected a number such as 200, or a list of them, for 'status'".to_owned()),
    }
}

pub(super) fn check_url(url: &str) -> Result<(), String> {
    let scheme = url.split_once("://").map(|(scheme, _)| scheme.to_lowercase());
    match scheme.as_deref() {
        Some("http" | "https") => Ok(()),
        _ => Err("expected a URL that begins with http:// or https://".to_owned()),
    }
}

fn check_address(address: &str) -> Result<(), String> {
    match address.rsplit_once(':') {
        Some((host, port)) if !host.contains('/') && port.parse::<u16>().is_ok() => Ok(()),
        _ => Err("expected HOST:PORT for 'tcp'".to_owned()),
    }
}

/// Returns whether `uri` can read a value as its `status_code`.
fn is_status(value: &Json) -> bool {
    let codes = serde_json::from_value::<TextList>(value.clone()).unwrap_or_default().0;
    !codes.is_empty() && codes.iter().all(|code| code.trim().parse::<i64>().is_ok())
}
