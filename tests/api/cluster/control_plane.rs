//! etcd, API server, controller manager and scheduler as processes on loopback.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http::Method;
use serde_json::json;
use tempfile::TempDir;
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::{Builder, Runtime};

use super::client::{Client, JSON};
use super::process::Process;
use super::servers::Servers;
use super::store::Store;
use super::{certificates, wait};

/// Controllers that tests need.
const CONTROLLERS: &str = "daemonset,deployment,disruption,endpoint,endpointslice,garbagecollector,job,\
    namespace,nodelifecycle,persistentvolume-binder,pv-protection,pvc-protection,replicaset,\
    resourcequota,statefulset";

/// Settings of the scheduler, with which a pod's preference for a node outweighs all other scores.
const SCHEDULER: &str = "
apiVersion: kubescheduler.config.k8s.io/v1
kind: KubeSchedulerConfiguration
clientConnection: {kubeconfig: kubeconfig}
leaderElection: {leaderElect: false}
podMaxBackoffSeconds: 1
profiles: [{plugins: {score: {enabled: [{name: NodeAffinity, weight: 100}]}}}]
";

const NAMESPACES: [&str; 4] = ["default", "kube-system", "kube-public", "kube-node-lease"];

/// The control plane of one test.
pub(super) struct ControlPlane {
    controllers: Vec<Process>,
    /// Forwards the test's own port to the API server. A run that outlives its test thus cannot reach the next one.
    forwarder: Option<Runtime>,
    servers: Servers,
    files: TempDir,
    pub(super) kubeconfig: String,
}

impl ControlPlane {
    /// Returns an API server that is ready, and has only its own objects.
    pub(super) fn start() -> Self {
        loop {
            let mut control_plane = Self::connect(Servers::claim());
            if control_plane.prepare() {
                return control_plane;
            }
        }
    }

    fn connect(servers: Servers) -> Self {
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build();
        let runtime = runtime.expect("cannot start a runtime");
        let listener = runtime.block_on(TcpListener::bind((Ipv4Addr::LOCALHOST, 0)));
        let listener = listener.expect("cannot bind a port");
        let address = listener.local_addr().expect("the socket is bound");
        let api = servers.api;
        runtime.spawn(async move {
            while let Ok((connection, _)) = listener.accept().await {
                tokio::spawn(forward(connection, api));
            }
        });

        let files = tempfile::tempdir().expect("cannot create a temporary directory");
        let kubeconfig = kubeconfig(&servers, address);
        Self { controllers: Vec::new(), forwarder: Some(runtime), servers, files, kubeconfig }
    }

    /// Waits for the API server, and removes what an earlier test has left. Returns false if that is impossible.
    fn prepare(&mut self) -> bool {
        let runtime = self.forwarder.as_ref().expect("the forwarder runs").handle();
        let (client, store) =
            (Client::new(&self.kubeconfig, runtime), Store::new(self.servers.etcd, runtime));
        let wait_for = |path: &str| {
            wait::for_ok("the API server", || {
                client.try_get(path).map_err(|error| error.to_string())
            });
        };
        wait_for("/readyz");

        match &self.servers.initial {
            Some(initial) if store.reset(initial) => {}
            Some(_) => {
                self.servers.initial = None;
                return false;
            }
            None => {
                wait_for("/api/v1/namespaces/default/services/kubernetes");
                wait_for(
                    "/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication",
                );
                self.servers.initial = Some(store.contents());
            }
        }

        for name in NAMESPACES {
            let namespace = json!({"metadata": {"name": name}});
            let created =
                runtime.block_on(client.send(Method::POST, "/api/v1/namespaces", JSON, &namespace));
            // The API server also creates them, once a minute.
            if let Some(error) = created.err().filter(|error| error.code != Some(409)) {
                panic!("{error}");
            }
        }
        true
    }

    /// Starts the controller manager and the scheduler. They know all existing nodes before they begin to work.
    pub(super) fn start_controllers(&mut self) {
        let path = self.files.path();
        write(path, "kubeconfig", &kubeconfig(&self.servers, self.servers.api));
        // No node fails because the machine is slow.
        let options = format!(
            "--kubeconfig=kubeconfig --secure-port=0 --leader-elect=false
             --node-monitor-grace-period=1h --pvclaimbinder-sync-period=1s
             --kube-api-qps=500 --kube-api-burst=500 --controllers={CONTROLLERS}"
        );
        self.controllers.push(Process::start("kube-controller-manager", path, &options));

        write(path, "scheduler.yml", SCHEDULER);
        let options = "--config=scheduler.yml --secure-port=0";
        self.controllers.push(Process::start("kube-scheduler", path, options));
    }

    /// Returns a new certificate and key of an administrator.
    pub(super) fn issue_certificate(&self) -> [String; 2] {
        certificates::issue(&self.servers.directory)
    }

    /// Returns the directory that has `tls.crt` and `tls.key` for 127.0.0.1 and the Services in `default`.
    pub(super) fn directory(&self) -> &Path {
        &self.servers.directory
    }

    /// Returns a directory that is removed at the end of the test.
    pub(super) fn scratch(&self) -> &Path {
        self.files.path()
    }
}

impl Drop for ControlPlane {
    fn drop(&mut self) {
        self.controllers.clear();
        self.forwarder = None;
        match self.servers.initial.is_some() && !std::thread::panicking() {
            true => self.servers.release(),
            false => self.servers.discard(),
        }
    }
}

async fn forward(mut client: TcpStream, api: SocketAddr) -> std::io::Result<(u64, u64)> {
    let mut server = TcpStream::connect(api).await?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    tokio::io::copy_bidirectional_with_sizes(&mut client, &mut server, 1 << 16, 1 << 16).await
}

fn kubeconfig(servers: &Servers, address: SocketAddr) -> String {
    let certificate =
        fs::read(servers.directory.join("tls.crt")).expect("cannot read the certificate");
    let cluster = json!({"server": format!("https://{address}"), "certificate-authority-data": STANDARD.encode(certificate)});
    let context = "kubernetes-admin@kubernetes";
    let kubeconfig = json!({
        "apiVersion": "v1", "kind": "Config", "current-context": context,
        "clusters": [{"name": "kubernetes", "cluster": cluster}],
        "users": [{"name": "admin", "user": {"token": servers.token}}],
        "contexts": [{"name": context, "context": {"cluster": "kubernetes", "user": "admin"}}],
    });
    kubeconfig.to_string()
}

fn write(directory: &Path, name: &str, content: &str) {
    fs::write(directory.join(name), content).expect("cannot write a file");
}
