//! The version of kube-proxy, compared with that of the API servers.

use crate::kubernetes::{Api, ApiError, daemon_sets, versions};
use crate::upgrade::plan::{apiservers, kubelet_skew};
use kup_host::version::Version;

/// A violation of the version skew policy, with its description.
#[derive(Debug, PartialEq)]
pub(super) enum Skew {
    TooNew(String),
    TooOld(String),
}

/// Checks the DaemonSet, which a cluster can lack.
pub(super) async fn check(api: &Api) -> Result<Option<Skew>, ApiError> {
    let (proxy, pods) =
        tokio::try_join!(daemon_sets::proxy_version(api), versions::system_pods(api))?;
    let served = apiservers(&pods).into_values().max();
    Ok(proxy.zip(served).and_then(|(proxy, served)| compare(proxy, served)))
}

fn compare(proxy: Version, served: Version) -> Option<Skew> {
    if proxy.minor > served.minor {
        return Some(Skew::TooNew(format!(
            "kube-proxy {proxy} is newer than the API servers ({served})\n\
             hint: upgrade the control plane to {proxy}, or give kube-proxy its version"
        )));
    }
    (served.minor - proxy.minor > kubelet_skew(served.minor)).then(|| {
        Skew::TooOld(format!("kube-proxy {proxy} is too old for the API servers ({served})"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proxy_can_be_three_minor_versions_older_and_none_newer() {
        let version = |minor, patch| Version { major: 1, minor, patch };
        let skew = |minor| compare(version(minor, 9), version(32, 3));

        assert!(matches!(skew(33), Some(Skew::TooNew(_))));
        assert_eq!([skew(32), skew(29)], [None, None]);
        assert!(matches!(skew(28), Some(Skew::TooOld(_))));
    }
}
