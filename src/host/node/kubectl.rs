//! kubectl, for modules that run it on the host.

use std::path::Path;
use std::thread;
use std::time::Duration;

use serde_json::Value as Json;

use crate::module_utils::args::{HostPath, Text};
use crate::module_utils::process::{Output, Process};
use crate::module_utils::{Context, Failure};
use crate::node::layout;

/// Returns the options that select a namespace of a cluster.
pub fn options(
    context: &Context,
    namespace: &str,
    kubeconfig: Option<&HostPath>,
    kube_context: Option<&Text>,
) -> Vec<String> {
    let mut words = vec![format!("--namespace={namespace}")];
    words.extend(self::kubeconfig(context, kubeconfig).map(|path| format!("--kubeconfig={path}")));
    words.extend(kube_context.map(|name| format!("--context={}", name.0)));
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
        let mut attempt = 0;
        loop {
            let output = self.run(words, object)?;
            if output.success() {
                return Ok(output.stdout);
            }
            attempt += 1;
            let passing = ["refused", "Unable to connect", "ServiceUnavailable", "Timeout", "EOF"];
            if attempt == Self::ATTEMPTS || !passing.iter().any(|it| output.stderr.contains(it)) {
                let (verb, reason) = (words.first().unwrap_or(&""), output.stderr.trim());
                return Err(Failure::new(format!("kubectl {verb} failed: {reason}")));
            }
            thread::sleep(Self::PAUSE);
        }
    }
}
