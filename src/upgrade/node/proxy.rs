//! The proxy variables of a host. They are meant for downloads, so requests to the cluster do not get them. kubeadm copies all
//! that it sees into the static pods and into kube-proxy, with their passwords, so it must see only those that the components
//! have already.

use std::collections::BTreeMap;
use std::path::Path;

use super::layout::{self, API_SERVER, KUBELET};
use kup_host::module_utils::http::proxies;
use kup_host::module_utils::process::Process;
use kup_host::module_utils::{Context, processes};

type Variables = BTreeMap<String, String>;

/// Variables for a program in Go, which ignores empty ones.
#[derive(Clone, Debug, Default, PartialEq, serde::Serialize)]
pub(crate) struct Proxy(Variables);

impl Proxy {
    /// Returns the variables of the login that all components have, with their values.
    pub(crate) fn shared(context: &Context, components: &[Variables]) -> Self {
        Self::new(of_login(context), components)
    }

    /// Returns the variables for a request to the API. A worker takes the way of its kubelet, which is known to work.
    pub(crate) fn for_api(context: &Context) -> Self {
        Self::only(context, if is_control_plane() { Variables::new() } else { of_kubelet() })
    }

    /// Returns the variables for a direct connection.
    pub(crate) fn none(context: &Context) -> Self {
        Self::only(context, Variables::new())
    }

    /// Returns the proxy variables from another program's environment, in place of the host's.
    pub(crate) fn only(context: &Context, own: Variables) -> Self {
        let emptied = of_login(context).into_keys().map(|name| (name, String::new()));
        Self(emptied.chain(own).filter(|(name, _)| is_of_proxy(name)).collect())
    }

    fn new(host: Variables, components: &[Variables]) -> Self {
        let [first, others @ ..] = components else { return Self::default() };
        let common = |name: &String| {
            let value = first.get(name)?;
            others.iter().all(|other| other.get(name) == Some(value)).then(|| value.clone())
        };

        let copied =
            host.into_iter().filter(|(name, value)| is_of_proxy(name) && !value.is_empty());
        Self(copied.map(|(name, _)| (name.clone(), common(&name).unwrap_or_default())).collect())
    }

    /// Sets the variables for a process.
    pub(crate) fn limit(&self, process: Process) -> Process {
        self.0.iter().fold(process, |process, (name, value)| process.env(name, value))
    }

    /// Returns whether kubeadm sees any of them.
    pub(crate) fn is_passed(&self) -> bool {
        self.0.values().any(|value| !value.is_empty())
    }

    /// Returns the proxy through which a request to a URL goes.
    pub(crate) fn via(&self, url: &str) -> Option<String> {
        let variable = |name: &str| self.0.get(name).filter(|value| !value.is_empty()).cloned();
        proxies::from_environment(url, variable)
    }

    /// Returns the names of those that it does not see.
    pub(crate) fn withheld(&self) -> Vec<String> {
        self.0.iter().filter(|(_, value)| value.is_empty()).map(|(name, _)| name.clone()).collect()
    }
}

pub(crate) fn is_of_proxy(name: &str) -> bool {
    name.to_lowercase().ends_with("_proxy")
}

fn is_control_plane() -> bool {
    [layout::manifest, layout::stopped_manifest]
        .iter()
        .any(|path| Path::new(&path(API_SERVER)).exists())
}

/// Returns the variables of the agent and of the task.
fn of_login(context: &Context) -> Variables {
    let inherited = std::env::vars_os()
        .filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
    inherited.chain(context.environment.clone()).collect()
}

/// Returns the variables of the running kubelet.
pub(crate) fn of_kubelet() -> Variables {
    processes::outside_of_containers(KUBELET).next().map(processes::environment).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn variables(text: &str) -> BTreeMap<String, String> {
        let pairs = text.split(' ').filter_map(|pair| pair.split_once('='));
        pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
    }

    #[test]
    fn request_gets_only_the_proxy_of_the_kubelet() {
        let context = Context {
            environment: variables("https_proxy=login no_proxy=.lab"),
            ..Context::default()
        };
        let via = |kubelet| Proxy::only(&context, variables(kubelet)).via("https://192.0.2.1:6443");

        assert_eq!(via("PATH=/bin"), None);
        assert_eq!(via("HTTPS_PROXY=own").as_deref(), Some("own"));
        assert_eq!(via("HTTPS_PROXY=own NO_PROXY=192.0.2.0/24"), None);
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
