//! The sources of an inventory, as `-i` lists them.

use std::fmt::Debug;
use std::path::Path;

use super::Inventory;
use super::load::{Reader, is_host_list};
use crate::source::Error;
use crate::template::Layer;

/// Prefix of the sources that a [`ClusterSource`] reads.
pub const CLUSTER: &str = "cluster:";

/// The part of an inventory that the program knows about.
pub trait ClusterSource: Debug + Sync {
    /// Reads a source; `None` unless it begins with [`CLUSTER`].
    fn read(&self, reader: &mut Reader<'_>, source: &str) -> Option<Result<(), Error>>;

    /// Returns whether an entry in a directory of inventories belongs to the program, such as a backup.
    fn is_own(&self, path: &Path) -> bool;

    /// Adds the groups that the built-in playbooks need.
    fn add_groups(&self, inventory: &mut Inventory, extra: &Layer) -> Result<(), Error>;

    /// Fills those groups from others with usual names if they are absent. Returns a sentence about the choice.
    fn guess_groups(&self, inventory: &mut Inventory) -> Result<Option<String>, Error>;

    /// Returns whether a play may name a group that the inventory lacks, without a warning.
    fn is_optional(&self, group: &str, inventory: &Inventory) -> bool;

    /// Returns advice for an inventory without hosts in these groups.
    fn hint(&self, groups: &[String]) -> Option<&'static str>;

    /// Returns the name by which people know the hosts of these sources.
    fn name(&self, sources: &[String]) -> Option<String>;
}

/// Returns an inventory source with an absolute path, which begins at the directory. Lists of hosts are returned as
/// they are.
pub fn absolute_source(source: &str, directory: &Path) -> String {
    let absolute = |path: &str| {
        let path = directory.join(kup_host::paths::expand_home(path));
        std::path::absolute(&path).unwrap_or(path).display().to_string()
    };
    match source.strip_prefix(CLUSTER) {
        Some("") => source.to_owned(),
        Some(kubeconfig) => format!("{CLUSTER}{}", absolute(kubeconfig)),
        None if is_host_list(source) => source.to_owned(),
        None => absolute(source),
    }
}
