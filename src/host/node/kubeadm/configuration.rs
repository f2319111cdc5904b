//! The cluster's `ClusterConfiguration`, for kubeadm of another version.

use serde_yaml::Mapping;

use crate::module_utils::Failure;

/// Parses the text in the ConfigMap kubeadm-config, and sets its version, such as `v1.34.9`.
pub(crate) fn at_version(text: &str, version: &str) -> Result<Mapping, Failure> {
    let wrong = |reason: &str| {
        Failure::new(format!("cannot read the ClusterConfiguration in kubeadm-config: {reason}"))
    };
    let mut configuration: Mapping =
        serde_yaml::from_str(text).map_err(|error| wrong(&error.to_string()))?;
    if !configuration.contains_key("apiVersion") {
        return Err(wrong("it has no apiVersion"));
    }
    configuration.insert("kubernetesVersion".into(), version.into());
    Ok(configuration)
}
