//! `service_facts`: services as facts.

use std::path::Path;

use regex::Regex;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value as Json, json};

use crate::module_utils::process::Output;
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat, commands,
};

/// Collects the state of all services in the fact `services`. Supports systemd and init.d scripts.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct ServiceFacts {}

type Services = Map<String, Json>;

/// Unit states that take precedence over whether a unit is enabled.
const BAD: [&str; 3] = ["not-found", "masked", "failed"];

impl Module for ServiceFacts {
    const DECLARATION: Declaration =
        Declaration::new("service_facts", Repeat::Reads, Locking::None, ClusterEffect::None);

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let mut services = Services::new();
        let mut warnings = Vec::new();
        let has_systemd = commands::find(context, "systemctl").is_some()
            && Path::new("/run/systemd/system").exists();
        // Both take most of a second.
        let files = std::thread::scope(|scope| {
            // With `--type` alone, systemd determines the state of all other unit files, too.
            let files = || list(context, "list-unit-files", &["*.service"]);
            let files = has_systemd.then(|| scope.spawn(files));
            init_scripts(context, &mut services, &mut warnings)?;
            files
                .map(|files| files.join().unwrap_or_else(|_| Err(Failure::new("a thread failed"))))
                .transpose()
        })?;
        if let Some(files) = files {
            units(context, &files, &mut services, &mut warnings)?;
        }
        let outcome = Outcome::default();
        if services.is_empty() {
            let msg = "Failed to find any services. This can be due to privileges or some other \
                       configuration issue.";
            return Ok(outcome.with("skipped", true).with("msg", msg));
        }
        let outcome = outcome.with("ansible_facts", json!({"services": services}));
        Ok(if warnings.is_empty() { outcome } else { outcome.with("warnings", json!(warnings)) })
    }
}

/// Returns the scripts in `/etc/init.d`, if no other service manager lists them.
fn init_scripts(
    context: &Context,
    services: &mut Services,
    warnings: &mut Vec<String>,
) -> Result<(), Failure> {
    let others = ["chkconfig", "rc-status"];
    if commands::find(context, "service").is_none()
        || others.iter().any(|name| commands::find(context, name).is_some())
    {
        return Ok(());
    }
    let output = commands::command(context, "service")?.arg("--status-all").run()?;
    if output.rc == 4 && !Path::new("/etc/init.d").exists() {
        return Ok(());
    }
    if output.rc != 0 {
        let (rc, stderr) = (output.rc, &output.stderr);
        warnings.push(format!("Unable to query 'service' tool ({rc}): {stderr}"));
    }
    services.extend(scripts(&output.stdout));
    Ok(())
}

/// Parses the output of `service --status-all`: ` [ + ]  ssh`.
fn scripts(listing: &str) -> Services {
    let pattern = Regex::new(r"(?m)^\s*\[ (\+|-) \]\s+(.+)$");
    let lines = pattern.iter().flat_map(|pattern| pattern.captures_iter(listing));
    let entries = lines.filter_map(|found| {
        let (mark, name) = (found.get(1)?.as_str(), found.get(2)?.as_str());
        let state = if mark == "+" { "running" } else { "stopped" };
        Some((name.to_owned(), json!({"name": name, "state": state, "source": "sysv"})))
    });
    entries.collect()
}

/// Lists services with systemctl.
fn list(context: &Context, what: &str, options: &[&str]) -> Result<Output, Failure> {
    let arguments = [what, "--no-pager", "--type", "service", "--all"];
    commands::command(context, "systemctl")?.args(arguments).args(options).run()
}

fn units(
    context: &Context,
    files: &Output,
    services: &mut Services,
    warnings: &mut Vec<String>,
) -> Result<(), Failure> {
    let output = list(context, "list-units", &["--plain"])?;
    if !output.success() {
        warnings.push(format!("Could not list units from systemd: {}", output.stderr));
    }
    services.extend(running(&output.stdout));
    if !files.success() {
        warnings.push(format!("Could not get unit files data from systemd: {}", files.stderr));
    }
    let files: Vec<_> = unit_files(&files.stdout).collect();
    let known: Vec<_> = files.iter().filter(|(name, _)| services.contains_key(*name)).collect();
    for (name, status) in known {
        let service = services.get_mut(*name).and_then(Json::as_object_mut);
        let Some(service) = service else { continue };
        let bad = service.get("status").and_then(Json::as_str).is_some_and(|s| BAD.contains(&s));
        if !bad {
            service.insert("status".to_owned(), json!(status));
        }
    }
    let others: Vec<_> =
        files.into_iter().filter(|(name, _)| !services.contains_key(*name)).collect();
    let states = active_states(context, &others, output.success())?;
    for ((name, status), state) in others.into_iter().zip(states) {
        let entry = json!({"name": name, "state": state, "status": status, "source": "systemd"});
        services.insert(name.to_owned(), entry);
    }
    Ok(())
}

/// Parses a line such as `ssh.service loaded active running OpenBSD Secure Shell server`.
fn running(listing: &str) -> Services {
    let lines = listing.lines().filter(|line| line.contains(".service"));
    let entries = lines.filter_map(|line| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        let name = *fields.first()?;
        let (_, but_last) = fields.split_last()?;
        let bad = BAD.iter().find(|bad| but_last.contains(*bad));
        let status = bad.or(fields.get(2)).copied().unwrap_or("unknown");
        let state = if fields.get(3) == Some(&"running") { "running" } else { "stopped" };
        let entry = json!({"name": name, "state": state, "status": status, "source": "systemd"});
        Some((name.to_owned(), entry))
    });
    entries.collect()
}

fn unit_files(listing: &str) -> impl Iterator<Item = (&str, &str)> {
    let lines = listing.lines().filter(|line| line.contains(".service"));
    lines.filter_map(|line| {
        let mut fields = line.split_whitespace();
        Some((fields.next()?, fields.next()?))
    })
}

/// Returns the states of units that are missing from the listing, with a single call. `is_listed` is false if the
/// listing has failed.
fn active_states(
    context: &Context,
    units: &[(&str, &str)],
    is_listed: bool,
) -> Result<Vec<String>, Failure> {
    let known = known_states(units, is_listed);
    let shown = units.iter().zip(&known).filter(|(_, state)| state.is_none());
    let shown: Vec<_> = shown.map(|((name, _), _)| *name).collect();
    let mut output = Output::default();
    if !shown.is_empty() {
        let command = commands::command(context, "systemctl")?.arg("show").args(&shown);
        output = command.arg("--property=ActiveState").run()?;
    }
    let mut states = output.stdout.lines().filter_map(|line| line.strip_prefix("ActiveState="));
    let state = |known: Option<_>| known.or_else(|| states.next()).unwrap_or("unknown").to_owned();
    Ok(known.into_iter().map(state).collect())
}

/// Returns the states for which systemd need not load the units, which is slow. A unit that is not loaded is inactive,
/// unless it is an alias: versions before 246 do not tell that.
fn known_states(units: &[(&str, &str)], is_listed: bool) -> Vec<Option<&'static str>> {
    let is_certain = is_listed && units.iter().any(|(_, status)| *status == "alias");
    let state = |(name, status): &(&str, &str)| match *status {
        // systemctl refuses to show template units.
        _ if name.contains("@.") => Some("unknown"),
        "static" | "disabled" | "masked" if is_certain && !name.contains('@') => Some("inactive"),
        _ => None,
    };
    units.iter().map(state).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn units_have_state_and_status() {
        let listing = "  UNIT LOAD ACTIVE SUB DESCRIPTION\n\
                       ssh.service loaded active running OpenBSD server\n\
                       x.service not-found inactive dead x.service\n\
                       y.service loaded failed failed Y\n";
        let services = running(listing);
        let value =
            |name: &str, key: &str| services[name][key].as_str().expect("string").to_owned();
        assert_eq!(
            (value("ssh.service", "state"), value("ssh.service", "status")),
            ("running".into(), "active".into())
        );
        assert_eq!(value("x.service", "status"), "not-found");
        assert_eq!(value("y.service", "status"), "failed");
        assert_eq!(
            unit_files("a.service enabled enabled\n\n1 unit files\n").next(),
            Some(("a.service", "enabled"))
        );
    }

    #[test]
    fn unit_is_asked_if_it_may_be_an_alias() {
        let units = [("a.service", "static"), ("b@.service", "static"), ("sshd.service", "alias")];
        assert_eq!(known_states(&units, true), [Some("inactive"), Some("unknown"), None]);
        assert_eq!(known_states(&units, false), [None, Some("unknown"), None]);
        assert_eq!(known_states(&units[..1], true), [None]);
    }

    #[test]
    fn scripts_are_running_or_stopped() {
        let services = scripts(" [ + ]  ssh\n [ - ]  x11-common\n [ ? ]  odd\n");
        assert_eq!(services["ssh"]["state"], "running");
        assert_eq!(services["x11-common"]["state"], "stopped");
        assert_eq!(services.len(), 2);
    }
}
