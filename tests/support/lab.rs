//! A cluster of the lab, and runs of kup-play on it.

use std::collections::HashMap;
use std::fs::File;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{self, Child, Command, Stdio};
use std::sync::Mutex;
use std::thread::sleep;
use std::time::Duration;

use super::objects::{self, Objects};
use super::requests::Requests;
use super::run::Output;
use super::test::Test;
use super::users::{Results, Users};
use super::versions::{self, old};

/// A cluster that `tests/lab/lab` has created. Tests with the same name share it, one after
/// another.
pub(crate) struct Lab {
    pub(super) name: String,
    user: Test,
    users: Mutex<Option<Users>>,
    /// Locked while the test runs.
    _lock: File,
}

impl Lab {
    /// Creates the cluster, or resets it to its first state.
    pub(crate) fn new(name: &str, control_planes: usize, workers: usize) -> Self {
        Self::with(name, control_planes, workers, &[])
    }

    /// Creates a cluster without packages of Kubernetes, and with etcd as a service.
    pub(crate) fn with_programs(name: &str, control_planes: usize, workers: usize) -> Self {
        Self::with(name, control_planes, workers, &["--programs"])
    }

    /// Creates a cluster with these traits of `tests/lab/traits`, separated by commas.
    pub(crate) fn furnished(
        name: &str,
        control_planes: usize,
        workers: usize,
        traits: &str,
    ) -> Self {
        Self::with(name, control_planes, workers, &["--furnish", traits])
    }

    fn with(name: &str, control_planes: usize, workers: usize, options: &[&str]) -> Self {
        let name = versions::lab(name);
        let path = std::env::temp_dir().join(format!("kup-lab-{name}.lock"));
        let lock = File::create(path).expect("cannot create the lock");
        lock.lock().expect("cannot lock the cluster");
        let lab = Self { name, user: Self::user(), users: Mutex::default(), _lock: lock };
        let exists = lab.command("status", &[]).status.success();
        if exists {
            if !lab.clean_mark().exists() {
                lab.run("reset", &[]);
            }
        } else {
            let (cps, ws) = (control_planes.to_string(), workers.to_string());
            let hosts = ["--control-planes", &cps, "--workers", &ws];
            lab.run("up", &[&hosts, options].concat());
        }
        std::fs::remove_file(lab.clean_mark()).expect("cannot remove the mark");
        // A reset keeps the cluster's UID, so a rollback would accept the backups of earlier tests.
        let backups = Path::new(&lab.inventory()).with_file_name("backups");
        if backups.exists() {
            std::fs::remove_dir_all(backups).expect("cannot remove the backups");
        }
        lab.take_uses();
        lab
    }

    /// Requests a Service of the namespace `default` from each node, from now on.
    pub(crate) fn request(&self, service: &str) {
        let address =
            self.kubectl(&["get", "service", service, "-o", "jsonpath={.spec.clusterIP}"]);
        let users = self.users.lock().expect("not poisoned");
        users.as_ref().expect("a watch").request(&format!("default/{service}"), &address);
    }

    /// Returns the results of the lookups and requests, and starts anew, with only those of the cluster's DNS.
    pub(crate) fn take_uses(&self) -> Results {
        let mut users = self.users.lock().expect("not poisoned");
        let results = users.take().map(|mut users| users.end().expect("the watch has no result"));
        *users = Some(Users::start(&self.name));
        results.unwrap_or_default()
    }

    /// Checks that the cluster is in its first state, so that the next test needs no reset. Tests
    /// that change hosts restore them before.
    pub(crate) fn release(self) {
        let kinds = "deployment,statefulset,pdb,pod,configmap";
        self.kubectl_until_success(&["delete", kinds, "--all", "--grace-period=1"]);
        assert_eq!((self.cordoned(), self.cordon_annotations(), self.lease()), Default::default());
        let versions = self.versions();
        assert!(versions.iter().all(|version| version == old()), "{versions:?}");
        std::fs::write(self.clean_mark(), "").expect("cannot write the mark");
    }

    /// A file that exists while the cluster is in its first state.
    fn clean_mark(&self) -> PathBuf {
        Path::new(&self.inventory()).with_file_name("clean")
    }

    fn command(&self, command: &str, arguments: &[&str]) -> process::Output {
        Command::new("tests/lab/lab")
            .args([command, "--name", &self.name])
            .args(arguments)
            .output()
            .expect("cannot run the lab")
    }

    fn run(&self, command: &str, arguments: &[&str]) -> String {
        let output = self.command(command, arguments);
        assert!(output.status.success(), "lab {command} {arguments:?}:\n{output:?}");
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    pub(crate) fn hosts(&self) -> Vec<String> {
        let nodes = self.kubectl(&["get", "nodes", "-o", "name"]);
        nodes.lines().map(|line| line.trim_start_matches("node/").to_owned()).collect()
    }

    pub(crate) fn ssh(&self, host: &str, script: &str) -> String {
        self.run("ssh", &[host, script])
    }

    /// The UID that identifies the cluster.
    pub(crate) fn uid(&self) -> String {
        let path = "jsonpath={.metadata.uid}";
        self.kubectl(&["get", "namespace", "kube-system", "-o", path]).trim().to_owned()
    }

    pub(crate) fn kubectl(&self, arguments: &[&str]) -> String {
        // kubectl runs in a shell on cp1.
        let quoted: Vec<_> =
            arguments.iter().map(|word| format!("'{}'", word.replace('\'', "'\\''"))).collect();
        let words: Vec<_> = quoted.iter().map(String::as_str).collect();
        self.run("kubectl", &words)
    }

    pub(crate) fn cut(&self, host: &str) {
        self.run("cut", &[host]);
    }

    pub(crate) fn heal(&self, host: &str) {
        self.run("heal", &[host]);
    }

    /// Disconnects a host for this time.
    pub(crate) fn cut_for(&self, host: &str, time: Duration) {
        self.cut(host);
        sleep(time);
        self.heal(host);
    }

    /// Whether a host accepts ssh connections.
    pub(crate) fn is_up(&self, host: &str) -> bool {
        self.command("ssh", &[host, "true"]).status.success()
    }

    /// Starts a host that is switched off.
    pub(crate) fn start(&self, host: &str) {
        self.run("start", &[host]);
    }

    /// Switches a host off without a shutdown, and on again.
    pub(crate) fn power_cycle(&self, host: &str) {
        self.run("kill", &[host]);
        self.run("start", &[host]);
    }

    /// Waits until a host's node is Ready.
    pub(crate) fn wait_ready(&self, host: &str) {
        self.kubectl_until_success(&[
            "wait",
            "--for=condition=Ready",
            "node",
            host,
            "--timeout=180s",
        ]);
    }

    /// Repeats the command until the apiserver is up.
    fn kubectl_until_success(&self, arguments: &[&str]) {
        let quoted: Vec<_> = arguments.iter().map(|word| format!("'{word}'")).collect();
        let words: Vec<_> = quoted.iter().map(String::as_str).collect();
        self.wait_until(&arguments.join(" "), |lab| {
            lab.command("kubectl", &words).status.success()
        });
    }

    /// The output of a script on each host.
    pub(crate) fn on_all_hosts(&self, script: &str) -> Vec<String> {
        self.hosts().iter().map(|host| self.ssh(host, script)).collect()
    }

    /// The kubelets' versions.
    pub(crate) fn versions(&self) -> Vec<String> {
        let path = "jsonpath={range .items[*]}{.status.nodeInfo.kubeletVersion}{\"\\n\"}{end}";
        let text = self.kubectl(&["get", "nodes", "-o", path]);
        text.lines().map(str::to_owned).collect()
    }

    /// The cordoned nodes.
    pub(crate) fn cordoned(&self) -> Vec<String> {
        let path =
            "jsonpath={range .items[?(@.spec.unschedulable==true)]}{.metadata.name}{\"\\n\"}{end}";
        let text = self.kubectl(&["get", "nodes", "-o", path]);
        text.lines().map(str::to_owned).collect()
    }

    /// The annotations of nodes that a run has cordoned.
    pub(crate) fn cordon_annotations(&self) -> String {
        let path = "jsonpath={.items[*].metadata.annotations.kup-play\\.dev/cordoned-before}";
        self.kubectl(&["get", "nodes", "-o", path])
    }

    /// The name of the Lease that is the cluster lock; empty if there is none.
    pub(crate) fn lease(&self) -> String {
        let lease = ["get", "lease", "kup-play", "--ignore-not-found", "-o", "name"];
        self.kubectl(&[&["-n", "kube-system"][..], &lease].concat())
    }

    /// The names of the pods on a node.
    pub(crate) fn pods(&self, node: &str) -> String {
        let selector = format!("--field-selector=spec.nodeName={node}");
        self.kubectl(&["get", "pods", "-A", &selector, "-o", "name"])
    }

    /// Waits until the condition holds, for two minutes at most.
    pub(crate) fn wait_until(&self, what: &str, condition: impl Fn(&Self) -> bool) {
        let is_met = (0..240).any(|_| {
            sleep(Duration::from_millis(500));
            condition(self)
        });
        assert!(is_met, "timed out waiting for: {what}");
    }

    /// Creates the namespace `shop` with objects of many kinds and a running app.
    pub(crate) fn create_shop(&self) {
        self.apply(include_str!("../data/shop.yaml"));
        self.kubectl(&["-n", "shop", "rollout", "status", "deployment/web", "--timeout=180s"]);
        self.wait_until("the volume claim is bound", |lab| {
            lab.kubectl(&["-n", "shop", "get", "pvc", "data"]).contains("Bound")
        });
    }

    /// Starts an app with three replicas and a PodDisruptionBudget.
    pub(crate) fn start_app(&self) {
        self.apply(include_str!("../lab/app.yaml"));
        self.kubectl(&["rollout", "status", "deployment/app", "--timeout=180s"]);
        self.request("app");
    }

    /// Starts an app that serves a volume and ends gracefully, and sends requests to its Service through cp1.
    pub(crate) fn start_requests(&self) -> Requests {
        self.ssh("cp1", "mkdir -p /srv/shared/site && echo ok > /srv/shared/site/index.html");
        self.apply(include_str!("../lab/site.yaml"));
        self.kubectl(&["rollout", "status", "deployment/site", "--timeout=180s"]);
        let path = "jsonpath={.status.addresses[0].address}:30081";
        let address = self.kubectl(&["get", "node", "cp1", "-o", path]);
        let address = address.parse().expect("an address");
        Requests::start(move || address)
    }

    /// Deletes the objects of [`Lab::create_shop`].
    pub(crate) fn delete_shop(&self) {
        self.pipe(include_str!("../data/shop.yaml"), "delete --ignore-not-found -f -");
    }

    /// Runs `kubectl apply` with this text.
    pub(crate) fn apply(&self, text: &str) {
        self.pipe(text, "apply -f -");
    }

    /// Runs `kubectl create` with this text, which can be too large for the annotation of `apply`.
    pub(crate) fn create(&self, text: &str) {
        self.pipe(text, "create -f -");
    }

    /// Changes the ClusterConfiguration with sed.
    pub(crate) fn configure(&self, script: &str) {
        let kubectl = "kubectl --kubeconfig /etc/kubernetes/admin.conf -n kube-system";
        let get = format!("{kubectl} get configmap kubeadm-config -o yaml");
        self.ssh("cp1", &format!("{get} | sed '{script}' | {kubectl} replace -f -"));
    }

    /// Runs kubectl with a text as its standard input.
    fn pipe(&self, text: &str, arguments: &str) {
        let text = for_version(text);
        let script = &*format!("kubectl --kubeconfig /etc/kubernetes/admin.conf {arguments}");
        // The apiservers of a new cluster restart once, and new kinds are not available at once.
        let is_done = (0..30).any(|attempt| {
            if attempt > 0 {
                sleep(Duration::from_secs(2));
            }
            let mut file = tempfile::tempfile().expect("cannot create a file");
            std::io::Write::write_all(&mut file, text.as_bytes()).expect("cannot write the file");
            std::io::Seek::rewind(&mut file).expect("cannot rewind the file");
            Command::new("tests/lab/lab")
                .args(["ssh", "--name", &self.name, "cp1", script])
                .stdin(file)
                .stdout(Stdio::null())
                .status()
                .expect("cannot run the lab")
                .success()
        });
        assert!(is_done, "kubectl {arguments} fails with:\n{text}");
    }

    /// The objects of all users; see [`objects`].
    pub(crate) fn objects(&self) -> Objects {
        objects::parse(&self.kubectl(&["get", &self.kinds(), "-A", "-o", "json"]))
    }

    fn kinds(&self) -> String {
        let names = self.kubectl(&["api-resources", "--verbs=list", "-o", "name"]);
        names.lines().filter(|name| objects::is_compared(name)).collect::<Vec<_>>().join(",")
    }

    /// Waits until the objects equal those of before, for a minute at most.
    pub(crate) fn assert_objects(&self, before: &Objects) {
        let mut differ = Vec::new();
        for _ in 0..20 {
            differ = objects::difference(before, &self.objects());
            if differ.is_empty() {
                return;
            }
            sleep(Duration::from_secs(3));
        }
        panic!("the objects differ:\n{}", differ.join("\n"));
    }

    /// Watches the app's ready pods through the API.
    pub(crate) fn watch_app(&self) -> Watch {
        // A watch ends with its apiserver, and is started again.
        let script = "while :; do kubectl --kubeconfig /etc/kubernetes/admin.conf get deployment app \
            --watch -o 'jsonpath={.status.readyReplicas}{\"\\n\"}' 2>/dev/null; sleep 0.2; done";
        let seen = tempfile::NamedTempFile::new().expect("cannot create a file");
        let child = Command::new("tests/lab/lab")
            .args(["ssh", "--name", &self.name, "cp1", script])
            .stdin(Stdio::null())
            .stdout(seen.reopen().expect("cannot open the file"))
            // In one process group, the shell and its ssh end together.
            .process_group(0)
            .spawn()
            .expect("cannot run the lab");
        Watch { child, seen }
    }

    /// A user whose runs have their own journals. Commands run in the repository.
    pub(crate) fn user() -> Test {
        Test::new()
            .current_dir(env!("CARGO_MANIFEST_DIR"))
            .env("XDG_CACHE_HOME", concat!(env!("CARGO_TARGET_TMPDIR"), "/agents"))
    }

    /// Runs kup-play with these arguments and the cluster's inventory.
    pub(crate) fn kup(&self, arguments: &str) -> Output {
        self.play(&self.user.args(arguments)).start().end()
    }

    /// Adds the cluster's inventory to the arguments.
    pub(crate) fn play(&self, test: &Test) -> Test {
        test.arg("-i").arg(self.inventory())
    }

    /// Whether a node is cordoned, false also while the apiserver is away.
    pub(crate) fn is_cordoned(&self, node: &str) -> bool {
        let path = "'jsonpath={.spec.unschedulable}'";
        let output = self.command("kubectl", &["get", "node", node, "-o", path]);
        output.status.success() && output.stdout.starts_with(b"true")
    }

    /// Runs the command and disconnects a host when the condition holds. Connects the host again
    /// after the run.
    pub(crate) fn run_with_lost_host(
        &self,
        host: &str,
        test: &Test,
        condition: impl Fn(&Self) -> bool,
    ) -> Output {
        let run = self.play(test).start();
        let is_met = (0..900).any(|_| {
            sleep(Duration::from_millis(500));
            condition(self)
        });
        if is_met {
            self.cut(host);
        }
        let output = run.end();
        self.heal(host);
        self.kubectl(&["wait", "--for=condition=Ready", "node", host, "--timeout=180s"]);
        assert!(is_met, "the host was not disconnected:\n{output}");
        output
    }

    /// The path of the inventory.
    pub(crate) fn inventory(&self) -> String {
        self.run("path", &["inventory"]).trim().to_owned()
    }

    /// The address of the programs, for a cluster without packages.
    pub(crate) fn programs(&self) -> String {
        self.run("path", &["programs"]).trim().to_owned()
    }

    pub(crate) fn kubeconfig(&self) -> String {
        self.run("path", &["kubeconfig"]).trim().to_owned()
    }
}

impl Drop for Lab {
    /// Frees the cores of a cluster that the next test has to reset anyway. After a failure, it keeps running.
    fn drop(&mut self) {
        if !std::thread::panicking() && !self.clean_mark().exists() {
            drop(self.users.lock().expect("not poisoned").take());
            self.run("off", &[]);
        }
    }
}

/// Numbers of ready pods over time.
pub(crate) struct Watch {
    child: Child,
    seen: tempfile::NamedTempFile,
}

impl Watch {
    pub(crate) fn fewest_ready(mut self) -> u64 {
        run("kill", &["-TERM", "--", &format!("-{}", self.child.id())]);
        self.child.wait().expect("cannot wait for the watch");
        let seen = std::fs::read_to_string(self.seen.path()).expect("cannot read the file");
        let counts: Vec<u64> = seen.lines().map(|line| line.parse().unwrap_or(0)).collect();
        assert!(counts.len() > 1, "the watch has no result:\n{seen}");
        counts.into_iter().min().unwrap_or(0)
    }
}

/// Replaces an API version in manifests that newer clusters do not have.
fn for_version(manifests: &str) -> String {
    match old() {
        "v1.20.2" => manifests.to_owned(),
        _ => manifests.replace("policy/v1beta1", "policy/v1"),
    }
}

pub(crate) fn run(program: &str, arguments: &[&str]) -> process::Output {
    Command::new(program).args(arguments).output().unwrap_or_else(|e| panic!("{program}: {e}"))
}

/// The counts of each host in the recap.
pub(crate) fn recap(output: &Output) -> HashMap<String, HashMap<String, u64>> {
    let lines = output.stdout.lines().skip_while(|line| !line.starts_with("PLAY RECAP")).skip(1);
    lines
        .filter_map(|line| line.split_once(" : "))
        .map(|(host, counts)| {
            let counts = counts
                .split_whitespace()
                .filter_map(|field| field.split_once('='))
                .filter_map(|(name, count)| Some((name.to_owned(), count.parse().ok()?)))
                .collect();
            (host.trim().to_owned(), counts)
        })
        .collect()
}

pub(crate) fn find_file(directory: &Path, name: &str) -> Option<PathBuf> {
    for entry in std::fs::read_dir(directory).ok()?.flatten() {
        let path = entry.path();
        if path.is_dir() {
            if let Some(found) = find_file(&path, name) {
                return Some(found);
            }
        } else if path.file_name().is_some_and(|found| found == name) {
            return Some(path);
        }
    }
    None
}

pub(crate) fn mode(path: &Path) -> u32 {
    std::fs::metadata(path).expect("cannot read the mode").permissions().mode() & 0o7777
}
