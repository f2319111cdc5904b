//! The fields of a `KubeletConfiguration` that decisions depend on.

use std::path::PathBuf;

use serde_json::{Map, Value as Json};

crate::partial::structs! {
    pub(crate) struct Configuration {
        pub address: Option<String>,
        pub port: Option<u16>,
        pub authentication: Authentication,
        pub tls_cert_file: Option<String>,
        pub tls_private_key_file: Option<String>,
        #[serde(rename = "serverTLSBootstrap")]
        pub requests_server_certificate: bool,
        #[serde(rename = "clusterDNS")]
        pub cluster_dns: Vec<String>,
        pub cluster_domain: Option<String>,
        pub resolv_conf: Option<String>,
        pub container_runtime_endpoint: String,
        pub static_pod_path: Option<String>,
        pub pod_logs_dir: Option<PathBuf>,
        pub cgroup_driver: Option<String>,
        pub cpu_manager_policy: Option<String>,
        pub memory_manager_policy: Option<String>,
        pub fail_cgroup_v1: Option<bool>,
        pub fail_swap_on: Option<bool>,
        pub protect_kernel_defaults: bool,
        pub eviction_hard: Option<Map<String, Json>>,
        pub eviction_soft: Option<Map<String, Json>>,
        pub merge_default_eviction_settings: bool,
        pub feature_gates: Map<String, Json>,
    }

    pub(crate) struct Authentication {
        pub x509: X509,
    }

    pub(crate) struct X509 {
        #[serde(rename = "clientCAFile")]
        pub client_ca_file: Option<PathBuf>,
    }
}
