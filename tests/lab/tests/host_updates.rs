//! Updates of a host with its own kernel in the drain of an upgrade, with a real reboot during which the run is killed.

use crate::harness::{Lab, assert_has};
use crate::support::versions::new;

/// Installs three packages, and offers a later version of each. That of `linux-image-lab` has a kernel.
const OFFER: &str = r"
mkdir -p /srv/updates && cd /srv/updates
for version in 1 2; do
    for name in tool driver linux-image-lab; do
        mkdir -p /tmp/$name/DEBIAN /tmp/$name/boot
        printf 'Package: %s\nVersion: %s\nArchitecture: all\nMaintainer: lab\nDescription: lab\n' $name $version >/tmp/$name/DEBIAN/control
        echo $version >/tmp/$name/boot/$name
        [ $name$version != linux-image-lab2 ] || echo kernel >/tmp/$name/boot/vmlinuz-lab
        dpkg-deb -b /tmp/$name $name.deb
        [ $version = 1 ] || { cat /tmp/$name/DEBIAN/control; printf 'Filename: ./%s\nSize: %s\nSHA256: %s\n\n' \
            $name.deb $(stat -c %s $name.deb) $(sha256sum $name.deb | cut -c -64); } >>Packages
    done
    [ $version = 2 ] || dpkg -i *.deb
done
echo 'deb [trusted=yes] file:/srv/updates ./' >/etc/apt/sources.list.d/updates.list
apt-mark unhold kubeadm kubelet kubectl";
/// Makes the kernel's settings permanent, as the guide of kubeadm does.
const KERNEL: &str = "mkdir -p /etc/modules-load.d /etc/sysctl.d && echo br_netfilter >/etc/modules-load.d/k8s.conf && echo net.ipv4.ip_forward=1 >/etc/sysctl.d/k8s.conf";
/// The host's journal does not survive a boot.
const COUNT_BOOTS: &str = r#"
printf '[Service]\nType=oneshot\nExecStart=/bin/sh -c "echo boot >>/var/boots"\n[Install]\nWantedBy=multi-user.target\n' \
    >/etc/systemd/system/count-boots.service
systemctl enable count-boots"#;
const REBOOT: &str = "Reboot the host";
const SWAP: &str = "dd if=/dev/zero of=/swap.img bs=1M count=16 && mkswap /swap.img && echo '/swap.img none swap sw 0 0' >>/etc/fstab";

#[test]
fn upgrade_updates_the_host_with_one_drain_and_one_reboot() {
    let lab = Lab::with_options(1, 0, "--system ubuntu");
    lab.ssh("cp1", OFFER);
    lab.ssh("cp1", KERNEL);
    lab.ssh("cp1", SWAP);
    lab.ssh("cp1", COUNT_BOOTS);
    let user = Lab::user();
    // The kernel lacks the controller cpuset, which kubeadm demands.
    let settings = r#"{"maintenance_exclude": ["driv*"], "kubeadm_ignore_preflight_errors": ["SystemVerification"]}"#;
    let upgrade = lab.upgrade(&user).args("--update-hosts -e").arg(settings);

    let refused = upgrade.code(2).run();
    assert_has(&refused, &["boot-swap", "Nothing was changed"]);
    let text = refused.to_string();
    lab.ssh("cp1", text.lines().find(|line| line.trim().starts_with("sed ")).expect("a command"));

    let mut run = upgrade.start();
    // Each wait has ten minutes.
    run.wait_for("Upgrade the control plane nodes");
    run.wait_for("Upgrade the control plane's kubelets");
    run.wait_until(REBOOT, || user.begun(REBOOT, "cp1") > 0);
    run.wait_until("the shutdown", || !lab.succeeds("cp1", "true"));
    run.kill();
    println!("{}", run.output());
    let resumed = user.args("resume --yes").run();
    println!("{resumed}");
    assert_has(&resumed, &["Waiting for cp1, which was rebooting"]);

    assert_eq!(lab.versions(), [new()]);
    assert_eq!(lab.ssh("cp1", "cat /var/boots"), "boot\n");
    assert_eq!(
        lab.ssh("cp1", "dpkg-query -W driver linux-image-lab tool"),
        "driver\t1\nlinux-image-lab\t2\ntool\t2\n"
    );
    let report: serde_json::Value =
        serde_json::from_str(&user.args("report --format json").run().stdout).expect("JSON");
    assert_eq!(report["nodes"][0]["cordoned"].as_array().map(Vec::len), Some(1));
    lab.assert_released();
    assert_has(&upgrade.run(), &["Nothing to upgrade"]);
}
