//! The files of `make dist`, installed and used outside the checkout: `make test-dist`.

use std::fs;
use std::net::{SocketAddr, TcpListener};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use crate::harness::furniture::{TRAITS, assert_furnished, furnished};
use crate::harness::{Lab, recap};
use crate::support::guides;
use crate::support::test::Test;
use crate::support::versions::{new, number, old};

const PROJECT: &str = env!("CARGO_MANIFEST_DIR");
const VERSION: &str = env!("CARGO_PKG_VERSION");

/// Runs a script in a directory, and returns its output.
#[track_caller]
fn shell(directory: &Path, script: &str) -> String {
    let mut command = Command::new("bash");
    command.args(["-euo", "pipefail", "-c", script]).current_dir(directory);
    command.env("PROJECT", PROJECT).env("DIST", format!("{PROJECT}/target/dist"));
    let output = command.env("VERSION", VERSION).output().expect("cannot run bash");
    assert!(output.status.success(), "{script}: {output:?}");
    String::from_utf8_lossy(&output.stdout).trim().to_owned()
}

/// Returns a script that runs a server until its input ends.
fn until_input_ends(server: &str) -> String {
    format!("{server} & read line; kill $!")
}

/// Starts a script whose input ends when the result is dropped.
fn start(directory: &Path, script: &str) -> Child {
    let mut command = Command::new("sh");
    command.args(["-c", script]).current_dir(directory).stdin(Stdio::piped());
    command.spawn().expect("cannot run sh")
}

fn free_address() -> SocketAddr {
    TcpListener::bind("127.0.0.1:0").and_then(|it| it.local_addr()).expect("a free port")
}

/// Returns a user who has installed `bin/kup-play` with a script.
fn install(script: &str) -> Test {
    let user = Test::new();
    shell(&user.directory(), script);
    let user = user.program(user.path("bin/kup-play"));
    user.args("--version").stdout_contains(VERSION).run();
    user
}

fn upgrade_after(installation: &str) {
    let user = install(installation);
    let lab = Lab::new(1, 1);
    lab.upgrade(&user).run();
    assert_eq!(lab.versions(), [new(), new()]);
}

#[test]
fn deb_runs_the_commands_of_the_readme() {
    let user = install(
        "mkdir -p root/var/lib/dpkg; ln -s root/usr/bin bin
        dpkg --root=root --force-depends --install $DIST/kup-play_${VERSION}_amd64.deb",
    );
    let lab = furnished(1, TRAITS);
    lab.start_app();
    let kubeconfig = fs::read(lab.path("kubeconfig")).expect("cannot read the kubeconfig");
    let user = user
        .program("/bin/sh")
        .unprivileged()
        .env("PATH", format!("{}:/usr/bin", user.path("bin").display()))
        .file("../home/.kube/config", kubeconfig)
        .file("inventory.yml", lab.inventory_for(&user, "keys").to_string());

    let mut versions = Vec::new();
    for command in guides::all_commands(include_str!("../../../README.md")) {
        let asks = command.starts_with("upgrade ") || command.starts_with("rollback");
        let answers: &[_] = if asks { &[("Type yes", "yes\n")] } else { &[] };

        let output = user.arg("-c").arg(format!("kup-play {command}")).run_on_terminal(answers);

        println!("$ kup-play {command}\n{output}");
        // Nothing was interrupted.
        assert_eq!(output.code, Some(command.starts_with("resume").into()), "{command}");
        if asks {
            versions.extend(lab.versions());
            assert_furnished(&lab);
        }
    }
    assert_eq!(versions, [new(), new(), old(), old()]);
    assert!(user.read("run.html").contains("Versions after the run"));
}

#[test]
fn wheel_upgrades_a_cluster() {
    upgrade_after(
        "python3 -m venv python; python/bin/pip install --quiet uv
        UV_TOOL_DIR=tools UV_TOOL_BIN_DIR=bin python/bin/uv tool install --no-index --find-links $DIST kup-play",
    );
}

#[test]
fn cargo_install_upgrades_a_cluster() {
    upgrade_after("cargo install --quiet --locked --root . --git file://$PROJECT kup-play");
}

#[test]
fn packages_do_not_depend_on_the_umask_or_the_checkout() {
    let test = Test::new();
    let script = "umask 077; ssh-keygen -q -t ed25519 -N '' -f key; echo \"kup-play $(cat key.pub)\" >signers
        SIGN_KEY=$PWD/key $PROJECT/packaging/build $PROJECT/target/programs . >&2
        ssh-keygen -Y verify -f signers -I kup-play -n kup-play -s SHA256SUMS.sig <SHA256SUMS >&2
        cat SHA256SUMS";
    let first = shell(&test.directory(), "cat $DIST/SHA256SUMS");
    assert_eq!(shell(&test.directory(), script), first);
    assert_eq!(first.lines().count(), 12, "{first}");
    let materials = test.read(&format!("kup-play-{VERSION}.cdx.json"));
    assert!(materials.contains("path+file://./src/runner#") && !materials.contains("file:///"));
}

#[test]
fn image_has_both_architectures_and_runs_without_root() {
    for (architecture, emulator) in [("amd64", ""), ("arm64", "/qemu")] {
        let script = format!(
            "apt-get install -y -qq --no-install-recommends skopeo qemu-user-static >&2
            skopeo --override-arch {architecture} copy -q oci-archive:$DIST/kup-play-$VERSION.oci.tar oci:image:one
            umoci unpack --image image:one bundle >&2
            cp /usr/bin/qemu-aarch64-static bundle/rootfs/qemu; mknod -m 666 bundle/rootfs/null c 1 3
            mkdir -p bundle/rootfs/dev; mv bundle/rootfs/null bundle/rootfs/dev/
            inside() {{ chroot --userspec 65532:65532 bundle/rootfs {emulator} \"$@\" 2>&1; }}
            inside /usr/bin/kup-play --version; inside /bin/busybox uname -m
            chroot bundle/rootfs {emulator} /usr/bin/ssh -V 2>&1"
        );
        let output = shell(&Test::new().directory(), &script);
        let machine = if emulator.is_empty() { "x86_64" } else { "aarch64" };
        assert!([VERSION, machine, "OpenSSH"].iter().all(|text| output.contains(text)), "{output}");
    }
}

const PLAYBOOK: &str = "
- hosts: all
  tasks:
    - copy: {content: '{{ ansible_architecture }}', dest: /root/architecture}
    - {command: uname -m, register: machine, changed_when: false, async: 60, poll: 1}
    - assert: {that: machine.stdout == ansible_architecture}
    - kube_packages:
        packages: [kubelet]
        version: 1.34.9-*
        programs: {url: 'http://{{ mirror }}/{arch}/{program}'}
    - wait_for: {path: /run/containerd/containerd.sock, timeout: 120}
    - image_pull: {images: ['{{ registry }}/app:1']}
      register: images
      failed_when: images.refused | length > 0
";

/// Creates a host of each architecture, and a program and an image that name it.
const HOSTS: &str = r#"
    apt-get install -y -qq --no-install-recommends skopeo >&2
    umoci init --layout image
    for each in amd64 arm64; do
        echo $each $($PROJECT/tests/lab/small-host $each $each containerd) >>hosts
        mkdir -p mirror/$each
        printf '#!/bin/sh\n# %s\necho Kubernetes v1.34.9\n' $each >mirror/$each/kubelet
        sha256sum <mirror/$each/kubelet | tee mirror/$each/{kubeadm,kubelet}.sha256
        umoci new --image image:$each
        umoci config --image image:$each --architecture $each
        umoci insert --image image:$each mirror/$each/kubelet /app
        skopeo copy -q --preserve-digests --dest-tls-verify=false oci:image:$each docker://$REGISTRY/app:$each
    done
    jq '.manifests[] |= (.platform = {os: "linux", architecture: .annotations[]})' image/index.json |
        curl -fsS -X PUT -H 'Content-Type: application/vnd.oci.image.index.v1+json' --data-binary @- $REGISTRY/v2/app/manifests/1
    $PROJECT/packaging/try $DIST/kup-play-$VERSION-x86_64-linux.tar.gz
    tar -xf $DIST/kup-play-$VERSION-x86_64-linux.tar.gz --strip-components 1
"#;

#[test]
fn each_host_gets_the_agent_the_programs_and_the_images_of_its_architecture() {
    const MACHINES: [(&str, &str); 2] = [("amd64", "x86_64"), ("arm64", "aarch64")];
    let test = Test::new().file("site.yml", PLAYBOOK);
    let directory = test.directory();
    let registry = free_address();
    let settings = format!(
        "{{version: 0.1, log: {{level: error, accesslog: {{disabled: true}}}}, http: {{addr: '{registry}'}}, storage: {{inmemory: {{}}}}}}"
    );
    test.file("registry.yml", settings);
    let mut servers =
        vec![start(&directory, &until_input_ends("docker-registry serve registry.yml 2>log"))];
    shell(&directory, &format!("REGISTRY={registry}{HOSTS}"));
    let mirror = free_address();
    servers.push(start(
        &directory,
        &until_input_ends(&format!("busybox httpd -f -p {mirror} -h mirror")),
    ));
    let runtime = until_input_ends("containerd --log-level fatal");
    for (host, _) in MACHINES {
        servers.push(start(&directory, &format!("ssh -F {host}/ssh_config {host} '{runtime}'")));
    }

    let run = test.program(test.path("bin/kup-play")).args("site.yml -i hosts");
    let run = run.args(&format!("-e mirror={mirror} -e registry={registry}"));
    run.run();
    let second = run.run();
    assert_eq!(second.stdout.matches("changed=0").count(), 2, "{second}");
    for (host, machine) in MACHINES {
        assert_eq!(test.read(&format!("{host}/root/root/architecture")), machine);
        let kubelet = test.read(&format!("{host}/root/usr/local/bin/kubelet"));
        assert!(kubelet.contains(host), "{kubelet}");
        let unpacked = format!("find {host}/root/var/lib/containerd -name app -exec cat {{}} +");
        assert_eq!(shell(&directory, &unpacked), kubelet.trim());
    }
    for mut server in servers {
        server.wait().expect("cannot stop a server");
    }
}

/// Changes a file as another user, and moves a pod.
const AS_ANOTHER_USER: &str = "
- hosts: w1
  become: true
  tasks:
    - copy: {content: '{{ ansible_hostname }}', dest: /root/released}
    - shell: find /home/ops /root -path '*/.cache/kup-play/*' -size +1M -printf ' %s '
      register: agents
    - debug: {msg: '{{ agents.stdout }}'}
    - kubectl_drain: {state: drained}
    - kubectl_drain: {state: uncordoned}
";

#[test]
fn release_build_runs_with_its_own_agent() {
    let built = Command::new("make").arg("build").output().expect("cannot run make");
    assert!(built.status.success(), "{built:?}");
    // Next to the directory of the build that is tested.
    let debug = Path::new(env!("CARGO_BIN_EXE_kup-play")).parent().expect("a directory");
    let release = debug.with_file_name("release");
    let [program, agent] = ["kup-play", "kup-play-agent"].map(|name| release.join(name));

    let lab = Lab::new(1, 1);
    let user = Lab::user().program(&program).playbook(AS_ANOTHER_USER).args("-e ansible_user=ops");
    for changed in [4, 3] {
        let output = lab.play(&user).start().end();
        assert!(output.is_success(), "{output}");
        // The agent of the build, not the program itself.
        let size = fs::metadata(&agent).expect("the agent").len().to_string();
        assert!(output.contains(&format!(" {size} ")), "{output}");
        assert_eq!(recap(&output)["w1"]["changed"], changed, "{output}");
    }
    assert_eq!(lab.ssh("w1", "cat /root/released"), "w1");
    lab.ssh("w1", "rm /root/released");
    let plan = format!("plan --to {}", number(new()));
    let output = lab.play(&Lab::user().program(&program).args(&plan)).start().end();
    assert!(output.is_success(), "{output}");
    lab.release();
}
