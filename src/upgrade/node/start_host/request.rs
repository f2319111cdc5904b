//! Requests to the API with the kubeconfig of a program, as that program would send them after its start.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use super::{Cause, Obstacle};
use crate::kubeconfig::Kubeconfig;
use crate::kubectl::Kubectl;
use crate::layout::{API_SERVER, KUBELET_CONF, Root};
use crate::proxy::Proxy;
use crate::static_pod::Component;
use crate::wait::{self, Attempt, Limit};
use kup_host::credentials;
use kup_host::module_utils::{Context, commands, tasks};

/// A load balancer can lose a request, and an API server can be busy.
const ATTEMPTS: Limit = Limit::from_attempts(3, Duration::from_secs(1));
/// Words in the errors that a new certificate can fix.
const OF_CREDENTIALS: [&str; 6] =
    ["Unauthorized", "logged in", "client-cert", "client-key", "has expired", "private key"];

/// The reason why a request has failed.
#[derive(Debug, PartialEq)]
pub(super) enum Refusal {
    /// The API server knows the account, which must not read the object, or the object does not exist.
    Object,
    Other(String),
}

/// Reads a path of the API. A host without kubectl gives no refusal.
pub(super) fn refusal(context: &Context, kubectl: &Kubectl, words: &[&str]) -> Option<Refusal> {
    commands::find(context, "kubectl")?;

    wait::poll(ATTEMPTS, || match kubectl.run(&[&["get", "--raw"], words].concat(), None) {
        Ok(output) if output.success() => Attempt::Final(None),
        Ok(output)
            if output.stderr.contains("(Forbidden)") || output.stderr.contains("(NotFound)") =>
        {
            Attempt::Final(Some(Refusal::Object))
        }
        Ok(output) => Attempt::Pending(Some(Refusal::Other(reason(&output.stderr)))),
        Err(failure) => Attempt::Final(Some(Refusal::Other(failure.msg))),
    })
}

/// Returns the error of kubectl on one line, without its advice.
fn reason(stderr: &str) -> String {
    let lines =
        stderr.lines().map(str::trim).filter(|line| !line.is_empty() && !line.contains(".go:"));
    let text = lines.collect::<Vec<_>>().join(" ");
    let text =
        text.trim_start_matches("error: ").trim_start_matches("Unable to connect to the server: ");

    match text.split(" - did you specify").next() {
        Some("") | None => "no answer".to_owned(),
        Some(text) => credentials::hide(text).into_owned(),
    }
}

/// Returns the obstacle for a program whose request with a kubeconfig has failed.
pub(super) fn obstacle(program: &str, kubeconfig: &Path, proxy: &Proxy, error: &str) -> Obstacle {
    let server = Kubeconfig::server(kubeconfig);
    let via = server.as_deref().and_then(|server| proxy.via(server));
    let at = server.map(|server| format!(" at {server}")).unwrap_or_default();

    let (way, cause, fix) = match via {
        _ if OF_CREDENTIALS.iter().any(|words| error.contains(words)) => (
            String::new(),
            Cause::Credentials,
            "restore its certificate, or run kup-play renew-certificates",
        ),
        Some(via) => {
            (format!(" through the proxy {via}"), Cause::Setting, "add the server to its NO_PROXY")
        }
        None => (String::new(), Cause::Setting, "correct the server and the CA in that file"),
    };
    let reason = format!("with {}, it cannot use the API{at}{way}: {error}", kubeconfig.display());

    // The host's own API server can be the one that is down.
    let mut components = Component::all(Root::HOST).into_iter();
    let has_server =
        components.find(|own| own.name == API_SERVER).is_none_or(|server| server.works());
    Obstacle::new(program, &reason, fix).with_cause(cause).certain_if(has_server)
}

/// Tries the kubelet's account at other URLs than its own, and returns the reason for each that fails.
pub(super) fn failing_servers(context: &Context, urls: &[String]) -> BTreeMap<String, String> {
    let own = Kubeconfig::server(Path::new(KUBELET_CONF));
    let others: Vec<_> = urls.iter().filter(|url| Some(*url) != own.as_ref()).collect();
    let kubectl = Kubectl::new(context, KUBELET_CONF);

    let failing = tasks::in_parallel(&others, |url| {
        match refusal(context, &kubectl, &["/version", &format!("--server={url}")])? {
            Refusal::Other(error) if !OF_CREDENTIALS.iter().any(|words| error.contains(words)) => {
                Some(((*url).clone(), error))
            }
            Refusal::Other(_) | Refusal::Object => None,
        }
    });
    failing.into_iter().flatten().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::FakeNode;

    #[test]
    fn request_fails_only_if_it_keeps_failing() {
        let refused = |script: &str| {
            let node = FakeNode::new().with_program("kubectl", script);
            refusal(node.context(), &Kubectl::new(node.context(), "conf"), &["/version"])
        };
        let dead = "echo Unable to connect to the server: no route to host >&2; exit 1";

        assert_eq!(refused(dead), Some(Refusal::Other("no route to host".to_owned())));
        assert_eq!(refused(&format!("test -e tried && exit; touch tried; {dead}")), None);
        assert_eq!(
            refused("echo 'Error from server (Forbidden)' >&2; exit 1"),
            Some(Refusal::Object)
        );
    }
}
