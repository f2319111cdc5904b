//! The description of a cluster with applications.

use std::fmt;

/// A cluster. The first node is its control plane node.
#[derive(Clone, Debug)]
pub(crate) struct Blueprint {
    pub(crate) nodes: Vec<Node>,
    /// In the order in which they start. Each depends only on earlier ones.
    pub(crate) apps: Vec<Workload>,
    /// Whether a CI system starts a pod on the last node during the work on the first one.
    pub(crate) has_ci_pod: bool,
    /// The damage that a second maintenance does, and how many nodes it leaves intact before.
    pub(crate) damage: Option<(Damage, usize)>,
}

#[derive(Clone, Debug)]
pub(crate) struct Node {
    pub(crate) name: &'static str,
    pub(crate) is_tainted: bool,
    pub(crate) has_ssd: bool,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Damage {
    /// The pods of DaemonSets are not ready on the node.
    Daemons,
    /// It loses the label that they select.
    Label,
    NotReady,
}

#[derive(Clone, Debug)]
pub(crate) struct Workload {
    pub(crate) name: &'static str,
    pub(crate) controller: Controller,
    pub(crate) replicas: usize,
    /// Nodes in the order of its preference, which decides for the scheduler.
    pub(crate) ranking: Vec<&'static str>,
    pub(crate) traits: Vec<Trait>,
    /// The node of each replica at the start; see [`Blueprint::placed`].
    pub(crate) homes: Vec<&'static str>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Controller {
    Deployment,
    /// A Deployment with the strategy `Recreate`.
    Recreate,
    StatefulSet,
    DaemonSet,
    Job,
    None,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Trait {
    MinAvailable(usize),
    MaxUnavailable(usize),
    /// Its budget has this percentage as `minAvailable`.
    MinPercent(u8),
    /// Its replicas need different nodes.
    Apart,
    /// It needs the node of this app.
    NextTo(&'static str),
    Pinned,
    NeedsSsd,
    Tolerant,
    /// It requests more than half of a node.
    Large,
    /// It has no preference, so the scheduler chooses at random.
    Indifferent,
    HostPort,
    LocalVolume,
    NetworkVolume,
    /// A claim on a `hostPath` volume without a node affinity.
    HostPathClaim,
    HostPath,
    /// It is a database with its data on an emptyDir.
    EmptyDir,
    /// It has temporary files on an emptyDir, at a path that is named after its program.
    Scratch,
    /// A Job that fails at its first eviction.
    NoRetry,
    /// It mounts a socket, the logs, and a read-only directory of its node.
    HarmlessMounts,
    Webhook {
        covers_itself: bool,
    },
    FinishedPod,
    SlowPull,
    /// Its first pod on a node needs this many seconds to start.
    StartsIn(u64),
    /// Its pods are the members of a database, on `emptyDir` unless it has a volume.
    Replicated,
    NeedsToStart(&'static str),
    NeedsToWork(&'static str),
}

impl Workload {
    /// Creates one replica that prefers w1.
    pub(crate) fn new(name: &'static str, controller: Controller, traits: &[Trait]) -> Self {
        let ranking = vec!["w1", "w2", "cp1"];
        Self { name, controller, replicas: 1, ranking, traits: traits.to_vec(), homes: Vec::new() }
    }

    pub(crate) fn has(&self, wanted: Trait) -> bool {
        self.traits.contains(&wanted)
    }

    pub(super) fn has_service(&self) -> bool {
        matches!(
            self.controller,
            Controller::Deployment | Controller::Recreate | Controller::StatefulSet
        )
    }

    /// Returns whether it would start without its data on another node.
    pub(super) fn has_data_on_node(&self) -> bool {
        self.has(Trait::HostPath) || self.has(Trait::HostPathClaim)
    }

    /// Returns whether a drain could destroy its data, its work or its address.
    pub(super) fn can_lose(&self) -> bool {
        let traits = [Trait::EmptyDir, Trait::HostPort, Trait::NoRetry, Trait::Replicated];
        self.has_data_on_node() || traits.iter().any(|own| self.has(*own))
    }

    pub(super) fn is_webhook(&self) -> bool {
        self.traits.iter().any(|own| matches!(own, Trait::Webhook { .. }))
    }

    fn needs(&self, other: &Self) -> bool {
        self.has(Trait::NeedsToStart(other.name)) || self.has(Trait::NeedsToWork(other.name))
    }

    /// Returns whether its next replica can start on a node.
    fn fits(&self, node: &Node, earlier: &[Self]) -> bool {
        let neighbours: Vec<_> =
            earlier.iter().chain([self]).filter(|app| app.homes.contains(&node.name)).collect();
        let is_allowed = |own: &Trait| match own {
            Trait::Apart => !self.homes.contains(&node.name),
            Trait::NextTo(name) => neighbours.iter().any(|app| app.name == *name),
            Trait::Pinned => self.homes.iter().all(|home| *home == node.name),
            Trait::NeedsSsd => node.has_ssd,
            Trait::Large | Trait::HostPort => !neighbours.iter().any(|app| app.has(*own)),
            _ => true,
        };
        (!node.is_tainted || self.has(Trait::Tolerant)) && self.traits.iter().all(is_allowed)
    }
}

impl Blueprint {
    /// Creates a cluster with the workers w1 and w2.
    pub(crate) fn new(apps: &[Workload]) -> Self {
        let nodes = ["cp1", "w1", "w2"].map(|name| Node {
            name,
            is_tainted: name == "cp1",
            has_ssd: false,
        });
        Self { nodes: nodes.into(), apps: apps.to_vec(), has_ci_pod: false, damage: None }.placed()
    }

    /// Finds the node of each replica. Leaves out the replicas that have none, and dependencies on apps that are missing.
    pub(super) fn placed(mut self) -> Self {
        for mut app in std::mem::take(&mut self.apps) {
            app.homes.clear();
            app.ranking.retain(|name| self.nodes.iter().any(|node| node.name == *name));
            app.traits.retain(|own| match own {
                Trait::NeedsToStart(name) | Trait::NeedsToWork(name) | Trait::NextTo(name) => {
                    self.apps.iter().any(|other| other.name == *name)
                }
                _ => true,
            });

            let ranked = app
                .ranking
                .iter()
                .filter_map(|name| self.nodes.iter().find(|node| node.name == *name));
            let ranked: Vec<_> = ranked.collect();
            if app.controller == Controller::DaemonSet {
                app.homes = ranked
                    .iter()
                    .filter(|node| app.fits(node, &self.apps))
                    .map(|node| node.name)
                    .collect();
            } else {
                for _ in 0..app.replicas {
                    let home = ranked.iter().find(|node| app.fits(node, &self.apps));
                    app.homes.extend(home.map(|node| node.name));
                }
            }

            app.replicas = app.homes.len();
            app.traits.retain(|own| *own != Trait::Replicated || app.homes.len() > 1);
            if app.replicas > 0 {
                self.apps.push(app);
            }
        }
        self
    }

    pub(super) fn has(&self, wanted: Trait) -> bool {
        self.apps.iter().any(|app| app.has(wanted))
    }

    /// Returns the apps without which one does not work, also through others.
    pub(super) fn needed_by(&self, app: &Workload) -> Vec<&'static str> {
        let direct = self.apps.iter().filter(|other| app.needs(other));
        direct.flat_map(|other| [vec![other.name], self.needed_by(other)].concat()).collect()
    }

    /// Returns the clusters that lack one app, one worker or one trait, in this order.
    pub(super) fn smaller(&self) -> Vec<Self> {
        let mut all = Vec::new();
        let mut add = |change: &dyn Fn(&mut Self)| {
            let mut copy = self.clone();
            change(&mut copy);
            all.push(copy.placed());
        };

        for app in (0..self.apps.len()).rev() {
            add(&|copy| drop(copy.apps.remove(app)));
        }
        for node in self.nodes.iter().skip(1).rev() {
            add(&|copy| copy.nodes.retain(|other| other.name != node.name));
        }
        for (index, app) in self.apps.iter().enumerate() {
            for own in &app.traits {
                add(&|copy| copy.apps[index].traits.retain(|other| other != own));
            }
        }
        all
    }
}

impl fmt::Display for Blueprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "nodes:")?;
        for Node { name, is_tainted, has_ssd } in &self.nodes {
            write!(
                f,
                " {name}{}{}",
                if *is_tainted { "+taint" } else { "" },
                if *has_ssd { "+ssd" } else { "" }
            )?;
        }
        writeln!(f, "; CI pod: {}; damage: {:?}", self.has_ci_pod, self.damage)?;
        self.apps.iter().try_for_each(
            |Workload { name, controller, ranking, traits, homes, .. }| {
                writeln!(
                    f,
                    "{name}: {controller:?} on {}, prefers {}, {traits:?}",
                    homes.join(" "),
                    ranking.join(" ")
                )
            },
        )
    }
}
