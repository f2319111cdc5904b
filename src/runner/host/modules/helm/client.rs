//! Runs the program `helm`.

use std::collections::BTreeMap;

use serde_json::{Value as Json, json};

use crate::module_utils::args::HostPath;
use crate::module_utils::k8s::kubectl;
use crate::module_utils::k8s::{KubeconfigArgument, Library, Variables};
use crate::module_utils::process::Output;
use crate::module_utils::{Context, Failure, commands};
use crate::version::Version;

/// Options of `helm list` for releases that are installed. Helm 3 lists only these by default, Helm 4 all.
pub(super) const INSTALLED: &[&str] = &["--deployed", "--failed"];
/// Options of `helm list` for releases in any state. Helm 4 has no `--all`.
pub(super) const ANY: &[&str] =
    &["--deployed", "--failed", "--pending", "--uninstalled", "--uninstalling"];

/// The program, with the environment for one namespace.
pub(super) struct Client<'a> {
    context: &'a Context,
    program: String,
    environment: BTreeMap<&'static str, String>,
}

/// A completed command.
pub(super) struct CompletedCommand {
    pub output: Output,
    /// The command line, as the user would type it.
    pub command: String,
}

impl<'a> Client<'a> {
    pub(super) fn new(
        binary_path: Option<&HostPath>,
        namespace: &str,
        context: &'a Context,
    ) -> Result<Self, Failure> {
        let given = binary_path.map(|path| path.display().to_string());
        let program = commands::program(context, given.as_deref().unwrap_or("helm"))?;

        let variables = Variables::new(&context.environment);
        let connection = context.connection.clone().with_variables(Library::Helm, &variables);
        let path = |path: &str| variables.path(path).display().to_string();
        let kubeconfig = match connection.kubeconfig {
            Some(KubeconfigArgument::Paths(paths)) => Some(path(&paths)),
            Some(KubeconfigArgument::Contents(mapping)) => {
                Some(kubectl::write_kubeconfig(context, &Json::Object(mapping).to_string())?)
            }
            None => kubectl::default_kubeconfig(&variables),
        };

        // Secrets must not be visible in the list of processes.
        let is_insecure = connection.validate_certs.is_some_and(|validates| !validates.0);
        let values = [
            ("HELM_NAMESPACE", Some(namespace.to_owned())),
            ("KUBECONFIG", kubeconfig),
            ("HELM_KUBECONTEXT", connection.context.map(|name| name.0)),
            ("HELM_KUBEAPISERVER", connection.host.map(|url| url.0)),
            ("HELM_KUBETOKEN", connection.api_key.map(|token| token.0)),
            ("HELM_KUBECAFILE", connection.ca_cert.map(|file| path(&file.0))),
            ("HELM_KUBEINSECURE_SKIP_TLS_VERIFY", is_insecure.then(|| "true".to_owned())),
        ];
        let environment =
            values.into_iter().filter_map(|(name, value)| Some((name, value?))).collect();
        Ok(Self { context, program: program.display().to_string(), environment })
    }

    /// Runs a command, and fails if it does.
    pub(super) fn run(&self, words: &[String]) -> Result<CompletedCommand, Failure> {
        let mut process = commands::command(self.context, &self.program)?.args(words);
        for (name, value) in &self.environment {
            process = process.env(*name, value.clone());
        }
        let output = process.run()?;
        let all = [std::slice::from_ref(&self.program), words].concat();
        let command = shlex::try_join(all.iter().map(String::as_str)).unwrap_or_default();
        if output.success() {
            return Ok(CompletedCommand { output, command });
        }
        let msg = format!(
            "Failure when executing Helm command. Exited {}.\nstdout: {}\nstderr: {}",
            output.rc, output.stdout, output.stderr
        );
        Err(Failure::new(msg).with("command", command).with("rc", output.rc))
    }

    /// Runs a command and parses its output, which is YAML or JSON.
    pub(super) fn read(&self, words: &[&str]) -> Result<Json, Failure> {
        let words: Vec<_> = words.iter().map(|word| (*word).to_owned()).collect();
        let done = self.run(&words)?;
        serde_yaml::from_str(&done.output.stdout).map_err(|error| {
            Failure::new(format!("cannot parse the output of {}: {error}", done.command))
        })
    }

    /// Returns the major version of the program.
    pub(super) fn major_version(&self) -> Result<u32, Failure> {
        let done = self.run(&["version".to_owned(), "--template={{.Version}}".to_owned()])?;
        let version = Version::parse(done.output.stdout.trim().trim_start_matches('v'));
        version
            .map(|version| version.major)
            .ok_or_else(|| Failure::new(format!("cannot parse the output of {}", done.command)))
    }

    /// Returns a release with the values that the user has set, or None if it is not in one of these states.
    pub(super) fn release(&self, name: &str, states: &[&str]) -> Result<Option<Json>, Failure> {
        let filter = format!("^{}$", escaped(name));
        let words = [&["list", "--output=json", "--filter", &filter], states].concat();
        let list = self.read(&words)?;
        let found = list.as_array().into_iter().flatten().find(|one| one["name"] == name);
        let Some(mut release) = found.cloned() else { return Ok(None) };
        let values = self.read(&["get", "values", "--output=json", name])?;
        release["values"] = if values.is_null() { json!({}) } else { values };
        Ok(Some(release))
    }
}

/// Escapes the characters that release names may contain and that are special in an expression.
fn escaped(name: &str) -> String {
    name.replace('.', "\\.")
}
