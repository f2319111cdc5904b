//! An sshd with its own keys, home directory and mount namespace, so that tests can change the host
//! without changing this machine.

use std::fs;
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::thread::sleep;
use std::time::{Duration, Instant};

use kup_host::agent::protocol::Request;
use kup_play::transport::{Become, ConnectionKind, Endpoint, Pool, Settings};
use serde_json::{Map, Value, json};
use tempfile::TempDir;

use crate::support::test::binary;

pub(crate) struct Sshd {
    directory: TempDir,
    pub(crate) port: u16,
    child: Child,
}

impl Sshd {
    pub(crate) fn start() -> Self {
        Self::with("", "")
    }

    /// Runs the script `mounts` in sshd's mount namespace, with `$F` as the directory of the test,
    /// and adds `config` to the configuration.
    pub(crate) fn with(mounts: &str, config: &str) -> Self {
        loop {
            let mut sshd = Self::spawn(mounts, config);
            if sshd.wait_until_listening() {
                return sshd;
            }
        }
    }

    fn spawn(mounts: &str, config: &str) -> Self {
        // Every user can read /var/cache, and no test mounts over it.
        let directory = tempfile::Builder::new().prefix("kup-play-sshd.").tempdir_in("/var/cache");
        let directory = directory.unwrap();
        let path = directory.path();
        fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
        for key in ["host", "user", "stranger"] {
            let file = path.join(key);
            let made = Command::new("ssh-keygen")
                .args(["-q", "-t", "ed25519", "-N", "", "-f"])
                .arg(file)
                .status()
                .unwrap();
            assert!(made.success());
        }
        fs::create_dir(path.join("home")).unwrap();
        fs::copy(path.join("user.pub"), path.join("authorized_keys")).unwrap();
        let port = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
        let key = fs::read_to_string(path.join("host.pub")).unwrap();
        fs::write(path.join("known_hosts"), format!("[127.0.0.*]:{port} {key}")).unwrap();
        let shown = path.display();
        // sshd uses the first value of an option.
        let defaults = [
            ("SetEnv", format!("HOME={shown}/home")),
            ("PasswordAuthentication", "no".to_owned()),
            // The default takes nine times the CPU.
            ("KexAlgorithms", "curve25519-sha256".to_owned()),
            ("UsePAM", "no".to_owned()),
        ];
        let defaults = defaults.iter().filter(|(name, _)| !config.contains(name));
        let defaults: String = defaults.map(|(name, value)| format!("{name} {value}\n")).collect();
        fs::write(
            path.join("sshd_config"),
            format!(
                "Port {port}\nListenAddress 0.0.0.0\nHostKey {shown}/host\nAuthorizedKeysFile \
                 {shown}/authorized_keys\nStrictModes no\nPidFile none\nMaxStartups 500\n\
                 MaxSessions 100\n{defaults}{}\n",
                config.replace("$F", &shown.to_string())
            ),
        )
        .unwrap();
        fs::create_dir_all("/run/sshd").unwrap();
        // Hides files of other tests' agents.
        let alone = "mount -t tmpfs none /var/tmp; chmod 1777 /var/tmp";
        let script = format!(
            "set -e; F={shown}; {alone}\n{mounts}\nexec /usr/sbin/sshd -D -f $F/sshd_config -E $F/log"
        );
        let child = Command::new("unshare")
            .args(["-m", "sh", "-c", &script])
            .stdin(Stdio::null())
            .spawn()
            .unwrap();
        Self { directory, port, child }
    }

    /// Returns false if another process has taken the port since it was chosen.
    fn wait_until_listening(&mut self) -> bool {
        let deadline = Instant::now() + Duration::from_secs(120);
        while !self.log().contains("Server listening on") {
            if self.child.try_wait().unwrap().is_some() {
                assert!(self.log().contains("already in use"), "sshd ended: {}", self.log());
                return false;
            }
            assert!(Instant::now() < deadline, "sshd does not listen: {}", self.log());
            sleep(Duration::from_millis(10));
        }
        true
    }

    pub(crate) fn log(&self) -> String {
        fs::read_to_string(self.path("log")).unwrap_or_default()
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// The usual directory of the agent.
    pub(crate) fn agents(&self) -> PathBuf {
        self.path("home/.cache/kup-play")
    }

    pub(crate) fn endpoint(&self) -> Endpoint {
        let known = self.path("known_hosts");
        let option = |text: String| ["-o".to_owned(), text];
        let mut ssh_args = vec!["-F".to_owned(), "none".to_owned()];
        ssh_args.extend(option(format!("UserKnownHostsFile={}", known.display())));
        ssh_args.extend(option("GlobalKnownHostsFile=/dev/null".to_owned()));
        ssh_args.extend(option("IdentitiesOnly=yes".to_owned()));
        ssh_args.extend(option("IdentityAgent=none".to_owned()));
        Endpoint {
            connection: ConnectionKind::Ssh,
            address: "127.0.0.1".to_owned(),
            port: Some(self.port),
            user: None,
            private_key: Some(self.path("user")),
            password: None,
            ssh: "ssh".into(),
            ssh_args,
            // Tests open a hundred connections at once.
            timeout: Duration::from_secs(120),
            retries: 0,
            host_key_checking: true,
            directory: None,
        }
    }

    /// Returns a line of an INI inventory for this host.
    pub(crate) fn inventory_line(&self, name: &str) -> String {
        format!(
            "{name} ansible_host=127.0.0.1 ansible_port={} ansible_ssh_private_key_file={} \
             ansible_ssh_common_args='{}'",
            self.port,
            self.path("user").display(),
            self.endpoint().ssh_args.join(" "),
        )
    }

    pub(crate) fn pool(&self) -> Pool {
        Pool::new(settings())
    }

    /// The processes of sshd's connections, one for each.
    pub(crate) fn connections(&self) -> Vec<u32> {
        children(self.child.id())
    }
}

impl Drop for Sshd {
    fn drop(&mut self) {
        for connection in self.connections() {
            signal("-KILL", connection);
        }
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

pub(crate) fn children(pid: u32) -> Vec<u32> {
    let text = fs::read_to_string(format!("/proc/{pid}/task/{pid}/children")).unwrap_or_default();
    text.split_whitespace().map(|pid| pid.parse().unwrap()).collect()
}

pub(crate) fn signal(name: &str, pid: u32) {
    let _ = Command::new("kill").args([name, &pid.to_string()]).stderr(Stdio::null()).status();
}

pub(crate) fn is_running(pid: &str) -> bool {
    let stat = fs::read_to_string(format!("/proc/{}/stat", pid.trim()));
    stat.is_ok_and(|stat| !stat.contains(") Z"))
}

pub(crate) fn wait_until(what: &str, mut condition: impl FnMut() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(60);
    while !condition() {
        assert!(Instant::now() < deadline, "timed out waiting until {what}");
        sleep(Duration::from_millis(20));
    }
}

/// The cache of compressed agents, shared by all tests because compression takes seconds.
pub(crate) fn cache() -> PathBuf {
    Path::new(env!("CARGO_TARGET_TMPDIR")).join("agents")
}

pub(crate) fn settings() -> Settings {
    let executable = Some(binary());
    Settings { executable, cache: Some(cache()), ..Settings::default() }
}

pub(crate) fn local() -> Endpoint {
    Endpoint {
        connection: ConnectionKind::Local,
        address: "localhost".to_owned(),
        port: None,
        user: None,
        private_key: None,
        password: None,
        ssh: "ssh".into(),
        ssh_args: Vec::new(),
        timeout: Duration::from_secs(10),
        retries: 0,
        host_key_checking: true,
        directory: None,
    }
}

pub(crate) fn sudo(user: &str, password: Option<&str>) -> Become {
    Become {
        method: "sudo".to_owned(),
        user: user.to_owned(),
        password: password.map(kup_play::secret::Secret::new),
        flags: None,
        exe: None,
    }
}

pub(crate) fn shell(line: &str) -> Request {
    request("shell", json!({"_raw_params": line}))
}

pub(crate) fn request(module: &str, arguments: Value) -> Request {
    let arguments: Map<String, Value> = serde_json::from_value(arguments).unwrap();
    Request { module: module.to_owned(), arguments, ..Request::default() }
}

pub(crate) fn mode(path: &Path) -> u32 {
    fs::symlink_metadata(path).unwrap().permissions().mode() & 0o7777
}
