//! `hostname`: the host name.

use std::fs;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::json;

use crate::module_utils::args::Text;
use crate::module_utils::process::Process;
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Diff, Failure, Locking, Module, Outcome, Repeat, dpkg,
    files,
};

const FILE: &str = "/etc/hostname";

/// Sets the host name, immediately and persistently.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Hostname {
    /// New name of the host.
    name: Text,
    // Accepted for compatibility: hostnamectl is used if systemd is running.
    #[serde(default, rename = "use")]
    _use: Option<String>,
}

impl Module for Hostname {
    const DECLARATION: Declaration =
        Declaration::new("hostname", Repeat::Converges, Locking::None, ClusterEffect::None);

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let name = &self.name.0;
        if !is_name(name) {
            return Err(Failure::new(format!("invalid host name '{name}'")));
        }
        let system = rustix::system::uname();
        let current = system.nodename().to_string_lossy().into_owned();
        let permanent = fs::read_to_string(FILE).unwrap_or_default().trim().to_owned();
        let changed = current != *name || permanent != *name;
        if changed && !context.check {
            set(context, name)?;
        }
        let mut outcome = Outcome::changed(changed);
        if context.diff && changed {
            outcome = outcome.with_diff(Diff {
                before: format!("hostname = {current}\n").into(),
                after: format!("hostname = {name}\n").into(),
                ..Diff::default()
            });
        }
        let short = name.split('.').next().unwrap_or_default();
        let (fqdn, domain) = super::setup::fqdn::with_domain(context);
        Ok(outcome.with("name", name.clone()).with(
            "ansible_facts",
            json!({
                "ansible_hostname": short, "ansible_nodename": name,
                "ansible_fqdn": fqdn, "ansible_domain": domain,
            }),
        ))
    }
}

fn set(context: &Context, name: &str) -> Result<(), Failure> {
    if std::path::Path::new("/run/systemd/system").exists() {
        let run = |words: &[&str]| {
            let process = Process::new("hostnamectl").in_context(context).args(words);
            dpkg::must(process, "hostnamectl failed")
        };
        run(&["--pretty", "--static", "set-hostname", name])?;
        if run(&["--transient", "status"])?.stdout.trim() != name {
            run(&["--transient", "set-hostname", name])?;
        }
        return Ok(());
    }
    files::write(FILE.as_ref(), &mut format!("{name}\n").as_bytes(), None, false)?;
    dpkg::must(Process::new("hostname").in_context(context).arg(name), "hostname failed").map(drop)
}

/// Returns whether a name consists of letters, digits and hyphens, and fits into the kernel's 64
/// bytes.
fn is_name(name: &str) -> bool {
    let label = |label: &str| {
        !label.is_empty()
            && !label.starts_with('-')
            && !label.ends_with('-')
            && label.chars().all(|c| c.is_ascii_alphanumeric() || c == '-' || c == '_')
    };
    name.len() <= 64 && name.split('.').all(label)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_has_letters_digits_and_hyphens() {
        assert!(is_name("cp1") && is_name("cp-1.example.org"));
        assert!(!is_name("") && !is_name("-x") && !is_name("a b") && !is_name("a..b"));
    }
}
