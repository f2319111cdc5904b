//! A node for tests: a temporary root directory, and fake programs.

use std::fs;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::os::fd::OwnedFd;
use std::os::unix::process::ExitStatusExt;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use rustix::net::{self, AddressFamily, SocketType};
use rustix::process::Signal;
use serde_json::json;

use super::layout::{self, Root};
use super::static_pod::Manifest;
use super::wait::{self, Limit};
use kup_host::module_utils::testing::FakeHost;
use kup_host::module_utils::{Context, processes};

/// The image in the storages of `tests/data/crio`.
pub(super) const SKOPEO_IMAGE: &str = "registry.k8s.io/etcd:3.5.21-0";

pub(super) struct FakeNode {
    host: FakeHost,
    directory: PathBuf,
}

impl FakeNode {
    pub(super) fn new() -> Self {
        let host = FakeHost::new();
        let directory = host.path("root");
        fs::create_dir(&directory).expect("create the root");
        Self { host, directory }
    }

    /// Adds a program. Its script runs in the root directory, and can use the standard utilities.
    pub(super) fn with_program(self, name: &str, script: &str) -> Self {
        let script = format!("PATH=/usr/bin:/bin\ncd {}\n{script}", self.directory.display());
        Self { host: self.host.program(name, &script), ..self }
    }

    pub(super) fn context(&self) -> &Context {
        &self.host.context
    }

    pub(super) fn root(&self) -> Root<'_> {
        Root::new(&self.directory)
    }

    pub(super) fn path(&self, path: &str) -> PathBuf {
        self.root().path(path)
    }

    pub(super) fn write(&self, path: &str, text: &str) {
        let path = self.path(path);
        fs::create_dir_all(path.parent().expect("a parent")).expect("create the directory");
        // Other threads and programs read it at any time.
        let partial = path.with_extension("partial");
        fs::write(&partial, text).expect("write the file");
        fs::rename(partial, path).expect("move the file");
    }

    /// Creates a storage of CRI-O, as skopeo has written it with a driver.
    pub(super) fn unpack_storage(&self, driver: &str, directory: &str) {
        let archive =
            format!("{}/../../../tests/data/crio/{driver}.tar.gz", env!("CARGO_MANIFEST_DIR"));
        let file = flate2::read::GzDecoder::new(fs::File::open(archive).expect("open the archive"));
        tar::Archive::new(file).unpack(self.path(directory)).expect("unpack the archive");
    }

    /// Returns the text of a file, which is empty if it is missing.
    pub(super) fn read(&self, path: &str) -> String {
        fs::read_to_string(self.path(path)).unwrap_or_default()
    }

    /// Writes the manifest of a static pod, whose command waits for its input. `ROOT` in a flag is the root directory.
    pub(super) fn write_manifest(&self, name: &str, tag: &str, flags: &[&str]) {
        let root = self.directory.display().to_string();
        // The directory tells the process from those of other tests.
        let mut command = ["sh", "-c", "read line", name, &root].map(str::to_owned).to_vec();
        command.extend(flags.iter().map(|flag| flag.replace("ROOT", &root)));

        let container = json!({"name": name, "image": format!("{name}:{tag}"), "command": command});
        let pod = json!({"kind": "Pod", "spec": {"containers": [container]}});
        self.write(&layout::manifest(name), &pod.to_string());
    }

    /// Starts the command of a manifest. It exits when the child is dropped.
    pub(super) fn start(&self, name: &str) -> Child {
        let command = Manifest::parse(name, &self.read(&layout::manifest(name))).command();
        let child = Command::new(&command[0]).args(&command[1..]).stdin(Stdio::piped()).spawn();
        let mut child = child.expect("start the command");

        // The new process has its command line only after it has started the program, and can be killed at once.
        wait::until(Limit::unlimited(Duration::from_millis(5)).uninterrupted(), || {
            processes::by_command(&command).is_some() || !matches!(child.try_wait(), Ok(None))
        });
        child
    }

    /// Returns the commands that were run, each with its arguments.
    pub(super) fn commands(&self) -> Vec<String> {
        self.host.log()
    }
}

/// Waits for the process of a static pod, and returns whether SIGKILL has terminated it.
pub(super) fn is_killed(pod: &mut Child) -> bool {
    // Waiting would close its input, which lets it exit.
    let _input = pod.stdin.take();
    pod.wait().expect("a status").signal() == Some(Signal::KILL.as_raw())
}

/// A port of the loopback address that refuses connections, and that no other test gets.
///
/// Its socket is bound, and does not listen. The port of a connected socket would not do: the kernel can give it to the next
/// client too, which then connects to itself.
pub(super) struct ClosedPort(OwnedFd);

impl ClosedPort {
    pub(super) fn new() -> Self {
        let socket = net::socket(AddressFamily::INET, SocketType::STREAM, None).expect("a socket");
        net::bind(&socket, &SocketAddrV4::new(Ipv4Addr::LOCALHOST, 0)).expect("bind a port");
        Self(socket)
    }

    pub(super) fn number(&self) -> u16 {
        let address = net::getsockname(&self.0).expect("an address");
        SocketAddrV4::try_from(address).expect("an address of IPv4").port()
    }
}

/// Returns a snapshot of an etcd with the member cp1 and a learner, taken with etcd 3.4.23.
pub(crate) fn etcd_snapshot() -> tempfile::NamedTempFile {
    let packed = include_bytes!("../../../tests/data/etcd/snapshot.db.gz");
    let mut file = tempfile::NamedTempFile::new().expect("create temporary file");
    let mut unpacked = flate2::read::GzDecoder::new(packed.as_slice());
    std::io::copy(&mut unpacked, file.as_file_mut()).expect("unpack");
    file
}
