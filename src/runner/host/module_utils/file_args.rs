//! Arguments that all file modules accept besides owner, group and mode: the SELinux context, the
//! attributes of ext file systems, and whether files may be written in place.

use std::path::{Path, PathBuf};

use serde_json::{Map, Value as Json};

use super::args::Flag;
use super::process::Process;
use super::{Context, Failure, Outcome, files, selinux};
use crate::paths::real_path;

/// Names of the arguments.
pub const ARGUMENTS: &[&str] =
    &["seuser", "serole", "setype", "selevel", "attributes", "attr", UNSAFE_WRITES];

const UNSAFE_WRITES: &str = "unsafe_writes";

/// Parts of an SELinux context, in the order in which they are written.
const CONTEXT: [&str; 4] = ["seuser", "serole", "setype", "selevel"];

/// Value of a part that stands for the policy's.
const DEFAULT: &str = "_default";

/// Removes these arguments from those of a module and returns them.
pub fn take(arguments: &mut Json) -> Map<String, Json> {
    let Json::Object(map) = arguments else { return Map::new() };
    let given = ARGUMENTS.iter().filter_map(|name| map.remove(*name).map(|value| (*name, value)));
    let given = given.filter(|(_, value)| !value.is_null());
    given.map(|(name, value)| (name.to_owned(), value)).collect()
}

/// Returns whether the arguments, or else the task's environment, allow files to be written in
/// place.
pub fn unsafe_writes(given: &Map<String, Json>, context: &Context) -> bool {
    let setting = context.environment.get("ANSIBLE_UNSAFE_WRITES").cloned().map(Json::String);
    let setting = given.get(UNSAFE_WRITES).cloned().or(setting);
    setting
        .and_then(|setting| serde_json::from_value::<Flag>(setting).ok())
        .is_some_and(|flag| flag.0)
}

/// Applies the arguments to the file that a module has written.
pub fn apply(given: &Map<String, Json>, outcome: &mut Outcome, check: bool) -> Result<(), Failure> {
    let path = ["dest", "path"].iter().find_map(|key| outcome.result.get(*key)?.as_str());
    let Some(path) = path.filter(|_| !given.is_empty()).map(PathBuf::from) else {
        return Ok(());
    };
    if apply_to(given, &path, check)? {
        outcome.changed = true;
        if let (Some(shown), Ok(label)) =
            (outcome.result.get_mut("secontext"), selinux::label(&path))
        {
            *shown = label.into();
        }
    }
    Ok(())
}

/// Applies the arguments to a file, or to the target of a link, if it exists. Returns whether that is a change.
pub fn apply_to(given: &Map<String, Json>, path: &Path, check: bool) -> Result<bool, Failure> {
    if given.is_empty() || !path.exists() {
        return Ok(false);
    }
    Ok(context(given, &real_path(path), check)? | attributes(given, path, check)?)
}

/// Sets the SELinux context. Does nothing on a host without SELinux.
fn context(given: &Map<String, Json>, path: &Path, check: bool) -> Result<bool, Failure> {
    let wanted = CONTEXT.map(|name| given.get(name).and_then(Json::as_str));
    if wanted == [None; 4] || !selinux::is_enabled() {
        return Ok(false);
    }

    let old = selinux::label(path)
        .map_err(|error| files::cannot("read the SELinux context of", path, &error))?;
    let policy = wanted.contains(&Some(DEFAULT)).then(|| selinux::policy_label(path)).flatten();
    let new = with_parts(&old, wanted, policy.as_deref().unwrap_or(&old));
    if new != old && !check {
        selinux::set_label(path, &new)
            .map_err(|error| files::failed("set selinux context failed", path, &error))?;
    }
    Ok(new != old)
}

/// Replaces the wanted parts of a context; `_default` takes a part from the policy's.
fn with_parts(old: &str, wanted: [Option<&str>; 4], policy: &str) -> String {
    let defaults: Vec<_> = policy.splitn(CONTEXT.len(), ':').collect();
    let parts = old.splitn(CONTEXT.len(), ':').zip(wanted).enumerate();
    let parts = parts.map(|(index, (own, wanted))| match wanted {
        Some(DEFAULT) => defaults.get(index).copied().unwrap_or(own),
        _ => wanted.unwrap_or(own),
    });
    parts.collect::<Vec<_>>().join(":")
}

/// Sets attributes in chattr's notation: `+i`, `-a` or `=ae`.
fn attributes(given: &Map<String, Json>, path: &Path, check: bool) -> Result<bool, Failure> {
    let wanted = given.get("attributes").or_else(|| given.get("attr")).and_then(Json::as_str);
    let Some(wanted) = wanted.filter(|wanted| !wanted.is_empty()) else {
        return Ok(false);
    };
    let listed = Process::new("lsattr").arg("-d").arg(path).run()?;
    let old = listed.stdout.split_whitespace().next().unwrap_or_default().replace('-', "");
    let (operator, flags) = match wanted.split_at_checked(1) {
        Some((operator @ ("+" | "-" | "="), flags)) => (operator, flags),
        _ => ("=", wanted),
    };
    let has = |flag: char| old.contains(flag);
    let differs = match operator {
        "+" => !flags.chars().all(has),
        "-" => flags.chars().any(has),
        _ => flags.len() != old.len() || !flags.chars().all(has),
    };
    if differs && !check {
        let done = Process::new("chattr").arg(format!("{operator}{flags}")).arg(path).run()?;
        if done.rc != 0 {
            let msg = format!("chattr failed: {}", done.stderr.trim());
            return Err(Failure::new(msg)
                .with("rc", done.rc)
                .with("path", path.display().to_string()));
        }
    }
    Ok(differs)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn map(value: Json) -> Map<String, Json> {
        match value {
            Json::Object(map) => map,
            _ => Map::new(),
        }
    }

    #[test]
    fn context_keeps_parts_that_are_not_given() {
        let old = "system_u:object_r:user_home_t:s0:c1,c2";
        let with = |wanted| with_parts(old, wanted, "root:object_r:bin_t:s0");

        assert_eq!(with([None, None, Some("etc_t"), None]), "system_u:object_r:etc_t:s0:c1,c2");
        assert_eq!(with([None, None, Some(DEFAULT), Some("s0")]), "system_u:object_r:bin_t:s0");
    }

    #[test]
    fn take_removes_the_common_arguments() {
        let mut arguments = json!({"path": "/x", "setype": "etc_t", "seuser": null});
        assert_eq!(take(&mut arguments), map(json!({"setype": "etc_t"})));
        assert_eq!(arguments, json!({"path": "/x"}));
    }
}
