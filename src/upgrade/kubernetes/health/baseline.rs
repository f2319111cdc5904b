//! The baseline in the cluster: what worked before an upgrade. All runs of that upgrade compare with it, on any machine. It stores
//! what worked, not what broke, because that can be written before anything fails.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{Read, Write};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use super::{Demands, Health, Revisions, Survey, Unhealthy, checks, damage, node_object};
use crate::data_format::{self, FORMAT_ANNOTATION};
use crate::fingerprint::Fingerprint;
use crate::objects::config_map::ConfigMap;
use crate::versions::Versions;
use crate::{Api, ApiError, Node, ObjectPath};
use kup_host::version::Version;

const NAME: &str = "kup-play-baseline";
static RECORD: ObjectPath =
    ObjectPath::fixed("/api/v1/namespaces/kube-system/configmaps/kup-play-baseline");
const KEY: &str = "baseline.json.gz";
/// Number of bytes that are unpacked at most.
const LARGEST: u64 = 1 << 26;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Baseline {
    /// None if only another procedure, such as a maintenance, has seen objects break.
    pub upgrade: Option<Upgrade>,
    /// It has no reasons, which can quote anything.
    pub(super) health: Health,
    /// Objects that were broken when the last run ended. They are demanded also without an open upgrade.
    pub(super) seen_broken: BTreeSet<String>,
    /// The workloads that were not broken then. Empty while an upgrade runs, and after a kill.
    pub(super) revisions: Revisions,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Upgrade {
    pub from: Version,
    /// After a rollback, the version that it has restored.
    pub to: Version,
    pub opened: Timestamp,
    /// Time at which all nodes had the version, and the comparison passed.
    pub closed: Option<Timestamp>,
    /// The last upgrade of a fleet that the cluster has taken part in.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fleet: Option<FleetPlan>,
    /// Whether the Service proxy of each node followed a new endpoint when it was first probed.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub followed: BTreeMap<String, bool>,
}

/// The versions that `upgrade --clusters` has set out to install.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct FleetPlan {
    pub began: Timestamp,
    /// By the name of the cluster; none if that did not answer.
    pub versions: BTreeMap<String, Option<Version>>,
}

impl Upgrade {
    /// Returns whether all kubelets have its version, and the cluster has a later one or is to get one.
    pub(super) fn is_outdated(&self, nodes: &[Node], target: Option<Version>) -> bool {
        let oldest = nodes.iter().filter_map(Node::kubelet).min();
        oldest >= Some(self.to) && oldest.max(target) > Some(self.to)
    }
}

/// Returns whether a ConfigMap in `kube-system` describes the health of its own cluster, and so must not be copied or restored.
pub fn is_record(name: &str) -> bool {
    [NAME, damage::NAME].contains(&name)
}

impl Baseline {
    /// Returns the baseline of an upgrade that an earlier release has begun, which stored the health on the hosts.
    pub fn from_earlier_release(health: Health, versions: Versions) -> Self {
        let opened = health.at.parse().unwrap_or_default();
        let (from, to) = (versions.oldest, versions.newest);
        let upgrade =
            Upgrade { from, to, opened, closed: None, fleet: None, followed: BTreeMap::new() };
        Self { upgrade: Some(upgrade), health, ..Self::default() }
    }

    pub fn open_upgrade(&self) -> Option<&Upgrade> {
        self.upgrade.as_ref().filter(|upgrade| upgrade.closed.is_none())
    }

    /// Returns whether an unhealthy object can fail a run.
    pub fn has_demands(&self) -> bool {
        self.open_upgrade().is_some() || !self.seen_broken.is_empty()
    }

    /// Returns whether an earlier run has waited for the object already.
    pub fn has_seen_broken(&self, one: &Unhealthy) -> bool {
        self.seen_broken.contains(&one.object)
    }

    /// Returns a time at which the demanded objects worked.
    pub fn since(&self) -> Option<Timestamp> {
        let opened = self.open_upgrade().map(|upgrade| upgrade.opened);
        opened.or_else(|| self.health.at.parse().ok())
    }

    pub(super) fn is_redeployed(&self, now: &Unhealthy) -> bool {
        let has_changed =
            |(name, revision)| self.revisions.get(name).is_some_and(|then| then != revision);
        !now.revisions.is_empty() && now.revisions.iter().all(has_changed)
    }

    /// Lets a closed upgrade demand its objects again, for the clusters that follow it in a fleet. It also demands workloads with a
    /// new pod template, which may fail because of the new version of Kubernetes.
    #[must_use]
    pub fn reopened(mut self) -> Self {
        self.upgrade.iter_mut().for_each(|upgrade| upgrade.closed = None);
        self.revisions.clear();
        self
    }

    /// Returns the baseline for the first change of a run that installs `demands.target`. `reference` is that of `now`.
    pub fn opened(
        demands: &Demands,
        now: &Survey,
        reference: Health,
        versions: Versions,
        fleet: Option<FleetPlan>,
    ) -> Self {
        let stored = demands.stored.as_ref();
        let continued = stored.and_then(Self::open_upgrade);
        let continued =
            continued.filter(|upgrade| !upgrade.is_outdated(&now.nodes, demands.target));
        let upgrade = Upgrade {
            from: continued.map_or(versions.oldest, |upgrade| upgrade.from),
            to: demands.target.unwrap_or(versions.newest),
            opened: continued.map_or_else(Timestamp::now, |upgrade| upgrade.opened),
            closed: None,
            fleet: fleet.or_else(|| stored?.upgrade.as_ref()?.fleet.clone()),
            followed: continued.map(|upgrade| upgrade.followed.clone()).unwrap_or_default(),
        };

        // A resumed run can be in the middle of a drain, and the upgrade changes pod templates itself.
        let is_settled = |one: &Unhealthy| stored.is_some_and(|stored| stored.has_seen_broken(one));
        let renewed = Self::renewed(demands, now, reference, is_settled);
        Self { upgrade: Some(upgrade), revisions: Revisions::new(), ..renewed }
    }

    /// Returns a baseline that demands all that works now, and all that is broken. No demand is lowered without an excuse. `is_settled`
    /// tells whether a broken object has had its time to recover.
    pub fn renewed(
        demands: &Demands,
        now: &Survey,
        mut health: Health,
        is_settled: impl Fn(&Unhealthy) -> bool,
    ) -> Self {
        let mut broken = demands.broken_since_start(now);
        if let Some(start) = &demands.start {
            health.keep_demands(start, now, &broken);
        }
        if let Some(stored) = &demands.stored {
            let earlier = demands.broken_since_stored(now);
            if stored.has_demands() {
                health.keep_demands(&stored.health, now, &earlier);
            }
            broken.extend(earlier);
        }
        health.unhealthy.iter_mut().for_each(|one| one.reason.clear());
        health.census.iter_mut().for_each(|census| census.revisions.clear());
        health.reach = demands.reach();
        for (node, targets) in &mut health.reach {
            if demands.ignores(&Unhealthy::new(node_object(node), String::new())) {
                targets.clear();
            }
        }

        let mut revisions = checks::revisions(&now.objects.workloads);
        for one in broken.iter().filter(|one| one.pods.is_some()) {
            revisions.remove(&Fingerprint::new(&one.short_name()));
        }
        broken.retain(is_settled);
        Self {
            upgrade: demands.stored.as_ref().and_then(|stored| stored.upgrade.clone()),
            seen_broken: broken.iter().map(|one| one.object.clone()).collect(),
            revisions,
            health,
        }
    }

    /// Returns the stored baseline, or else what release 0.4.0 has recorded instead.
    pub async fn read(api: &Api) -> Result<Option<Self>, ApiError> {
        let Some(record) = api.fetch_at::<ConfigMap>(&RECORD).await? else {
            return damage::read(api).await;
        };

        data_format::check("ConfigMap", &record.metadata)?;
        Self::from_object(&record).map(Some).map_err(|error| {
            ApiError::Other(format!(
                "cannot read the ConfigMap kube-system/{NAME}: {error}\nhint: delete it"
            ))
        })
    }

    pub async fn write(&self, api: &Api) -> Result<(), ApiError> {
        if self.upgrade.is_none() && self.seen_broken.is_empty() {
            return Self::delete(api).await;
        }

        let object = self.to_object().map_err(|error| ApiError::Other(error.to_string()))?;
        api.apply(&RECORD, &object, false).await?;
        api.delete(&damage::RECORD, &json!({})).await.map(drop)
    }

    pub async fn delete(api: &Api) -> Result<(), ApiError> {
        api.delete(&RECORD, &json!({})).await?;
        api.delete(&damage::RECORD, &json!({})).await.map(drop)
    }

    pub(super) fn from_object(record: &ConfigMap) -> std::io::Result<Self> {
        let packed = record.value(KEY);
        let packed = STANDARD.decode(packed).map_err(std::io::Error::other)?;

        let mut text = Vec::new();
        GzDecoder::new(&packed[..]).take(LARGEST).read_to_end(&mut text)?;
        Ok(serde_json::from_slice(&text)?)
    }

    pub(super) fn to_object(&self) -> std::io::Result<Json> {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
        encoder.write_all(&serde_json::to_vec(self)?)?;

        let annotations = json!({FORMAT_ANNOTATION: data_format::version()});
        Ok(json!({"apiVersion": "v1", "kind": "ConfigMap",
            "metadata": {"name": NAME, "namespace": "kube-system", "annotations": annotations},
            "binaryData": {KEY: STANDARD.encode(encoder.finish()?)}}))
    }
}

impl Health {
    /// Gives the broken objects the state that they had at an earlier time, so that this health demands them too.
    fn keep_demands(&mut self, before: &Self, now: &Survey, broken: &[Unhealthy]) {
        let names: BTreeSet<_> = broken.iter().map(|one| &one.object).collect();
        self.unhealthy.retain(|one| !names.contains(&one.object));
        self.unhealthy
            .extend(before.unhealthy.iter().filter(|one| names.contains(&one.object)).cloned());

        let Some((census, earlier)) = self.census.as_mut().zip(before.census.as_ref()) else {
            return;
        };
        census.keep_assignments(earlier, now, broken);
        census.keep_stable_pods(earlier);

        // The upgrade can be the reason why pods keep crashing now.
        self.unstable.retain(|workload, _| !earlier.has_workload(workload));
        self.unstable.extend(before.unstable.clone());
    }
}
