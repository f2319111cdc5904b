//! The proxy variables of a host. kubeadm copies all that it sees into the static pods and into kube-proxy, with their
//! passwords, so it must see only those that the components have already.

use std::collections::BTreeMap;
use std::fs;

use super::layout::{self, Root};
use super::static_pod::Manifest;
use kup_host::module_utils::Context;
use kup_host::module_utils::process::Process;

/// The host's variables, each with the value for kubeadm, which ignores empty ones.
#[derive(Clone, Debug, Default, PartialEq, serde::Serialize)]
pub(crate) struct Proxy(BTreeMap<String, String>);

impl Proxy {
    /// Compares the host's variables with those in its manifests. On a worker, kubeadm copies them nowhere.
    pub(crate) fn read(context: &Context, root: Root) -> Self {
        let read = |component: &str| {
            let text = fs::read_to_string(root.path(&layout::manifest(component))).ok()?;
            Some(Manifest::parse(component, &text).environment())
        };
        let components: Vec<_> = layout::COMPONENTS.into_iter().filter_map(read).collect();

        let inherited = std::env::vars_os()
            .filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
        Self::new(inherited.chain(context.environment.clone()).collect(), &components)
    }

    fn new(host: BTreeMap<String, String>, components: &[BTreeMap<String, String>]) -> Self {
        let [first, others @ ..] = components else { return Self::default() };
        let common = |name: &String| {
            let value = first.get(name)?;
            others.iter().all(|other| other.get(name) == Some(value)).then(|| value.clone())
        };

        let copied = host
            .into_iter()
            .filter(|(name, value)| name.to_lowercase().ends_with("_proxy") && !value.is_empty());
        Self(copied.map(|(name, _)| (name.clone(), common(&name).unwrap_or_default())).collect())
    }

    /// Sets the variables for a process of kubeadm.
    pub(crate) fn limit(&self, process: Process) -> Process {
        self.0.iter().fold(process, |process, (name, value)| process.env(name, value))
    }

    /// Returns whether kubeadm sees any of them.
    pub(crate) fn is_passed(&self) -> bool {
        self.0.values().any(|value| !value.is_empty())
    }

    /// Returns the names of those that it does not see.
    pub(crate) fn withheld(&self) -> Vec<String> {
        self.0.iter().filter(|(_, value)| value.is_empty()).map(|(name, _)| name.clone()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn variables(text: &str) -> BTreeMap<String, String> {
        let pairs = text.split(' ').filter_map(|pair| pair.split_once('='));
        pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
    }

    #[test]
    fn kubeadm_sees_only_what_all_components_have() {
        let host = variables("HTTPS_PROXY=new http_proxy=new no_proxy=new PATH=/bin");
        let components = ["HTTPS_PROXY=old no_proxy=old", "HTTPS_PROXY=old"].map(variables);

        let proxy = Proxy::new(host.clone(), &components);

        assert_eq!(proxy.0, variables("HTTPS_PROXY=old http_proxy= no_proxy="));
        assert_eq!(proxy.withheld(), ["http_proxy", "no_proxy"]);
        assert_eq!(Proxy::new(host, &[]), Proxy::default());
    }
}
