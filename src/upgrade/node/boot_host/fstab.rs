//! The entries of fstab that a boot uses.

use super::{Host, code};

pub(super) const FSTAB: &str = "/etc/fstab";
/// Tags of sources, and the directories with their links.
const TAGS: [(&str, &str); 4] = [
    ("UUID=", "by-uuid"),
    ("LABEL=", "by-label"),
    ("PARTUUID=", "by-partuuid"),
    ("PARTLABEL=", "by-partlabel"),
];

pub(super) struct Entry {
    pub source: String,
    pub target: String,
    pub is_swap: bool,
    /// Whether the boot continues without it.
    pub is_optional: bool,
}

/// Returns the entries without those that only a command mounts.
pub(super) fn entries(host: &Host) -> Vec<Entry> {
    let text = host.read(FSTAB);
    let entries = code(&text).filter_map(|line| {
        let mut fields = line.split_whitespace();
        let (source, target, kind) = (fields.next()?, fields.next()?, fields.next()?);
        let options: Vec<_> = fields.next().unwrap_or_default().split(',').collect();

        let is_on_demand = options.contains(&"x-systemd.automount");
        (is_on_demand || !options.contains(&"noauto")).then(|| Entry {
            source: source.replace('"', ""),
            target: target.trim_end_matches('/').to_owned(),
            is_swap: kind == "swap",
            is_optional: is_on_demand
                || options.contains(&"nofail")
                || options.contains(&"_netdev"),
        })
    });
    entries.collect()
}

impl Entry {
    /// Returns the path of its device or file, unless its source is something else, such as a server.
    pub(super) fn path(&self) -> Option<String> {
        let tagged = TAGS.iter().find_map(|(tag, directory)| {
            Some(format!("/dev/disk/{directory}/{}", self.source.strip_prefix(tag)?))
        });
        let is_path = self.source.starts_with('/') && !self.source.starts_with("//");
        tagged.or_else(|| is_path.then(|| self.source.clone()))
    }
}
