//! etcd and the API server. Their start needs more CPU time than most tests, so one test after another uses them.

use std::fs;
use std::net::{SocketAddr, TcpStream};
use std::os::unix::process::parent_id;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use serde::{Deserialize, Serialize};

use super::port::Port;
use super::store::Contents;
use super::{certificates, process, wait};

/// File that describes servers which are idle. The test that removes it gets them.
const IDLE: &str = "idle.json";
const NAMES: [&str; 2] = ["etcd", "kube-apiserver"];

/// Histograms that nothing reads. They would be most of the page that each precheck downloads.
const HISTOGRAMS: &str = "apiserver_request_duration_seconds,apiserver_request_sli_duration_seconds,\
    apiserver_request_body_size_bytes,apiserver_response_sizes,apiserver_watch_events_sizes,\
    apiserver_watch_cache_read_wait_seconds,etcd_request_duration_seconds";

/// The servers of one run of the tests.
struct Pool {
    directory: PathBuf,
    /// The process with which the servers end.
    owner: u32,
}

/// cargo-nextest has a process for each test, and `cargo test` one for all.
static POOL: LazyLock<Pool> = LazyLock::new(|| {
    let (id, owner) = match std::env::var("NEXTEST_RUN_ID") {
        Ok(id) => (id, parent_id()),
        Err(_) => (format!("{:x}", rand::random::<u64>()), std::process::id()),
    };
    let directory = std::env::temp_dir().join(format!("kup-test-servers-{id}"));
    fs::create_dir_all(&directory).expect("cannot create a directory");
    Pool { directory, owner }
});

/// A pair of servers, for one test at a time.
#[derive(Deserialize, Serialize)]
pub(super) struct Servers {
    /// Has their data, certificates and logs. They end when it is removed.
    pub(super) directory: PathBuf,
    pub(super) etcd: SocketAddr,
    pub(super) api: SocketAddr,
    /// The token of an administrator.
    pub(super) token: String,
    /// The contents of etcd before the first test; None if the servers are new.
    pub(super) initial: Option<Contents>,
}

impl Servers {
    /// Returns servers that an earlier test has released, or starts new ones.
    pub(super) fn claim() -> Self {
        let entries = fs::read_dir(&POOL.directory).expect("cannot read a directory").flatten();
        let mut idle = entries.filter_map(|entry| {
            let (file, claimed) = (entry.path().join(IDLE), entry.path().join("claimed.json"));
            fs::rename(file, &claimed).ok()?;
            let text = fs::read(claimed).expect("cannot read a file");
            Some(serde_json::from_slice(&text).expect("invalid description of servers"))
        });
        idle.next().unwrap_or_else(Self::start)
    }

    /// Leaves the servers to the next test.
    pub(super) fn release(&self) {
        let file = self.directory.join("released.json");
        fs::write(&file, serde_json::to_vec(self).expect("JSON")).expect("cannot write a file");
        fs::rename(file, self.directory.join(IDLE)).expect("cannot rename a file");
    }

    /// Ends the servers, after a failure with the end of their logs.
    pub(super) fn discard(&self) {
        if std::thread::panicking() {
            NAMES.iter().for_each(|name| process::print_log(name, &self.directory));
        }
        // They may still create files. What remains is removed with the pool.
        let _ = fs::remove_dir_all(&self.directory);
    }

    fn start() -> Self {
        let directory =
            tempfile::tempdir_in(&POOL.directory).expect("cannot create a directory").keep();
        let ports = [(); 3].map(|()| Port::reserve());
        let [etcd, peer, api] = ports.each_ref().map(Port::address);

        let options = format!(
            "--data-dir=etcd --unsafe-no-fsync --heartbeat-interval=50 --election-timeout=250 --max-txn-ops=10000
             --listen-client-urls=http://{etcd} --advertise-client-urls=http://{etcd}
             --listen-peer-urls=http://{peer} --initial-advertise-peer-urls=http://{peer}
             --initial-cluster=default=http://{peer}"
        );
        // After a refused connection, the API server would pause for a second.
        serve("etcd", &directory, &options, etcd);

        certificates::create(&directory);
        let token = format!("{:032x}", rand::random::<u128>());
        fs::write(directory.join("tokens.csv"), format!("{token},admin,admin,system:masters\n"))
            .expect("cannot write a file");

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
             --enable-priority-and-fairness=false --disabled-metrics={HISTOGRAMS}",
            api.port()
        );
        serve("kube-apiserver", &directory, &options, api);
        Self { directory, etcd, api, token, initial: None }
    }
}

/// Starts a server, and waits until it listens.
fn serve(name: &str, directory: &Path, options: &str, address: SocketAddr) {
    let mut keeper = process::start_detached(name, directory, options, POOL.owner, &POOL.directory);
    wait::until(name, || {
        if keeper.try_wait().expect("cannot read the status").is_some() {
            process::print_log(name, directory);
            panic!("{name} has exited");
        }
        TcpStream::connect(address).is_ok()
    });
}
