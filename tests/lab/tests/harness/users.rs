//! The users of a cluster: `lab watch` resolves a name and requests Services from each node.

use std::collections::BTreeMap;
use std::io::Write;
use std::process::{Child, Stdio};

use serde::Deserialize;

use super::Lab;
use super::requests::print_for_record;

/// Address and port at which CoreDNS answers requests.
const DNS_SERVICE: &str = "10.96.0.10/9153";
/// Fewer uses of a target prove nothing.
const FEWEST_USES: usize = 30;

/// A running `lab watch`. It ends with its input.
pub(crate) struct Users {
    watch: Child,
    /// Number of Services, with the lookups and the Service of CoreDNS.
    targets: usize,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Uses {
    pub sent: usize,
    /// Time for which they failed, on the node that has seen most.
    pub seconds: f64,
    /// Time, node and reason of each failure.
    pub failures: Vec<String>,
}

impl Lab {
    /// Uses the cluster's DNS and these Services of the namespace `default`, as soon as each node reaches them.
    pub(crate) fn start_users(&self, services: &[&str]) -> Users {
        self.wait_until_reachable(DNS_SERVICE);
        let mut lines = String::new();
        for service in services {
            let path = "jsonpath={.spec.clusterIP}";
            let address = self.kubectl(&["get", "service", service, "-o", path]);
            self.wait_until_reachable(&format!("{address}/80"));
            lines += &format!("default/{service} {address} 80\n");
        }
        self.watch(&lines)
    }

    /// Uses the cluster's DNS, whether or not it is ready.
    pub(crate) fn start_users_at_once(&self) -> Users {
        self.watch("")
    }

    fn watch(&self, lines: &str) -> Users {
        let mut command = self.command("watch");
        let watch = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        let mut watch = watch.expect("cannot run the lab");
        let input = watch.stdin.as_mut().expect("a pipe");
        input.write_all(lines.as_bytes()).expect("the watch has ended");
        Users { watch, targets: lines.lines().count() + 2 }
    }

    /// Waits until kube-proxy knows a Service on each node. Several connections reach each of its pods.
    fn wait_until_reachable(&self, target: &str) {
        let script =
            format!("timeout 5 bash -ec 'for n in $(seq 20); do exec 3</dev/tcp/{target}; done'");
        for host in self.hosts() {
            self.wait_until(&format!("{host} reaches {target}"), |lab| {
                lab.succeeds(&host, &script)
            });
        }
    }
}

impl Users {
    /// Ends the watch, and returns the results by the name of the Service, or `DNS`.
    pub(crate) fn end(self) -> BTreeMap<String, Uses> {
        let output = self.watch.wait_with_output().expect("cannot wait for the watch");
        let results: BTreeMap<String, Uses> =
            serde_json::from_slice(&output.stdout).expect("the watch has no result");

        for (name, Uses { sent, seconds, failures }) in &results {
            let first = &failures[..failures.len().min(12)];
            println!("{name}: {} of {sent} failed, for {seconds} s: {first:?}", failures.len());
            assert!(*sent >= FEWEST_USES, "{name} was used only {sent} times");
        }
        assert_eq!(results.len(), self.targets, "{results:?}");
        results
    }

    #[track_caller]
    pub(crate) fn assert_unnoticed(self) {
        self.assert_failures_at_most(0);
    }

    #[track_caller]
    pub(crate) fn assert_failures_at_most(self, limit: usize) {
        let results = self.end();
        let sent = results.values().map(|uses| uses.sent).sum();
        let failed = results.values().map(|uses| uses.failures.len()).sum();
        print_for_record(sent, failed);
        assert!(failed <= limit, "{failed} of {sent} lookups and requests have failed");
    }
}
