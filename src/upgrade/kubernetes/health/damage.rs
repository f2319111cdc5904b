//! The record of objects that a run has seen break. It is in the cluster, so that no later run takes them for an old fault.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::{Health, Unhealthy};
use crate::data_format::{self, FORMAT_ANNOTATION};
use crate::{Api, ApiError, ObjectPath};

const NAME: &str = "kup-play-damage";
static RECORD: ObjectPath =
    ObjectPath::fixed("/api/v1/namespaces/kube-system/configmaps/kup-play-damage");

/// The objects, as `NAMESPACE/KIND.GROUP/NAME`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Damage(BTreeMap<String, Entry>);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Entry {
    /// Time at which it was first seen broken.
    at: Timestamp,
    /// Number of ready pods before that, if the workload lacked some already.
    ready: Option<i64>,
    /// Whether it is a Service or an Ingress that had a workload.
    had_workload: bool,
}

impl Damage {
    pub async fn read(api: &Api) -> Result<Self, ApiError> {
        let Some(record) = api.get_opt(&RECORD).await? else {
            return Ok(Self::default());
        };
        data_format::check(&record)?;
        serde_json::from_str(record["data"]["objects"].as_str().unwrap_or_default()).map_err(
            |error| {
                ApiError::Other(format!(
                    "cannot read the ConfigMap kube-system/{NAME}: {error}\nhint: delete it"
                ))
            },
        )
    }

    /// Stores the record, or deletes it if it is empty.
    pub async fn write(&self, api: &Api) -> Result<(), ApiError> {
        if self.is_empty() {
            return api.delete(&RECORD, &json!({})).await.map(drop);
        }

        let metadata = json!({"name": NAME, "namespace": "kube-system", "annotations": {FORMAT_ANNOTATION: data_format::version()}});
        let data = json!({"objects": json!(self).to_string()});
        let record =
            json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data});
        api.apply(&RECORD, &record, false).await.map(drop)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the recorded objects that are still broken.
    pub fn remaining<'a>(&self, now: &'a Health) -> impl Iterator<Item = &'a Unhealthy> {
        now.unhealthy
            .iter()
            .filter(|one| self.0.get(&one.object).is_some_and(|entry| !entry.is_over(one)))
    }

    /// Returns the record with the objects that are still broken, and those that have broken since a baseline.
    #[must_use]
    pub fn updated(&self, now: &Health, before: Option<&Health>) -> Self {
        let mut entries = BTreeMap::new();
        if let Some(before) = before {
            entries.extend(
                now.broken_since(before)
                    .iter()
                    .map(|one| (one.object.clone(), Entry::new(one, before))),
            );
        }
        entries.extend(
            self.remaining(now).map(|one| (one.object.clone(), self.0[&one.object].clone())),
        );
        Self(entries)
    }
}

impl Entry {
    fn new(broken: &Unhealthy, before: &Health) -> Self {
        let then = before.unhealthy.iter().find(|one| one.object == broken.object);
        Self {
            at: Timestamp::now(),
            ready: then.and_then(|then| then.pods).map(|pods| pods.ready),
            had_workload: !broken.services.is_empty() && !broken.workloads.is_empty(),
        }
    }

    /// Returns whether an unhealthy object is as good as it was, is another one of the same name, or has lost its purpose.
    fn is_over(&self, now: &Unhealthy) -> bool {
        self.ready.zip(now.pods).is_some_and(|(ready, pods)| pods.ready >= ready)
            || now.created.is_some_and(|created| created > self.at)
            || self.had_workload && now.workloads.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::super::Pods;
    use super::*;
    use crate::testing::{api, refusal};

    fn with_ready(ready: i64) -> Health {
        let shop = Unhealthy {
            pods: Some(Pods { ready, wanted: 3 }),
            ..Unhealthy::new("a/deployments.apps/shop".to_owned(), String::new())
        };
        Health { unhealthy: Vec::from_iter((ready < 3).then_some(shop)), ..Health::default() }
    }

    #[test]
    fn damage_lasts_until_the_workload_is_as_good_as_before() {
        for before in 0..=3 {
            let damage = Damage::default().updated(&with_ready(0), Some(&with_ready(before)));
            for later in 0..=3 {
                // The baseline of a second run has the damage.
                let second = damage.updated(&with_ready(later), Some(&with_ready(0)));
                assert_eq!(second.is_empty(), later >= before, "{before} and {later}");
            }
        }
    }

    #[tokio::test]
    async fn forbidden_record_is_not_an_empty_one() {
        let answering = |code| {
            api(move |request, _| {
                if request.contains("readyz") {
                    Some((200, json!({})))
                } else {
                    refusal(code, "no")
                }
            })
        };
        assert_eq!(Damage::read(&answering(404)).await, Ok(Damage::default()));
        assert_eq!(
            Damage::read(&answering(403)).await.map_err(|error| error.code()),
            Err(Some(403))
        );
    }
}
