//! The files of a host without the changes of an upgrade.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::{PermissionsExt, chown};
use std::path::Path;

use serde_json::Value as Json;

use super::{Part, files};
use crate::module_utils::Failure;
use crate::module_utils::files::{cannot, write_private};
use crate::node::changes::{self, Change, Side, State, Store, Undone};
use crate::node::static_pod::{Manifest, image_tag};
use crate::node::{etcd_flags, flags, layout, tree};
use crate::version::Version;
use crate::yaml;

/// A rollback of this host's files.
pub(super) struct Undo {
    /// The files that kubeadm writes, as they will be.
    pub undone: Undone,
    /// Whether the files from after the upgrade are known.
    pub is_recorded: bool,
}

impl Undo {
    /// Compares the files with those from before and after the upgrade. `saved` has the unpacked state, and `components`
    /// the tags of the static pods for a host that has none.
    pub(super) fn new(
        saved: &Path,
        version: Version,
        components: &BTreeMap<String, String>,
        side: Side,
    ) -> Result<Self, Failure> {
        let now = changes::files::read(Path::new("/"));
        let recorded = Store::FILES.since(version)?;
        let is_recorded = recorded.as_ref().is_some_and(|change| change.is_complete);
        let mut change = recorded.unwrap_or_else(|| {
            let mut before = changes::files::read(saved);
            // A certificate can have got new names, and the previous version accepts a renewed one.
            let is_kept =
                |name: &str| changes::files::is_credential(name) || !before.contains_key(name);
            let kept: State = now.clone().into_iter().filter(|(name, _)| is_kept(name)).collect();
            before.extend(kept);
            Change::new(before)
        });
        for (name, file) in &mut change.before {
            *file = with_tag(name, file, components).unwrap_or_else(|| file.clone());
        }

        let mut undone = change.undo(&now, side);
        if let Some(etcd) = undone.state.get_mut(layout::ETCD_MANIFEST) {
            *etcd = with_flags_of_its_version(etcd).unwrap_or_else(|| etcd.clone());
        }
        Ok(Self { undone, is_recorded })
    }

    /// Leaves only the files of these parts.
    pub(super) fn restrict(&mut self, parts: &[Part]) {
        let is_of_parts = |text: &str| {
            let path = Path::new(text.split(':').next().unwrap_or(text).trim_start_matches('/'));
            parts.iter().any(|part| files::is_undone_with(path, *part))
        };
        let Undone { state, kept, conflicts } = &mut self.undone;
        state.retain(|name, _| is_of_parts(name));
        kept.retain(|text| is_of_parts(text));
        conflicts.retain(|text| is_of_parts(text));
    }

    /// Returns the images of the static pods.
    pub(super) fn images(&self) -> Vec<String> {
        self.undone
            .state
            .iter()
            .filter_map(|(name, file)| changes::files::image(name, file))
            .collect()
    }
}

/// Returns a manifest whose image has the tag of its component.
fn with_tag(name: &str, file: &Json, tags: &BTreeMap<String, String>) -> Option<Json> {
    let (tag, image) =
        (tags.get(changes::files::component(name)?)?, changes::files::image(name, file)?);
    let repository = image.split('@').next()?.rsplit_once(':')?.0;
    let text = changes::files::text(file).replace(&image, &format!("{repository}:{tag}"));
    Some(changes::files::with_text(file, &text))
}

/// Returns a manifest of etcd 3.5 without the flags of 3.6, if it has any: on a node that has joined since the upgrade, or
/// after a later change.
fn with_flags_of_its_version(file: &Json) -> Option<Json> {
    let image = changes::files::image(layout::ETCD_MANIFEST, file)?;
    Version::parse(image_tag(&image)?).filter(|version| *version < etcd_flags::RENAMED_IN)?;

    let original = tree::read(changes::files::text(file)).ok()?;
    let mut pod = original.clone();
    let index = Manifest::container_index(layout::ETCD, &pod);
    for list in flags::COMMAND_LISTS {
        if let Some(words) = pod.pointer_mut(&format!("/spec/containers/{index}/{list}")) {
            *words = etcd_flags::with_old_names(&flags::words(words)).into();
        }
    }

    let text = yaml::to_string(&pod).ok().filter(|_| pod != original)?;
    Some(changes::files::with_text(file, &text))
}

/// Replaces the files of an unpacked state by these, except for the package sources.
pub(super) fn stage(state: &State, saved: &Path) -> Result<(), Failure> {
    for path in files::unpacked(saved) {
        if files::classify(&path) != Some(Part::Sources) {
            let path = saved.join(path);
            fs::remove_file(&path).map_err(|error| cannot("delete", &path, &error))?;
        }
    }
    for (name, file) in state {
        let path = saved.join(name.trim_start_matches('/'));
        let directory = path.parent().unwrap_or(saved);
        fs::create_dir_all(directory).map_err(|error| cannot("create", directory, &error))?;
        write_private(&path, &mut changes::files::text(file).as_bytes())?;
        let number = |key: &str| file[key].as_u64().and_then(|number| u32::try_from(number).ok());
        let mode = fs::Permissions::from_mode(number("mode").unwrap_or(0o600));
        let owned = chown(&path, number("uid"), number("gid"))
            .and_then(|()| fs::set_permissions(&path, mode));
        owned.map_err(|error| cannot("set the owner and mode of", &path, &error))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn etcd_gets_the_flags_of_its_version() {
        let command = |tag: &str| {
            let text = format!(
                "spec: {{containers: [{{name: etcd, image: 'etcd:{tag}', \
                 command: [etcd, --feature-gates=InitialCorruptCheck=true]}}]}}"
            );
            let file = with_flags_of_its_version(&json!({"text": text}))?;
            Some(Manifest::parse(layout::ETCD, changes::files::text(&file)).command().join(" "))
        };

        let previous = command("3.5.21-0");

        assert_eq!(previous.as_deref(), Some("etcd --experimental-initial-corrupt-check=true"));
        assert_eq!(command("3.6.5-0"), None);
    }
}
