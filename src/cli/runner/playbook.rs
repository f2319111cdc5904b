//! `kup-play PLAYBOOK…`: loads playbooks, and runs or lists them.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

use super::{built_in, hosts, journal_start, list, notifications, start, summary};
use crate::actions::BreakLock;
use crate::cli::error::{self, CommandError, CommandResult, exit_with};
use crate::cli::options::passwords::Passwords;
use crate::cli::options::playbook::{BreakWhen, Options};
use crate::cli::options::{extra_vars, is_ansible};
use crate::engine::{self, Settings};
use crate::exit_code;
use crate::journal::Recording;
use crate::report::{Callback, OutputOptions};
use crate::settings::{Config, Origin};
use crate::source::suggest;
use crate::upgrade;
use crate::upgrade::cluster::Setup;
use crate::upgrade::playbooks::copies::Copy;
use crate::upgrade::playbooks::{builtin, packages};
use crate::upgrade::result::ProcedureEnd;
use crate::upgrade::state::RunSupervisor;

/// Last line of a command that has only checked something, or ended before its first task.
const NOTHING: &str = "Nothing was changed";

/// Checks each playbook on its own, so that an invalid one does not hide the others. Ends with the worst exit code.
fn check_each(options: &Options) -> CommandResult {
    let (mut worst, mut invalid) = (0, Vec::new());
    for playbook in &options.playbooks {
        let one = Options { playbooks: vec![playbook.clone()], ..options.clone() };
        let code = error::report(run_with_journal(&one, |_| Ok(None)));
        if code != 0 {
            invalid.push(playbook.display().to_string());
        }
        worst = worst.max(code);
    }
    let count = options.playbooks.len();
    println!("\n{} of {count} playbooks can run", count - invalid.len());
    if !invalid.is_empty() {
        println!("not: {}", invalid.join(", "));
    }
    exit_with(worst)
}

/// Runs the playbooks.
pub(crate) fn run(mut options: Options) -> CommandResult {
    complete(&mut options)?;
    if options.common.syntax_check && options.playbooks.len() > 1 && !is_ansible() {
        return check_each(&options);
    }
    run_with_journal(&options, |prepared| journal_start::begin(&options, prepared))
}

/// Adds what the command line leaves open, such as the paths of built-in playbooks.
pub(super) fn complete(options: &mut Options) -> CommandResult {
    options.is_ansible = is_ansible();
    for text in built_in::resolve(options)? {
        eprintln!("{text}");
    }
    if options.playbooks.first().is_some_and(|path| builtin::contains(path)) || options.of_command {
        super::slips::check(&options.common)?;
        hosts::use_kubeconfig(&mut options.common);
    }
    if is_ansible() && options.common.limit.last().is_some_and(String::is_empty) {
        // The journal is read by kup-play, for which this is an error.
        options.common.limit.clear();
    }
    Ok(())
}

/// Runs the playbooks like [`run`]; `record` starts the journal or continues an existing one.
pub(crate) fn run_with_journal(
    options: &Options,
    record: impl FnOnce(&engine::Prepared) -> anyhow::Result<Option<Recording>>,
) -> CommandResult {
    execute(options, record)?.summarize(options)
}

/// A run that has ended.
#[derive(Default)]
pub(super) struct Ended {
    code: u8,
    /// ID of its journal.
    pub id: Option<String>,
    pub supervisor: Option<Arc<RunSupervisor>>,
}

impl Ended {
    /// Prints the last lines of the run, and returns its result.
    pub(super) fn summarize(self, options: &Options) -> CommandResult {
        match self.id {
            _ if options.is_listing() => {}
            _ if options.of_command && options.common.check => eprintln!("{NOTHING}"),
            Some(id) => summary::print(&id, options.of_command || options.noun.is_some()),
            None => {}
        }
        exit_with(self.code)
    }
}

/// Loads the playbooks, and runs or lists them.
pub(super) fn execute(
    options: &Options,
    record: impl FnOnce(&engine::Prepared) -> anyhow::Result<Option<Recording>>,
) -> CommandResult<Ended> {
    let loaded = Config::load().map_err(engine::LoadError::from_settings).and_then(|config| {
        // Listings need no passwords.
        let passwords = match options.is_listing() {
            true => Passwords::default(),
            false => options.common.passwords(&config)?,
        };
        options.common.vault.install(&config, options.is_listing())?;
        engine::begin_loading();
        let extra = extra_vars::parse(&options.common.extra_vars)?;
        let copy = Copy::read(&options.playbooks, options.overlay.as_ref(), &extra);
        let config =
            if is_procedure(options, copy.as_ref()) { config.for_procedures() } else { config };
        if let Some(copy) = &copy {
            let fresh = options.resumption.as_ref().map(|run| run.fresh_command.as_str());
            let checked = copy.check_format(options.overlay.as_ref(), fresh);
            checked
                .map_err(|error| engine::LoadError::from(error).with_code(exit_code::OPTIONS))?;
        }
        let files = copy.as_ref().map(Copy::current_files);
        if let Some((files, overlay)) = files.as_ref().zip(options.overlay.as_ref()) {
            overlay.paths().for_each(|path| files.add(&path));
        }

        let mut settings = settings(options, copy.as_ref(), &config, passwords)?;
        let text = copy
            .as_ref()
            .and_then(|copy| copy.text(packages::STEPS).and(copy.text(packages::FILE)));
        let has_own_packages = packages::configure(&mut settings, text);
        let supervisor = files
            .zip(copy.as_ref())
            .map(|(files, copy)| Arc::new(RunSupervisor::new(files, copy, has_own_packages)));
        settings.supervisor = supervisor.clone().map(|supervisor| supervisor as _);
        let mut prepared = engine::Prepared::load(&options.playbooks, settings, extra)?;
        upgrade::settings::check(&mut prepared, copy.as_ref())?;
        if is_procedure(options, copy.as_ref()) && !options.is_ansible {
            // A run that has begun must be able to finish.
            let refuses = !options.is_listing() && options.resumption.is_none();
            upgrade::settings::tags::check(&mut prepared, refuses)?;
        }
        if let Some(copy) = &copy {
            let mut files: BTreeSet<_> =
                prepared.plays().map(|play| play.span.path().to_owned()).collect();
            files.retain(|path| !builtin::contains(path) && copy.is_unrelated(path));
            prepared.settings.unrelated_playbooks = files;
        }
        Ok((config, prepared, supervisor, copy.as_ref().is_some_and(Copy::is_rehearsal)))
    });
    let (config, mut prepared, supervisor, is_rehearsal) = match loaded {
        Ok(loaded) => loaded,
        Err(error) => {
            if let Some(unknown) = unknown_command(options) {
                return Err(unknown);
            }
            let error = match suggestion(options).filter(|_| !is_ansible()) {
                Some(name) => error.with_help(format!("did you mean '{name}'?")),
                None => error,
            };
            let error = CommandError::from(error).print();
            if options.of_command && !options.is_listing() {
                eprintln!("{NOTHING}");
            }
            return Err(error);
        }
    };
    let common = &options.common;
    common.print_config(&config);
    if options.is_listing() {
        return list::print(&mut prepared, options).map(|()| Ended::default());
    }
    hosts::check(&prepared, common)?;
    prepared.warnings.extend(upgrade::settings::backup_warning(&prepared));

    if options.of_command {
        eprint!("{}", upgrade::settings::listing(&prepared));
    }
    if is_rehearsal && let Some(line) = upgrade::settings::rehearsal::isolate(&prepared) {
        eprintln!("{}", textwrap::fill(&line, common.columns()));
    }
    engine::end_loading();
    prepared.recording = record(&prepared)?;
    let output = output_options(options, &config).map_err(CommandError::new)?;
    let notifier = notifications::reporter(&prepared, is_rehearsal)?;
    let id = prepared.recording.as_ref().map(|recording| recording.journal.id().to_owned());
    let has_ending = supervisor.is_some() && !common.check;
    let ending = has_ending.then(|| ProcedureEnd { variables: prepared.manager.clone() });
    let setup = Setup {
        run: supervisor.as_ref().map(|supervisor| supervisor.run()).unwrap_or_default(),
        ending: ending.map(|ending| Arc::new(ending) as _),
        fleet: options.fleet.clone(),
        resumption: options.resumption.clone(),
        ..Setup::default()
    };
    let code = start::run(prepared, &config, common, output, notifier, is_rehearsal, setup)?;
    Ok(Ended { code, id, supervisor })
}

/// Returns whether the run has only built-in playbooks and copies of them, and none of the user's own.
fn is_procedure(options: &Options, copy: Option<&Copy>) -> bool {
    let Some(copy) = copy else { return options.of_command };
    let is_ours = |path: &PathBuf| builtin::contains(path) || !copy.is_unrelated(path);
    options.of_command || options.playbooks.iter().all(is_ours)
}

/// Returns the options of the output. A command for a whole cluster has an output of its own, unless the user asks for
/// Ansible's. A callback in `ansible.cfg` is meant for the project's playbooks, unless programs read it.
fn output_options(options: &Options, config: &Config) -> Result<OutputOptions, String> {
    let mut output = OutputOptions::from_config(config)?;
    let asks_for_tasks = options.common.verbosity(config) > 0
        || matches!(config.origin("DEFAULT_STDOUT_CALLBACK"), Some(Origin::Environment(_)))
        || output.callback == Callback::Json;
    if (options.of_command || options.short_output) && !asks_for_tasks {
        output.use_own_reporter();
    }
    Ok(output)
}

/// Returns the command whose name is spelt like this word, or that other tools call so.
pub(crate) fn similar_command<'a>(
    word: &str,
    commands: impl IntoIterator<Item = &'a str>,
) -> Option<&'a str> {
    match word {
        "check" | "preflight" => Some("precheck"),
        "apply" | "update" => Some("upgrade"),
        "continue" => Some("resume"),
        "downgrade" | "undo" => Some("rollback"),
        _ => suggest(word, commands),
    }
}

/// Returns the error for a first word that is not a file, and does not look like the name of one.
fn unknown_command(options: &Options) -> Option<CommandError> {
    let path = options.playbooks.first().filter(|path| !is_ansible() && !path.exists())?;
    let word = path.to_str().filter(|word| !word.contains(['.', '/']))?;

    let mut files = ["yml", "yaml"].into_iter().map(|extension| path.with_extension(extension));
    let file = files.find(|file| file.exists()).map(|file| file.display().to_string());
    let command = || similar_command(word, options.commands.iter().copied()).map(str::to_owned);
    let hint = match file.or_else(command).or_else(|| suggestion(options)) {
        Some(name) => format!("did you mean '{name}'?"),
        None => "'kup-play --help' lists the commands".to_owned(),
    };
    Some(CommandError::new(format!("there is no command or playbook '{word}'")).with_hint(hint))
}

/// Returns the command or built-in playbook that the user may have meant with a file that does not
/// exist.
fn suggestion(options: &Options) -> Option<String> {
    let missing = options.playbooks.iter().find(|path| !path.exists())?;
    let other = missing.with_extension("yaml");
    if other.exists() {
        return Some(other.display().to_string());
    }
    let missing = missing.file_name()?.to_str()?;
    let known = || builtin::names().chain(options.commands.iter().copied());
    known().find(|name| *name == missing).or_else(|| suggest(missing, known())).map(str::to_owned)
}

fn settings(
    options: &Options,
    copy: Option<&Copy>,
    config: &Config,
    passwords: Passwords,
) -> Result<Settings, engine::LoadError> {
    let settings = options.common.settings(config, passwords)?;
    let or = |typed: &[String], name: &str| match typed {
        [] => config.list(name),
        typed => typed.to_vec(),
    };
    let mut tags = or(&options.selection.tags, "TAGS_RUN");
    if options.list_tags && options.selection.tags.is_empty() {
        // Tags such as `never`, whose tasks run only on request, are listed too.
        tags = ["never", "all"].map(str::to_owned).to_vec();
    }
    Ok(Settings {
        // For Ansible, a playbook is valid with modules that are missing.
        lists_problems: options.common.syntax_check && !is_ansible(),
        lists_like_ansible: options.is_listing() && is_ansible(),
        is_ansible: options.is_ansible,
        // Nodes that wait for a fork would be out of service for nothing.
        fills_batches: copy.is_some()
            && options.common.forks.is_none()
            && !config.is_set("DEFAULT_FORKS"),
        used_settings: copy.map(Copy::used_settings),
        playbook_is_built_in: options.playbooks.first().is_some_and(|path| builtin::contains(path)),
        tags,
        skip_tags: or(&options.selection.skip_tags, "TAGS_SKIP"),
        force_handlers: options.force_handlers || settings.force_handlers,
        start_at_task: options.start_at_task.clone(),
        step: options.step,
        overlay: options.overlay.clone(),
        working_dir: options.working_dir.clone(),
        break_lock: match options.lock.break_lock {
            None => BreakLock::Never,
            Some(BreakWhen::Dead) => BreakLock::Dead,
            Some(BreakWhen::Always) => BreakLock::Always,
        },
        ..settings
    })
}
