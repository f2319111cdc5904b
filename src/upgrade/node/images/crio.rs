//! The images and the settings of CRI-O, from its files.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{fs, io};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use toml::{Table, Value};

use super::find_program;
use crate::layout::Root;
use kup_host::module_utils::glob;

const DIRECTORY: &str = "/var/lib/containers/storage";
const DRIVERS: [&str; 2] = ["overlay", "vfs"];
/// Files with settings. Later ones win.
const OF_CRIO: [&str; 2] = ["/etc/crio/crio.conf", "/etc/crio/crio.conf.d/*"];
const OF_STORAGE: [&str; 2] =
    ["/usr/share/containers/storage.conf", "/etc/containers/storage.conf"];
const OF_REGISTRIES: [&str; 2] =
    ["/etc/containers/registries.conf", "/etc/containers/registries.conf.d/*.conf"];

/// The directory in which CRI-O stores images.
pub(crate) struct Storage {
    pub directory: PathBuf,
    driver: &'static str,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Image {
    names: Vec<String>,
    /// The last one.
    layer: Option<String>,
}

#[derive(Deserialize)]
struct Layer {
    id: String,
    parent: Option<String>,
}

impl Storage {
    pub(crate) fn find(root: Root) -> Self {
        let own = setting(&documents(root, &OF_CRIO), &["crio", "root"]);
        let set = own.or_else(|| setting(&documents(root, &OF_STORAGE), &["storage", "graphroot"]));
        let path = set.as_ref().and_then(Value::as_str).filter(|path| path.starts_with('/'));

        let directory = root.path(path.unwrap_or(DIRECTORY));
        let has_images =
            |driver: &&str| directory.join(format!("{driver}-images/images.json")).exists();
        Self { driver: DRIVERS.into_iter().find(has_images).unwrap_or(DRIVERS[0]), directory }
    }

    /// Returns the path of a program in an image.
    pub(crate) fn program(&self, image: &str, name: &str) -> Option<PathBuf> {
        find_program(&self.layers(image).ok()?, name)
    }

    /// Returns the directories with the layers of an image, the last one first.
    pub(crate) fn layers(&self, image: &str) -> io::Result<Vec<PathBuf>> {
        let (images, layers) = (self.list::<Image>("images")?, self.list::<Layer>("layers")?);
        let image = images.into_iter().find(|one| one.names.iter().any(|name| name == image));

        let parent = |id: &String| layers.iter().find(|layer| layer.id == *id)?.parent.clone();
        let ids = std::iter::successors(image.and_then(|image| image.layer), parent);
        let files = |id: String| match self.driver {
            "vfs" => self.directory.join("vfs/dir").join(id),
            driver => self.directory.join(driver).join(id).join("diff"),
        };
        Ok(ids.take(layers.len()).map(files).collect())
    }

    /// Returns the names of all images.
    pub(super) fn names(&self) -> Option<Vec<String>> {
        Some(self.list::<Image>("images").ok()?.into_iter().flat_map(|image| image.names).collect())
    }

    fn list<T: DeserializeOwned>(&self, kind: &str) -> io::Result<Vec<T>> {
        let file = self.directory.join(format!("{}-{kind}/{kind}.json", self.driver));
        Ok(serde_json::from_slice(&fs::read(file)?)?)
    }
}

/// The settings that decide about an image whose name has no registry.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ShortNames {
    /// The registries that are searched.
    pub registries: Vec<String>,
    /// Short names that stand for a whole one.
    pub aliases: BTreeSet<String>,
}

impl ShortNames {
    /// Returns `None` if CRI-O is told to try one registry after another.
    pub(crate) fn read(root: Root) -> Option<Self> {
        let mode = setting(&documents(root, &OF_CRIO), &["crio", "image", "short_name_mode"]);
        if mode.as_ref().and_then(Value::as_str) == Some("disabled") {
            return None;
        }

        let documents = documents(root, &OF_REGISTRIES);
        let registries = setting(&documents, &["unqualified-search-registries"]);
        let aliases = documents.iter().filter_map(|document| document.get("aliases")?.as_table());
        Some(Self {
            registries: registries.and_then(|list| list.try_into().ok()).unwrap_or_default(),
            aliases: aliases.flat_map(Table::keys).cloned().collect(),
        })
    }
}

fn documents(root: Root, patterns: &[&str]) -> Vec<Value> {
    let read = |file: &Path| Some(Value::Table(fs::read_to_string(file).ok()?.parse().ok()?));
    let of_pattern = |pattern: &&str| {
        let files: BTreeSet<_> = glob::files_matching(&root.path(pattern)).into_iter().collect();
        files.into_iter().filter_map(|file| read(&file))
    };
    patterns.iter().flat_map(of_pattern).collect()
}

/// Returns the image of CRI-O's sandboxes, unless it uses its default.
pub(super) fn sandbox_image(root: Root) -> Option<String> {
    let image = setting(&documents(root, &OF_CRIO), &["crio", "image", "pause_image"])?;
    image.as_str().filter(|image| !image.is_empty()).map(str::to_owned)
}

/// Returns the last value below these keys.
fn setting(documents: &[Value], keys: &[&str]) -> Option<Value> {
    let mut documents = documents.iter().rev();
    documents
        .find_map(|document| keys.iter().try_fold(document, |value, key| value.get(key)))
        .cloned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{FakeNode, SKOPEO_IMAGE};

    #[test]
    fn programs_are_found_in_the_storages_that_skopeo_has_written() {
        for (driver, file, text) in [
            ("overlay", "/etc/containers/storage.conf", "[storage]\ngraphroot = '/data'"),
            ("vfs", "/etc/crio/crio.conf.d/20-own.conf", "[crio]\nroot = \"/data\""),
        ] {
            let node = FakeNode::new();
            node.unpack_storage(driver, "/data");
            node.write(file, text);

            let storage = Storage::find(node.root());

            let program = |name| fs::read_to_string(storage.program(SKOPEO_IMAGE, name)?).ok();
            assert_eq!(storage.names(), Some(vec![SKOPEO_IMAGE.to_owned()]));
            assert!(program("etcdctl").is_some_and(|text| text.contains("layer 2")), "{driver}");
            assert!(program("etcd").is_some_and(|text| text.contains("layer 1")), "{driver}");
            assert_eq!((program("etcdutl"), storage.program("other", "etcd")), (None, None));
        }
    }

    #[test]
    fn drop_ins_replace_the_search_registries_and_add_aliases() {
        let node = FakeNode::new();
        node.write(
            OF_REGISTRIES[0],
            "unqualified-search-registries = ['a']\n[aliases]\n'x/y' = 'a/x/y'",
        );
        node.write(
            "/etc/containers/registries.conf.d/crio.conf",
            "unqualified-search-registries = [\n'b', 'c']",
        );

        let expected =
            ShortNames { registries: vec!["b".into(), "c".into()], aliases: ["x/y".into()].into() };
        assert_eq!(ShortNames::read(node.root()), Some(expected));

        node.write(OF_CRIO[0], "[crio.image]\nshort_name_mode = 'disabled'");
        assert_eq!(ShortNames::read(node.root()), None);
    }
}
