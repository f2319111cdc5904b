//! The catalogue in `latent_faults.yml`. A real restart decides whether an entry is a fault, and so whether kup-play has to refuse.
//!
//! `KUP_FAULT_SEED` chooses the sample. `KUP_FAULTS` replaces it with beginnings of names, with commas between them.

use std::env;
use std::thread::sleep;
use std::time::{Duration, Instant};

use indexmap::IndexMap;
use rand::SeedableRng;
use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use serde::Deserialize;

use crate::harness::{KUBECTL, Lab};
use crate::support::run::Output;
use crate::support::test::Test;

/// Number of entries in a sample.
const SAMPLE: usize = 7;
/// The message of the hook that ends a run before its first change.
const PASSED: &str = "the run has passed its checks";

/// The functions and the variable that a change can use.
const PRELUDE: &str = r#"set -e
NET=$(ip -4 -o addr show host0 | awk '{ sub(/\.[0-9]+\/.*/, "", $4); print $4; exit }')
k() { kubectl --kubeconfig /etc/kubernetes/admin.conf -n kube-system "$@"; }
edit() { k get "$1" -o yaml | sed "$2" | k replace -f -; }
drop_in() {
    mkdir -p "/etc/systemd/system/$1.service.d"
    printf '%s\n' '[Service]' "${@:2}" >"/etc/systemd/system/$1.service.d/50-own.conf"
}
"#;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Entry {
    restart: Program,
    host: String,
    change: String,
    cause: Option<String>,
}

#[derive(Clone, Copy, PartialEq, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Program {
    Containerd,
    /// Any new pod.
    Pod,
    Kubelet,
    Etcd,
    KubeApiserver,
    KubeControllerManager,
    KubeScheduler,
    KubeProxy,
    Coredns,
    /// The control plane and kube-proxy, as kubeadm writes them from its stored configuration.
    Kubeadm,
    Host,
}

impl Program {
    /// Returns the time in which it works again after its restart.
    fn time_to_return(self) -> Duration {
        match self {
            Self::Containerd | Self::Pod | Self::Kubelet | Self::KubeProxy | Self::Coredns => {
                Duration::from_secs(30)
            }
            // Without the API, the controllers exit too, and return after their back-off.
            _ => Duration::from_secs(120),
        }
    }
}

#[test]
fn run_refuses_exactly_the_changes_that_a_restart_would_show() {
    let mut wrong = Vec::new();
    for (name, entry) in chosen() {
        let lab = Lab::from_saved(1, 1, "latent-faults", prepare);
        lab.ssh(&entry.host, &format!("{PRELUDE}{}", entry.change));

        let output = entry.command(&lab).code(2).run();
        let (is_refused, is_named) = entry.verdict(&output);
        entry.restart(&lab);
        let breaks = !holds_within(entry.restart.time_to_return(), || entry.works(&lab));

        println!(
            "{output}\nRESULT {name}: breaks {breaks}, refused {is_refused}, cause named {is_named}"
        );
        if [is_refused, is_named, entry.cause.is_some()] != [breaks; 3] {
            wrong.push(name);
        }
    }
    assert_eq!(wrong, [""; 0]);
}

fn chosen() -> Vec<(String, Entry)> {
    let all: IndexMap<String, Entry> =
        serde_yaml::from_str(include_str!("../latent_faults.yml")).expect("a valid catalogue");
    let mut entries: Vec<_> = all.into_iter().collect();

    if let Ok(wanted) = env::var("KUP_FAULTS") {
        entries.retain(|(name, _)| wanted.split(',').any(|start| name.starts_with(start)));
        assert!(!entries.is_empty(), "no entry matches KUP_FAULTS={wanted}");
        return entries;
    }
    let seed = env::var("KUP_FAULT_SEED")
        .map_or(1, |seed| seed.parse().expect("KUP_FAULT_SEED is a number"));
    entries.shuffle(&mut StdRng::seed_from_u64(seed));
    entries.truncate(SAMPLE);
    entries
}

/// Keeps CoreDNS on cp1, whose resolv.conf the entries change.
fn prepare(lab: &Lab) {
    let selector =
        r#"{"spec": {"template": {"spec": {"nodeSelector": {"kubernetes.io/hostname": "cp1"}}}}}"#;
    lab.kubectl(&["-n", "kube-system", "patch", "deployment/coredns", "-p", selector]);
    lab.kubectl(&["-n", "kube-system", "rollout", "status", "deployment/coredns"]);
}

/// Returns whether a condition holds twice in a row. A program can be ready for a moment before it crashes.
fn holds_within(time: Duration, condition: impl Fn() -> bool) -> bool {
    let began = Instant::now();
    while began.elapsed() < time {
        let has_held = condition();
        sleep(Duration::from_secs(3));
        if has_held && condition() {
            return true;
        }
    }
    false
}

impl Entry {
    /// Returns the procedure that restarts the program, up to a hook that comes before its first change of a node.
    fn command(&self, lab: &Lab) -> Test {
        let stop = format!("- fail: {{msg: {PASSED}}}");
        let user = Lab::user().hook("before_upgrade", &stop).hook("before_node", &stop);

        let command = match self.restart {
            Program::Containerd | Program::Host => lab.play(&user.args(
                "maintenance --yes -e maintenance_packages=false -e maintenance_reboot=always --limit w1",
            )),
            _ => lab.upgrade(&user),
        };
        command.using_hooks()
    }

    /// Returns whether the run has refused, and whether it has named the cause.
    fn verdict(&self, output: &Output) -> (bool, bool) {
        let text = output.to_string().split_whitespace().collect::<Vec<_>>().join(" ");
        let is_refused = !text.contains(PASSED);
        (is_refused, is_refused && self.cause.as_ref().is_none_or(|cause| text.contains(cause)))
    }

    fn restart(&self, lab: &Lab) {
        let script = match self.restart {
            Program::Containerd => "systemctl daemon-reload; systemctl restart --no-block containerd; sleep 3",
            // It reads the directory of the network plugins in the background.
            Program::Pod => "sleep 3",
            Program::Kubelet => "systemctl daemon-reload; systemctl restart --no-block kubelet; sleep 3",
            Program::Etcd => "pkill -9 -x etcd",
            Program::KubeApiserver => "pkill -9 -x kube-apiserver",
            Program::KubeControllerManager => "pkill -9 -x kube-controller",
            Program::KubeScheduler => "pkill -9 -x kube-scheduler",
            Program::KubeProxy => "k delete pods -l k8s-app=kube-proxy",
            Program::Coredns => "k delete pods -l k8s-app=kube-dns --grace-period=1",
            Program::Kubeadm => {
                "k get configmap kubeadm-config -o jsonpath={.data.ClusterConfiguration} >/root/stored.yaml
                 printf '%s\\n' --- 'apiVersion: kubeproxy.config.k8s.io/v1alpha1' 'kind: KubeProxyConfiguration' 'conntrack: {maxPerCore: 0}' >>/root/stored.yaml
                 kubeadm init phase addon kube-proxy --config /root/stored.yaml
                 k delete pods -l k8s-app=kube-proxy
                 kubeadm init phase control-plane apiserver --config /root/stored.yaml
                 pkill -9 -x kube-apiserver; sleep 20"
            }
            Program::Host => return lab.reboot(&self.host),
        };
        lab.ssh(&self.host, &format!("{PRELUDE}{script}"));
    }

    /// Returns whether the node does all that it did before. A new pod needs the API with its data, the controllers, the
    /// scheduler, the kubelet and the runtime; its requests need kube-proxy and CoreDNS.
    fn works(&self, lab: &Lab) -> bool {
        let host = &self.host;
        let script = format!(
            r#"{PRELUDE}k() {{ {KUBECTL} --request-timeout=5s "$@"; }}
            k apply -f - <<OBJECTS
---
{{apiVersion: v1, kind: Service, metadata: {{name: new}}, spec: {{selector: {{app: new}}, ports: [{{port: 8080}}]}}}}
---
{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: new}}, spec: {{selector: {{matchLabels: {{app: new}}}}, template: {{
  metadata: {{labels: {{app: new}}}}, spec: {{nodeSelector: {{kubernetes.io/hostname: {host}}}, tolerations: [{{operator: Exists}}],
  containers: [{{name: main, image: "app:1", command: [httpd, -f, -p, "8080", -h, /www]}}]}}}}}}}}
OBJECTS
            k wait --for=condition=Available deployment/new --timeout=0
            k wait --for=condition=Ready -n kube-system pods --all --timeout=0
            k exec deployment/new -- sh -c 'nslookup new.default.svc.cluster.local'
            timeout 2 bash -c "exec </dev/tcp/$(k get service new -o jsonpath={{.spec.clusterIP}})/8080"
            k get service kubernetes -o jsonpath={{.spec.clusterIP}} | grep -x 10.96.0.1
            k get service new -o jsonpath={{.spec.clusterIP}} | grep -v '^10.112'
            k get --raw /.well-known/openid-configuration | grep svc.cluster.local"#
        );
        lab.succeeds(host, "true") && lab.succeeds("cp1", &script)
    }
}
