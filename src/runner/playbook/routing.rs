//! Short names of modules that are in collections today.

/// Names a collection in each line without indentation. The lines below it have the short names of its modules, as
/// `old=new` if the module has another name now.
const ROUTING: &str = include_str!("routing.txt");

/// Returns the full name of a module that Ansible finds by this short name, such as `community.mysql.mysql_db` for
/// `mysql_db`.
pub(super) fn full_name(short: &str) -> Option<String> {
    let mut collection = "";
    for line in ROUTING.lines() {
        let Some(names) = line.strip_prefix(' ') else {
            collection = line;
            continue;
        };
        let mut names = names.split_whitespace().map(|n| n.split_once('=').unwrap_or((n, n)));
        if let Some((_, name)) = names.find(|(old, _)| *old == short) {
            return Some(format!("{collection}.{name}"));
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_name_leads_to_collection() {
        assert_eq!(full_name("mysql_db").as_deref(), Some("community.mysql.mysql_db"));
        assert_eq!(full_name("subversion").as_deref(), Some("ansible.builtin.subversion"));
        assert_eq!(full_name("cloudscale_server").as_deref(), Some("cloudscale_ch.cloud.server"));
        assert_eq!(full_name("mysql"), None);
    }
}
