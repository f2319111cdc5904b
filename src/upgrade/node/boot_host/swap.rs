//! Swap that a boot would switch on, for a kubelet that does not start with it.

use super::fstab::{self, FSTAB};
use super::{Host, Obstacle, Subject, UNITS, code, gpt, swap_services};

const ZRAM: [&str; 2] =
    ["/etc/systemd/zram-generator.conf", "/usr/lib/systemd/zram-generator.conf"];
/// Keeps systemd from switching any swap on. Without an entry in fstab, it would look for a partition by itself.
pub(super) const MASK: &str = "systemctl mask swap.target";

/// Something that switches swap on.
pub(super) struct Origin {
    pub name: String,
    /// Whether the swap exists, and is certainly switched on unless something prevents that.
    pub is_certain: bool,
    /// A command that switches it off for good.
    pub command: String,
}

pub(super) fn check(host: &Host) -> Vec<Obstacle> {
    let units = host.files(&format!("{UNITS}/*.swap"));
    let has_masked =
        units.iter().filter_map(|unit| unit.file_name()?.to_str()).any(|unit| host.is_masked(unit));
    let of_systemd = if host.is_masked("swap.target") { Vec::new() } else { of_systemd(host) };
    let of_systemd = of_systemd
        .into_iter()
        .map(|origin| Origin { is_certain: origin.is_certain && !has_masked, ..origin });

    let may_be_prevented = host.has_script_with("swapoff");
    let obstacles = of_systemd.chain(swap_services::find(host)).map(|origin| Obstacle {
        subject: Subject::Swap,
        is_certain: origin.is_certain && !may_be_prevented,
        evidence: format!(
            "{} switches swap on at boot, and the kubelet does not start with swap",
            origin.name
        ),
        command: origin.command,
    });
    obstacles.collect()
}

/// Returns the swap that `swap.target` would switch on.
fn of_systemd(host: &Host) -> Vec<Origin> {
    let mut found = gpt::find(host);
    for entry in fstab::entries(host).iter().filter(|entry| entry.is_swap) {
        found.push(Origin {
            name: format!("the entry {} in {FSTAB}", entry.source),
            is_certain: entry.path().is_some_and(|path| host.has(&path)),
            command: format!(
                "sed -i.bak -E '/^[^#]\\S*\\s+\\S+\\s+swap(\\s|$)/s/^/#/' {FSTAB} && {MASK}"
            ),
        });
    }
    for link in host.files(&format!("{UNITS}/*.wants/*.swap")) {
        let unit = link.file_name().unwrap_or_default().to_string_lossy();
        let command = format!("systemctl disable '{unit}'");
        found.push(Origin { name: format!("the unit {unit}"), is_certain: link.exists(), command });
    }

    // The first of these files hides the other one.
    if let Some(file) = ZRAM.iter().find(|file| host.has(file))
        && code(&host.read(file)).any(|line| line.starts_with("[zram"))
    {
        let command = format!("truncate -s 0 {}", ZRAM[0]);
        found.push(Origin { name: (*file).to_owned(), is_certain: false, command });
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
