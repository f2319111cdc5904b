//! A cluster with kubeadm, kubelet and kubectl as plain programs, and etcd as a service. Needs root and
//! `tests/lab/lab build`.

use crate::support::lab::{Lab, recap};
use crate::support::versions::{new, number, old};

/// Prints the programs of a host with their checksums, owners and modes.
const PROGRAMS: &str = "cd /usr/local/bin && sha256sum kubeadm kubelet kubectl && \
    stat -c '%n %U %a' kubeadm kubelet kubectl";
/// A rollback must not need the server.
const UNREACHABLE: &str = r#"{"kube_programs": {"url": "http://127.0.0.1:9/{version}/{program}"}}"#;

#[test]
#[ignore = "takes long: make chaos"]
fn programs_without_packages_are_upgraded_and_rolled_back() {
    let lab = Lab::with_programs("programs", 1, 1);
    let user = Lab::user();
    let backups = user.path("backups");
    let run = |command: &str| {
        let command = lab.play(&user.args(command).args("-e drain_force=true"));
        let programs = serde_json::json!({"kube_programs": {"url": lab.programs()}});
        command
            .arg("-e")
            .arg(programs.to_string())
            .arg("-e")
            .arg(format!("backup_root={}", backups.display()))
    };
    let before = lab.on_all_hosts(PROGRAMS);

    let precheck = run(&format!("precheck --to {}", number(new()))).run();
    assert!(!precheck.contains("package"), "{precheck}");
    assert!(precheck.contains("kubeadm does not upgrade the external etcd"), "{precheck}");

    let upgrade = run(&format!("upgrade --yes --to {}", number(new())));
    let upgraded = upgrade.run();
    assert!(!upgraded.contains("no snapshot"), "{upgraded}");
    assert_eq!(lab.versions(), [new(), new()]);
    assert_ne!(lab.on_all_hosts(PROGRAMS), before);
    let again = upgrade.arg("-v").run();
    for (host, counts) in recap(&again) {
        assert_eq!(counts["changed"], 0, "{host} changed in a second run:\n{again}");
    }

    run("rollback --yes").arg("-e").arg(UNREACHABLE).run();
    assert_eq!(lab.versions(), [old(), old()]);
    assert_eq!(lab.on_all_hosts(PROGRAMS), before);
}
