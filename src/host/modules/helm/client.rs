//! Runs the program `helm`.

use std::collections::BTreeMap;
use std::path::Path;

use serde_json::{Value as Json, json};

use crate::module_utils::args::{HostPath, Text};
use crate::module_utils::process::Output;
use crate::module_utils::{Context, Failure, commands};
use crate::node::layout;
use crate::version::Version;

/// Options of `helm list` for releases that are installed. Helm 3 lists only these by default, Helm 4 all.
pub(super) const INSTALLED: &[&str] = &["--deployed", "--failed"];
/// Options of `helm list` for releases in any state. Helm 4 has no `--all`.
pub(super) const ANY: &[&str] =
    &["--deployed", "--failed", "--pending", "--uninstalled", "--uninstalling"];

/// Access to the cluster, as the arguments give it.
#[derive(Clone, Debug)]
pub(super) struct Access {
    pub binary_path: Option<HostPath>,
    pub kubeconfig: Option<HostPath>,
    pub context: Option<Text>,
    pub host: Option<Text>,
    pub api_key: Option<Text>,
    pub validate_certs: bool,
    pub ca_cert: Option<HostPath>,
}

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
        access: &Access,
        namespace: &str,
        context: &'a Context,
    ) -> Result<Self, Failure> {
        let given = access.binary_path.as_ref().map(|path| path.display().to_string());
        let program = commands::program(context, given.as_deref().unwrap_or("helm"))?;
        let variable = |name: &str| {
            let own = context.environment.get(name).cloned();
            own.or_else(|| std::env::var(name).ok()).filter(|value| !value.is_empty())
        };
        let path = |path: &Option<HostPath>| path.as_ref().map(|path| path.display().to_string());
        let text = |text: &Option<Text>| text.as_ref().map(|text| text.0.clone());
        let mut environment = BTreeMap::from([("HELM_NAMESPACE", namespace.to_owned())]);
        // Secrets must not be visible in the list of processes.
        let values = [
            ("KUBECONFIG", path(&access.kubeconfig).or_else(|| variable("K8S_AUTH_KUBECONFIG"))),
            ("HELM_KUBECONTEXT", text(&access.context).or_else(|| variable("K8S_AUTH_CONTEXT"))),
            ("HELM_KUBEAPISERVER", text(&access.host).or_else(|| variable("K8S_AUTH_HOST"))),
            ("HELM_KUBETOKEN", text(&access.api_key).or_else(|| variable("K8S_AUTH_API_KEY"))),
            ("HELM_KUBECAFILE", path(&access.ca_cert).or_else(|| variable("K8S_AUTH_SSL_CA_CERT"))),
            (
                "HELM_KUBEINSECURE_SKIP_TLS_VERIFY",
                (!access.validate_certs).then(|| "true".to_owned()),
            ),
        ];
        environment.extend(values.into_iter().filter_map(|(name, value)| Some((name, value?))));
        let has_own = variable("KUBECONFIG").is_some()
            || variable("HOME").is_some_and(|home| Path::new(&home).join(".kube/config").exists());
        if !environment.contains_key("KUBECONFIG")
            && !has_own
            && Path::new(layout::ADMIN_CONF).exists()
        {
            environment.insert("KUBECONFIG", layout::ADMIN_CONF.to_owned());
        }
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
