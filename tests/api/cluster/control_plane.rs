//! etcd, API server, controller manager and scheduler as processes on loopback.

use std::fs;
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;
use tempfile::TempDir;

use super::client::Client;
use super::port::Port;
use super::process::Process;
use super::wait;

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

/// The processes of one cluster, and their files.
pub(super) struct ControlPlane {
    processes: Vec<Process>,
    _ports: [Port; 3],
    directory: TempDir,
    pub(super) kubeconfig: String,
}

impl ControlPlane {
    /// Starts etcd and the API server.
    pub(super) fn start() -> Self {
        let directory = tempfile::tempdir().expect("cannot create a temporary directory");
        let path = directory.path();
        let ports = [(); 3].map(|()| Port::reserve());
        let [etcd, peer, api] = ports.each_ref().map(Port::address);

        let options = format!(
            "--data-dir=etcd --unsafe-no-fsync --heartbeat-interval=20 --election-timeout=200
             --listen-client-urls=http://{etcd} --advertise-client-urls=http://{etcd}
             --listen-peer-urls=http://{peer} --initial-advertise-peer-urls=http://{peer}
             --initial-cluster=default=http://{peer}"
        );
        let mut processes = vec![Process::start("etcd", path, &options)];

        create_certificate(path);
        let token = format!("{:032x}", rand::random::<u128>());
        write(path, "tokens.csv", &format!("{token},admin,admin,system:masters\n"));
        let kubeconfig = kubeconfig(path, &format!("https://{api}"), &token);
        write(path, "kubeconfig", &kubeconfig);

        // After a refused connection, the API server would pause for a second.
        wait::until("etcd", || {
            processes[0].assert_running();
            TcpStream::connect(etcd).is_ok()
        });

        // The addresses of Services are on loopback too, because the API server calls webhooks there.
        let options = format!(
            "--etcd-servers=http://{etcd} --bind-address=127.0.0.1 --secure-port={}
             --advertise-address=127.0.0.1 --endpoint-reconciler-type=none
             --service-cluster-ip-range=127.96.0.0/24
             --tls-cert-file=tls.crt --tls-private-key-file=tls.key
             --client-ca-file=users.crt --token-auth-file=tokens.csv --authorization-mode=Node,RBAC
             --service-account-issuer=https://{api}
             --service-account-key-file=tls.crt --service-account-signing-key-file=tls.key
             --disable-admission-plugins=ServiceAccount,TaintNodesByCondition
             --enable-priority-and-fairness=false",
            api.port()
        );
        processes.push(Process::start("kube-apiserver", path, &options));
        Self { processes, _ports: ports, directory, kubeconfig }
    }

    /// Waits until the API server is ready, and has created its namespaces.
    pub(super) fn wait_for_api(&mut self, client: &Client) {
        let namespaces = ["default", "kube-system", "kube-public", "kube-node-lease"];
        let namespaces = namespaces.map(|name| format!("/api/v1/namespaces/{name}"));
        for path in ["/readyz".to_owned()].iter().chain(&namespaces) {
            wait::for_ok("the API server", || {
                self.processes.iter_mut().for_each(Process::assert_running);
                client.try_get(path).map_err(|error| error.to_string())
            });
        }
    }

    /// Starts the controller manager and the scheduler. They know all existing nodes before they begin to work.
    pub(super) fn start_controllers(&mut self) {
        let path = self.directory.path();
        // No node fails because the machine is slow.
        let options = format!(
            "--kubeconfig=kubeconfig --secure-port=0 --leader-elect=false

             --node-monitor-grace-period=1h --pvclaimbinder-sync-period=1s
             --kube-api-qps=500 --kube-api-burst=500 --controllers={CONTROLLERS}"
        );
        self.processes.push(Process::start("kube-controller-manager", path, &options));

        write(path, "scheduler.yml", SCHEDULER);
        let options = "--config=scheduler.yml --secure-port=0";
        self.processes.push(Process::start("kube-scheduler", path, options));
    }

    /// Returns an administrator's certificate without extensions, which OpenSSL 3.0 issues in version 1, and its key.
    pub(super) fn issue_certificate(&self) -> [String; 2] {
        let path = self.directory.path();
        let request =
            "req -config openssl.cnf -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes
            -subj /O=system:masters/CN=ann -keyout ann.key -out ann.csr";
        openssl(path, request);
        openssl(
            path,
            "x509 -req -in ann.csr -CA users.crt -CAkey users.key -set_serial 2 -out ann.crt",
        );
        ["ann.crt", "ann.key"]
            .map(|name| fs::read_to_string(path.join(name)).expect("cannot read a certificate"))
    }

    /// Returns the directory that has `tls.crt` and `tls.key` for 127.0.0.1 and the Services in `default`.
    pub(super) fn directory(&self) -> &Path {
        self.directory.path()
    }
}

/// Creates a self-signed certificate, whose key also signs the tokens of service accounts, and a CA for clients.
fn create_certificate(directory: &Path) {
    // The system's configuration would make it a CA, which rustls refuses for a server.
    write(directory, "openssl.cnf", "[req]\ndistinguished_name = name\n[name]\n");
    let options = "req -config openssl.cnf -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes
        -subj /CN=kubernetes -addext subjectAltName=IP:127.0.0.1,DNS:*.default.svc -keyout tls.key -out tls.crt";
    openssl(directory, options);
    let options = "req -config openssl.cnf -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes
        -subj /CN=users -addext basicConstraints=CA:true -keyout users.key -out users.crt";
    openssl(directory, options);
}

fn openssl(directory: &Path, options: &str) {
    let output =
        Command::new("openssl").args(options.split_whitespace()).current_dir(directory).output();
    let output = output.expect("cannot run openssl");
    assert!(output.status.success(), "cannot create a certificate: {output:?}");
}

fn kubeconfig(directory: &Path, server: &str, token: &str) -> String {
    let certificate = fs::read(directory.join("tls.crt")).expect("cannot read the certificate");
    let cluster =
        json!({"server": server, "certificate-authority-data": STANDARD.encode(certificate)});
    let context = "kubernetes-admin@kubernetes";
    let kubeconfig = json!({
        "apiVersion": "v1", "kind": "Config", "current-context": context,
        "clusters": [{"name": "kubernetes", "cluster": cluster}],
        "users": [{"name": "admin", "user": {"token": token}}],
        "contexts": [{"name": context, "context": {"cluster": "kubernetes", "user": "admin"}}],
    });
    kubeconfig.to_string()
}

fn write(directory: &Path, name: &str, content: &str) {
    fs::write(directory.join(name), content).expect("cannot write a file");
}
