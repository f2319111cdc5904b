//! Module `outdated_nodes`: finds the nodes that an upgrade has to drain, and the components that it has to replace.

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value as Json;

use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat, cluster,
};
use crate::kubernetes::{CollectionPath, Pod, Query, node};
use crate::upgrade::precheck;
use kup_host::module_utils::args::Text;
use kup_host::version::Version;

static SYSTEM_PODS: CollectionPath = CollectionPath::fixed("/api/v1/namespaces/kube-system/pods");
/// Selects the static pods that have the version of Kubernetes.
const COMPONENTS: &str = "component in (kube-apiserver,kube-controller-manager,kube-scheduler)";

/// Lists the nodes whose kubelet or containerd does not have the version as `nodes`, and the latter also as `containerd`.
/// `control_plane` lists the static pods of Kubernetes that do not have the version, and `kubeadm-config` if that has another one.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct OutdatedNodes {
    /// Version of Kubernetes.
    version: Text,
    /// Version of containerd, such as `2.1.4` or `2.1`. Default, also if it is empty: any version.
    #[serde(default)]
    containerd_version: Text,
    /// Path of a kubeconfig on this machine, or `group:NAME` for the cluster whose control planes are
    /// in this inventory group. Default: K8S_AUTH_KUBECONFIG, or admin.conf of the first control plane
    /// node.
    kubeconfig: Option<String>,
    /// Context in the kubeconfig. Default: its current context.
    context: Option<String>,
}

impl Action for OutdatedNodes {
    const DECLARATION: Declaration =
        Declaration::new("outdated_nodes", Repeat::Reads, Locking::None, ClusterEffect::None);
    const ONCE: bool = true;
    const INTERRUPTIBLE: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let api =
            cluster::api(context, self.kubeconfig.as_deref(), self.context.as_deref()).await?;
        let all = node::all(&api).await?;
        let names = |is_outdated: &dyn Fn(&Json) -> bool| -> Vec<&str> {
            let nodes = all.iter().filter(|node| is_outdated(&node["status"]["nodeInfo"]));
            nodes.filter_map(|node| node["metadata"]["name"].as_str()).collect()
        };
        let kubelet = format!("v{}", self.version.0.trim_start_matches('v'));
        let containerd = |info: &Json| {
            needs_containerd(
                info["containerRuntimeVersion"].as_str().unwrap_or_default(),
                &self.containerd_version.0,
            )
        };

        let pods = api.list(&SYSTEM_PODS, &Query::default().with_labels(COMPONENTS)).await?;
        let pods = pods.iter().map(Pod::read).collect::<Result<Vec<_>, _>>()?;
        let configuration = precheck::cluster_configuration(&api).await;
        let control_plane = outdated_components(
            &pods,
            configuration["kubernetesVersion"].as_str(),
            Version::parse(&self.version.0),
        );

        Ok(Outcome::default()
            .with("control_plane", control_plane)
            .with("nodes", names(&|info| info["kubeletVersion"] != *kubelet || containerd(info)))
            .with("containerd", names(&containerd)))
    }
}

/// Returns the parts of the control plane for which kubeadm has work. An unknown version counts as another one.
fn outdated_components<'a>(
    pods: &'a [Pod],
    configured: Option<&str>,
    target: Option<Version>,
) -> Vec<&'a str> {
    let outdated = pods.iter().filter(|pod| precheck::image_version(pod) != target);
    let mut names: Vec<_> = outdated.map(|pod| pod.metadata.name.as_str()).collect();
    if configured.and_then(Version::parse) != target {
        names.push("kubeadm-config");
    }
    names
}

/// Returns whether a node with this runtime has another containerd than the wanted one.
fn needs_containerd(runtime: &str, wanted: &str) -> bool {
    let Some(installed) = runtime.strip_prefix("containerd://") else { return false };
    let rest = installed.trim_start_matches('v').strip_prefix(wanted);
    !wanted.is_empty() && rest.is_none_or(|rest| rest.starts_with(|c: char| c.is_ascii_digit()))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn each_part_of_the_control_plane_can_be_outdated() {
        let outdated = |image: &str, configured: Option<&str>| {
            let pods = [("kube-apiserver-cp1", "api:v1.33.4"), ("kube-scheduler-cp1", image)];
            let pods = pods.map(|(name, image)| {
                let containers = json!([{"name": name, "image": image}]);
                let pod = json!({"metadata": {"name": name}, "spec": {"containers": containers}});
                Pod::read(&pod).unwrap()
            });
            outdated_components(&pods, configured, Version::parse("1.33.4")).join(" ")
        };

        assert_eq!(outdated("scheduler:v1.33.4@sha256:00", Some("v1.33.4")), "");
        assert_eq!(outdated("scheduler:v1.32.3", Some("v1.33.4")), "kube-scheduler-cp1");
        assert_eq!(outdated("scheduler@sha256:00", Some("v1.33.4")), "kube-scheduler-cp1");
        assert_eq!(outdated("scheduler:v1.33.4", Some("v1.32.3")), "kubeadm-config");
        assert_eq!(outdated("scheduler:v1.33.4", None), "kubeadm-config");
    }

    #[test]
    fn containerd_is_compared_by_whole_numbers() {
        for (runtime, wanted, expected) in [
            ("containerd://2.1.4", "2.1", false),
            ("containerd://v2.1.4", "2.1.4", false),
            ("containerd://1.6.20~ds1", "1.6.20", false),
            ("containerd://2.10.0", "2.1", true),
            ("containerd://1.7.24", "2.1", true),
            ("containerd://1.7.24", "", false),
            ("cri-o://1.33.2", "2.1", false),
        ] {
            assert_eq!(needs_containerd(runtime, wanted), expected, "{runtime} {wanted}");
        }
    }
}
