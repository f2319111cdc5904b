//! Runs prepared plays and connects the reporters.

use std::io::IsTerminal;
use std::path::Path;
use std::sync::Arc;

use crate::cli::error::CommandResult;
use crate::cli::options::common::Common;
use crate::engine::{self, Prepared};
use crate::events::Event;
use crate::kubernetes::run_record::RunRecord;
use crate::report::{
    self, Callback, Heartbeat, Live, Log, OutputOptions, Reporter, Settings, TimingReporter,
    Watchers,
};
use crate::settings::Config;
use crate::upgrade::cluster::Setup;
use crate::upgrade::cluster::activity::Activity;
use crate::upgrade::report::{NodeProgress, OverviewReporter, milestones};

/// Warning of a build that can only copy itself to hosts, and is linked with the C library of the machine
/// that built it.
const AGENT_WARNING: Option<&str> = if cfg!(any(compiled_agent, target_feature = "crt-static")) {
    None
} else {
    Some(
        "kup-play was built without its agent, and fails on hosts with an older C library than this \
             machine's: build it with 'make build' or 'cargo install'",
    )
};

/// Runs the plays to the end; returns the exit code.
pub(crate) fn run(
    mut prepared: Prepared,
    config: &Config,
    common: &Common,
    output: OutputOptions,
    additional: Option<Box<dyn Reporter>>,
    is_rehearsal: bool,
    setup: Setup,
) -> CommandResult<u8> {
    let mut config = config.clone();
    config.warnings.extend(output.warnings());
    config.warnings.extend(AGENT_WARNING.map(str::to_owned));

    let earlier = prepared.recording.as_ref().map(|recording| milestones(&recording.history));
    let progress = NodeProgress::new(earlier.as_deref().unwrap_or_default());
    let mut settings = report_settings(common.verbosity(&config), common.check, &config, output);
    settings.position = Some(Arc::new(progress.clone()));

    let mut reporters: Vec<Box<dyn Reporter>> = vec![Box::new(progress.clone())];
    if settings.output.callback == Callback::Own {
        let has_summary = prepared.recording.is_some() && setup.ending.is_some();
        let overview = OverviewReporter::start(&settings, progress, is_rehearsal, has_summary);
        reporters.push(Box::new(overview));
    } else if !std::io::stdout().is_terminal() {
        reporters.push(Box::new(Heartbeat::start(&settings)));
    }
    reporters.extend(report::reporters(settings));
    reporters.extend(additional);
    let earlier = earlier.filter(|_| prepared.settings.used_settings.is_some() && !common.check);
    let activity = earlier.map(|earlier| Activity::new(record(&prepared), &earlier));
    if let Some(activity) = &activity {
        reporters.insert(0, Box::new(activity.clone()));
    }
    prepared.settings.extension = Some(Arc::new(Setup { activity, ..setup }));
    if common.timing {
        reporters.push(Box::new(TimingReporter::start()));
    }
    run_with_reporters(prepared, &config, reporters)
}

/// Returns what other people learn about a run at its start.
fn record(prepared: &Prepared) -> RunRecord {
    let name = prepared.playbooks.first().and_then(|(path, _)| path.file_stem());
    let absolute = |source: &String| match std::path::absolute(source) {
        Ok(path) if path.exists() => path.display().to_string(),
        _ => source.clone(),
    };
    RunRecord {
        procedure: name.unwrap_or_default().to_string_lossy().into_owned(),
        inventory: prepared.settings.inventory.iter().map(absolute).collect(),
        limit: prepared.settings.limit.as_ref().map(ToString::to_string),
        ..RunRecord::default()
    }
}

/// Runs the plays like [`run`], with the given reporters.
pub(crate) fn run_with_reporters(
    prepared: Prepared,
    config: &Config,
    reporters: Vec<Box<dyn Reporter>>,
) -> CommandResult<u8> {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
    let runtime =
        runtime.map_err(|error| format!("cannot start the asynchronous runtime: {error}"))?;
    let code = runtime.block_on(async {
        let (events, watchers) = Watchers::start(reporters);
        for text in &config.warnings {
            events.emit(Event::Warning { text: text.clone() });
        }
        let code = Box::pin(engine::run(prepared, events)).await;
        watchers.finish();
        code
    });
    // Blocking reads, such as an unanswered prompt, must not delay the exit.
    runtime.shutdown_background();
    Ok(code)
}

/// Returns the settings of the reporters.
pub(crate) fn report_settings(
    verbosity: u8,
    check: bool,
    config: &Config,
    output: OutputOptions,
) -> Settings {
    let terminal = std::io::stdout().is_terminal();
    let forced = config.flag("ANSIBLE_FORCE_COLOR");
    // Any value of NO_COLOR disables colours (no-color.org).
    let no_colour = std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty())
        || config.flag("ANSIBLE_NOCOLOR");
    Settings {
        verbosity,
        check,
        colour: forced || (terminal && !no_colour),
        columns: crate::cli::options::common::columns(),
        live: terminal.then(Live::start),
        output,
        log: config.path("DEFAULT_LOG_PATH").and_then(|path| log(&path, config)),
        position: None,
    }
}

fn log(path: &Path, config: &Config) -> Option<Log> {
    let verbosity = config.number("LOG_VERBOSITY").and_then(|level| u8::try_from(level).ok());
    match Log::open(path, verbosity.unwrap_or(0)) {
        Ok(log) => Some(log),
        Err(error) => {
            let path = path.display();
            eprintln!("[WARNING]: cannot write log file '{path}': {error}; continuing without it");
            None
        }
    }
}
