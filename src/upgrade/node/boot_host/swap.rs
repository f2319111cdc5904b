//! Swap that a boot would switch on, for a kubelet that does not start with it.

use std::fs;
use std::path::Path;

use super::fstab::{self, FSTAB};
use super::{Host, Obstacle, Subject, code};

const UNITS: &str = "/etc/systemd/system";
const ZRAM: [&str; 2] =
    ["/etc/systemd/zram-generator.conf", "/usr/lib/systemd/zram-generator.conf"];

pub(super) fn check(host: &Host) -> Vec<Obstacle> {
    let is_masked =
        |unit: &Path| fs::read_link(unit).is_ok_and(|target| target == Path::new("/dev/null"));
    if is_masked(&host.root.path(UNITS).join("swap.target")) {
        return Vec::new();
    }
    let may_be_prevented = host.has_script_with("swapoff")
        || host.files(&format!("{UNITS}/*.swap")).iter().any(|unit| is_masked(unit));
    let obstacle = |origin: String, exists: bool, command: String| Obstacle {
        subject: Subject::Swap,
        is_certain: exists && !may_be_prevented,
        evidence: format!(
            "{origin} switches swap on at boot, and the kubelet does not start with swap"
        ),
        command,
    };

    let mut found = Vec::new();
    for entry in fstab::entries(host).iter().filter(|entry| entry.is_swap) {
        let exists = entry.path().is_some_and(|path| host.has(&path));
        let command = format!("sed -i.bak -E '/^[^#]\\S*\\s+\\S+\\s+swap(\\s|$)/s/^/#/' {FSTAB}");
        found.push(obstacle(format!("the entry {} in {FSTAB}", entry.source), exists, command));
    }
    for link in host.files(&format!("{UNITS}/*.wants/*.swap")) {
        let unit = link.file_name().unwrap_or_default().to_string_lossy();
        let command = format!("systemctl disable '{unit}'");
        found.push(obstacle(format!("the unit {unit}"), link.exists(), command));
    }

    // The first of these files hides the other one.
    if let Some(file) = ZRAM.iter().find(|file| host.has(file))
        && code(&host.read(file)).any(|line| line.starts_with("[zram"))
    {
        found.push(obstacle((*file).to_owned(), false, format!("truncate -s 0 {}", ZRAM[0])));
    }
    found
}

#[cfg(test)]
mod tests {
    use super::super::found;
    use super::*;

    #[test]
    fn swap_is_certain_only_if_it_exists_and_nothing_switches_it_off() {
        let certainty = |files: &[(&str, &str)]| {
            found(files, check).into_iter().map(|(is_certain, _)| is_certain).collect::<Vec<_>>()
        };
        let (line, file) = ((FSTAB, "/swap.img\tnone swap sw 0 0\r\n"), ("/swap.img", ""));

        assert_eq!(certainty(&[line, file]), [true]);
        assert_eq!(
            certainty(&[(FSTAB, "UUID=1a none swap"), ("/dev/disk/by-uuid/1a", "")]),
            [true]
        );
        assert_eq!(certainty(&[("/etc/systemd/system/swap.target.wants/a.swap", "")]), [true]);
        assert_eq!(certainty(&[line]), [false]);
        assert_eq!(
            certainty(&[line, file, ("/etc/cron.d/swap", "@reboot root swapoff -a")]),
            [false]
        );
        assert_eq!(certainty(&[(ZRAM[1], "[zram0]")]), [false]);
        assert!(certainty(&[(ZRAM[0], ""), (ZRAM[1], "[zram0]")]).is_empty());
        assert!(
            certainty(&[(FSTAB, " # /swap.img none swap\n/swap.img none swap noauto"), file])
                .is_empty()
        );
    }
}
