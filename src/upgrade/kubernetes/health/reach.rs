//! The things that a verification exercises for each node, and those that have worked before a change.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use crate::node_test::Check;
use crate::service::{Port, Service, Services};
use crate::{Api, ApiError, availability};

const DNS: &str = "kube-system/kube-dns";
/// Number of the applications' Services that are measured.
const APPLICATIONS: usize = 6;

/// The checks that have worked, by node.
pub type Reach = BTreeMap<String, BTreeSet<Check>>;

/// The Services that can be exercised now.
pub struct Addresses {
    pub services: BTreeMap<String, SocketAddr>,
    /// False if the cluster's DNS has no ready pod, which the comparison of health judges.
    pub has_dns: bool,
}

impl Service {
    /// Returns the address of the API, or of a port for plain HTTP. Other servers, such as MySQL, hold empty connections against a client.
    fn http_address(&self) -> Option<SocketAddr> {
        let is_api = self.metadata.short_name() == availability::API_SERVICE;
        let is_http = |port: &&Port| {
            port.protocol == "TCP"
                && (is_api || port.name == "http" || [80, 8080].contains(&port.port))
        };
        let port = self
            .spec
            .ports
            .iter()
            .find(is_http)
            .filter(|_| self.spec.internal_traffic_policy != "Local")?;
        Some(SocketAddr::new(self.address()?, port.port))
    }
}

impl Addresses {
    /// Reads the Service of the API, and those of the `wanted` ones that have a ready pod. Without that list, it takes the first few.
    pub async fn read(api: &Api, wanted: Option<&BTreeSet<Check>>) -> Result<Self, ApiError> {
        let (services, down) =
            tokio::try_join!(Services::list(api, None), availability::without_ready_pod(api))?;

        let usable = services
            .iter()
            .filter_map(|service| Some((service.metadata.short_name(), service.http_address()?)));
        let (of_api, mut others): (Vec<_>, Vec<_>) =
            usable.partition(|(name, _)| name == availability::API_SERVICE);
        others.retain(|(name, _)| {
            !down.contains(name)
                && wanted.is_none_or(|wanted| wanted.contains(&Check::Service(name.clone())))
        });
        others.truncate(APPLICATIONS);
        Ok(Self {
            services: of_api.into_iter().chain(others).collect(),
            has_dns: !down.contains(DNS),
        })
    }
}
