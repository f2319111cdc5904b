//! `helm_repository`: repositories of charts.

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value as Json, json};

use crate::module_utils::args::{Flag, HostPath, Text};
use crate::module_utils::k8s::Library;
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Diff, Failure, Group, Locking, Module, Outcome, Repeat,
    commands,
};

/// Adds or removes a repository of charts. Needs `helm` on the host, but neither Python nor PyYAML. The password goes
/// to helm's stdin, not to an argument.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(in crate::modules) struct HelmRepository {
    /// Name of the repository.
    #[serde(alias = "name")]
    repo_name: Text,
    /// URL of the repository. Required for the state present.
    #[serde(alias = "url")]
    repo_url: Option<Text>,
    /// User of the repository. Needs `repo_password`.
    #[serde(alias = "username")]
    repo_username: Option<Text>,
    /// Password of the user.
    #[serde(alias = "password")]
    repo_password: Option<Text>,
    /// Desired state. Default: `present`.
    #[serde(default, alias = "state")]
    repo_state: State,
    /// Send the password to all domains. Default: false.
    #[serde(default)]
    pass_credentials: Flag,
    /// Replace an existing repository. Default: false.
    #[serde(default, alias = "force")]
    force_update: Flag,
    /// Do not verify the certificate of the repository. Default: false.
    #[serde(default, alias = "skip_tls_certs_check")]
    insecure_skip_tls_verify: Flag,
    /// Path of the program `helm` on the host. Default: it is searched in PATH.
    binary_path: Option<HostPath>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    #[default]
    Present,
    Absent,
}

impl Module for HelmRepository {
    const DECLARATION: Declaration =
        Declaration::new("helm_repository", Repeat::Converges, Locking::None, ClusterEffect::None)
            .with_groups(&[Group::Helm])
            .connecting_with(Library::Helm);
    const SECRETS: &'static [&'static str] = &["repo_password", "password", "api_key"];

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let name = &self.repo_name.0;
        let helm = self.binary_path.as_ref().map(|path| path.display().to_string());
        let helm = commands::program(context, helm.as_deref().unwrap_or("helm"))?;
        let helm = helm.display().to_string();
        let url = self.repo_url.as_ref().map(|url| url.0.as_str());
        let addition = match (self.repo_state, url) {
            (State::Absent, _) => None,
            (State::Present, Some(url)) => Some(self.addition(url)?),
            (State::Present, None) => {
                return Err(Failure::new(
                    "repo_state is present but all of the following are missing: repo_url",
                ));
            }
        };
        let known = self.known_url(&helm, context)?;
        let wanted = url.filter(|_| addition.is_some());
        let diff = || Diff::of(name, json!({"url": known}), json!({"url": wanted}));
        let (words, password) = match (addition, &known) {
            (None, Some(_)) => (vec!["repo", "rm", name], None),
            (Some(addition), _) if known.is_none() || self.force_update.0 => addition,
            (Some(_), _) if known.as_deref() != url => {
                return Err(Failure::new(format!(
                    "Repository already have a repository named {name}"
                )));
            }
            _ if context.check => return Ok(Outcome::changed(false)),
            _ => {
                return Ok(Outcome::changed(false)
                    .with("repo_name", name.clone())
                    .with("repo_url", url));
            }
        };
        if context.check {
            return Ok(Outcome::changed(true).with_shown_diff(context, diff));
        }
        let mut process = commands::command(context, &helm)?.args(&words);
        if let Some(password) = password {
            process = process.stdin(password);
        }
        let output = process.run()?;
        let command = format!("{helm} {}", words.join(" "));
        if !output.success() {
            let (rc, stdout, stderr) = (output.rc, &output.stdout, &output.stderr);
            let msg = format!(
                "Failure when executing Helm command. Exited {rc}.\nstdout: {stdout}\nstderr: {stderr}"
            );
            let failure = Failure::new(msg).with("command", command);
            return Err(failure.with("stdout", output.stdout).with("stderr", output.stderr));
        }
        Ok(Outcome::changed(true)
            .with("command", command)
            .with("stdout", output.stdout)
            .with("stderr", output.stderr)
            .with_shown_diff(context, diff))
    }
}

impl HelmRepository {
    /// Returns the command that adds the repository, and the password that it reads.
    fn addition<'a>(&'a self, url: &'a str) -> Result<(Vec<&'a str>, Option<String>), Failure> {
        let mut words = vec!["repo", "add", &self.repo_name.0, url];
        let password = match (&self.repo_username, &self.repo_password) {
            (Some(user), Some(password)) => {
                // Arguments are visible in the list of processes.
                words.extend(["--username", &user.0, "--password-stdin"]);
                Some(password.0.clone())
            }
            (None, None) => None,
            _ => {
                return Err(Failure::new(
                    "parameters are required together: repo_username, repo_password",
                ));
            }
        };
        words.extend(self.pass_credentials.0.then_some("--pass-credentials"));
        words.extend(self.force_update.0.then_some("--force-update"));
        words.extend(self.insecure_skip_tls_verify.0.then_some("--insecure-skip-tls-verify"));
        Ok((words, password))
    }

    /// Returns the URL of the repository, if helm knows it.
    fn known_url(&self, helm: &str, context: &Context) -> Result<Option<String>, Failure> {
        let output = commands::run(context, helm, ["repo", "list", "--output=json"])?;
        if !output.success() {
            if output.stderr.contains("no repositories") {
                return Ok(None);
            }
            let msg = format!("cannot list the repositories of helm: {}", output.stderr.trim());
            return Err(Failure::new(msg).with_output(&output));
        }
        let listed: Vec<Json> = serde_json::from_str(&output.stdout).map_err(|error| {
            Failure::new(format!("cannot parse the repositories of helm: {error}"))
        })?;
        let known = listed.iter().find(|repository| repository["name"] == *self.repo_name.0);
        Ok(known.and_then(|repository| repository["url"].as_str()).map(str::to_owned))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::module_utils::Reply;
    use crate::module_utils::testing::FakeHost;

    /// Runs the module on a host that knows the repository `own`; returns the command that changes something, and what
    /// it reads.
    fn run(arguments: Json) -> (Reply, Option<String>, String) {
        let host = FakeHost::new();
        let list = json!([{"name": "own", "url": "https://charts.example"}]);
        let input = host.path("input");
        let script =
            format!("case $2 in list) echo '{list}';; *) cat > {};; esac", input.display());
        let host = host.program("helm", &script);
        let module: HelmRepository = serde_json::from_value(arguments).expect("arguments");
        let reply = module.run(&host.context);
        let command = host.log().into_iter().find(|line| !line.contains("list"));
        (reply, command, std::fs::read_to_string(input).unwrap_or_default())
    }

    #[test]
    fn repository_is_added_once_and_its_password_is_no_argument() {
        let url = "https://charts.example";
        let (reply, command, _) = run(json!({"name": "own", "url": url}));
        assert!(!reply.expect("run").changed && command.is_none());
        let (reply, command, input) =
            run(json!({"name": "new", "url": url, "username": "me", "password": "word"}));
        assert!(reply.expect("run").changed);
        assert_eq!(
            command.as_deref(),
            Some("helm repo add new https://charts.example --username me --password-stdin")
        );
        assert_eq!(input, "word");
        let (_, command, _) = run(json!({"name": "own", "state": "absent"}));
        assert_eq!(command.as_deref(), Some("helm repo rm own"));
        let (reply, command, _) = run(json!({"name": "own", "url": "https://other.example"}));
        assert!(reply.is_err() && command.is_none());
    }
}
