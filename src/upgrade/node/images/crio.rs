//! Images in the storage of CRI-O.

use std::path::{Path, PathBuf};
use std::{fs, io};

use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::find_program;

/// Directory in which CRI-O stores images.
const STORAGE: &str = "/var/lib/containers/storage";
const IMAGES: &str = "overlay-images/images.json";

#[derive(Deserialize)]
struct Image {
    #[serde(default)]
    names: Vec<String>,
    layer: String,
}

#[derive(Deserialize)]
struct Layer {
    id: String,
    parent: Option<String>,
}

/// Returns the path of a program in an image.
pub(crate) fn program(image: &str, name: &str) -> Option<PathBuf> {
    find_program(&layers(image).ok()?, name)
}

/// Returns the directories with the layers of an image, the last one first.
pub(crate) fn layers(image: &str) -> io::Result<Vec<PathBuf>> {
    layers_in(Path::new(STORAGE), image)
}

/// Returns the names of all images.
pub(super) fn names() -> Option<Vec<String>> {
    let images: Vec<Image> = read(&Path::new(STORAGE).join(IMAGES)).ok()?;
    Some(images.into_iter().flat_map(|image| image.names).collect())
}

fn read<T: DeserializeOwned>(path: &Path) -> io::Result<Vec<T>> {
    Ok(serde_json::from_slice(&fs::read(path)?)?)
}

fn layers_in(storage: &Path, image: &str) -> io::Result<Vec<PathBuf>> {
    let images: Vec<Image> = read(&storage.join(IMAGES))?;
    let layers: Vec<Layer> = read(&storage.join("overlay-layers/layers.json"))?;
    let image = images.into_iter().find(|one| one.names.iter().any(|name| name == image));
    let mut next = image.map(|image| image.layer);
    let mut directories = Vec::new();
    while let Some(id) = next {
        directories.push(storage.join("overlay").join(&id).join("diff"));
        next = layers.iter().find(|layer| layer.id == id).and_then(|layer| layer.parent.clone());
    }
    Ok(directories)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn layers_of_an_image_are_found_in_the_storage() {
        let storage = tempfile::tempdir().expect("create temporary directory");
        let write = |path: &str, text: &str| {
            let path = storage.path().join(path);
            fs::create_dir_all(path.parent().expect("a parent")).expect("create");
            fs::write(path, text).expect("write file");
        };
        let name = "registry.k8s.io/etcd:3.6.8-0";
        write(
            "overlay-images/images.json",
            &format!(r#"[{{"id": "1"}}, {{"id": "2", "names": ["{name}"], "layer": "b"}}]"#)
                .replace(r#"{"id": "1"}"#, r#"{"id": "1", "layer": "c"}"#),
        );
        write("overlay-layers/layers.json", r#"[{"id": "a"}, {"id": "b", "parent": "a"}]"#);
        let found = layers_in(storage.path(), name).expect("layers");
        let expected = ["overlay/b/diff", "overlay/a/diff"].map(|path| storage.path().join(path));
        assert_eq!(found, expected);
        assert!(layers_in(storage.path(), "other").expect("none").is_empty());
    }
}
