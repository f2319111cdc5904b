//! Export of all objects of a cluster as YAML files, with a description of the cluster.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fs;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use futures::stream::{StreamExt, TryStreamExt};
use serde_json::Value as Json;
use sha2::{Digest, Sha256};

use super::cluster::{CLUSTER, Cluster, FORMAT};
use super::discovery::{self, Resource};
use super::objects::FullMeta;
use super::{Api, ApiError, Query};
use kup_host::format::Unreadable;
use kup_host::module_utils::files::hex;
use kup_host::private_directory::{self, IGNORE, Own, pattern_for};
use kup_host::yaml;
use kup_node::deletion::{EXPORT_BEGUN, Stored};

/// Number of resources listed in parallel.
const CONCURRENCY: usize = 8;

/// Maximum length of a file's name on most file systems, without `.yaml`.
const LONGEST: usize = 250;

/// Options of an export.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// Include Secrets.
    pub secrets: bool,
    /// Leave out the kinds whose conversion webhook fails.
    pub skips_unconvertible: bool,
    /// Whether the directory is a part of a backup, which git ignores already.
    pub is_in_backup: bool,
}

/// Result of an export.
#[derive(Debug, Default)]
pub struct Exported {
    pub objects: usize,
    /// The kinds that were left out, each with the reason.
    pub skipped: BTreeMap<String, ApiError>,
}

impl Exported {
    pub fn warnings(&self) -> Vec<String> {
        let warning = |(kind, error)| {
            format!(
                "cannot export {kind}, so only a snapshot of etcd has them: {error}\nhint: repair the webhook of that CRD"
            )
        };
        self.skipped.iter().map(warning).collect()
    }
}

/// Writes all objects as `DIR/NAMESPACE/KIND.GROUP/NAME.yaml` (cluster-scoped objects under
/// `_cluster`). The files are readable only by the current user, because
/// they include Secrets. `DIR/cluster.json` is written last and marks a complete export.
pub async fn export(
    api: &Api,
    directory: &Path,
    options: Options,
    name: String,
) -> Result<Exported, ApiError> {
    let cluster = Cluster { name, ..Cluster::read(api).await? };
    remove_previous(directory, &cluster)?;
    let patterns = [&*pattern_for(CLUSTER), &*pattern_for(EXPORT_BEGUN), "/*/*/*.yaml"];
    let own = if options.is_in_backup { Own::Part } else { Own::Files(&patterns) };
    private_directory::create(directory, own)
        .map_err(|error| ApiError::Other(format!("{}: {error}", directory.display())))?;

    let exported = objects(api, directory, options).await?;
    let text = serde_json::to_vec_pretty(&cluster).map_err(|e| ApiError::Other(e.to_string()))?;
    let directory = directory.to_owned();
    blocking(move || {
        // The objects are on the disk before the file that calls them complete.
        sync(&directory)?;
        write_private(&directory.join(CLUSTER), &text)?;
        let _ = fs::remove_file(directory.join(EXPORT_BEGUN));
        [directory.join(CLUSTER), directory].iter().try_for_each(|path| sync_entry(path))
    })
    .await?;
    Ok(exported)
}

/// Removes a previous export of the same cluster: otherwise a restore would recreate objects that have been deleted
/// since. The marker has the cluster's UID and exists until an export is complete.
fn remove_previous(directory: &Path, cluster: &Cluster) -> Result<(), ApiError> {
    let refused = |why: &str| {
        ApiError::Other(format!(
            "cannot export to {}: {why}\nhint: export to another directory",
            directory.display()
        ))
    };
    let marker = directory.join(EXPORT_BEGUN);
    let begun = fs::read_to_string(&marker).ok();
    let previous = match FORMAT.read::<Cluster>(&directory.join(CLUSTER)) {
        Ok(previous) => Some(previous),
        Err(Unreadable::Newer(newer)) => return Err(ApiError::Other(newer.to_string())),
        Err(Unreadable::Damaged(..)) if begun.is_none() => {
            return Err(refused(
                "its cluster.json is damaged, so it may have the objects of another cluster",
            ));
        }
        Err(_) => None,
    };

    // Exports by earlier versions that are incomplete do not tell their cluster.
    let owner = previous.map(|previous| previous.uid).or_else(|| begun.clone()).unwrap_or_default();
    if !owner.is_empty() && owner != cluster.uid {
        return Err(refused("it has the objects of another cluster"));
    }
    if begun.is_some() || directory.join(CLUSTER).exists() {
        write_private(&marker, cluster.uid.as_bytes())?;
        let deleted = Stored::Export.delete(directory);
        deleted.map_err(|error| {
            ApiError::Other(format!("cannot delete the previous export: {error}"))
        })?;
    } else if fs::read_dir(directory)
        .into_iter()
        .flatten()
        .flatten()
        .any(|entry| entry.file_name() != IGNORE)
    {
        return Err(refused("the directory is neither empty nor a previous export"));
    }
    write_private(&marker, cluster.uid.as_bytes())
}

async fn objects(api: &Api, directory: &Path, options: Options) -> Result<Exported, ApiError> {
    let resources = discovery::all(api).await?;
    // Events are history, and metrics cannot be applied.
    let wanted = resources.into_iter().filter(|resource| {
        resource.can("list")
            && !(resource.kind == "Event" && ["", "events.k8s.io"].contains(&resource.group()))
            && (options.secrets || resource.kind != "Secret")
            && !resource.api_version.starts_with("metrics.k8s.io/")
    });
    futures::stream::iter(wanted)
        .map(|resource| async move {
            let mut objects = match api.list(&resource.collection(None)?, &Query::default()).await {
                Ok(objects) => objects,
                // The resource is in the discovery document but cannot be listed.
                Err(ApiError::Status { code: 404 | 405, .. }) => Vec::new(),
                Err(error)
                    if discovery::is_aggregated_api_error(api, &error, resource.group()).await =>
                {
                    Vec::new()
                }
                Err(error) if options.skips_unconvertible && error.is_of_webhook() => {
                    return Ok(Exported {
                        objects: 0,
                        skipped: [(resource.full_name(), error)].into(),
                    });
                }
                // A restore would take a missing kind for one without objects.
                Err(error) => return Err(error),
            };
            objects.retain(|object| !is_health_record(&resource, object));
            let directory = directory.to_owned();
            blocking(move || {
                objects.iter().try_for_each(|object| write(&directory, &resource, object))?;
                Ok(Exported { objects: objects.len(), ..Exported::default() })
            })
            .await
        })
        .buffer_unordered(CONCURRENCY)
        .try_fold(Exported::default(), |mut all, kind| async move {
            all.objects += kind.objects;
            all.skipped.extend(kind.skipped);
            Ok(all)
        })
        .await
}

/// Returns whether an object describes the health of its cluster, which no copy has.
fn is_health_record(resource: &Resource, object: &Json) -> bool {
    let name = resource.name_of(object);
    name.strip_prefix("kube-system/configmaps/").is_some_and(crate::health::is_record)
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, ApiError> + Send + 'static,
) -> Result<T, ApiError> {
    tokio::task::spawn_blocking(work).await.map_err(|error| ApiError::Other(error.to_string()))?
}

/// Syncs a directory with all that is in it.
fn sync(path: &Path) -> Result<(), ApiError> {
    fs::read_dir(path).into_iter().flatten().flatten().try_for_each(|entry| sync(&entry.path()))?;
    sync_entry(path)
}

fn sync_entry(path: &Path) -> Result<(), ApiError> {
    match fs::File::open(path).and_then(|file| file.sync_all()) {
        // Some network file systems cannot sync a directory.
        Err(error) if !path.is_dir() => {
            Err(ApiError::Other(format!("cannot sync {}: {error}", path.display())))
        }
        _ => Ok(()),
    }
}

fn write(directory: &Path, resource: &Resource, object: &Json) -> Result<(), ApiError> {
    let object = resource.with_kind(object.clone());
    let name = resource.name_of(&object);
    let (place, name) = name.rsplit_once('/').unwrap_or(("", &name));
    let path = directory.join(place).join(format!("{}.yaml", file_stem(name)));
    let yaml = yaml::to_string(&object).map_err(|e| ApiError::Other(e.to_string()))?;
    write_private(&path, yaml.as_bytes())
}

/// Returns the name of an object's file without `.yaml`. A name that is too long is shortened, and ends with
/// its hash.
fn file_stem(name: &str) -> Cow<'_, str> {
    if name.len() <= LONGEST {
        return Cow::Borrowed(name);
    }
    let hash = hex(&Sha256::digest(name)[..8]);
    let end = (0..LONGEST - hash.len()).rfind(|end| name.is_char_boundary(*end));
    Cow::Owned(format!("{}-{hash}", &name[..end.unwrap_or_default()]))
}

/// Returns the name of an exported object, `NAMESPACE/KIND.GROUP/NAME`, from its file and the text in it.
pub fn name_in(directory: &Path, file: &Path, text: &str) -> String {
    let path = file.strip_prefix(directory).unwrap_or(file).with_extension("");
    let path = path.display().to_string();
    let Some((place, stem)) = path.rsplit_once('/') else { return path };
    // Only the longest names may have been shortened.
    if stem.len() + char::MAX.len_utf8() <= LONGEST {
        return path;
    }
    let object: Json = serde_yaml::from_str(text).unwrap_or_default();
    let name = FullMeta::from_object(&object).name;
    if file_stem(&name) == stem { format!("{place}/{name}") } else { path }
}

/// Writes a file that only the current user can read.
fn write_private(path: &Path, bytes: &[u8]) -> Result<(), ApiError> {
    let failed = |error: std::io::Error| ApiError::Other(format!("{}: {error}", path.display()));
    let place = path.parent().unwrap_or(Path::new("."));
    private_directory::create(place, Own::Part).map_err(failed)?;
    let mut file = fs::OpenOptions::new()
        .write(true)
        .create(true)
        .truncate(true)
        .mode(0o600)
        .open(path)
        .map_err(failed)?;
    file.write_all(bytes).map_err(failed)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn export_with_damaged_description_is_replaced_only_when_it_is_ours() {
        let directory = tempfile::tempdir().expect("a directory");
        let description = directory.path().join(CLUSTER);
        let cluster = Cluster { uid: "ours".to_owned(), ..Cluster::default() };
        fs::write(&description, "{").expect("a file");

        let refused = remove_previous(directory.path(), &cluster).expect_err("a refusal");
        assert!(refused.to_string().contains("is damaged"), "{refused}");
        assert!(description.exists());

        fs::write(directory.path().join(EXPORT_BEGUN), "ours").expect("a file");
        remove_previous(directory.path(), &cluster).expect("an interrupted export is replaced");
        assert!(!description.exists());
    }

    #[test]
    fn object_is_found_by_its_name_when_its_file_has_a_shorter_one() {
        let directory = Path::new("/export");
        let name_after_export = |name: &str| {
            let file = directory.join("a/roles.rbac").join(format!("{}.yaml", file_stem(name)));
            assert!(file.file_name().is_some_and(|name| name.len() <= 255), "{}", file.display());
            let text = yaml::to_string(&json!({"metadata": {"name": name}})).expect("YAML");
            name_in(directory, &file, &text)
        };
        let long = "a".repeat(253);
        for name in
            ["a.b", "system:node", &long, &format!("{}ü{long}", "b".repeat(232)), &long[..250]]
        {
            assert_eq!(name_after_export(name), format!("a/roles.rbac/{name}"));
        }
        let other = format!("{}b", &long[..252]);
        assert_ne!(file_stem(&long), file_stem(&other));
    }
}
