//! `kup-play doc`: settings, findings, modules, keywords and the state of a run.

use std::collections::BTreeSet;
use std::ffi::OsStr;

use anyhow::{Context, Result, anyhow};
use clap::{Parser, ValueEnum};
use clap_complete::{ArgValueCompleter, CompletionCandidate};

use super::text_layout;
use crate::cli::docs::{examples, keywords, module_docs, setting_docs, state_docs, without_links};
use crate::cli::error::CommandResult;
use crate::cli::options::completers;
use crate::playbook::normalise;
use crate::settings::Config;
use crate::source::suggest;
use crate::upgrade::MODULES;
use crate::upgrade::declarations::{self, feeds};
use crate::upgrade::precheck::Id;
use kup_host::hinted;

/// End of the overview, which stays on the screen after the list of modules.
const USES: &str = "\
kup-play doc kubectl_drain          # explain a module
kup-play doc drain_timeout          # explain a setting
kup-play doc budget-blocks-drain    # explain a finding of the precheck
kup-play doc serial                 # explain a keyword
kup-play doc kup.node               # explain a part of the state of a run
kup-play doc playbook               # show a whole upgrade as one playbook
kup-play doc --search budget        # find all of these by a word
";
/// Name of the page with a whole playbook.
const PLAYBOOK: &str = "playbook";
/// Indent of a description below its name.
const INDENT: &str = "      ";

/// Explains a setting, a finding, a module, a keyword, or a value of the variable kup.
#[derive(Debug, Parser)]
#[command(name = "kup-play doc", version)]
pub(super) struct Options {
    /// Name to explain, such as drain_timeout, bare-pod, kubectl_drain or kup.node [default: list the modules]
    #[arg(value_name = "NAME", add = ArgValueCompleter::new(names))]
    pub name: Option<String>,

    /// List all modules, or all names of --type
    #[arg(short, long)]
    pub list: bool,

    /// List the names that have all these words in their name or description
    #[arg(short = 'k', long, value_name = "WORD", num_args = 1.., conflicts_with_all = ["name", "list", "json"])]
    search: Vec<String>,

    /// Look only at names of this type
    #[arg(short = 't', long = "type", value_name = "TYPE")]
    subject: Option<Subject>,

    /// Print the arguments of a module as JSON Schema
    #[arg(short, long, requires = "name", conflicts_with_all = ["list", "subject"])]
    pub json: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Subject {
    /// Setting of the playbooks, such as drain_timeout
    Setting,
    /// Finding of the precheck or the trial, such as bare-pod
    Finding,
    /// Module, such as kubectl_drain
    Module,
    /// Entry of ansible.cfg, or its environment variable, such as forks
    Config,
    /// Keyword of playbooks, such as stand_ins
    Keyword,
    /// Part of the state of a run, such as kup.node
    State,
}

pub(super) fn run(options: Options) -> CommandResult {
    let text = match &options.name {
        Some(name) if options.json => schema(name)?,
        Some(name) if !options.list => explain(name, options.subject)?,
        None if !options.search.is_empty() => search(&options.search, options.subject)
            .with_context(|| format!("nothing mentions '{}'", options.search.join(" ")))?,
        None if !options.list && options.subject.is_none() => overview(),
        _ => list(&options.subject.unwrap_or(Subject::Module).summaries()),
    };
    print!("{text}");
    Ok(())
}

fn names(current: &OsStr) -> Vec<CompletionCandidate> {
    let subjects = Subject::value_variants().iter().filter(|subject| **subject != Subject::Config);
    let names = subjects.flat_map(|subject| subject.summaries()).map(|(name, _)| name);
    completers::candidates(current, names.collect::<BTreeSet<_>>())
}

fn overview() -> String {
    let (for_clusters, others): (Vec<_>, Vec<_>) = Subject::Module
        .summaries()
        .into_iter()
        .partition(|(name, _)| examples::find(name).is_some());
    let is_step = |name: &String| MODULES.find(name).is_some_and(|spec| spec.declaration.is_step);
    let (steps, others): (Vec<_>, Vec<_>) =
        others.into_iter().map(|(name, _)| name).partition(is_step);

    let [steps, others] = [steps, others].map(|names| paragraph(&names.join(", "), ""));
    format!(
        "Steps of the built-in playbooks, of little use elsewhere:\n{steps}\n\
         Modules for clusters:\n{}\nOther modules:\n{others}\n{USES}",
        list(&for_clusters)
    )
}

/// Lists what has all words in its name or description, or returns None if nothing has.
fn search(words: &[String], only: Option<Subject>) -> Option<String> {
    let subjects = only.as_ref().map_or(Subject::value_variants(), std::slice::from_ref);
    let sections = subjects.iter().filter_map(|subject| {
        let mut found = subject.summaries();
        found.retain(|(name, description)| {
            let text = format!("{name} {description}").to_lowercase();
            words.iter().all(|word| text.contains(&word.to_lowercase()))
        });
        (!found.is_empty()).then(|| format!("{}:\n{}", subject.heading(), list(&found)))
    });
    sections.reduce(|text, section| text + "\n" + &section)
}

fn list(summaries: &[(String, String)]) -> String {
    let width = summaries.iter().map(|(name, _)| name.len()).max().unwrap_or(0);

    let lines = summaries.iter().map(|(name, description)| {
        let description = without_links(description);
        let sentence = description.split_inclusive(". ").next().unwrap_or_default();
        format!("{name:width$} {}\n", sentence.trim())
    });
    lines.collect()
}

fn schema(name: &str) -> Result<String> {
    let module = module_docs::find(&MODULES, &short_name(name)).ok_or_else(|| {
        match explain(name, None) {
            Ok(_) => anyhow!(hinted!(
                "cannot print '{name}' as JSON: it is not a module";
                hint: "'kup-play schema vars' has the settings"
            )),
            Err(_) => unknown(name, &[Subject::Module]),
        }
    })?;
    let schema = module_docs::schema(module.name).context("the module has no schema")?;
    Ok(serde_json::to_string_pretty(&schema)? + "\n")
}

/// Explains everything that has this name: a setting and its module often share one.
fn explain(name: &str, subject: Option<Subject>) -> Result<String> {
    let subjects = subject.as_ref().map_or(Subject::value_variants(), std::slice::from_ref);
    let pages: Vec<_> = subjects.iter().filter_map(|subject| subject.page(name)).collect();
    if pages.is_empty() {
        let error = unknown(name, subjects);
        return Err(match search(&[name.to_owned()], subject) {
            Some(found) => anyhow!("{error}\n\nThese mention it.\n{}", found.trim_end()),
            None => error,
        });
    }
    Ok(pages.join("\n"))
}

fn unknown(name: &str, subjects: &[Subject]) -> anyhow::Error {
    let summaries: Vec<_> = subjects.iter().flat_map(|subject| subject.summaries()).collect();
    let meant = if name.starts_with("kup.") { name.to_owned() } else { short_name(name) };
    match suggest(&meant, summaries.iter().map(|(name, _)| name.as_str())) {
        Some(nearest) => anyhow!("unknown name '{name}': did you mean '{nearest}'?"),
        None => anyhow!("unknown name '{name}'; 'kup-play doc --list --type TYPE' lists all"),
    }
}

/// Returns the name of a module without its collection.
fn short_name(name: &str) -> String {
    normalise(name.rsplit('.').next().unwrap_or(name))
}

impl Subject {
    fn heading(self) -> &'static str {
        match self {
            Self::Setting => "Settings",
            Self::Finding => "Findings",
            Self::Module => "Modules",
            Self::Config => "Configuration",
            Self::Keyword => "Keywords",
            Self::State => "State of a run",
        }
    }

    /// Returns all names, each with its description.
    fn summaries(self) -> Vec<(String, String)> {
        match self {
            Self::Setting => declarations::get()
                .settings()
                .map(|(name, setting)| (name.to_owned(), setting.description.clone()))
                .collect(),
            Self::Finding => Id::value_variants()
                .iter()
                .map(|id| (id.name(), id.description().seen.clone()))
                .collect(),
            Self::Module => module_docs::all(&MODULES)
                .map(|module| (module.name.to_owned(), module.description))
                .collect(),
            Self::Config => Config::entries()
                .iter()
                .map(|entry| (entry.name.to_owned(), entry.description.to_owned()))
                .collect(),
            Self::Keyword => keywords::ALL
                .iter()
                .map(|keyword| (keyword.name.to_owned(), keyword.description.to_owned()))
                .collect(),
            Self::State => {
                state_docs::all().into_iter().map(|part| (part.path, part.description)).collect()
            }
        }
    }

    fn page(self, name: &str) -> Option<String> {
        match self {
            Self::Setting => setting_page(name),
            Self::Finding => finding_page(name),
            // kup.node.hostname would not be the module hostname.
            Self::Module if name.starts_with("kup.") => None,
            Self::Module => module_page(&short_name(name)),
            Self::Config => config_page(name),
            Self::Keyword if name == PLAYBOOK => playbook_page(),
            Self::Keyword => keyword_page(name),
            Self::State => state_page(name),
        }
    }
}

fn setting_page(name: &str) -> Option<String> {
    let setting = declarations::get().setting(name)?;
    let mut text = format!("{name} (setting)\n\n{}\n", paragraph(&setting.description, ""));
    text += &paragraph(&format!("Type: {}", setting_docs::kind(setting)), "");
    text += &paragraph(&format!("Default: {}", setting_docs::default(setting)), "");

    if !setting.options.is_empty() {
        text += &format!("\n{} {name} has these keys:\n", setting_docs::owner_of_keys(setting));
    }
    for (key, value) in &setting.options {
        text += &entry(key, &setting_docs::kind(value), &value.description);
    }

    Some(text + "\nSet it in the inventory, in group_vars/all.yml next to it, or with -e.\n")
}

fn finding_page(name: &str) -> Option<String> {
    let description = Id::from_name(name)?.description();
    let mut text = format!("{name} (finding)\n");
    let parts = [
        ("Seen", &description.seen),
        ("Why it matters", &description.why),
        ("What to do", &description.fix),
        ("Severity", &description.severity),
    ];
    for (label, part) in parts {
        text += &format!("\n{}", paragraph(&format!("{label}: {part}"), ""));
    }
    Some(text)
}

fn module_page(name: &str) -> Option<String> {
    let module = module_docs::find(&MODULES, name)?;
    let mut text = format!("{}\n\n{}", module.name, paragraph(&module.description, ""));
    if let Some(example) = examples::find(module.name) {
        text += &format!("\nExample:\n  {}\n\n", example.task(module.name));
        text += &paragraph(&format!("See also: {}", example.neighbours.join(", ")), "");
    }
    for argument in &module.arguments {
        let kind = match &argument.default {
            _ if argument.is_required => format!("{}, required", argument.kind),
            Some(default) => format!("{}, default {default}", argument.kind),
            None => argument.kind.clone(),
        };
        text += &entry(&argument.names.join(", "), &kind, &argument.description);

        let settings = argument.names.iter().flat_map(|name| feeds::settings(module.name, name));
        for setting in settings {
            text +=
                &paragraph(&format!("In the built-in playbooks: the setting {setting}."), INDENT);
        }
    }

    if !module.results.is_empty() {
        text += "\nResults:\n";
    }
    for value in &module.results {
        text += &entry(&value.name, &value.kind, &value.description);
    }
    Some(text)
}

fn config_page(name: &str) -> Option<String> {
    let entry = Config::entries().iter().find(|entry| {
        entry.name == name || entry.has_name(name) || entry.ini.iter().any(|(_, key)| *key == name)
    })?;

    let mut text =
        format!("{} (configuration)\n\n{}\n", entry.name, paragraph(entry.description, ""));
    for (section, key) in entry.ini {
        text += &format!("ansible.cfg: [{section}] {key}\n");
    }
    for variable in entry.environment {
        text += &format!("Environment: {variable}\n");
    }
    if !entry.default.is_empty() {
        text += &paragraph(&format!("Default: {}", entry.default), "");
    }
    Some(text)
}

fn keyword_page(name: &str) -> Option<String> {
    let keyword = keywords::ALL.iter().find(|keyword| keyword.name == name)?;
    let (description, example) =
        (paragraph(keyword.description, ""), textwrap::indent(keyword.example, "  "));
    Some(format!("{name} (keyword)\n\n{description}\nExample:\n{example}\n"))
}

fn playbook_page() -> Option<String> {
    Some(format!(
        "# The steps of kubeadm's upgrade guide on Debian or Ubuntu. It has no precheck, and no rollback.\n\
         # kup-play site.yml -i inventory.yml -e version=1.36.8 --check\n{}",
        keywords::whole_playbook()?
    ))
}

fn state_page(name: &str) -> Option<String> {
    let parts = state_docs::all();
    let part = parts.iter().find(|part| part.path == name)?;

    let mut text =
        format!("{name} ({})\n\n{}", part.kind.replace('`', ""), paragraph(&part.description, ""));
    text.extend(
        parts
            .iter()
            .filter_map(|part| Some(entry(part.key_in(name)?, &part.kind, &part.description))),
    );
    Some(text)
}

/// Formats an argument, a key or a result.
fn entry(name: &str, kind: &str, description: &str) -> String {
    format!("\n  {name} ({})\n{}", kind.replace('`', ""), paragraph(description, INDENT))
}

/// Wraps Markdown for the terminal, and ends its last line.
fn paragraph(text: &str, indent: &str) -> String {
    if text.is_empty() {
        return String::new();
    }
    let layout = text_layout().initial_indent(indent).subsequent_indent(indent);
    textwrap::fill(&without_links(text), layout) + "\n"
}
