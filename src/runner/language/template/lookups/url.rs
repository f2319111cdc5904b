//! The lookup `url`.

use std::path::PathBuf;
use std::time::Duration;

use kup_host::module_utils::Context;
use kup_host::module_utils::http::{self, Follow};

use super::Request;
use crate::template::{TemplateError, Value, cancellation, python};

/// Returns the lines of each response, or its whole text.
pub(super) fn url(request: &Request<'_>) -> Result<Vec<Value>, TemplateError> {
    let mut found = Vec::new();
    for url in request.texts() {
        let options = with_options(&url, request)?;
        let text = cancellation::wait_for(move || download(&options))?;
        if request.flag("split_lines", true) {
            python::check_items(found.len() + text.lines().count())?;
            found.extend(text.lines().map(Value::from));
        } else {
            found.push(Value::from(text));
        }
    }
    Ok(found)
}

fn download(request: &http::Request) -> Result<String, TemplateError> {
    let (url, _) = http::url::without_login(&request.url);
    let failed =
        |reason: &str| TemplateError::new(format!("Failed lookup url for {url} : {reason}"));

    let mut answer = http::fetch(request, &Context::default());
    match answer.status {
        _ if answer.is_good() => {
            let bytes = answer.read().map_err(|error| failed(&error.to_string()))?;
            Ok(String::from_utf8_lossy(&bytes).into_owned())
        }
        Some(1..) => {
            Err(TemplateError::new(format!("Received HTTP error for {url} : {}", answer.msg)))
        }
        _ => Err(failed(&answer.msg)),
    }
}

fn with_options(url: &str, request: &Request<'_>) -> Result<http::Request, TemplateError> {
    let given = |name: &str| request.option(name).filter(|value| !value.is_none());
    let text = |name: &str| given(name).map(python::text);
    let invalid = |name: &str| TemplateError::new(format!("cannot look up url: invalid {name}"));
    let default = http::Request::get(url);

    let mut headers = Vec::new();
    if let Some(mapping) = given("headers") {
        for name in python::items(mapping)? {
            let value = mapping.get_item(&name).map_err(|_| invalid("headers"))?;
            headers.push((python::text(&name), python::text(&value)));
        }
    }
    let unredirected = given("unredirected_headers").cloned().map(super::listed).transpose()?;
    let timeout = text("timeout").map_or(Some(default.timeout), |seconds| {
        Duration::try_from_secs_f64(seconds.parse().ok()?).ok()
    });
    let follow = match text("follow_redirects").map(|word| word.to_lowercase()).as_deref() {
        None | Some("urllib2") => Follow::Urllib2,
        Some("all" | "yes" | "true") => Follow::All,
        Some("none" | "no" | "false") => Follow::None,
        Some("safe") => Follow::Safe,
        Some(_) => return Err(invalid("follow_redirects")),
    };

    Ok(http::Request {
        headers,
        follow,
        timeout: timeout.ok_or_else(|| invalid("timeout"))?,
        validate_certs: request.flag("validate_certs", true),
        use_proxy: request.flag("use_proxy", true),
        use_netrc: request.flag("use_netrc", true),
        force: request.flag("force", false),
        force_basic_auth: request.flag("force_basic_auth", false),
        username: text("username"),
        password: text("password"),
        ca_path: text("ca_path").map(PathBuf::from),
        unix_socket: text("unix_socket").map(PathBuf::from),
        agent: text("http_agent").unwrap_or(default.agent),
        unredirected: unredirected.iter().flatten().map(python::text).collect(),
        ..default
    })
}
