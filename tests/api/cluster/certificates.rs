//! The certificates of an API server and its users.

use std::fs;
use std::path::Path;
use std::process::Command;

/// Creates a self-signed certificate, whose key also signs the tokens of service accounts, and a CA for clients.
pub(super) fn create(directory: &Path) {
    // The system's configuration would make it a CA, which rustls refuses for a server.
    fs::write(directory.join("openssl.cnf"), "[req]\ndistinguished_name = name\n[name]\n")
        .expect("cannot write a file");
    let options = "req -config openssl.cnf -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes
        -subj /CN=kubernetes -addext subjectAltName=IP:127.0.0.1,DNS:*.default.svc -keyout tls.key -out tls.crt";
    openssl(directory, options);
    let options = "req -config openssl.cnf -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes
        -subj /CN=users -addext basicConstraints=CA:true -keyout users.key -out users.crt";
    openssl(directory, options);
}

/// Returns an administrator's certificate without extensions, which OpenSSL 3.0 issues in version 1, and its key.
pub(super) fn issue(directory: &Path) -> [String; 2] {
    let request = "req -config openssl.cnf -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes
            -subj /O=system:masters/CN=ann -keyout ann.key -out ann.csr";
    openssl(directory, request);
    openssl(
        directory,
        "x509 -req -in ann.csr -CA users.crt -CAkey users.key -set_serial 2 -out ann.crt",
    );
    ["ann.crt", "ann.key"]
        .map(|name| fs::read_to_string(directory.join(name)).expect("cannot read a certificate"))
}

fn openssl(directory: &Path, options: &str) {
    let output =
        Command::new("openssl").args(options.split_whitespace()).current_dir(directory).output();
    let output = output.expect("cannot run openssl");
    assert!(output.status.success(), "cannot create a certificate: {output:?}");
}
