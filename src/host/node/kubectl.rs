//! kubectl, for modules that run it on the host.

use std::fs;
use std::path::Path;
use std::time::Duration;

use serde_json::Value as Json;

use crate::module_utils::k8s::{KubeconfigArgument, Library, Target, Variables};
use crate::module_utils::process::{Output, Process};
use crate::module_utils::{Context, Failure, files};
use crate::node::layout;
use crate::node::wait::{self, Attempt, Limit};

/// Returns the options that select a namespace of the task's cluster.
pub fn options(context: &Context, namespace: &str) -> Result<Vec<String>, Failure> {
    let variables = Variables::new(&context.environment);
    let mut connection = context.connection.clone().with_variables(Library::Python, &variables);
    if connection.kubeconfig.is_none() && !connection.has_server_and_account() {
        connection.kubeconfig = default_kubeconfig(&variables).map(KubeconfigArgument::Paths);
    }

    let mut words = vec![format!("--namespace={namespace}")];
    if connection.is_plain() {
        let path = connection.paths().map(|path| variables.path(path));
        words.extend(path.map(|path| format!("--kubeconfig={}", path.display())));
        words.extend(connection.context.map(|name| format!("--context={}", name.0)));
    } else {
        // kubectl merges files in another way, and its options would show credentials in the list of processes.
        let target = Target::find(&connection, Library::Python, &variables)
            .map_err(|problem| Failure::new(problem.message()))?;
        words.push(format!("--kubeconfig={}", write_kubeconfig(context, &target.to_kubeconfig())?));
    }
    Ok(words)
}

/// Returns `KUBECONFIG`, or else admin.conf if the user has no kubeconfig of their own.
pub fn default_kubeconfig(variables: &Variables) -> Option<String> {
    let needs_admin_conf =
        !variables.path("~/.kube/config").exists() && Path::new(layout::ADMIN_CONF).exists();
    variables.get("KUBECONFIG").or_else(|| needs_admin_conf.then(|| layout::ADMIN_CONF.to_owned()))
}

/// Writes a private kubeconfig that is deleted after the task, and returns its path.
pub fn write_kubeconfig(context: &Context, text: &str) -> Result<String, Failure> {
    let path = context.scratch.join("kubeconfig");
    fs::create_dir_all(&context.scratch)
        .map_err(|error| files::cannot("create", &context.scratch, &error))?;
    files::write_private(&path, &mut text.as_bytes())?;
    Ok(path.display().to_string())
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
