//! The guides' examples of a replaced file for the packages, and of a whole upgrade.

use std::fs;

use crate::harness::{Lab, assert_has};
use crate::support::guides;
use crate::support::test::Test;
use crate::support::versions::{minor, new, number, old, package};

const LIST: &str = "/etc/apt/sources.list.d/kubernetes.list";

/// Returns a user who has the packages of both versions in a directory.
fn user_with_packages(lab: &Lab) -> Test {
    let user = Lab::user();
    let repositories = lab.ssh("cp1", &format!("grep -o 'http.*stable:' {LIST}"));
    for version in [old(), new()] {
        for name in ["kubeadm", "kubelet", "kubectl"] {
            let file = format!("{name}_{}_amd64.deb", package(version));
            let url = format!("{}/{}/deb/{file}", repositories.trim(), minor(version));
            lab.ssh(
                "cp1",
                &format!("/usr/lib/apt/apt-helper download-file {url} /srv/shared/{file}"),
            );
            let content = fs::read(lab.path("shared").join(&file)).expect("a package");
            user.file(&format!("debs/{}/{file}", number(version)), content);
        }
    }
    user.current_dir(user.directory())
}

#[test]
fn one_replaced_file_upgrades_and_rolls_back_without_a_repository() {
    let lab = Lab::new(1, 1);
    let user = user_with_packages(&lab).file("kubeadm/packages.yml", guides::own_packages());
    lab.on_all_hosts(&format!("rm {LIST} /var/lib/apt/lists/*stable*; apt-get clean"));
    let packages = "dpkg -l kubeadm kubelet kubectl; ls /etc/apt/sources.list.d";
    let before = lab.on_all_hosts(packages);

    assert_has(&lab.upgrade(&user).arg("--check").run(), &["Using your kubeadm/packages.yml"]);
    assert_eq!(lab.on_all_hosts(packages), before);

    let upgraded = lab.upgrade(&user).run();
    println!("{upgraded}");
    let node = format!("w1 from {} to {}", number(old()), number(new()));
    assert_has(&upgraded, &["starts on a copy of the cluster", &node]);
    lab.assert_version(new());
    let report = user.args("report --format html").run();
    assert_has(&report, &["packages.yml", "Trial", "Tests of the nodes", "Verified versions"]);

    println!("{}", lab.play(&user.args("rollback --yes")).run());
    lab.assert_version(old());
    assert_eq!(lab.on_all_hosts(packages), before);
}

#[test]
fn upgrade_in_thirty_lines_passes_its_check_and_works() {
    let lab = Lab::new(1, 1);
    let user = Lab::user().playbook(guides::own_upgrade());
    let upgrade = lab
        .play(&user.current_dir(user.directory()).args(&format!("-e version={}", number(new()))));

    upgrade.arg("--check").run();
    lab.assert_version(old());

    upgrade.run();
    lab.start_witness("the guide's playbook");
    lab.assert_version(new());
}
