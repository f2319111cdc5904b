//! The cluster of a command that only looks at it.

use clap::Args;

use super::common::{self, Common};
use crate::settings::Config;

#[derive(Clone, Debug, Args)]
pub(crate) struct ClusterOptions {
    /// Ask only the API of this kubeconfig's cluster [default without an inventory: kubectl's cluster]
    #[arg(long, value_name = "FILE", conflicts_with = "inventory")]
    kubeconfig: Option<String>,

    /// Ask only the API of this context's cluster
    #[arg(long, value_name = "NAME", conflicts_with = "inventory")]
    context: Option<String>,

    /// Contact no host, also with an inventory
    #[arg(long)]
    no_hosts: bool,
}

impl ClusterOptions {
    /// Returns the options with kubectl's cluster as the inventory if there is no other. With `prefers_hosts`, the nodes
    /// of the cluster in `$KUBECONFIG` are contacted like those of an inventory.
    pub(crate) fn apply(&self, common: &Common, prefers_hosts: bool) -> Common {
        // Invalid settings are reported when the play is loaded.
        let has_inventory =
            !common::sources(&common.inventory, &Config::load().unwrap_or_default()).is_empty();
        let is_available = match std::env::var_os("KUBECONFIG").filter(|paths| !paths.is_empty()) {
            Some(_) => !prefers_hosts,
            None => kup_host::paths::expand_home("~/.kube/config").exists(),
        };

        let mut common =
            Common { is_api_only: self.no_hosts, accepts_kubeconfig: true, ..common.clone() };
        if self.kubeconfig.is_some()
            || self.context.is_some()
            || !has_inventory && (is_available || self.no_hosts)
        {
            let context = self.context.as_ref().map(|name| format!("?context={name}"));
            let path = self.kubeconfig.as_deref().unwrap_or_default();
            common.inventory = vec![format!("cluster:{path}{}", context.unwrap_or_default())];
            common.is_api_only = true;
        }
        common
    }
}
