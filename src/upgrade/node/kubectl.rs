//! kubectl, for modules that run it on the host.

use std::time::Duration;

use serde_json::Value as Json;

use crate::proxy::Proxy;
use crate::wait::{self, Attempt, Limit};
use kup_host::module_utils::process::{Output, Process};
use kup_host::module_utils::{Context, Failure};

/// kubectl for the namespace kube-system.
pub struct Kubectl<'a> {
    context: &'a Context,
    options: Vec<String>,
    /// Replaces the way that the host usually takes to the API.
    proxy: Option<Proxy>,
}

impl<'a> Kubectl<'a> {
    /// Attempts of a request that does not reach the server, and the time between them.
    const ATTEMPTS: usize = 10;
    const PAUSE: Duration = Duration::from_secs(2);

    pub fn new(context: &'a Context, kubeconfig: &str) -> Self {
        // It would leave its cache in the home directory.
        let cache = format!("--cache-dir={}", context.scratch.join("kubectl").display());
        let fixed = ["--namespace=kube-system", "--request-timeout=10s"].map(str::to_owned);
        let options = [[format!("--kubeconfig={kubeconfig}"), cache], fixed].concat();
        Self { context, options, proxy: None }
    }

    /// Uses this API server instead of the cluster's endpoint.
    pub fn with_server(mut self, url: &str) -> Self {
        self.options.extend([format!("--server={url}"), "--tls-server-name=kubernetes".to_owned()]);
        self
    }

    pub(crate) fn with_proxy(self, proxy: Proxy) -> Self {
        Self { proxy: Some(proxy), ..self }
    }

    /// Runs a command once. `object` is its standard input.
    pub fn run(&self, words: &[&str], object: Option<&Json>) -> Result<Output, Failure> {
        let process =
            Process::new("kubectl").in_context(self.context).args(&self.options).args(words);
        // Variables and a kuberc of the login can change its server, its defaults and its output.
        let process =
            process.without_inherited(|name| name.starts_with("KUBE")).env("KUBERC", "off");
        let proxy = self.proxy.clone().unwrap_or_else(|| Proxy::for_api(self.context));

        let process = proxy.limit(process).with_query_timeout();
        process.stdin(object.map(kup_host::yaml::to_json).unwrap_or_default()).run()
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
