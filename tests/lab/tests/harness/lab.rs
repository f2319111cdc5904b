//! A cluster of the lab: its life, its hosts, and runs of kup-play on it.

use std::fs::{self, File};
use std::io::{Seek, Write};
use std::path::{Path, PathBuf};
use std::process::{self, Command, Stdio};
use std::sync::Arc;
use std::thread::{self, sleep};
use std::time::Duration;

use serde_json::json;

use super::witness::Witness;
use crate::support::run::Output;
use crate::support::test::Test;
use crate::support::versions::{new, old};

const SCRIPT: &str = "tests/lab/lab";

/// A cluster that `tests/lab/lab` has created. The tests of a scenario use it one after another.
pub(crate) struct Lab {
    name: String,
    directory: PathBuf,
    user: Test,
    pub(super) witness: Arc<Witness>,
    /// Locked while the test runs.
    _lock: File,
}

impl Lab {
    /// Returns a cluster in its first state.
    pub(crate) fn new(control_planes: usize, workers: usize) -> Self {
        Self::with_options(control_planes, workers, "")
    }

    /// Returns a cluster that was created with these options of `lab up`.
    pub(crate) fn with_options(control_planes: usize, workers: usize, options: &str) -> Self {
        let lab = Self::lock("main");
        lab.start_new(&kind(control_planes, workers, options));
        lab
    }

    /// Returns a further cluster, for a test that needs several.
    pub(crate) fn with_name(name: &str, control_planes: usize, workers: usize) -> Self {
        let lab = Self::lock(name);
        lab.start_new(&kind(control_planes, workers, ""));
        lab
    }

    /// Returns a cluster in the state that `prepare` leaves. Only the scenario's first test waits for that function: the
    /// others get a copy, with the backups and the shared directory.
    pub(crate) fn from_saved(
        control_planes: usize,
        workers: usize,
        state: &str,
        prepare: impl FnOnce(&Self),
    ) -> Self {
        let lab = Self::lock("main");
        let kind = kind(control_planes, workers, "");
        if lab.is_of_kind(&kind) && lab.path("saved").join(state).exists() {
            lab.run("reset", &[state]);
        } else {
            lab.start_new(&kind);
            prepare(&lab);
            lab.run("save", &[state]);
        }
        lab
    }

    /// Waits until no other test uses the cluster. `tests/scenarios` gives each of its runs a prefix for the names.
    fn lock(name: &str) -> Self {
        let prefix = std::env::var("KUP_LAB_PREFIX").unwrap_or("test".to_owned());
        let name = format!("{prefix}-{name}");
        let path = std::env::temp_dir().join(format!("kup-lab-{name}.lock"));
        let lock = File::create(path).expect("cannot create the lock");
        lock.lock().expect("cannot lock the cluster");

        let cache = std::env::var("KUP_LAB_DIR").unwrap_or("/var/cache/kup-lab".to_owned());
        let directory = Path::new(&cache).join("labs").join(&name);
        let witness = Witness::new(directory.clone());
        Self { name, directory, user: Self::user(), witness, _lock: lock }
    }

    fn is_of_kind(&self, kind: &str) -> bool {
        fs::read_to_string(self.path("kind")).is_ok_and(|existing| existing == kind)
    }

    fn start_new(&self, kind: &str) {
        if !self.is_of_kind(kind) {
            self.run("down", &[]);
            self.run("up", &kind.split_whitespace().collect::<Vec<_>>());
            fs::write(self.path("kind"), kind).expect("cannot write the kind");
        } else if !self.clean_mark().exists() {
            self.run("reset", &[]);
        }
        fs::remove_file(self.clean_mark()).expect("cannot remove the mark");
    }

    /// Checks that the cluster is in its first state, so that the next test needs no reset. Tests that change hosts restore
    /// them before.
    pub(crate) fn release(self) {
        self.wait_for_witness();
        let kinds = "deployment,statefulset,pdb,pod,configmap,secret,service";
        let others = "--field-selector=metadata.name!=kubernetes";
        self.kubectl_until_success(&["delete", kinds, others, "--grace-period=1"]);
        self.on_all_hosts("rm -rf /var/lib/kup-play/backup /var/backups/kup-play");
        if self.backups().exists() {
            fs::remove_dir_all(self.backups()).expect("cannot remove the backups");
        }

        self.assert_released();
        assert_eq!(self.versions(), vec![old(); self.hosts().len()]);
        fs::write(self.clean_mark(), "").expect("cannot write the mark");
    }

    /// Returns a file that exists while the cluster is in its first state.
    fn clean_mark(&self) -> PathBuf {
        self.path("clean")
    }

    pub(super) fn command(&self, command: &str) -> Command {
        let mut script = Command::new(SCRIPT);
        script.args([command, "--name", &self.name]);
        script
    }

    fn run(&self, command: &str, arguments: &[&str]) -> String {
        self.witness.before_lab_command(command, arguments);
        let output = self.command(command).args(arguments).output().expect("cannot run the lab");
        stdout(output, &format!("lab {command} {arguments:?}"))
    }

    /// Returns the path of a file in the lab's directory, such as `kubeconfig` or `shared`.
    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.directory.join(name)
    }

    pub(crate) fn inventory(&self) -> PathBuf {
        self.path("inventory.yml")
    }

    pub(crate) fn read_inventory(&self) -> String {
        fs::read_to_string(self.inventory()).expect("cannot read the inventory")
    }

    /// Copies the keys to a directory in the user's home, and returns the inventory with them.
    pub(crate) fn inventory_for(&self, user: &Test, directory: &str) -> serde_json::Value {
        let directory = user.home().join(directory);
        fs::create_dir(&directory).expect("cannot create a directory");
        for file in ["id_ed25519", "known_hosts"] {
            fs::copy(self.path(file), directory.join(file)).expect("cannot copy a key");
        }
        let text = self
            .read_inventory()
            .replace(&*self.directory.to_string_lossy(), &directory.to_string_lossy());
        serde_yaml::from_str(&text).expect("YAML")
    }

    /// Returns the address of the programs, for a cluster without packages.
    pub(crate) fn programs(&self) -> String {
        self.run("path", &["programs"]).trim().to_owned()
    }

    /// Returns the address of later releases of containerd, runc and etcd. Those in `broken/` there do not start.
    pub(crate) fn archives(&self) -> String {
        self.run("path", &["archives"]).trim().to_owned()
    }

    /// Returns the version of containerd or etcd in those releases.
    pub(crate) fn archive_version(&self, name: &str) -> String {
        let path = self.directory.join(format!("../../archives/{name}.version"));
        fs::read_to_string(path).expect("cannot read the version").trim().to_owned()
    }

    /// Returns the names of the hosts, control plane nodes first.
    pub(crate) fn hosts(&self) -> Vec<String> {
        let hosts = fs::read_to_string(self.path("hosts.list")).expect("cannot list the hosts");
        hosts.lines().map(str::to_owned).collect()
    }

    /// Returns a command that runs a script on a host, as root. Waits for the witness if the script can disturb the cluster.
    pub(super) fn ssh_command(&self, host: &str, script: &str) -> Command {
        self.witness.before_script(script);
        let mut ssh = Command::new("ssh");
        ssh.arg("-F").arg(self.path("ssh_config")).args([host, script]).stdin(Stdio::null());
        ssh
    }

    /// Runs a script that has to succeed, and returns its output.
    #[track_caller]
    pub(crate) fn ssh(&self, host: &str, script: &str) -> String {
        let output = self.ssh_command(host, script).output().expect("cannot run ssh");
        stdout(output, &format!("on {host}: {script}"))
    }

    /// Returns whether a script succeeds; false also if the host is down.
    pub(crate) fn succeeds(&self, host: &str, script: &str) -> bool {
        self.ssh_command(host, script).output().expect("cannot run ssh").status.success()
    }

    /// Returns the output of a script on each host.
    pub(crate) fn on_all_hosts(&self, script: &str) -> Vec<String> {
        self.hosts().iter().map(|host| self.ssh(host, script)).collect()
    }

    /// Disconnects a host from the network.
    pub(crate) fn cut(&self, host: &str) {
        self.run("cut", &[host]);
    }

    pub(crate) fn heal(&self, host: &str) {
        self.run("heal", &[host]);
    }

    /// Starts a host that is switched off.
    pub(crate) fn start(&self, host: &str) {
        self.run("start", &[host]);
    }

    /// Switches a host off without a shutdown.
    pub(crate) fn switch_off(&self, host: &str) {
        self.run("kill", &[host]);
    }

    /// Shuts a host down, and starts it again. It need not come back.
    pub(crate) fn reboot(&self, host: &str) {
        self.run("stop", &[host]);
        self.command("start").arg(host).status().expect("cannot run the lab");
    }

    pub(crate) fn power_cycle(&self, host: &str) {
        self.switch_off(host);
        self.start(host);
    }

    /// Waits until the condition holds, for some minutes at most.
    #[track_caller]
    pub(crate) fn wait_until(&self, what: &str, condition: impl Fn(&Self) -> bool) {
        for _ in 0..180 {
            if condition(self) {
                return;
            }
            sleep(Duration::from_secs(1));
        }
        panic!("timed out waiting for: {what}");
    }

    /// Returns a user whose runs have their own journals. Commands run in the repository.
    pub(crate) fn user() -> Test {
        Test::new()
            .current_dir(env!("CARGO_MANIFEST_DIR"))
            .env("XDG_CACHE_HOME", concat!(env!("CARGO_TARGET_TMPDIR"), "/agents"))
    }

    /// Adds the cluster's inventory to the arguments.
    pub(crate) fn play(&self, test: &Test) -> Test {
        test.arg("-i").arg(self.inventory())
    }

    /// Returns kup-play with these arguments and the cluster's inventory, for tests that need no user of their own.
    pub(crate) fn kup(&self, arguments: &str) -> Test {
        self.play(&self.user.args(arguments))
    }

    /// Returns the command for an upgrade to the lab's newest version, with default settings.
    pub(crate) fn upgrade(&self, user: &Test) -> Test {
        self.play(&user.args("upgrade --yes --to").arg(new()))
    }

    /// Returns the command for a maintenance that runs these tasks on each worker, and updates nothing.
    pub(crate) fn maintenance(&self, user: &Test, tasks: &str) -> Test {
        let file = user.file("node.yml", tasks).path("node.yml");
        let on_workers = format!(
            "{{{{ '{}' if inventory_hostname in groups.kube_node else '' }}}}",
            file.display()
        );
        let variables = json!({"maintenance_packages": false, "node_tasks": on_workers});
        self.play(&user.args("maintenance --yes -e").arg(variables.to_string()))
    }

    /// Calls a function while another person's run holds the cluster lock.
    pub(crate) fn while_locked(&self, function: impl FnOnce()) {
        let playbook = "- hosts: cp1
  gather_facts: false
  tasks:
    - lock_cluster:
    - wait_for: {path: /run/unlock, timeout: 600}
    - file: {path: /run/unlock, state: absent}
";
        let mut holder = self.play(&Self::user().playbook(playbook)).start();
        holder.wait_until("the lock", || self.is_locked());

        function();

        self.ssh("cp1", "touch /run/unlock");
        let output = holder.end();
        assert!(output.is_success(), "{output}");
    }

    /// Runs a command, and disconnects a host when a script succeeds there. Connects the host again after the run.
    pub(crate) fn run_with_lost_host(&self, host: &str, test: &Test, script: &str) -> Output {
        let mut run = test.start();
        run.wait_until(script, || self.succeeds(host, script));
        self.cut(host);
        let output = run.end();
        self.heal(host);
        self.wait_ready(host);
        output
    }
}

impl Drop for Lab {
    /// Waits for the witness, and frees the cores of a cluster that the next test has to reset anyway. After a failure, prints
    /// its state first.
    fn drop(&mut self) {
        if thread::panicking() {
            self.witness.cancel();
        }
        let verdict = self.witness.wait();

        if thread::panicking() || verdict.is_err() {
            let state = format!(
                "{} --request-timeout=10s get nodes,pods -A -o wide; journalctl -u kubelet -n 15",
                super::KUBECTL
            );
            let _ = self.ssh_command("cp1", &state).status();
        }
        if !self.clean_mark().exists() {
            let _ = self.command("off").status();
        }
        if let Err(findings) = verdict {
            panic!("{findings}");
        }
    }
}

/// Returns the arguments of `lab up`.
fn kind(control_planes: usize, workers: usize, options: &str) -> String {
    format!("--control-planes {control_planes} --workers {workers} {options}")
}

#[track_caller]
fn stdout(output: process::Output, what: &str) -> String {
    let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{what}: {}\n{stdout}{stderr}", output.status);
    stdout
}

/// Returns a standard input with this text.
pub(super) fn input(text: &str) -> File {
    let mut file = tempfile::tempfile().expect("cannot create a file");
    file.write_all(text.as_bytes()).expect("cannot write the file");
    file.rewind().expect("cannot rewind the file");
    file
}
