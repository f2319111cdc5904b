//! Kernel modules and sysctls that a node needs, and that no file sets at boot. None of them is a certain obstacle, because
//! network plugins and scripts set them too.

use std::collections::BTreeMap;

use super::{Host, Obstacle, Subject, code, read};

/// Directories with systemd's settings. A file hides those of the same name in earlier ones.
const PREFIXES: [&str; 4] = ["/lib", "/usr/lib", "/usr/local/lib", "/etc"];
const MODULE: &str = "br_netfilter";
/// Sysctls, each with the value that a node needs, and the kernel's default.
const NETWORK: [(&str, &str, &str); 3] = [
    ("net.ipv4.ip_forward", "1", "0"),
    ("net.ipv6.conf.all.forwarding", "1", "0"),
    ("net.bridge.bridge-nf-call-iptables", "1", "1"),
];
/// The same for a kubelet with `protectKernelDefaults`, which does not set them itself.
const PROTECTED: [(&str, &str, &str); 3] = [
    ("vm.overcommit_memory", "1", "0"),
    ("kernel.panic", "10", "0"),
    ("kernel.panic_on_oops", "1", "0"),
];

pub(super) fn check(host: &Host, protects_defaults: bool) -> Vec<Obstacle> {
    let obstacle = |evidence, command| Obstacle {
        subject: Subject::KernelSetting,
        is_certain: false,
        evidence,
        command,
    };
    let mut found = Vec::new();

    let is_loaded =
        host.read("/proc/modules").lines().any(|line| line.split(' ').next() == Some(MODULE));
    let modules = settings(host, "modules-load.d") + &host.read("/etc/modules");
    let is_listed = code(&modules).any(|line| line.replace('-', "_") == MODULE);
    if is_loaded && !is_listed && !host.has_script_with(MODULE) && !host.is_container() {
        found.push(obstacle(
            format!("the module {MODULE} is loaded, but no file loads it at boot"),
            format!("echo {MODULE} >> /etc/modules-load.d/kubernetes.conf"),
        ));
    }

    let sysctls = settings(host, "sysctl.d");
    let protected = PROTECTED.iter().filter(|_| protects_defaults);
    for (name, needed, default) in NETWORK.iter().chain(protected) {
        let now = host.read(&format!("/proc/sys/{}", name.replace('.', "/")));
        let at_boot = last_value(&sysctls, name).unwrap_or(default);
        if now.trim() == *needed && at_boot != *needed && !host.has_script_with(name) {
            found.push(obstacle(
                format!("{name} is {needed}, but {at_boot} after a boot"),
                format!("echo '{name} = {needed}' >> /etc/sysctl.d/99-zz-kubernetes.conf"),
            ));
        }
    }
    found
}

/// Returns the files of a directory as one text, in the order in which systemd applies them.
fn settings(host: &Host, directory: &str) -> String {
    let files =
        PREFIXES.iter().flat_map(|prefix| host.files(&format!("{prefix}/{directory}/*.conf")));
    let by_name: BTreeMap<_, _> =
        files.map(|file| (file.file_name().map(ToOwned::to_owned), file)).collect();
    by_name.values().map(|file| read(file) + "\n").collect()
}

fn last_value<'a>(sysctls: &'a str, name: &str) -> Option<&'a str> {
    let pairs = code(sysctls).filter_map(|line| line.split_once('='));
    let own = pairs.filter(|(key, _)| key.trim().trim_start_matches('-').replace('/', ".") == name);
    own.last().map(|(_, value)| value.trim())
}

#[cfg(test)]
mod tests {
    use super::super::found;
    use super::*;

    #[test]
    fn settings_that_were_made_by_hand_are_reported() {
        let running =
            [("/proc/modules", "br_netfilter 32768 0"), ("/proc/sys/net/ipv4/ip_forward", "1\n")];
        let with =
            |files: &[(&str, &str)]| found(&[&running, files].concat(), |host| check(host, false));
        let module = ("/etc/modules-load.d/k8s.conf", "overlay\nbr_netfilter");
        let forwarding = ("/etc/sysctl.d/10-k8s.conf", "net/ipv4/ip_forward=1");

        assert_eq!(with(&[]).len(), 2);
        assert_eq!(with(&[module, forwarding]), []);
        assert_eq!(
            with(&[
                module,
                forwarding,
                ("/usr/lib/sysctl.d/60-cis.conf", "net.ipv4.ip_forward = 0")
            ]),
            [(false, "net.ipv4.ip_forward is 1, but 0 after a boot".to_owned())]
        );
    }
}
