//! The files of a host without the changes of an upgrade.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::{PermissionsExt, chown};
use std::path::Path;

use serde_json::Value as Json;

use super::{Part, files};
use crate::changes::{self, Change, Side, State, Store, Undone};
use crate::image::Image;
use crate::static_pod::{Manifest, downgrade};
use crate::{emulation, layout};
use kup_host::module_utils::Failure;
use kup_host::module_utils::files::{cannot, write_private};
use kup_host::version::Version;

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
        let saved = changes::files::read(saved);
        for (name, file) in &mut undone.state {
            if let Some(text) = with_flags_of_its_version(name, file, &saved) {
                *file = changes::files::with_text(file, &text);
            }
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
    let text = changes::files::text(file).replace(&image, &Image::new(&image).with_tag(tag));
    Some(changes::files::with_text(file, &text))
}

/// Returns a manifest without the flags of the newer version, if it has any: on a node that has joined since the upgrade, or
/// after a later change. An emulation stays if the `saved` manifest has one.
fn with_flags_of_its_version(name: &str, file: &Json, saved: &State) -> Option<String> {
    let text = changes::files::text(file);
    let component = changes::files::component(name)?;
    let emulates = |file: &Json| {
        Manifest::parse(component, changes::files::text(file)).flag(emulation::VERSION).is_some()
    };

    match component {
        layout::ETCD => downgrade::with_old_etcd_flags(text),
        _ if saved.get(name).is_some_and(emulates) => None,
        _ => downgrade::without_emulation(component, text),
    }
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
    fn emulation_stays_only_when_the_saved_state_has_it() {
        let name = layout::manifest(layout::API_SERVER);
        let text =
            "spec: {containers: [{image: 'a:v1.32.3', command: [a, --emulated-version=1.32]}]}";
        let file = json!({"text": text});

        let joined =
            with_flags_of_its_version(&name, &file, &State::new()).expect("another manifest");

        assert!(!joined.contains("emulated"), "{joined}");
        assert_eq!(
            with_flags_of_its_version(&name, &file, &[(name.clone(), file.clone())].into()),
            None
        );
    }
}
