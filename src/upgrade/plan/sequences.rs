//! An upgrade of the model.

use super::observed::testing::{cluster, request};
use super::{Access, Plan, refusals};
use crate::upgrade::model::{Model, Stop};
use kup_host::version::Version;

impl Model {
    pub(in crate::upgrade) fn upgrade(
        &mut self,
        target: Version,
        selected: &[String],
    ) -> Result<(), Stop> {
        let mut observed =
            cluster(&self.configured.to_string(), self.names(true).len(), self.names(false).len());
        observed.proxy = None;
        for node in &mut observed.nodes {
            let machine = &self.machines[&node.name];
            node.install_all(machine.kubelet);
            node.host_mut().kubeadm = Some(machine.kubeadm);
            node.components.values_mut().for_each(|version| *version = machine.apiserver);
            if !selected.contains(&node.name) {
                node.access = Access::NotSelected;
            }
        }
        let request = request(&target.to_string());
        if let Some(refusal) = refusals(&observed, &request).first() {
            return Err(Stop::Refused(refusal.to_string()));
        }

        let plan = Plan::new(&observed, &request);
        if plan.is_needed {
            selected.iter().for_each(|name| self.save(name, target));
            self.back_up(selected, false);
            self.follow(&plan, target)?;
            self.back_up(selected, true);
        }
        self.take_back(selected);
        Ok(())
    }

    fn follow(&mut self, plan: &Plan, target: Version) -> Result<(), Stop> {
        for group in [self.names(true), self.names(false)] {
            for name in group.iter().filter(|name| plan.hosts.contains(*name)) {
                self.change(name)?.kubeadm = target;
                if let Some(apiserver) = &mut self.change(name)?.apiserver {
                    *apiserver = target;
                    self.configured = target;
                }
            }
            for name in group.iter().filter(|name| plan.drained.contains(*name)) {
                self.change(name)?.kubelet = target;
            }
        }
        Ok(())
    }
}
