//! The programs `firewall-cmd` and `firewall-offline-cmd`.

use std::fmt;

use crate::module_utils::process::Output;
use crate::module_utils::{Context, Failure, commands};

/// Exit codes of `--state`: firewalld runs, but its rules have failed; the user may not ask.
const RUNNING_BUT_FAILED: i32 = 251;
const NOT_AUTHORIZED: i32 = 253;
/// Exit codes of a query that mean no: no itself, and an unknown service, protocol or ICMP type.
const NO: [i32; 4] = [1, 101, 103, 107];

/// The part of the firewall that a task adds or removes.
#[derive(Debug)]
pub(super) enum Element {
    /// The name in options such as `--add-service`, and the value.
    Value(&'static str, String),
    /// The name in options without a value.
    Switch(&'static str),
    Target(String),
    Zone(String),
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Scope {
    Permanent,
    Running,
}

impl Element {
    pub(super) fn is_in_running_firewall(&self) -> bool {
        matches!(self, Self::Value(..) | Self::Switch(_))
    }
}

impl fmt::Display for Element {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Value(name, value) => write!(f, "{name}={value}"),
            Self::Switch(name) => f.write_str(name),
            Self::Target(target) => write!(f, "target={target}"),
            Self::Zone(zone) => write!(f, "zone={zone}"),
        }
    }
}

impl fmt::Display for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if *self == Self::Permanent { "permanent" } else { "running" })
    }
}

/// A zone of the firewall.
pub(super) struct Firewall<'a> {
    context: &'a Context,
    /// None for the default zone.
    zone: Option<&'a str>,
    timeout: i64,
    pub(super) is_running: bool,
}

impl<'a> Firewall<'a> {
    pub(super) fn new(
        zone: Option<&'a str>,
        timeout: i64,
        context: &'a Context,
    ) -> Result<Self, Failure> {
        let state = commands::run(context, "firewall-cmd", ["--state"])?;
        if state.rc == NOT_AUTHORIZED {
            return Err(exception(&state));
        }
        Ok(Self { context, zone, timeout, is_running: matches!(state.rc, 0 | RUNNING_BUT_FAILED) })
    }

    pub(super) fn zone_name(&self) -> Result<String, Failure> {
        match self.zone {
            Some(zone) => Ok(zone.to_owned()),
            None => must(self.run(Scope::Running, None, &["--get-default-zone"])?),
        }
    }

    pub(super) fn has(&self, element: &Element, scope: Scope) -> Result<bool, Failure> {
        match element {
            Element::Zone(zone) => {
                let zones = must(self.run(scope, None, &["--get-zones"])?)?;
                Ok(zones.split_whitespace().any(|known| known == zone))
            }
            Element::Target(target) => {
                let current = must(self.run(scope, self.zone, &["--get-target"])?)?;
                Ok(current.trim_matches('%') == target.trim_matches('%'))
            }
            _ => match self.run(scope, self.zone, &[&format!("--query-{element}")])? {
                output if NO.contains(&output.rc) => Ok(false),
                output => must(output).map(|_| true),
            },
        }
    }

    pub(super) fn set(
        &self,
        element: &Element,
        scope: Scope,
        is_wanted: bool,
    ) -> Result<(), Failure> {
        let option = match (element, is_wanted) {
            (Element::Zone(_), true) => format!("--new-{element}"),
            (Element::Zone(_), false) => format!("--delete-{element}"),
            (Element::Target(_), true) => format!("--set-{element}"),
            (Element::Target(_), false) => "--set-target=default".to_owned(),
            // An interface is in one zone only.
            (Element::Value("interface", _), true) => format!("--change-{element}"),
            // For firewall-offline-cmd, `--remove-service` is an option of an older program.
            (Element::Value("service", name), false) if !self.is_running => {
                format!("--remove-service-from-zone={name}")
            }
            (_, true) => format!("--add-{element}"),
            (_, false) => format!("--remove-{element}"),
        };
        let can_expire =
            matches!(element, Element::Value(name, _) if !matches!(*name, "source" | "interface"));
        let timeout = format!("--timeout={}", self.timeout);
        let mut words = vec![&*option];
        if is_wanted && can_expire && scope == Scope::Running && self.timeout != 0 {
            words.push(&timeout);
        }
        let zone = self.zone.filter(|_| !matches!(element, Element::Zone(_)));
        must(self.run(scope, zone, &words)?).map(drop)
    }

    fn run(&self, scope: Scope, zone: Option<&str>, words: &[&str]) -> Result<Output, Failure> {
        let program = if self.is_running { "firewall-cmd" } else { "firewall-offline-cmd" };
        let permanent = (self.is_running && scope == Scope::Permanent).then_some("--permanent");
        let zone = zone.map(|zone| format!("--zone={zone}"));
        let options = permanent.into_iter().chain(zone.as_deref());
        commands::run(self.context, program, options.chain(words.iter().copied()))
    }
}

fn must(output: Output) -> Result<String, Failure> {
    if output.success() { Ok(output.stdout.trim().to_owned()) } else { Err(exception(&output)) }
}

fn exception(output: &Output) -> Failure {
    // firewall-cmd leaves out the name of the exception on D-Bus.
    let text =
        output.stderr.trim().replacen("Error: ", "org.fedoraproject.FirewallD1.Exception: ", 1);
    Failure::new(format!("ERROR: Exception caught: {text}"))
}
