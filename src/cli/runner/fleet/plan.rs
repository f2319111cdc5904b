//! The plan of a fleet's upgrade: the order of its clusters, and their versions.

use std::collections::BTreeSet;

use jiff::Timestamp;

use super::table::{cell, table};
use super::{Cluster, PARALLEL, Request, in_parallel, position, unfinished};
use crate::cli::error::{CommandError, CommandResult, Reason};
use crate::kubernetes::health::FleetPlan;
use crate::report::duration;
use crate::upgrade::path::TargetVersion;
use crate::upgrade::waves::position::{Position, State};
use crate::upgrade::waves::{self, Earlier, Obstacle, Versions};
use kup_host::version::Version;

pub(super) struct Plan {
    pub waves: Vec<Vec<Member>>,
    /// Whether an inventory names its wave. Otherwise the clusters are in no order of importance, and none waits for a version.
    pub has_waves: bool,
    /// Whether it completes an earlier upgrade, whose versions `--to minor` then means.
    is_continued: bool,
}

pub(super) struct Member {
    pub cluster: Cluster,
    /// Its state before the upgrade.
    pub position: Position,
    /// `None` for the second of two steps.
    target: Option<TargetVersion>,
    /// `None` if it cannot be known in advance.
    pub version: Option<Version>,
    /// Reason why it will not start, unless something changes meanwhile.
    obstacle: Option<Obstacle>,
}

impl Member {
    pub(super) fn versions(&self) -> Option<Versions> {
        self.position.state.as_ref().ok().map(|state| state.versions)
    }

    /// Returns whether it has a later version than its target, so that it is left alone.
    pub(super) fn is_ahead(&self) -> bool {
        self.versions().zip(self.version).is_some_and(|(own, version)| own.oldest > version)
    }

    /// Returns whether it has nothing to install.
    pub(super) fn is_current(&self, request: &Request) -> bool {
        self.versions()
            .zip(self.version)
            .is_some_and(|(own, version)| request.reached(own) >= version)
    }

    /// Returns what it runs after its upgrade.
    fn result(&self) -> Option<Earlier> {
        let version = self.version?.max(self.versions()?.oldest);
        Some(Earlier { name: self.cluster.name.clone(), version, since: Timestamp::now() })
    }

    /// Chooses the version, given the results of the earlier waves; `None` stands for one that is unknown.
    fn choose(&mut self, earlier: Option<&[Earlier]>, has_waves: bool) {
        let is_exact = matches!(self.target, None | Some(TargetVersion::Exact(_)));
        let (Some(own), Some(target)) =
            (self.versions(), self.target.or(self.version.map(TargetVersion::Exact)))
        else {
            self.version =
                self.version.filter(|_| earlier.is_some_and(<[_]>::is_empty) || is_exact);
            return;
        };
        // Any patch of that minor version is behind the cluster.
        if own.oldest.minor > target.minor_for(own) && !is_exact {
            self.version = Some(Version { minor: target.minor_for(own), patch: 0, ..own.oldest });
            return;
        }

        let Some(earlier) = earlier else {
            self.version = self.version.filter(|_| !has_waves || is_exact);
            return;
        };
        let is_relevant =
            |other: &&Earlier| has_waves || other.version.minor == target.minor_for(own);
        match waves::choose(
            target,
            own,
            &earlier.iter().filter(is_relevant).cloned().collect::<Vec<_>>(),
        ) {
            Ok(version) => self.version = version.or(self.version),
            Err(reason) if has_waves => {
                (self.version, self.obstacle) = (self.version.filter(|_| is_exact), Some(reason));
            }
            Err(_) => {}
        }
    }

    fn note(&self) -> String {
        let delay = self.position.delay;
        match (&self.position.state, &self.obstacle) {
            (Err(reason), _) => reason.lines().next().unwrap_or_default().to_owned(),
            (_, Some(reason)) => format!("cannot start: {reason}"),
            _ if self.is_ahead() => "is left out: it has a later version".to_owned(),
            (Ok(State { holder: Some(holder), .. }), _) => format!("is locked by {holder}"),
            _ if delay > 0 => format!("waits {} after the earlier waves", duration(delay as f64)),
            _ if self.version.is_none() => "has found no such version yet".to_owned(),
            _ => String::new(),
        }
    }
}

impl Plan {
    /// Asks all clusters. Fails for an inventory that cannot be read, because it can have the first wave.
    pub(super) fn read(clusters: Vec<Cluster>, request: &Request) -> CommandResult<Self> {
        let positions = in_parallel(&clusters, |cluster| position::read(cluster, None));
        let mut members = Vec::new();
        for (cluster, position) in clusters.into_iter().zip(positions) {
            let position = position.map_err(|Reason { error, hint }| {
                let inventory = cluster.inventory.display();
                let cause = format!("cannot plan the upgrade of {inventory}: {error}");
                CommandError::from_options(&cause).with_reason(cause, hint)
            })?;
            let (target, version) = (request.target, position.target);
            members.push(Member { cluster, position, target, version, obstacle: None });
        }
        let is_continued = request.target == Some(TargetVersion::NextMinor)
            && continue_unfinished(&mut members, request);

        let has_waves = members.iter().any(|member| member.position.wave.is_some());
        members.sort_by_key(|member| member.position.wave.unwrap_or(i64::MAX));
        let mut waves: Vec<Vec<Member>> = Vec::new();
        for (index, member) in members.into_iter().enumerate() {
            let is_full = |wave: &[Member]| match has_waves {
                true => wave[0].position.wave != member.position.wave,
                false => index % PARALLEL == 1,
            };
            match waves.last_mut() {
                Some(wave) if !is_full(wave) => wave.push(member),
                _ => waves.push(vec![member]),
            }
        }

        let mut earlier = Some(Vec::new());
        for wave in waves.iter_mut().filter(|_| request.installs) {
            wave.iter_mut().for_each(|member| member.choose(earlier.as_deref(), has_waves));
            let results: Option<Vec<_>> = wave.iter().map(Member::result).collect();
            earlier = earlier.zip(results).map(|(earlier, results)| [earlier, results].concat());
        }
        Ok(Self { waves, has_waves, is_continued })
    }

    /// Returns the versions as the clusters store them.
    pub(super) fn record(&self) -> FleetPlan {
        let versions =
            self.members().map(|(_, member)| (member.cluster.name.clone(), member.version));
        FleetPlan { began: Timestamp::now(), versions: versions.collect() }
    }

    /// Returns the version that all clusters get, if they have the same.
    pub(super) fn common_version(&self) -> Option<Version> {
        let members = self.members().filter(|(_, member)| !member.is_ahead());
        let versions: BTreeSet<_> = members.map(|(_, member)| member.version).collect();
        versions.first().copied().flatten().filter(|_| versions.len() == 1)
    }

    pub(super) fn members(&self) -> impl Iterator<Item = (String, &Member)> {
        self.waves.iter().enumerate().flat_map(move |(index, wave)| {
            wave.iter().map(move |member| (self.wave_name(index), member))
        })
    }

    pub(super) fn wave_name(&self, index: usize) -> String {
        match (self.waves[index].first().and_then(|member| member.position.wave), self.has_waves) {
            (Some(number), _) => number.to_string(),
            (None, true) => "last".to_owned(),
            (None, false) => (index + 1).to_string(),
        }
    }

    pub(super) fn text(&self) -> String {
        let rows = self.members().map(|(wave, member)| {
            let to = member.version.filter(|_| !member.is_ahead());
            vec![
                wave,
                member.cluster.name.clone(),
                cell(member.versions().map(|own| own.oldest)),
                cell(to),
                member.note(),
            ]
        });
        let advice = match (
            self.has_waves,
            self.members().any(|(_, member)| member.position.wave.is_none()),
        ) {
            _ if self.waves.len() < 2 => "",
            (false, _) => {
                "Clusters are upgraded in name order. To choose another order, set wave: 1, wave: 2 and so on in the inventories.\n"
            }
            (true, true) => "Clusters whose inventories do not set wave go last.\n",
            (true, false) => "",
        };
        let continued = match self.is_continued {
            true => {
                "These are the versions of the last upgrade, which is not complete. To go further, name a version.\n"
            }
            false => "",
        };
        table(&["wave", "cluster", "from", "to", ""], rows) + continued + advice
    }
}

/// Gives the clusters the versions of their last upgrade, if that is not complete. Returns whether it has.
fn continue_unfinished(members: &mut [Member], request: &Request) -> bool {
    let states =
        members.iter().map(|member| (&*member.cluster.name, member.position.state.as_ref().ok()));
    let versions = unfinished::versions(&states.collect::<Vec<_>>(), request);
    for member in members {
        if let Some(&version) = versions.get(&member.cluster.name) {
            (member.target, member.version) = (Some(TargetVersion::Exact(version)), Some(version));
        }
    }
    !versions.is_empty()
}
