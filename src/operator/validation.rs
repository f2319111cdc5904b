//! Validation of a spec: mistakes are found when an object is created or changed, not when its run starts.

use jiff::SignedDuration;
use serde_json::Value as Json;

use super::resource::{Channel, ClusterUpgradeSpec, Files, Window};
use super::schedule::{Times, zone};
use super::variables;
use crate::playbook::serial;
use crate::upgrade::guard::maintenance_window::window;

/// Oldest minor version that clusters can be upgraded to.
const OLDEST: u32 = 20;
/// Number of workers with which the sizes of batches are checked.
const WORKERS: usize = 100;

/// Contents of a spec without mistakes.
pub(super) struct Valid {
    /// Version or channel.
    pub target: String,
    pub schedule: Option<Times>,
    pub window: Option<window::Window>,
    /// Possible mistakes.
    pub warnings: Vec<String>,
}

/// Checks a spec. The error names the first field with a mistake, and what it expects.
pub(super) fn validate(spec: &ClusterUpgradeSpec) -> Result<Valid, String> {
    let target = target(spec)?;
    names(spec)?;
    if spec.rollback.is_some() && !spec.backup_before_upgrade {
        return Err("a rollback needs a backup: set backupBeforeUpgrade to true".to_owned());
    }
    if let Some(time) = &spec.soak {
        duration("soak", time)?;
        if !spec.backup_before_upgrade || spec.channel == Some(Channel::Patch) {
            return Err("a soak needs a backup, and a minor version as its target".to_owned());
        }
    }
    if let Some(time) = &spec.wave_delay {
        duration("waveDelay", time)?;
        spec.wave.ok_or("spec.waveDelay needs spec.wave")?;
    }
    batches(&spec.batches)?;
    Ok(Valid {
        target,
        schedule: spec.schedule.as_ref().map(Times::new).transpose()?,
        window: spec.window.as_ref().map(window_of).transpose()?,
        warnings: variables::check(spec)?,
    })
}

pub(super) fn target(spec: &ClusterUpgradeSpec) -> Result<String, String> {
    match (&spec.version, spec.channel) {
        (Some(text), None) => version(text).ok_or_else(|| {
            format!(
                "invalid spec.version '{text}': expected a version from 1.{OLDEST} on, such as 1.36.2, or 1.36 \
                 for its newest patch version"
            )
        }),
        (None, Some(Channel::Patch)) => Ok("patch".to_owned()),
        (None, Some(Channel::Minor)) => Ok("minor".to_owned()),
        (None, None) => Err("spec needs a version or a channel".to_owned()),
        (Some(_), Some(_)) => {
            Err("spec has both a version and a channel: remove one".to_owned())
        }
    }
}

/// Returns the version without its `v`, or None if it is not a version that kup-play can upgrade to.
fn version(text: &str) -> Option<String> {
    let text = text.trim();
    let text = text.strip_prefix(['v', 'V']).unwrap_or(text);
    let number = |part: &str| {
        part.bytes().all(|byte| byte.is_ascii_digit()).then(|| part.parse::<u32>().ok())?
    };
    let parts: Option<Vec<_>> = text.split('.').map(number).collect();
    let is_valid = matches!(parts?[..], [1, minor] | [1, minor, _] if minor >= OLDEST);
    is_valid.then(|| text.to_owned())
}

/// Parses a field of the spec with a time.
pub(super) fn duration(field: &str, text: &str) -> Result<SignedDuration, String> {
    let time = text.trim().parse::<SignedDuration>().ok().filter(SignedDuration::is_positive);
    time.filter(|time| time.as_hours() <= 24 * 366).ok_or_else(|| {
        format!("invalid spec.{field} '{text}': expected hours or minutes, such as 72h or 90m")
    })
}

/// Checks the names of other objects.
fn names(spec: &ClusterUpgradeSpec) -> Result<(), String> {
    let inventory = spec.inventory.clone().unwrap_or_default();
    if spec.inventory.is_some() && inventory.secret.is_some() == inventory.config_map.is_some() {
        return Err("the inventory needs either a secret or a configMap".to_owned());
    }
    let Files { secret, config_map } = &inventory;
    for (field, kind, name) in [
        ("ssh.secret", "Secret", Some(&spec.ssh.secret)),
        ("storage", "PersistentVolumeClaim", Some(&spec.storage)),
        ("kubeconfig", "Secret", spec.kubeconfig.as_ref()),
        ("hooks", "ConfigMap", spec.hooks.as_ref()),
        ("inventory.secret", "Secret", secret.as_ref()),
        ("inventory.configMap", "ConfigMap", config_map.as_ref()),
    ] {
        if let Some(name) = name.filter(|name| !is_name(name)) {
            return Err(format!("invalid spec.{field} '{name}': expected the name of a {kind}"));
        }
    }
    Ok(())
}

/// Returns whether an object can have this name.
fn is_name(text: &str) -> bool {
    let is_inner =
        |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"-.".contains(&byte);
    let is_edge = |byte: Option<&u8>| byte.is_some_and(u8::is_ascii_alphanumeric);
    let bytes = text.as_bytes();
    bytes.len() <= 253
        && bytes.iter().copied().all(is_inner)
        && is_edge(bytes.first())
        && is_edge(bytes.last())
}

/// Checks the numbers of workers, which follow the rules of `serial`, except that 0 does not mean all.
fn batches(batches: &[Json]) -> Result<(), String> {
    for size in batches {
        let text = size.as_str().map_or_else(|| size.to_string(), str::to_owned);
        if serial::size(&text, WORKERS).is_none_or(|size| size == 0) {
            return Err(format!(
                "invalid spec.batches '{text}': expected a number of workers from 1 on, or a percentage such as 25%"
            ));
        }
    }
    Ok(())
}

fn window_of(window: &Window) -> Result<window::Window, String> {
    zone("spec.window.timeZone", window.zone())?;
    let zone = window.zone().map(str::trim).filter(|zone| !zone.is_empty());
    let settings = window::Settings {
        days: &window.days,
        start: window.start.as_deref(),
        end: window.end.as_deref(),
        zone: Some(zone.unwrap_or("UTC")),
        except: window.except.as_deref(),
    };
    window::Window::new(&settings).map_err(|error| format!("spec.window: {error}"))
}
