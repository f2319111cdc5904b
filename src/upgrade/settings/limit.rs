//! Exclusions in `--limit` that miss the hosts which they are clearly meant to protect.

use super::Settings;
use crate::inventory::Pattern;
use crate::source::Error;
use crate::vars::node_of;

impl Settings<'_> {
    /// Other exclusions without a match are only warnings: a job can name a host that was removed since.
    pub(super) fn check_limit(&self) -> Result<(), Error> {
        let Some(limit) = &self.prepared.settings.limit else { return Ok(()) };
        let inventory = self.prepared.manager.inventory();
        let matches = |text: &str| {
            let selected = Pattern::new(text).and_then(|pattern| inventory.select(&pattern).ok());
            inventory.contains_group(text) || selected.is_some_and(|(hosts, _)| !hosts.is_empty())
        };
        let refuse = |term: String, help: String| {
            Err(Error::new(format!("cannot use --limit: '{term}' excludes nothing"))
                .with_help(help))
        };

        if let Some(name) = limit.subtractions().find(|name| matches(name)) {
            return refuse(format!("-{name}"), format!("did you mean '!{name}'?"));
        }
        for name in limit.exclusions().filter(|name| !matches(name)) {
            let help = match self.meant(name) {
                None if name.is_empty() && limit.to_string().contains("! ") => {
                    "remove the space after it".to_owned()
                }
                None if name.contains('[') && name.contains(':') => {
                    "name each host: brackets are not a range here".to_owned()
                }
                None => continue,
                Some(meant) => format!("did you mean '!{meant}'?"),
            };
            return refuse(format!("!{name}"), help);
        }
        Ok(())
    }

    /// Returns the group or host for which a name is another spelling, or the address.
    fn meant(&self, name: &str) -> Option<String> {
        let inventory = self.prepared.manager.inventory();
        let is_selected = |group: &&str| {
            inventory.group_hosts(group).iter().any(|host| self.hosts.contains(host))
        };
        let mut groups = inventory.declared_groups().filter(|group| is_spelling(name, group));
        let has_address = |host: &str| {
            let address =
                self.layers(host).iter().find_map(|(_, layer)| node_of(layer.get("ansible_host")?));
            address.is_some_and(|address| address.as_str() == Some(name))
        };
        let host = || self.hosts.iter().find(|host| is_spelling(name, host) || has_address(host));
        groups.find(is_selected).map(str::to_owned).or_else(|| host().cloned())
    }
}

/// Names that differ in a number or in a last letter, such as `w2` and `w3`, belong to different things.
fn is_spelling(typed: &str, known: &str) -> bool {
    let [typed, known] = [typed, known].map(|name| name.to_lowercase().replace('-', "_"));
    let is_longer = |long: &str, short: &str| {
        long.strip_prefix(short).is_some_and(|rest| rest == "s" || rest.starts_with('.'))
    };
    let mark = |name: &str| {
        let digits: String = name.chars().filter(char::is_ascii_digit).collect();
        (digits, name.chars().next(), name.chars().last())
    };
    is_longer(&typed, &known)
        || is_longer(&known, &typed)
        || mark(&typed) == mark(&known) && strsim::osa_distance(&typed, &known) <= 1
}
