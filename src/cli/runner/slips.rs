//! Options that Ansible ignores, and without which a command for a cluster would do more than was asked.

use std::path::Path;

use crate::cli::error::{CommandError, CommandResult};
use crate::cli::options::common::Common;
use crate::cli::options::extra_vars;
use crate::inventory::Pattern;
use crate::upgrade::declarations;
use crate::upgrade::options::quoted;

pub(super) fn check(common: &Common) -> CommandResult {
    check_variables(&common.extra_vars)?;
    check_limits(common)
}

/// Refuses a file without its `@`, and a setting in YAML without its braces.
fn check_variables(arguments: &[String]) -> CommandResult {
    for rest in arguments.iter().filter_map(|argument| extra_vars::ignored_part(argument)) {
        let (name, right) = match rest.split_once(':') {
            Some((name, _)) if declarations::get().setting(name).is_some() => {
                (name, format!("{name}=VALUE"))
            }
            _ if Path::new(&rest).is_file() => (rest.as_str(), format!("@{rest}")),
            _ => continue,
        };
        let error =
            CommandError::from_options(format!("cannot use -e {name}: it would set nothing"));
        return Err(error.with_hint(format!("write -e {right}")));
    }
    Ok(())
}

fn check_limits(common: &Common) -> CommandResult {
    let Some((last, earlier)) = common.limit.split_last() else { return Ok(()) };
    // An invalid pattern is reported when the playbook is loaded.
    let exclusions = |text: &String| -> Vec<String> {
        Pattern::limit(text)
            .iter()
            .flat_map(Pattern::exclusions)
            .map(|name| format!("!{name}"))
            .collect()
    };

    let kept = exclusions(last);
    let dropped: Vec<_> =
        earlier.iter().flat_map(exclusions).filter(|term| !kept.contains(term)).collect();
    if dropped.is_empty() {
        for text in earlier.iter().filter(|text| *text != last) {
            eprintln!(
                "[WARNING]: --limit {} has no effect: only the last one counts",
                quoted(text)
            );
        }
        return Ok(());
    }

    let dropped = dropped.join(",");
    let separator = if last.contains(':') { ':' } else { ',' };
    let joined = quoted(&format!("{last},{dropped}").replace(',', &separator.to_string()));
    let text = format!("cannot use several --limit: the last one would drop '{dropped}'");
    Err(CommandError::from_options(text).with_hint(format!("write --limit {joined}")))
}
