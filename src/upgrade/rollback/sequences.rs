//! A rollback of the model.

use super::input::Node;
use super::{Backup, Host, Plan, World, testing};
use crate::upgrade::model::{Machine, Model, Stop};
use kup_host::version::Version;
use kup_node::changes::Side;
use kup_node::layout::API_SERVER;

fn version(text: &str) -> Version {
    Version::parse(text).expect("a version")
}

impl Model {
    pub(in crate::upgrade) fn roll_back(&mut self, selected: &[String]) -> Result<(), Stop> {
        let world = self.for_rollback(selected);
        let plan =
            Plan::from_world(&world).map_err(|problems| Stop::Refused(problems.join("\n")))?;

        let before: Vec<_> = self.machines.values().map(Machine::now).collect();
        plan.ahead.iter().for_each(|name| self.machine(name).is_cordoned = true);
        let hosts =
            world.workers.iter().chain(&plan.control_planes).map(|name| (name, &plan.hosts[name]));
        for (name, back) in
            hosts.clone().filter(|(_, back)| plan.phases.packages && !back.changes.is_empty())
        {
            assert!(plan.steps.iter().any(|step| step.starts_with(name)), "{plan:#?}");
            let machine = self.change(name)?;
            machine.kubeadm = version(&back.packages["kubeadm"]);
            machine.kubelet = version(&back.packages["kubelet"]);
        }
        for (name, back) in hosts.filter(|_| plan.phases.static_pods || plan.phases.etcd) {
            if let Some((_, tag)) = back.pods.get(API_SERVER) {
                self.change(name)?.apiserver = Some(version(tag));
            }
        }
        if plan.phases.objects || plan.phases.etcd {
            self.configured = version(&plan.version);
        }

        // The plan announces these cordons, and no others are made at the end.
        plan.unchanged
            .iter()
            .filter(|name| selected.contains(name))
            .for_each(|name| self.machine(name).is_cordoned = true);
        self.take_back(selected);
        if plan.then.is_empty() {
            return Ok(());
        }
        assert_ne!(
            self.machines.values().map(Machine::now).collect::<Vec<_>>(),
            before,
            "it would repeat forever: {plan:#?}"
        );
        self.roll_back(selected)
    }

    fn for_rollback(&self, selected: &[String]) -> World {
        let hosts = self.machines.iter().map(|(name, machine)| {
            (
                name.as_str(),
                Host {
                    now: machine.now(),
                    saved: machine.saved.clone(),
                    joined: Some(machine.joined),
                    ..Host::default()
                },
            )
        });
        let (hosts, others): (Vec<_>, Vec<_>) =
            hosts.partition(|(name, _)| selected.iter().any(|own| own == name));
        let unselected = others.into_iter().filter(|(_, host)| host.apiserver().is_some());
        let nodes = self.machines.iter().map(|(name, machine)| {
            (
                name.clone(),
                Node {
                    created: None,
                    kubelet: Some(machine.kubelet),
                    apiserver: machine.apiserver,
                    is_ready: true,
                },
            )
        });
        let backups = self.backups.iter().filter(|backup| !backup.is_final);
        World {
            unselected: unselected.map(|(name, host)| (name.to_owned(), Some(host))).collect(),
            cluster: Ok(self.description()),
            backups: backups
                .map(|backup| Backup {
                    cluster: backup.cluster.clone(),
                    snapshot: Some("snapshot".into()),
                    ..Backup::default()
                })
                .collect(),
            prefer: Some(Side::Previous),
            nodes: nodes.collect(),
            inventory: self.machines.keys().cloned().collect(),
            ..testing::world(&hosts)
        }
    }
}
