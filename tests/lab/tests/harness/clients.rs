//! Writers and HTTP clients that use Services from the network of cp1: `add_ons/clients`.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Read};
use std::process::{Child, ChildStdout, Command, Stdio};

use serde::Deserialize;

use super::Lab;

/// A Service as `NAMESPACE/NAME`, and its URL with `{}` for the address.
pub(crate) type Target = (&'static str, &'static str);

/// Running clients. They end with their input.
pub(crate) struct Clients {
    process: Child,
    output: BufReader<ChildStdout>,
}

/// The experience of one client.
#[derive(Debug, Deserialize)]
pub(crate) struct Experience {
    pub sent: usize,
    pub outages: Vec<Outage>,
    /// Acknowledged writes that the database does not have at the end.
    pub lost: Vec<u64>,
}

/// Failures without a success between them.
#[derive(Debug, Deserialize)]
pub(crate) struct Outage {
    pub failed: usize,
    pub seconds: f64,
    pub reason: String,
}

impl Lab {
    /// Uses Services, as soon as each of them answers.
    pub(crate) fn start_clients(&self, targets: &[Target]) -> Clients {
        let leader = std::fs::read_to_string(self.path("hosts/cp1/leader")).expect("cp1 is off");
        let mut command = Command::new("nsenter");
        command.args(["--net", "--target", leader.split(' ').next().expect("a pid")]);
        command.arg("tests/lab/add_ons/clients");
        for (service, url) in targets {
            let (namespace, name) = service.split_once('/').expect("a namespace");
            let path = "jsonpath={.spec.clusterIP}";
            let address = self.kubectl(&["-n", namespace, "get", "service", name, "-o", path]);
            command.arg(format!("{service}={}", url.replace("{}", &address)));
        }

        let process = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        let mut process = process.expect("cannot run the clients");
        let mut output = BufReader::new(process.stdout.take().expect("a pipe"));
        let mut line = String::new();
        output.read_line(&mut line).expect("cannot read");
        assert_eq!(line, "ready\n", "a Service does not answer");
        Clients { process, output }
    }
}

impl Clients {
    /// Ends the clients, and returns their results by Service.
    pub(crate) fn end(mut self) -> BTreeMap<String, Experience> {
        drop(self.process.stdin.take());
        let mut text = String::new();
        self.output.read_to_string(&mut text).expect("cannot read");
        assert!(self.process.wait().expect("a status").success(), "a database does not answer");

        let results: BTreeMap<String, Experience> = serde_json::from_str(&text).expect("JSON");
        for (service, Experience { sent, outages, lost }) in &results {
            let failed: usize = outages.iter().map(|outage| outage.failed).sum();
            println!("{service}: {failed} of {sent} failed, and {} writes are lost", lost.len());
            for Outage { seconds, reason, .. } in outages {
                println!("  for {seconds:.1} s: {reason}");
            }
        }
        results
    }
}
