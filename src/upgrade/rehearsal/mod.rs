//! The cluster of a rehearsal: like the one in a backup, but without its credentials and without a way to reach what it uses.

mod addons;
mod component;
mod configuration;
mod files;
mod flags;
mod kubelet;
mod labels;
mod occupants;
mod original;
pub(crate) mod plan;
pub(crate) mod setup;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use indexmap::IndexSet;

use crate::actions::Context;
use crate::upgrade::cluster::Roles;
use crate::upgrade::inventory::{CONTROL_PLANES, WORKERS};

/// Name of the cluster in kubeadm's configuration and in its kubeconfigs, by which a later rehearsal recognises it.
const CLUSTER_NAME: &str = "kup-play-rehearsal";

/// Names of the settings that the rehearsal does not get, by the reason. Their values can be secret.
#[derive(Clone, Debug, Default)]
struct LeftOut(BTreeMap<&'static str, IndexSet<String>>);

impl LeftOut {
    fn add(&mut self, reason: &'static str, name: impl Into<String>) {
        self.0.entry(reason).or_default().insert(name.into());
    }

    fn extend(&mut self, other: &Self) {
        for (reason, names) in &other.0 {
            self.0.entry(reason).or_default().extend(names.iter().cloned());
        }
    }

    fn lines(&self) -> Vec<String> {
        let line = |(reason, names): (&&str, &IndexSet<String>)| {
            format!("{reason}: {}", names.iter().cloned().collect::<Vec<_>>().join(", "))
        };
        self.0.iter().map(line).collect()
    }
}

/// Returns the hosts of the rehearsal, each in one role.
fn hosts(context: &Context) -> Roles {
    let Roles { control_planes, mut workers } =
        Roles::from_groups(context, CONTROL_PLANES, WORKERS);
    workers.retain(|host| !control_planes.contains(host));
    Roles { control_planes, workers }
}
