//! Reads the record of broken objects that release 0.4.0 has stored instead of a baseline.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::Deserialize;

use super::{Baseline, Health, Pods, Unhealthy};
use crate::data_format;
use crate::objects::config_map::ConfigMap;
use crate::{Api, ApiError, ObjectPath};

pub(super) const NAME: &str = "kup-play-damage";
pub(super) static RECORD: ObjectPath =
    ObjectPath::fixed("/api/v1/namespaces/kube-system/configmaps/kup-play-damage");
/// Marks a record of 0.5.0 or 0.6.0, which only repeats their baseline.
const COPY: &str = "kup-play.dev/copy-of-baseline";

#[derive(Deserialize)]
struct Entry {
    /// Time at which it was seen broken.
    at: Timestamp,
    /// Number of ready pods before that, if the workload lacked some already.
    ready: Option<i64>,
    /// Whether it is a Service or an Ingress that had a workload, which has an entry of its own.
    had_workload: bool,
}

/// Returns a baseline that demands the recorded objects, if the cluster has such a record.
pub(super) async fn read(api: &Api) -> Result<Option<Baseline>, ApiError> {
    let record = api.fetch_at::<ConfigMap>(&RECORD).await?;
    let Some(record) = record.filter(|record| record.metadata.annotation(COPY).is_none()) else {
        return Ok(None);
    };

    data_format::check("ConfigMap", &record.metadata)?;
    let mut entries: BTreeMap<String, Entry> = serde_json::from_str(record.value("objects"))
        .map_err(|error| {
            ApiError::Other(format!(
                "cannot read the ConfigMap kube-system/{NAME}: {error}\nhint: delete it"
            ))
        })?;
    let Some(at) = entries.values().map(|entry| entry.at).max() else { return Ok(None) };

    let unhealthy = entries.iter().filter_map(|(object, entry)| {
        let pods = Some(Pods { ready: entry.ready?, wanted: entry.ready? });
        Some(Unhealthy { pods, ..Unhealthy::new(object.clone(), String::new()) })
    });
    let health = Health { at: at.to_string(), unhealthy: unhealthy.collect(), ..Health::default() };
    entries.retain(|_, entry| !entry.had_workload);
    Ok(Some(Baseline { health, seen_broken: entries.into_keys().collect(), ..Baseline::default() }))
}
