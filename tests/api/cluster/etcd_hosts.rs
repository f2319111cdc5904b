//! Three real members of etcd on w1, e2 and e3, which have no control plane. The API server does not store its data in them.

use std::fs;

use serde_json::json;

use super::port::Port;
use super::{Cluster, binary};
use crate::support::run::Run;
use crate::support::test::Test;

pub(crate) struct EtcdHosts {
    /// Its end kills the members.
    namespace: Run,
    _ports: [Port; 6],
    pub(crate) user: Test,
}

impl Cluster {
    /// Starts the members, and creates the hosts cp1 and cp2, whose manifests name them.
    pub(crate) fn etcd_hosts(&self) -> EtcdHosts {
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/api/cluster/etcd_hosts.sh");
        let user = self.user().executable("hosts", &fs::read_to_string(script).expect("a script"));
        let user = user.current_dir(user.directory());
        let ports = [(); 6].map(|()| Port::reserve());

        let start = user.program(user.path("hosts")).arg("start").arg(binary("etcd"));
        let start = ports.iter().fold(start, |start, port| start.arg(port.address().to_string()));
        let mut namespace = start.start();
        namespace.wait_for("the members are healthy");
        EtcdHosts { namespace, _ports: ports, user }
    }
}

impl Drop for EtcdHosts {
    fn drop(&mut self) {
        self.namespace.try_kill();
    }
}

impl EtcdHosts {
    /// Returns the command that installs the binary `later` or `broken`.
    pub(crate) fn upgrade(&self, binary: &str) -> Test {
        let url = format!("file://{}", self.user.path(binary).display());
        let settings =
            json!({"etcd_programs": {"version": self.user.read("version").trim(), "url": url}});
        self.user.args("upgrade-etcd.yml -e").arg(settings.to_string())
    }

    /// Returns the hosts whose service was restarted, in order, and forgets them.
    pub(crate) fn take_restarts(&self) -> Vec<String> {
        let restarts = self.user.read("restarts");
        self.user.file("restarts", "");
        restarts.lines().map(str::to_owned).collect()
    }
}
