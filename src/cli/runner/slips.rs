//! Options that Ansible ignores, and without which a command for a cluster would do more than was asked.

use crate::cli::error::{CommandError, CommandResult};
use crate::cli::options::common::Common;
use crate::inventory::Pattern;
use crate::upgrade::options::quoted;

pub(super) fn check(common: &Common) -> CommandResult {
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
