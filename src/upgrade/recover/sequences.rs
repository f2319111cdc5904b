//! A recovery of the model.

use super::backup::{Backup, SavedHost};
use super::plan::{Recovery, World};
use super::tests::{data, profile};
use crate::upgrade::cluster::Roles;
use crate::upgrade::model::{Machine, Model, Snapshot, Stop};
use kup_host::version::Version;
use kup_node::etcd_status::Contents;
use kup_node::profile::Profile;
use kup_node::recovery_host::Survey;

fn files(name: &str, machine: &Machine) -> Profile {
    profile(name, &machine.apiserver.unwrap_or(machine.kubelet).to_string())
}

impl Model {
    /// Recovers the cluster after the loss of all control plane nodes.
    pub(in crate::upgrade) fn recover(&mut self, backup: &Snapshot) -> Result<(), Stop> {
        let plan = Recovery::new(&self.for_recovery(backup))
            .map_err(|refusal| Stop::Refused(refusal.to_string()))?;

        self.configured = backup.configured;
        for (name, machine) in &mut self.machines {
            assert_eq!(plan.joined.contains(name), !backup.cluster.nodes.contains(name));
            if plan.hosts.contains_key(name) {
                *machine = backup.machines[name].clone();
            }
            if let Some(version) =
                plan.kubelets.get(name).and_then(|packages| Version::parse(&packages.version))
            {
                machine.kubeadm = version;
                machine.kubelet = version;
            }
        }
        self.take_back(&self.description().nodes);
        Ok(())
    }

    fn for_recovery(&self, backup: &Snapshot) -> World {
        let hosts = backup.machines.iter().map(|(name, machine)| {
            (
                name.clone(),
                SavedHost {
                    profile: files(name, machine),
                    packages: machine.now().packages,
                    ..SavedHost::default()
                },
            )
        });
        let surveys = self.machines.iter().map(|(name, machine)| {
            let lost = Survey {
                has_runtime: true,
                restored: backup.machines.get(name).map(|saved| files(name, saved)),
                ..Survey::default()
            };
            let survey = match machine.apiserver {
                Some(_) => lost,
                None => Survey {
                    own: files(name, machine),
                    now: machine.now(),
                    node: Some(name.clone()),
                    ..lost
                },
            };
            (name.clone(), Ok(survey))
        });
        let data = Contents {
            members: [].into(),
            nodes: backup.cluster.nodes.iter().cloned().collect(),
            ..data(1)
        };
        World {
            backup: Backup {
                cluster: backup.cluster.clone(),
                data,
                hosts: hosts.collect(),
                ..Backup::default()
            },
            roles: Roles::new(self.names(true), self.names(false)),
            surveys: surveys.collect(),
            ..World::default()
        }
    }
}
