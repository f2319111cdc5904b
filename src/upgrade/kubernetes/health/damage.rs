//! Reads the record of broken objects that release 0.4.0 has stored instead of a baseline.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::Deserialize;
use serde_json::json;

use super::{Pods, Unhealthy};
use crate::data_format;
use crate::objects::config_map::ConfigMap;
use crate::{Api, ApiError, ObjectPath};

pub(super) const NAME: &str = "kup-play-damage";
static RECORD: ObjectPath =
    ObjectPath::fixed("/api/v1/namespaces/kube-system/configmaps/kup-play-damage");
/// Marks a record of 0.5.0 or 0.6.0, which only repeats their baseline.
const COPY: &str = "kup-play.dev/copy-of-baseline";

/// The objects, as `NAMESPACE/KIND.GROUP/NAME`.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
pub(super) struct Damage(BTreeMap<String, Entry>);

#[derive(Clone, Debug, PartialEq, Deserialize)]
struct Entry {
    /// Time at which it was seen broken.
    at: Timestamp,
    /// Number of ready pods before that, if the workload lacked some already.
    ready: Option<i64>,
    /// Whether it is a Service or an Ingress that had a workload.
    had_workload: bool,
}

impl Damage {
    /// Reads what 0.4.0 has recorded.
    pub(super) async fn read(api: &Api) -> Result<Self, ApiError> {
        let record = api.fetch_at::<ConfigMap>(&RECORD).await?;
        let Some(record) = record.filter(|record| record.metadata.annotation(COPY).is_none())
        else {
            return Ok(Self::default());
        };

        data_format::check("ConfigMap", &record.metadata)?;
        serde_json::from_str(record.value("objects")).map_err(|error| {
            ApiError::Other(format!(
                "cannot read the ConfigMap kube-system/{NAME}: {error}\nhint: delete it"
            ))
        })
    }

    /// Deletes the record, once the baseline has its objects.
    pub(super) async fn delete(api: &Api) -> Result<(), ApiError> {
        api.delete(&RECORD, &json!({})).await.map(drop)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn since(&self) -> Option<Timestamp> {
        self.0.values().map(|entry| entry.at).min()
    }

    /// Returns whether an unhealthy object is a recorded one that is still broken.
    pub(super) fn demands(&self, now: &Unhealthy) -> bool {
        self.0.get(&now.object).is_some_and(|entry| !entry.is_over(now))
    }

    /// Returns the state of a recorded object before it broke, unless that was healthy.
    pub(super) fn state_before(&self, object: &str) -> Option<Unhealthy> {
        let ready = self.0.get(object)?.ready?;
        let pods = Some(Pods { ready, wanted: ready });
        Some(Unhealthy { pods, ..Unhealthy::new(object.to_owned(), String::new()) })
    }
}

impl Entry {
    /// Returns whether an unhealthy object is as good as it was, is another one of the same name, or has lost its purpose.
    fn is_over(&self, now: &Unhealthy) -> bool {
        self.ready.zip(now.pods).is_some_and(|(ready, pods)| pods.ready >= ready)
            || now.created.is_some_and(|created| created > self.at)
            || self.had_workload && now.workloads.is_empty()
    }
}
