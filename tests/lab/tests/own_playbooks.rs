//! The guides' examples of other packages, and of a whole upgrade.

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
    assert_has(&report, &["packages.yml", "Trial", "Tests of the nodes", "Versions after the run"]);

    println!("{}", lab.play(&user.args("rollback --yes")).run());
    lab.assert_version(old());
    assert_eq!(lab.on_all_hosts(packages), before);
}

/// Gives a host a repository with the same programs under other names, in which `MINOR` stands for `1.N`.
fn offer_renamed(lab: &Lab, host: &str, prefix: &str) {
    for version in [old(), new()] {
        let (minor, exact) = (minor(version), package(version));
        let prefix = prefix.replace("MINOR", number(minor));
        lab.ssh(host, &format!(
            "set -e; mkdir -p /opt/acme; cd /opt/acme
            for name in kubeadm kubelet kubectl; do
                /usr/lib/apt/apt-helper download-file \"$(grep -o 'http.*stable:' {LIST})/{minor}/deb/${{name}}_{exact}_amd64.deb\" /tmp/usual.deb
                dpkg-deb -R /tmp/usual.deb /tmp/files
                sed -i \"s/^Package: .*/Package: {prefix}$name\\nProvides: $name\\nConflicts: $name\\nReplaces: $name/\" /tmp/files/DEBIAN/control
                file={prefix}${{name}}_{exact}_amd64.deb
                dpkg-deb -Znone -b /tmp/files $file
                {{ dpkg-deb -f $file; printf 'Filename: ./%s\\nSize: %s\\nSHA256: %.64s\\n\\n' $file $(stat -c %s $file) \"$(sha256sum $file)\"; }} >>Packages
                rm -r /tmp/usual.deb /tmp/files
            done
            echo 'deb [trusted=yes] file:/opt/acme ./' >/etc/apt/sources.list.d/acme.list; apt-get update -qq"
        ));
    }
}

#[test]
fn packages_with_other_names_are_upgraded_and_rolled_back() {
    let lab = Lab::new(1, 1);
    let user = Lab::user();
    // The worker's names have the minor version. The control plane node changes to other names with this upgrade.
    offer_renamed(&lab, "w1", "acmeMINOR-");
    let names = format!("acme{0}-kubeadm acme{0}-kubelet acme{0}-kubectl", number(minor(old())));
    lab.ssh("w1", &format!(
        "rm {LIST}; apt-get update -qq; apt-mark unhold kubeadm kubelet kubectl; apt-get install -y {names} && apt-mark hold {names} && \
         systemctl enable --now kubelet"
    ));
    offer_renamed(&lab, "cp1", "site-");
    let setting =
        "kube_package_names: {kubeadm: site-kubeadm, kubelet: site-kubelet, kubectl: site-kubectl}";
    let user =
        user.file("group_vars/kube_control_plane.yml", setting).current_dir(user.directory());
    let packages = "dpkg -l '*kube[alc]*' | awk '/^.i/ {print $1, $2, $3}'";
    let before = lab.on_all_hosts(packages);
    let changes = [
        ("w1", format!("acme{}-kubelet", number(minor(new())))),
        ("cp1", "site-kubelet".to_owned()),
    ];

    let preview = lab.upgrade(&user).args("--check --diff").run();
    println!("{preview}");
    assert_has(&preview, &["pods that leave", &format!("kube-apiserver:{}", new())]);
    assert_eq!(lab.on_all_hosts(packages), before);

    println!("{}", lab.upgrade(&user).run());
    lab.assert_version(new());
    for (host, name) in changes {
        assert_has(&preview, &[&format!("+{name} {}", package(new()))]);
        assert_has(&lab.ssh(host, packages), &[&format!("hi {name} {}", package(new()))]);
    }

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
