//! `tests/lab/lab download`, which fetches released programs of Kubernetes for `make demo`, from a mirror on this
//! machine.

use std::io::Write;
use std::net::TcpListener;
use std::path::Path;
use std::process::{Command, Output};
use std::sync::{Arc, Mutex};

use tempfile::TempDir;

use crate::support::busy;

const LAB: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/lab");
const IMAGES: &str =
    "#!/bin/sh\necho registry.k8s.io/etcd:3.6.8-0\necho registry.k8s.io/coredns/coredns:v1.14.2\n";
/// Creates the files of two versions in the current directory, with the paths of the official addresses.
const FILES: &str = r#"
set -e
for version in v1.35.6 v1.36.3; do
    mkdir -p release/$version/bin/linux/amd64
    cd release/$version/bin/linux/amd64
    for program in kubeadm kubelet kubectl kube-apiserver kube-controller-manager kube-scheduler kube-proxy; do
        printf '%s' "$IMAGES" >$program
        sha256sum $program | cut -d' ' -f1 | tr -d '\n' >$program.sha256
    done
    cd ../../../../..
done
printf v1.35.6 >release/stable-1.35.txt
printf v1.36.3 >release/stable.txt
mkdir -p v3.6.8 v1.14.2 etcd-v3.6.8-linux-amd64
touch etcd-v3.6.8-linux-amd64/etcd coredns
tar -czf v3.6.8/etcd-v3.6.8-linux-amd64.tar.gz etcd-v3.6.8-linux-amd64
(cd v3.6.8 && sha256sum *.gz >SHA256SUMS)
tar -czf v1.14.2/coredns_1.14.2_linux_amd64.tgz coredns
(cd v1.14.2 && sha256sum *.tgz >coredns_1.14.2_linux_amd64.tgz.sha256)
"#;

/// A server of files, and a directory for the lab.
struct Mirror {
    files: TempDir,
    cache: TempDir,
    address: String,
    requests: Arc<Mutex<Vec<String>>>,
}

impl Mirror {
    fn start() -> Self {
        // Not in memory: the lab needs some free space.
        let directory = || TempDir::new_in(env!("CARGO_TARGET_TMPDIR")).expect("a directory");
        let (files, cache) = (directory(), directory());
        let made = Command::new("sh")
            .args(["-c", FILES])
            .env("IMAGES", IMAGES)
            .current_dir(&files)
            .status();
        assert!(made.expect("cannot run sh").success());
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let address = format!("http://{}", listener.local_addr().expect("an address"));
        let requests = Arc::new(Mutex::new(Vec::new()));
        let (root, seen) = (files.path().to_owned(), requests.clone());
        std::thread::spawn(move || {
            for mut client in listener.incoming().flatten() {
                let (head, _) = busy::read(&client).expect("a request");
                let path = head[0].split(' ').nth(1).expect("a path").trim_start_matches('/');
                seen.lock().expect("the requests").push(path.to_owned());
                let (status, body) = match std::fs::read(root.join(path)) {
                    Ok(body) => ("200 OK", body),
                    Err(_) => ("404 Not Found", Vec::new()),
                };
                let head = format!(
                    "HTTP/1.1 {status}\r\nContent-Length: {}\r\nConnection: close\r\n\r\n",
                    body.len()
                );
                let _ = client.write_all(&[head.into_bytes(), body].concat());
            }
        });
        Self { files, cache, address, requests }
    }

    /// Runs `lab download` with the mirror at this address.
    fn download(&self, address: &str) -> Output {
        self.command(address).output().expect("cannot run the lab")
    }

    fn command(&self, address: &str) -> Command {
        let mut command = Command::new(format!("{LAB}/lab"));
        for name in ["KUBERNETES", "ETCD", "COREDNS"] {
            command.env(format!("KUP_LAB_{name}_URL"), address);
        }
        command.arg("download").env("KUP_LAB_DIR", self.cache.path());
        command.env("no_proxy", "127.0.0.1").env_remove("KUP_LAB_KUBERNETES");
        command
    }

    fn take_requests(&self) -> Vec<String> {
        std::mem::take(&mut self.requests.lock().expect("the requests"))
    }
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).trim_end().to_owned()
}

#[test]
fn complete_download_is_used_again() {
    let mirror = Mirror::start();
    let first = mirror.download(&mirror.address);
    let directory = text(&first.stdout);
    assert!(directory.ends_with("/downloads/1.35.6-1.36.3"), "{first:?}");
    for file in [
        "v1.35.6/kubelet",
        "v1.36.3/kube-proxy",
        "etcd-v3.6.8-linux-amd64/etcd",
        "coredns_1.14.2_linux_amd64/coredns",
    ] {
        assert!(Path::new(&directory).join(file).is_file(), "{file} is missing");
    }
    mirror.take_requests();
    assert_eq!(text(&mirror.download(&mirror.address).stdout), directory);
    assert_eq!(mirror.take_requests(), ["release/stable.txt", "release/stable-1.35.txt"]);
}

#[test]
fn file_with_wrong_checksum_is_not_used_and_download_continues() {
    let mirror = Mirror::start();
    let program = "release/v1.36.3/bin/linux/amd64/kubelet";
    let right = std::fs::read(mirror.files.path().join(program)).expect("a program");
    std::fs::write(mirror.files.path().join(program), "another").expect("cannot write");
    let refused = mirror.download(&mirror.address);
    assert!(!refused.status.success() && refused.stdout.is_empty(), "{refused:?}");
    assert!(text(&refused.stderr).contains(&format!("{program} has the checksum ")), "{refused:?}");
    std::fs::write(mirror.files.path().join(program), right).expect("cannot write");
    mirror.take_requests();
    assert!(mirror.download(&mirror.address).status.success());
    let requests = mirror.take_requests();
    assert!(requests.contains(&program.to_owned()), "{requests:?}");
    assert!(!requests.iter().any(|path| path.contains("v1.35.6/")), "{requests:?}");
}

#[test]
fn wrong_mirror_is_an_error() {
    let mirror = Mirror::start();
    let refused = mirror.download(&format!("{}/wrong", mirror.address));
    let error = text(&refused.stderr);
    assert!(!refused.status.success() && error.contains("/wrong/release/stable.txt ("), "{error}");
    assert!(error.contains("KUP_LAB_KUBERNETES_URL"), "{error}");
}

#[test]
fn earlier_download_is_used_without_a_network() {
    // The addresses are replaced after they were read, because a mirror that was chosen must work.
    let script = ". lib/common.sh; . lib/versions.sh; . lib/packages.sh; . lib/base.sh; . lib/download.sh; \
                  KUBERNETES_URL=http://127.0.0.1:1; download 2";
    let cache = TempDir::new().expect("a directory");
    let run = |script: &str| {
        let mut command = Command::new("bash");
        command
            .args(["-euo", "pipefail", "-c", script])
            .current_dir(LAB)
            .env("KUP_LAB_DIR", cache.path());
        command.env("no_proxy", "127.0.0.1").output().expect("cannot run bash")
    };
    let offline = run(script);
    assert!(!offline.status.success() && offline.stdout.is_empty(), "{offline:?}");
    assert!(text(&offline.stderr).contains("the newest versions need a network"), "{offline:?}");

    let earlier = cache.path().join("downloads/1.35.6-1.36.3");
    std::fs::create_dir_all(&earlier).expect("cannot create a directory");
    std::fs::write(earlier.join(".complete"), "").expect("cannot write");
    assert_eq!(text(&run(script).stdout), earlier.display().to_string());
}

#[test]
fn pinned_versions_are_never_replaced_by_others() {
    // The mirror has only newer versions.
    let mirror = Mirror::start();
    assert!(mirror.download(&mirror.address).status.success());

    let refused =
        mirror.command(&mirror.address).arg("--pinned").output().expect("cannot run the lab");

    assert!(!refused.status.success() && refused.stdout.is_empty(), "{refused:?}");
    assert!(text(&refused.stderr).contains("cannot download "), "{refused:?}");
    assert!(mirror.take_requests().iter().any(|path| path.contains("/v1.32.3/")));
}
