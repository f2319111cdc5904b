//! Upgrades kube-proxy and CoreDNS after kubeadm, when the new components are known to work.

use super::Kubeadm;
use crate::edits::record::Record;
use crate::edits::{Edit, addons, proxy_hold};
use crate::kubectl::Kubectl;
use crate::layout::Root;
use crate::releases::PHASES_SINCE;
use crate::static_pod::proxy;
use kup_host::module_utils::{Context, Failure};
use kup_host::version::Version;

pub(super) struct Addons<'a> {
    pub root: Root<'a>,
    pub context: &'a Context,
    pub module: &'a Kubeadm,
    pub target: Version,
    /// The edits to keep.
    pub record: Option<&'a Record>,
}

/// The state of the add-ons at the end of `apply` or `node`.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Finished {
    pub changed: bool,
    /// Whether the upgrade of CoreDNS is still due.
    pub holds_coredns: bool,
    /// Whether the rollout of kube-proxy is held after its first pod.
    pub holds_proxy: bool,
}

impl Addons<'_> {
    /// Returns whether kubeadm can be told to skip the add-ons.
    pub(super) fn are_deferred(&self) -> bool {
        self.target.minor >= PHASES_SINCE && self.module.config.is_none()
    }

    /// kubeadm must not replace an edited kube-proxy, even for a moment, or give it the variables of a proxy.
    fn skips_proxy(&self) -> bool {
        let would_change = |record: &Record| {
            let is_managed = record.configuration.cluster.has_proxy();
            record.has_edited_proxy()
                || is_managed && proxy::in_use(self.context, self.root).is_passed()
        };
        self.are_deferred() && self.record.is_some_and(would_change)
    }

    /// Upgrades the add-ons that kubeadm has skipped, and keeps their edits.
    ///
    /// CoreDNS comes when kube-proxy is rolled out. Before, a node's kube-proxy can be missing, or not yet connected to the
    /// restarted API server, and would send lookups to pods that have ended.
    pub(super) fn finish(&self, has_kubeadm_run: bool) -> Result<Finished, Failure> {
        let kubectl = Kubectl::new(self.context, &self.module.kubeconfig);
        let edits = self.edits();
        let mut changed = addons::restore(&kubectl, edits)?;
        changed |= self.skips_proxy() && addons::upgrade_proxy(&kubectl, self.target)?;

        let is_due = self.are_deferred() && has_kubeadm_run;
        if is_due && !self.skips_proxy() {
            self.upgrade("kube-proxy")?;
            changed |= addons::restore(&kubectl, edits)?;
        }
        let holds_coredns = is_due && self.module.hold_coredns.0;
        if holds_coredns && self.module.hold_proxy.0 && proxy_hold::begin(&kubectl)? {
            return Ok(Finished { changed, holds_coredns, holds_proxy: true });
        }

        // An earlier run can have held it.
        changed |= is_due && proxy_hold::end(&kubectl)?;
        if !is_due || self.module.leaves_coredns {
            return Ok(Finished { changed, ..Finished::default() });
        }

        addons::await_proxy(&kubectl, &self.context.progress);
        if !holds_coredns {
            changed |= self.upgrade_coredns()?;
        }
        Ok(Finished { changed, holds_coredns, holds_proxy: false })
    }

    /// Upgrades CoreDNS, and keeps its edits. Returns whether it had lost one.
    pub(super) fn upgrade_coredns(&self) -> Result<bool, Failure> {
        self.context.progress.report("upgrading CoreDNS");
        self.upgrade("coredns")?;
        addons::restore(&Kubectl::new(self.context, &self.module.kubeconfig), self.edits())
    }

    fn edits(&self) -> &[Edit] {
        self.record.map_or(&[], |record| &record.addons)
    }

    pub(super) fn upgrade(&self, name: &str) -> Result<(), Failure> {
        let mut words = ["upgrade", "node", "phase", "addon", name].map(str::to_owned).to_vec();
        words.push(format!("--kubeconfig={}", self.module.kubeconfig));
        // The phase of kube-proxy refuses the flag up to 1.36.
        if let Some(patches) = &self.module.patches
            && self.module.has_flag(self.context, &words, "--patches")?
        {
            words.push(format!("--patches={patches}"));
        }

        let process = self.module.process(self.context, &words).uninterrupted();
        self.module.must(process, &format!("upgrade of {name}")).map(drop)
    }
}
