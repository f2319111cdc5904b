//! Services that switch swap on at boot, whatever the state of `swap.target` is.

use std::collections::BTreeSet;

use super::swap::Origin;
use super::{Host, UNITS, code};

/// Directories with the files of units. The first hides the others.
const DIRECTORIES: [&str; 3] = [UNITS, "/usr/lib/systemd/system", "/lib/systemd/system"];
/// Services of packages, each with its settings, and the lines with which it switches no swap on.
const KNOWN: [(&str, &str, &[&str]); 6] = [
    (
        "armbian-zram-config",
        "/etc/default/armbian-zram-config",
        &["ENABLED=false", "SWAP=false", "ZRAM_PERCENTAGE=0"],
    ),
    ("dphys-swapfile", "/etc/dphys-swapfile", &["CONF_SWAPSIZE=0"]),
    (
        "orangepi-zram-config",
        "/etc/default/orangepi-zram-config",
        &["ENABLED=false", "SWAP=false", "ZRAM_PERCENTAGE=0"],
    ),
    ("swapspace", "", &[]),
    ("zram-config", "", &[]),
    ("zramswap", "", &[]),
];

pub(super) fn find(host: &Host) -> Vec<Origin> {
    let links = host.files(&format!("{UNITS}/*.wants/*.service"));
    let enabled: BTreeSet<_> = links.iter().filter_map(|link| link.file_name()?.to_str()).collect();
    let services =
        enabled.into_iter().filter(|unit| !host.is_masked(unit) && switches_on(host, unit));

    let origins = services.map(|unit| Origin {
        name: format!("the service {unit}"),
        is_certain: true,
        command: format!("systemctl disable '{unit}'"),
    });
    origins.collect()
}

fn switches_on(host: &Host, unit: &str) -> bool {
    // The link of a removed package remains.
    let mut files = DIRECTORIES.iter().map(|directory| format!("{directory}/{unit}"));
    let Some(file) = files.find(|file| host.has(file)) else { return false };

    match KNOWN.iter().find(|(name, ..)| unit.strip_suffix(".service") == Some(name)) {
        Some((_, settings, off)) => {
            !code(&host.read(settings)).any(|line| off.contains(&&*line.replace(['"', '\''], "")))
        }
        None => code(&host.read(&file)).any(|line| {
            let only_lists = line.contains("--show") || line.contains("swapon -s");
            line.starts_with("ExecStart") && line.contains("swapon") && !only_lists
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::super::{found, swap};

    fn with_service(name: &str, text: &str, more: &[(&str, &str)]) -> Vec<(bool, String)> {
        let link = format!("/etc/systemd/system/multi-user.target.wants/{name}.service");
        let file = format!("/etc/systemd/system/{name}.service");
        found(&[&[(&*link, ""), (&*file, text)], more].concat(), swap::check)
    }

    #[test]
    fn enabled_service_with_swap_is_an_obstacle() {
        let evidence = "the service dphys-swapfile.service switches swap on at boot, and the kubelet does not start with swap";
        let own = "ExecStart=/sbin/swapon /swapfile\nExecStop=/sbin/swapoff /swapfile";

        assert_eq!(with_service("dphys-swapfile", "", &[]), [(true, evidence.to_owned())]);
        assert!(with_service("own", own, &[])[0].0);
    }

    #[test]
    fn service_without_swap_is_accepted() {
        assert_eq!(
            with_service("dphys-swapfile", "", &[("/etc/dphys-swapfile", "CONF_SWAPSIZE=0")]),
            []
        );
        assert_eq!(
            with_service("no-swap", "ExecStart=/sbin/swapoff -a\nExecStop=/sbin/swapon -a", &[]),
            []
        );
        assert_eq!(found(&[("/lib/systemd/system/zramswap.service", "")], swap::check), []);
    }
}
