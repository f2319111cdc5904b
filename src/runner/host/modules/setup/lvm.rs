//! `lvm`: volume groups, logical and physical volumes.

use std::path::Path;
use std::time::Duration;

use serde_json::{Map, Value as Json, json};

use super::text;
use crate::module_utils::process::Process;
use crate::module_utils::{Context, commands, warnings};

const OPTIONS: [&str; 7] =
    ["--noheadings", "--nosuffix", "--units", "g", "--separator", ",", "--options"];

/// Adds `lvm`, which is `N/A` without LVM's programs and for users other than root.
pub(super) fn gather(facts: &mut Map<String, Json>, context: &Context, timeout: Duration) {
    if commands::find(context, "vgs").is_none() || !rustix::process::getuid().is_root() {
        facts.insert("lvm".to_owned(), json!("N/A"));
        return;
    }
    let lines = |program, fields| lines(program, fields, timeout);
    let (vgs, lvs, pvs) = std::thread::scope(|scope| {
        let vgs = scope
            .spawn(|| volume_groups(&lines("vgs", "vg_name,pv_count,lv_count,vg_size,vg_free")));
        let lvs = scope.spawn(|| logical_volumes(&lines("lvs", "lv_name,vg_name,lv_size")));
        let pvs = physical_volumes(&lines("pvs", "pv_name,vg_name,pv_size,pv_free"));
        (vgs.join().unwrap_or_default(), lvs.join().unwrap_or_default(), pvs)
    });
    facts.insert("lvm".to_owned(), json!({"vgs": vgs, "lvs": lvs, "pvs": pvs}));
}

/// Returns the fields of each line that a program of LVM prints.
fn lines(program: &str, fields: &str, timeout: Duration) -> Vec<Vec<String>> {
    let output = Process::new(program).args(OPTIONS).arg(fields).timeout(timeout).run();
    if output.as_ref().is_ok_and(|output| output.timed_out) {
        warnings::add(format!("{program} has not answered within gather_timeout"));
    }
    let text = output.map(|output| output.stdout).unwrap_or_default();
    let fields = |line: &str| line.trim().split(',').map(str::to_owned).collect();
    text.lines().filter(|line| !line.trim().is_empty()).map(fields).collect()
}

fn volume_groups(lines: &[Vec<String>]) -> Map<String, Json> {
    let group = |line: &Vec<String>| match &line[..] {
        [name, pvs, lvs, size, free] => Some((
            name.clone(),
            json!({"size_g": size, "free_g": free, "num_lvs": lvs, "num_pvs": pvs}),
        )),
        _ => None,
    };
    lines.iter().filter_map(group).collect()
}

fn logical_volumes(lines: &[Vec<String>]) -> Map<String, Json> {
    let volume = |line: &Vec<String>| match &line[..] {
        [name, group, size] => Some((name.clone(), json!({"size_g": size, "vg": group}))),
        _ => None,
    };
    lines.iter().filter_map(volume).collect()
}

fn physical_volumes(lines: &[Vec<String>]) -> Map<String, Json> {
    let volume = |line: &Vec<String>| match &line[..] {
        [device, group, size, free] => {
            Some((mapper_name(device), json!({"size_g": size, "free_g": free, "vg": group})))
        }
        _ => None,
    };
    lines.iter().filter_map(volume).collect()
}

/// Returns the name in `/dev/mapper` of a device such as `/dev/dm-1`, and others unchanged.
fn mapper_name(device: &str) -> String {
    let number = device.strip_prefix("/dev/").filter(|name| name.starts_with("dm-"));
    let file = number.map(|name| Path::new("/sys/block").join(name).join("dm/name"));
    match file.map(|file| text(&file.to_string_lossy())).filter(|name| !name.is_empty()) {
        Some(name) => format!("/dev/mapper/{name}"),
        None => device.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn volumes_have_ansible_names() {
        let line = |text: &str| vec![text.split(',').map(str::to_owned).collect::<Vec<_>>()];
        assert_eq!(
            Json::Object(volume_groups(&line("data,1,2,9.99,4.99"))),
            json!({"data": {"size_g": "9.99", "free_g": "4.99", "num_lvs": "2", "num_pvs": "1"}})
        );
        assert_eq!(
            Json::Object(logical_volumes(&line("etcd,data,5.00"))),
            json!({"etcd": {"size_g": "5.00", "vg": "data"}})
        );
        assert_eq!(
            Json::Object(physical_volumes(&line("/dev/sdb,data,9.99,4.99"))),
            json!({"/dev/sdb": {"size_g": "9.99", "free_g": "4.99", "vg": "data"}})
        );
    }
}
