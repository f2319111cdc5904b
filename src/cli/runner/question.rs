//! Commands that answer a question about a cluster with a play of their own, and print only its result.

use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

use indexmap::IndexSet;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value as Json, json};

use super::prerequisites::{self, APP_CHECKS};
use super::start;
use crate::actions::Failure;
use crate::cli::error::{CommandError, CommandResult};
use crate::cli::options::common::{Common, sources};
use crate::cli::options::extra_vars;
use crate::engine::{self, LoadError, Prepared};
use crate::events::{EXPLANATION, Event, Status};
use crate::exit_code;
use crate::kubernetes::Source;
use crate::report::Reporter;
use crate::settings::Config;
use crate::template::{Variable, from_json};
use crate::upgrade::cluster::{Setup, kubeconfig_file};
use crate::upgrade::inventory::kubeconfig_of;
use crate::upgrade::options::repeated_options;
use crate::upgrade::playbooks::current::CurrentFiles;
use crate::upgrade::playbooks::replacements::Replacements;
use crate::upgrade::playbooks::{copies, packages};
use crate::upgrade::precheck::Finding;
use crate::upgrade::state::RunSupervisor;

/// Hosts of all nodes.
pub(crate) const NODES: &str = "kube_control_plane:kube_node";
/// Tasks of the upgrade that choose the version.
pub(crate) const VERSION: &str = include_str!("../../../playbooks/tasks/version.yml");

/// Tasks that look for updates of the hosts.
pub(crate) const HOST_WORK: &str = include_str!("../../../playbooks/tasks/host-work.yml");

/// A question about a cluster.
pub(crate) struct Question {
    /// Pattern of the hosts that answer it.
    pub hosts: &'static str,
    /// Groups that must have hosts.
    pub groups: &'static [&'static str],
    /// Lists of tasks in YAML.
    pub tasks: &'static [&'static str],
    /// Module whose result is the answer.
    pub module: &'static str,
    /// Built-in playbook whose settings are checked too, because its next run would fail with wrong ones.
    pub next: Option<&'static str>,
}

impl Question {
    /// Returns the play that answers the question.
    fn play(&self, own: &Replacements, is_api_only: bool) -> String {
        let Self { hosts, groups, tasks, .. } = self;
        // A provider can hide the control plane.
        let groups: &[&str] = if is_api_only { &[] } else { groups };
        let vars = json!({"required_groups": groups});
        let tasks: Vec<_> = tasks
            .iter()
            .filter(|text| !is_api_only || ![HOST_WORK, APP_CHECKS].contains(text))
            .map(|text| match *text {
                APP_CHECKS => prerequisites::tasks(own.instead_of(text)),
                _ => own.instead_of(text).to_owned(),
            })
            .collect();
        let tasks = textwrap::indent(&tasks.join("\n"), "    ");
        format!(
            "- hosts: {hosts}\n  gather_facts: false\n  become: true\n  vars: {vars}\n  tasks:\n{tasks}"
        )
    }
}

/// Runs the play and returns the result of the last task with the module, even if it failed.
/// Errors and warnings are on stderr.
pub(crate) fn ask<T: DeserializeOwned>(
    question: &Question,
    common: &Common,
    variables: Vec<(&str, Json)>,
) -> CommandResult<T> {
    ask_with_findings(question, common, variables).map(|(answer, _)| answer)
}

/// Runs a play like [`ask`], and also returns the findings of [`prerequisites`].
pub(crate) fn ask_with_findings<T: DeserializeOwned>(
    question: &Question,
    common: &Common,
    variables: Vec<(&str, Json)>,
) -> CommandResult<(T, Vec<Finding>)> {
    let (result, findings) =
        watch(question, common, variables, Box::new(|text| eprintln!("{text}")))?;
    serde_json::from_value(Json::Object(result)).map(|answer| (answer, findings)).map_err(|error| {
        CommandError::new(format!("cannot read the result of {}: {error}", question.module))
    })
}

/// Runs a play like [`ask`], and passes on the messages of its task.
pub(crate) fn watch(
    question: &Question,
    common: &Common,
    variables: Vec<(&str, Json)>,
    message: Box<dyn Fn(&str) + Send>,
) -> CommandResult<(Map<String, Json>, Vec<Finding>)> {
    super::slips::check(common)?;
    let mut common = common.clone();
    super::hosts::use_kubeconfig(&mut common);
    let common = &common;
    let config = Config::load().map_err(LoadError::from_settings)?.for_procedures();
    if common.is_api_only {
        name_cluster(common, &config);
    }
    let own = super::built_in::find_replacements(Path::new("."), common)?;
    own.notices().iter().for_each(|text| eprintln!("{text}"));
    let prepared = prepare(question, common, variables, &config, &own)?;
    if !common.syntax_check {
        super::hosts::check(&prepared, common)?;
    }
    super::list::print_hosts(&prepared, common)?;
    if question.next.is_some() {
        eprint!("{}", crate::upgrade::settings::listing(&prepared));
    }
    let answer = Arc::new(Mutex::new(Answer { module: question.module, ..Answer::default() }));
    let code = start::run_with_reporters(
        prepared,
        &config,
        vec![Box::new(Listener(answer.clone(), message))],
    )?;
    let mut answer = answer.lock().unwrap_or_else(PoisonError::into_inner);
    for failure in &answer.failures {
        eprintln!("ERROR! {failure}");
    }
    let Some(result) = answer.result.take() else {
        return Err(unanswered(question, code, &answer.failures));
    };
    Ok((result, std::mem::take(&mut answer.findings)))
}

/// Returns the error of a play that has ended with this exit code and these failures, but without an answer.
fn unanswered(question: &Question, code: u8, failures: &[Failure]) -> CommandError {
    let causes: Vec<_> = failures.iter().map(|failure| failure.msg.as_str()).collect();
    let mut all = Failure::new(match (causes.is_empty(), code) {
        (true, exit_code::INTERRUPTED) => "the command was interrupted".to_owned(),
        (true, _) => format!("no host has run {}", question.module),
        (false, _) => causes.join("\n"),
    });
    let hints: IndexSet<_> = failures.iter().flat_map(|failure| &failure.hints).collect();
    all.hints.extend(hints.into_iter().cloned());

    if code == exit_code::PARSE && question.module == "precheck" {
        let hint = "--no-hosts checks what the API shows, without ssh";
        eprintln!("hint: {hint}");
        all = all.with_hint(hint);
    }
    // Without an answer, the command must not succeed.
    CommandError::from_printed(code.max(exit_code::ERROR), all.into())
}

fn prepare(
    question: &Question,
    common: &Common,
    variables: Vec<(&str, Json)>,
    config: &Config,
    own: &Replacements,
) -> Result<Prepared, LoadError> {
    let passwords = common.passwords(config)?;
    common.vault.install(config, false)?;
    engine::begin_loading();
    let mut settings = common.settings(config, passwords)?;
    packages::configure(&mut settings, own.packages().as_deref());
    // The variables of a copy take precedence, as they do when it runs.
    settings.working_dir =
        std::env::current_dir().ok().filter(|here| !own.is_full_copy || *here != own.directory);
    let play = question.play(own, common.is_api_only);
    settings.extension = Some(Arc::new(setup(common, &settings.inventory)));
    let mut used = copies::settings_in(&play);
    used.extend(question.next.into_iter().flat_map(copies::built_in_settings));
    used.extend(settings.host_settings.iter().map(|(setting, _)| *setting));
    settings.used_settings = Some(used);
    let file = CurrentFiles::from_file(Prepared::ad_hoc_path(Path::new(".")));
    settings.supervisor = Some(Arc::new(RunSupervisor::for_question(file)));

    let mut extra = extra_vars::parse(&common.extra_vars)?;
    for (name, value) in variables {
        extra.insert(name.to_owned(), Variable::Data(from_json(&value)));
    }
    let mut prepared = Prepared::load_ad_hoc(&play, Path::new("."), settings, extra)?;
    crate::upgrade::settings::check(&mut prepared, None)?;
    Ok(prepared)
}

fn setup(common: &Common, inventory: &[String]) -> Setup {
    let own = inventory.iter().find(|source| kubeconfig_of(source).is_some()).cloned();
    let needs_default = common.is_api_only && kubeconfig_file(None).is_none();
    let fallback = own.or_else(|| needs_default.then(|| "cluster:".to_owned()));
    Setup { is_question: true, is_api_only: common.is_api_only, fallback, ..Setup::default() }
}

/// Prints the name of the cluster whose API is asked.
fn name_cluster(common: &Common, config: &Config) {
    let source = setup(common, &sources(&common.inventory, config)).fallback;
    if let Some(name) =
        source.as_deref().and_then(kubeconfig_of).as_ref().and_then(Source::describe)
    {
        eprintln!("Cluster {name}");
    }
}

/// Returns the last line of an answer for which no host was contacted.
pub(crate) fn without_hosts(missing: &str, command: &str, common: &Common) -> String {
    let options = repeated_options(&json!(common));
    format!("Not checked without ssh: {missing}. With it: kup-play {command}{options}")
}

/// Events of the run that matter for the output.
#[derive(Default)]
struct Answer {
    module: &'static str,
    result: Option<Map<String, Json>>,
    failures: Vec<Failure>,
    findings: Vec<Finding>,
}

struct Listener(Arc<Mutex<Answer>>, Box<dyn Fn(&str) + Send>);

impl Reporter for Listener {
    fn event(&mut self, event: &Event) {
        let mut answer = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        match event {
            // A failed precheck has found something, and says so with a list.
            Event::HostFinished(result)
                if result.task.module == answer.module
                    && (result.status == Status::Ok || result.result.contains_key("findings")) =>
            {
                answer.result = Some(result.result.clone());
            }
            Event::HostFinished(result)
                if matches!(result.status, Status::Failed | Status::Unreachable) =>
            {
                let message = result.result.get(EXPLANATION).or_else(|| result.result.get("msg"));
                let message = message.and_then(Json::as_str).unwrap_or("the task failed");
                answer.failures.push(Failure::from_message(&format!("{}: {message}", result.host)));
            }
            Event::HostFinished(result) | Event::ItemFinished(result) => {
                answer.findings.extend(prerequisites::finding(result));
            }
            Event::Message { text } => (self.1)(text),
            Event::Warning { text } => eprintln!("[WARNING]: {text}"),
            Event::Error { text } => answer.failures.push(Failure::from_message(text)),
            _ => {}
        }
    }
}
