//! A single node whose new components do not start, one after the other.

use crate::harness::{Lab, assert_has};
use crate::support::versions::{new, old};

const IMAGES: &str = "ctr -n k8s.io images";

/// Returns the name of the newest image of a component.
fn image(lab: &Lab, component: &str) -> String {
    lab.ssh(
        "cp1",
        &format!("{IMAGES} ls -q | grep /{component}: | grep -v intact | sort -V | tail -n 1"),
    )
    .trim()
    .to_owned()
}

#[test]
fn previous_control_plane_answers_and_the_next_step_works() {
    let lab = Lab::new(1, 0);
    let other = image(&lab, "kube-controller-manager");
    let images = ["etcd", "kube-apiserver", "kube-scheduler"].map(|name| (name, image(&lab, name)));
    // The hook runs after the trial.
    let tasks = images.iter().map(|(_, image)| {
        format!(
            "- shell: {IMAGES} tag {image} {image}-intact && {IMAGES} tag --force {other} {image}\n"
        )
    });
    let user = Lab::user().hook("before_upgrade", &tasks.collect::<String>());

    let mut command = lab.upgrade(&user).using_hooks();
    for (name, image) in images {
        let failed = command.code(2).run();

        println!("{failed}");
        assert_has(&failed, &[&format!("{name}: executable file not found")]);
        // Without etcd, the API server has crash-looped, and the kubelet would pause for minutes.
        assert!(
            name == "etcd" || !failed.contains("after a restart of the kubelet"),
            "a shortcut has defeated kubeadm's undo"
        );
        assert_has(&lab.kubectl(&["get", "--raw", "/version"]), &[old()]);
        assert_has(&lab.system("daemonset/kube-proxy"), &[&format!("kube-proxy:{}", old())]);

        lab.ssh("cp1", &format!("{IMAGES} tag --force {image}-intact {image}"));
        command = failed.suggested(&user, "continues");
    }

    println!("{}", command.run());
    lab.assert_version(new());

    // An API server that breaks later, under a kubelet that has never reached it.
    lab.ssh("cp1", &format!("{IMAGES} tag --force {other} {}", image(&lab, "kube-apiserver")));
    lab.ssh("cp1", "pkill -9 -x kube-apiserver; systemctl restart kubelet");
    let rollback = lab.kup("rollback --yes").run();
    println!("{rollback}");
    assert_has(&rollback, &["no API server runs on cp1", "and keep the data"]);
    lab.assert_version(old());
}
