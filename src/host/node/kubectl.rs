//! kubectl, for modules that run it on the host.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use serde_json::Value as Json;

use crate::module_utils::args::{HostPath, Text};
use crate::module_utils::process::{Output, Process};
use crate::module_utils::{Context, Failure};
use crate::node::layout;
use crate::node::wait::{self, Attempt, Limit};

/// Variables with which kubernetes.core selects a cluster or an account without a kubeconfig.
const UNSUPPORTED_VARIABLES: [&str; 8] = [
    "K8S_AUTH_HOST",
    "K8S_AUTH_API_KEY",
    "K8S_AUTH_USERNAME",
    "K8S_AUTH_PASSWORD",
    "K8S_AUTH_CLIENT_CERT",
    "K8S_AUTH_CERT_FILE",
    "K8S_AUTH_CLIENT_KEY",
    "K8S_AUTH_KEY_FILE",
];

/// Fails if a task's environment selects a cluster or an account in a way that is not supported.
pub fn check_environment(environment: &BTreeMap<String, String>) -> Result<(), Failure> {
    let is_set = |name: &&str| environment.get(*name).is_some_and(|value| !value.is_empty());
    match UNSUPPORTED_VARIABLES.into_iter().find(is_set) {
        Some(name) => Err(Failure::new(format!(
            "cannot choose the cluster: {name} in the task's environment is not supported\n\
             hint: put the server and the credentials into a kubeconfig, and set K8S_AUTH_KUBECONFIG"
        ))),
        None => Ok(()),
    }
}

/// Returns the options that select a namespace of a cluster.
pub fn options(
    context: &Context,
    namespace: &str,
    kubeconfig: Option<&HostPath>,
    kube_context: Option<&Text>,
) -> Vec<String> {
    let mut words = vec![format!("--namespace={namespace}")];
    words.extend(self::kubeconfig(context, kubeconfig).map(|path| format!("--kubeconfig={path}")));
    let named = context.environment.get("K8S_AUTH_CONTEXT").filter(|name| !name.is_empty());
    let kube_context = kube_context.map(|name| &name.0).or(named);
    words.extend(kube_context.map(|name| format!("--context={name}")));
    words
}

/// Returns the path of the kubeconfig, unless kubectl finds it itself.
fn kubeconfig(context: &Context, given: Option<&HostPath>) -> Option<String> {
    let variable = |name: &str| {
        let own = context.environment.get(name).cloned();
        own.or_else(|| std::env::var(name).ok()).filter(|value| !value.is_empty())
    };
    let given = given.map(|path| path.display().to_string());
    if let Some(path) = given.or_else(|| variable("K8S_AUTH_KUBECONFIG")) {
        return Some(path);
    }
    let has_own = variable("KUBECONFIG").is_some()
        || variable("HOME").is_some_and(|home| Path::new(&home).join(".kube/config").exists());
    (!has_own && Path::new(layout::ADMIN_CONF).exists()).then(|| layout::ADMIN_CONF.to_owned())
}

/// kubectl for the namespace kube-system.
pub struct Kubectl<'a> {
    context: &'a Context,
    options: Vec<String>,
}

impl<'a> Kubectl<'a> {
    /// Attempts of a request that does not reach the server, and the time between them.
    const ATTEMPTS: usize = 10;
    const PAUSE: Duration = Duration::from_secs(2);

    pub fn new(context: &'a Context, kubeconfig: &str) -> Self {
        // It would leave its cache in the home directory.
        let cache = format!("--cache-dir={}", context.scratch.join("kubectl").display());
        let fixed = ["--namespace=kube-system", "--request-timeout=10s"].map(str::to_owned);
        Self { context, options: [[format!("--kubeconfig={kubeconfig}"), cache], fixed].concat() }
    }

    /// Uses this API server instead of the cluster's endpoint.
    pub fn with_server(mut self, url: &str) -> Self {
        self.options.extend([format!("--server={url}"), "--tls-server-name=kubernetes".to_owned()]);
        self
    }

    /// Runs a command once. `object` is its standard input.
    pub fn run(&self, words: &[&str], object: Option<&Json>) -> Result<Output, Failure> {
        let process =
            Process::new("kubectl").in_context(self.context).args(&self.options).args(words);
        process.stdin(object.map(crate::yaml::to_json).unwrap_or_default()).run()
    }

    /// Returns the output of a command, which is repeated while the server restarts.
    pub fn must(&self, words: &[&str], object: Option<&Json>) -> Result<String, Failure> {
        wait::poll(Limit::from_attempts(Self::ATTEMPTS, Self::PAUSE).uninterrupted(), || {
            let output = match self.run(words, object) {
                Ok(output) if output.success() => return Attempt::Final(Ok(output.stdout)),
                Ok(output) => output,
                Err(failure) => return Attempt::Final(Err(failure)),
            };

            let verb = words.first().unwrap_or(&"");
            let reason = output.stderr.trim();
            let failure = Failure::new(format!("kubectl {verb} failed: {reason}"));
            let passing = ["refused", "Unable to connect", "ServiceUnavailable", "Timeout", "EOF"];
            match passing.iter().any(|text| reason.contains(text)) {
                true => Attempt::Pending(Err(failure)),
                false => Attempt::Final(Err(failure)),
            }
        })
    }
}
