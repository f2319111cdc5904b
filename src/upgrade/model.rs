//! A cluster as versions, saved states and backups. The upgrade, the rollback and the recovery each carry out their real plan on
//! it, in their file `sequences.rs`.

use std::collections::BTreeMap;

use jiff::Timestamp;

use crate::kubernetes::cluster::Cluster;
use kup_host::version::Version;
use kup_node::host_state::{Now, Record};
use kup_node::layout::COMPONENTS;

#[derive(Clone, Debug)]
pub(super) struct Model {
    pub machines: BTreeMap<String, Machine>,
    /// Version in kubeadm's configuration.
    pub configured: Version,
    pub backups: Vec<Snapshot>,
    /// Number of the present command. There is one each day.
    pub day: i64,
    /// Number of changes after which that command fails.
    pub changes_left: usize,
}

#[derive(Clone, Debug)]
pub(super) struct Machine {
    pub kubeadm: Version,
    pub kubelet: Version,
    pub apiserver: Option<Version>,
    pub saved: Vec<Record>,
    pub is_cordoned: bool,
    pub joined: Timestamp,
}

/// A backup.
#[derive(Clone, Debug)]
pub(super) struct Snapshot {
    pub cluster: Cluster,
    pub configured: Version,
    /// The hosts whose files it has.
    pub machines: BTreeMap<String, Machine>,
    /// Whether it is the one at the end of an upgrade, which a rollback does not find.
    pub is_final: bool,
}

/// The reason why a command has not finished.
#[derive(Debug)]
pub(super) enum Stop {
    Refused(String),
    Failed,
}

pub(super) fn release(minor: u32) -> Version {
    Version { major: 1, minor, patch: 3 }
}

impl Machine {
    pub(super) fn now(&self) -> Now {
        let components = COMPONENTS
            .iter()
            .filter_map(|name| Some(((*name).to_owned(), format!("v{}", self.apiserver?))));
        let packages = [("kubeadm", self.kubeadm), ("kubelet", self.kubelet)];
        Now {
            packages: packages.map(|(name, version)| (name.to_owned(), version.to_string())).into(),
            kubeadm: Some(self.kubeadm.to_string()),
            kubelet: Some(self.kubelet.to_string()),
            components: components.collect(),
            ..Now::default()
        }
    }
}

impl Model {
    pub(super) fn new(version: Version, control_planes: usize, workers: usize) -> Self {
        let mut model = Self {
            machines: BTreeMap::new(),
            configured: version,
            backups: Vec::new(),
            day: 0,
            changes_left: usize::MAX,
        };
        (1..=control_planes).for_each(|number| model.add(format!("cp{number}"), version));
        (0..workers).for_each(|_| model.join());
        model
    }

    /// Adds a worker with the version of the oldest API server.
    pub(super) fn join(&mut self) {
        self.add(format!("w{}", self.names(false).len() + 1), self.oldest());
    }

    fn add(&mut self, name: String, version: Version) {
        let apiserver = name.starts_with("cp").then_some(version);
        let machine = Machine {
            kubeadm: version,
            kubelet: version,
            apiserver,
            saved: Vec::new(),
            is_cordoned: false,
            joined: self.time(),
        };
        self.machines.insert(name, machine);
    }

    pub(super) fn time(&self) -> Timestamp {
        Timestamp::from_second(self.day * 86_400).expect("a time")
    }

    pub(super) fn names(&self, of_control_plane: bool) -> Vec<String> {
        self.machines
            .keys()
            .filter(|name| name.starts_with("cp") == of_control_plane)
            .cloned()
            .collect()
    }

    pub(super) fn apiservers(&self) -> impl Iterator<Item = Version> {
        self.machines.values().filter_map(|machine| machine.apiserver)
    }

    pub(super) fn oldest(&self) -> Version {
        self.apiservers().min().expect("an API server")
    }

    pub(super) fn newest(&self) -> Version {
        self.apiservers().max().expect("an API server")
    }

    pub(super) fn machine(&mut self, name: &str) -> &mut Machine {
        self.machines.get_mut(name).expect("a host")
    }

    /// Returns a host for a change, unless the command fails now.
    pub(super) fn change(&mut self, name: &str) -> Result<&mut Machine, Stop> {
        self.changes_left = self.changes_left.checked_sub(1).ok_or(Stop::Failed)?;
        Ok(self.machine(name))
    }

    pub(super) fn description(&self) -> Cluster {
        Cluster {
            at: self.time().to_string(),
            uid: "uid".to_owned(),
            version: self.oldest().to_string(),
            apiservers: self.apiservers().map(|version| version.to_string()).collect(),
            nodes: self.machines.keys().cloned().collect(),
            ..Cluster::default()
        }
    }

    /// Saves the state of a host, unless it is in the middle of the upgrade to a target.
    pub(super) fn save(&mut self, name: &str, target: Version) {
        let at = self.time().to_string();
        let machine = self.machine(name);
        let version = machine.apiserver.unwrap_or(machine.kubelet).to_string();
        if machine.kubeadm < target || machine.now().whole().is_some() {
            machine.saved.retain(|record| record.version != version);
            let record = Record {
                backups: vec![at.clone()],
                at,
                path: version.clone(),
                version,
                host: machine.now(),
                ..Record::default()
            };
            machine.saved.push(record);
        }
    }

    pub(super) fn back_up(&mut self, selected: &[String], is_final: bool) {
        let mut machines = self.machines.clone();
        machines.retain(|name, machine| machine.apiserver.is_some() || selected.contains(name));
        self.backups.push(Snapshot {
            cluster: self.description(),
            configured: self.configured,
            machines,
            is_final,
        });
    }

    /// Ends the cordons of the selected nodes that the API servers support, as `left_out_nodes` does.
    pub(super) fn take_back(&mut self, selected: &[String]) {
        let served = self.oldest();
        for name in selected {
            let machine = self.machine(name);
            machine.is_cordoned &= machine.kubelet > served;
        }
    }
}
