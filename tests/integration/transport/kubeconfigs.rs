//! The cluster of a task for a remote host.

use std::io::{BufRead, BufReader};
use std::os::unix::fs::symlink;
use std::process::{Child, Stdio};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;

use super::sshd::Sshd;
use crate::cluster_choice::Clusters;
use crate::support::test::{Test, binary};

/// Prints a port, and forwards its TLS connections to the URL in the argument.
const TLS_PROXY: &str = r#"
import itertools, socket, socketserver, ssl, sys
tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain("api.crt", "api.key")
class Forward(socketserver.BaseRequestHandler):
    def handle(self):
        client = tls.wrap_socket(self.request, server_side=True)
        server = socket.create_connection(("127.0.0.1", sys.argv[1].rpartition(":")[2]))
        request = client.makefile("rb")
        head = b"".join(itertools.takewhile(bytes.strip, request))
        length = head.lower().partition(b"content-length:")[2].split()[:1]
        server.sendall(head + b"\r\n" + request.read(int(length[0]) if length else 0))
        client.sendall(server.makefile("rb").read())
proxy = socketserver.ThreadingTCPServer(("127.0.0.1", 0), Forward)
print(proxy.server_address[1], flush=True)
proxy.serve_forever()
"#;

/// A control plane node of cluster one, whose user has a kubeconfig of cluster two, and a worker without kubeconfigs.
struct Nodes {
    clusters: Clusters,
    proxy: Child,
    _hosts: [Sshd; 2],
}

impl Nodes {
    fn start() -> Self {
        let clusters = Clusters::start();
        let test = &clusters.test;
        let certificate = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes \
            -keyout api.key -out api.crt -subj /CN=kubernetes \
            -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE";
        test.program("openssl").args(certificate).run();
        let python = test.program("python3").arg("-c").arg(TLS_PROXY).arg(clusters.one.url());
        let mut proxy = python.command().stdout(Stdio::piped()).spawn().unwrap();
        let port = BufReader::new(proxy.stdout.take().unwrap()).lines().next().unwrap().unwrap();

        let cluster = json!({
            "server": format!("https://127.0.0.1:{port}"),
            "certificate-authority-data": STANDARD.encode(test.read("api.crt")),
        });
        let admin_conf = json!({
            "current-context": "admin",
            "contexts": [{"name": "admin", "context": {"cluster": "one", "user": "admin"}}],
            "clusters": [{"name": "one", "cluster": cluster}],
            "users": [{"name": "admin", "user": {}}],
        });
        test.file("admin.conf", admin_conf.to_string());

        let empty = "cp -a /etc $F/etc; mount --bind $F/etc /etc; rm -rf $F/etc/kubernetes";
        let files = format!(
            "{empty}; mkdir /etc/kubernetes; cd {}; cp admin.conf two.conf /etc/kubernetes
            cp admin.conf /etc/kubernetes/copy.conf; echo 127.0.0.1 only.on.cp1 >>/etc/hosts
            sed s/127.0.0.1/only.on.cp1/g two.conf >/etc/kubernetes/inside.conf
            mkdir -p /etc/home/.kube; cp two.conf /etc/home/.kube/config
            echo '{{kind: ConfigMap, metadata: {{name: note}}}}' >/etc/note.yml",
            test.directory().display()
        );
        let hosts = [Sshd::with(&files, "SetEnv HOME=/etc/home"), Sshd::with(empty, "")];
        let (cp1, w1) = (hosts[0].inventory_line("cp1"), hosts[1].inventory_line("w1"));
        test.file("hosts", format!("[kube_control_plane]\n{cp1}\n[workers]\n{w1}\n"));
        Self { clusters, proxy, _hosts: hosts }
    }
}

impl Drop for Nodes {
    fn drop(&mut self) {
        let _ = self.proxy.kill();
        let _ = self.proxy.wait();
    }
}

/// Returns a play that deletes `note`.
fn play(test: &Test, host: &str, environment: &str, keywords: &str) -> Test {
    let task = "k8s: {kind: ConfigMap, namespace: default, name: note, state: absent}";
    let playbook = format!(
        "- {{hosts: {host}, gather_facts: false, environment: {{{environment}}},
                tasks: [{{{task}, {keywords}}}]}}\n"
    );
    test.playbook(&playbook).args("-i hosts").env("XDG_CACHE_HOME", super::sshd::cache())
}

#[test]
fn kubeconfig_of_the_control_plane_selects_the_cluster_of_the_inventory() {
    let nodes = Nodes::start();
    let (admin, copy) = ("/etc/kubernetes/admin.conf", "/etc/kubernetes/copy.conf");
    for (host, path, keywords) in [
        ("cp1", admin, ""),
        ("w1", admin, ""),
        ("cp1", copy, ""),
        ("cp1", copy, "delegate_to: localhost"),
    ] {
        let environment = format!("KUBECONFIG: {path}");
        play(&nodes.clusters.test, host, &environment, keywords).stderr("").run();
        assert_eq!(nodes.clusters.take_deleted(), ["one"], "{host} {path} {keywords}");
    }

    // Remote tasks do not inherit the variables of the controller.
    let other = nodes.clusters.test.env("K8S_AUTH_KUBECONFIG", "two.conf");
    play(&other, "cp1", &format!("KUBECONFIG: {admin}"), "").run();
    assert_eq!(nodes.clusters.take_deleted(), ["one"]);
}

#[test]
fn kubeconfig_of_another_cluster_is_used() {
    let nodes = Nodes::start();
    let test = &nodes.clusters.test;
    // Only the controller has the first path, and only the host can resolve the server of the last.
    for path in ["two.conf", "/etc/kubernetes/two.conf", "/etc/kubernetes/inside.conf"] {
        play(test, "cp1", &format!("K8S_AUTH_KUBECONFIG: {path}"), "").run();
        assert_eq!(nodes.clusters.take_deleted(), ["two"], "{path}");
    }

    for (environment, message) in [
        ("KUBECONFIG: /etc/kubernetes/none.conf", "cannot read the kubeconfig"),
        ("KUBECONFIG: /etc/kubernetes/admin.conf, K8S_AUTH_CONTEXT: two", "has no context 'two'"),
    ] {
        play(test, "cp1", environment, "").code(2).stdout_contains(message).run();
        assert_eq!(nodes.clusters.take_deleted(), [""; 0], "{environment}");
    }
}

#[test]
fn paths_in_arguments_are_those_of_the_host() {
    let nodes = Nodes::start();
    let test = &nodes.clusters.test;
    test.file("../home/.kube/config", test.read("one.conf"));

    for arguments in
        ["kubeconfig: ~/.kube/config", "kubeconfig: /etc/kubernetes/two.conf, src: /etc/note.yml"]
    {
        play(test, "cp1", "", &format!("args: {{{arguments}}}")).stderr("").run();
        assert_eq!(nodes.clusters.take_deleted(), ["two"], "{arguments}");
    }
}

#[test]
fn task_without_a_cluster_follows_ansible_only_under_its_name() {
    let nodes = Nodes::start();
    let test = &nodes.clusters.test;

    play(test, "cp1", "", "").stderr_contains("but with Ansible they would use").run();
    assert_eq!(nodes.clusters.take_deleted(), ["one"]);

    symlink(binary(), test.path("ansible-playbook")).unwrap();
    let ansible = test.program(test.path("ansible-playbook"));
    play(&ansible, "cp1", "", "").stderr("").run();
    assert_eq!(nodes.clusters.take_deleted(), ["two"]);

    // Ansible would find no kubeconfig there.
    play(&ansible, "w1", "HOME: /etc", "args: {validate_certs: false}").stderr("").run();
    assert_eq!(nodes.clusters.take_deleted(), ["one"]);
}

#[test]
fn task_for_an_unreachable_host_uses_the_inventory_unless_it_names_a_file_there() {
    let nodes = Nodes::start();
    let (test, off) = (&nodes.clusters.test, "vars: {ansible_port: 1}");
    test.file("../home/.kube/config", test.read("one.conf"));

    play(test, "w1", "", off).run();
    assert_eq!(nodes.clusters.take_deleted(), ["one"]);

    play(test, "w1", "", &format!("{off}, args: {{kubeconfig: ~/.kube/config}}")).code(4).run();
    assert_eq!(nodes.clusters.take_deleted(), [""; 0]);
}
