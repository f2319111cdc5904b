//! `lvg`: volume groups of LVM.

use std::fs;
use std::path::PathBuf;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::json;

use crate::module_utils::args::{Flag, Text, TextList};
use crate::module_utils::changes::Changes;
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Diff, Failure, Locking, Module, Outcome, Repeat, commands,
};

/// Creates, extends, reduces or removes a volume group.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Lvg {
    /// Name of the volume group.
    vg: Text,
    /// Devices of the volume group. Required to create one.
    #[serde(default)]
    pvs: TextList,
    /// Size of an extent, such as `4` (MiB) or `128K`. Default: `4`.
    #[serde(default = "four")]
    pesize: Text,
    /// Options for `pvcreate`.
    #[serde(default)]
    pv_options: Text,
    /// Grows physical volumes to the size of their devices.
    #[serde(default)]
    pvresize: Flag,
    /// Options for `vgcreate`.
    #[serde(default)]
    vg_options: Text,
    /// State: `present`, `absent`, or `active` and `inactive` to also switch its logical volumes. Default: `present`.
    #[serde(default)]
    state: State,
    /// Removes the volume group even if it has logical volumes.
    #[serde(default)]
    force: Flag,
    /// Gives the volume group a new UUID.
    #[serde(default)]
    reset_vg_uuid: Flag,
    /// Gives the physical volumes new UUIDs.
    #[serde(default)]
    reset_pv_uuid: Flag,
    /// Removes devices that `pvs` does not name. Default: `true`.
    #[serde(default = "Flag::yes")]
    remove_extra_pvs: Flag,
}

fn four() -> Text {
    Text("4".to_owned())
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    #[default]
    Present,
    Absent,
    Active,
    Inactive,
}

const AUTOACTIVATION: &str = "--setautoactivation";

impl Module for Lvg {
    const DECLARATION: Declaration =
        Declaration::new("lvg", Repeat::Converges, Locking::None, ClusterEffect::None);

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let vg = &self.vg.0;
        let listed = ["--noheadings", "-o", "vg_name,pv_count,lv_count", "--separator", ";"];
        let listed = commands::must(context, "vgs", listed)?;
        let volumes = listed.lines().map(|line| line.trim().split(';').collect::<Vec<_>>());
        let group = volumes.into_iter().find(|parts| parts.first() == Some(&vg.as_str()));
        if self.state == State::Absent {
            return match group {
                None => Ok(Outcome::changed(false)),
                Some(parts) => self.remove(parts.get(2) == Some(&"0"), context),
            };
        }
        if self.reset_pv_uuid.0 && self.pvs.0.is_empty() {
            return Err(Failure::new(
                "reset_pv_uuid is True but all of the following are missing: pvs",
            ));
        }
        if group.is_none() && self.pvs.0.is_empty() {
            return Err(Failure::new("No physical volumes given."));
        }
        let devices = self.devices()?;
        let members = self.members(&devices, context)?;
        if group.is_none() {
            if !context.check {
                self.create(&devices, context)?;
            }
            let created = json!({"state": "present", "pvs": devices});
            let diff = || Diff::of(vg, json!({"state": "absent"}), created);
            return Ok(Outcome::changed(true).with_shown_diff(context, diff));
        }
        let mut changes = Changes::default();
        let active = self.state == State::Active;
        if matches!(self.state, State::Active | State::Inactive)
            && self.activate(active, context)?
        {
            changes.note("active", !active, active);
        }
        if self.reset_vg_uuid.0 {
            changes.note("uuid", "old", "new");
            self.change(context, "vgchange", &["-u", vg])?;
        }
        if !devices.is_empty() {
            self.set_members(&devices, &members, &mut changes, context)?;
        }
        let changed = !changes.is_empty();
        Ok(Outcome::changed(changed).with_shown_diff(context, || changes.into_diff_of(vg)))
    }
}

impl Lvg {
    fn set_members(
        &self,
        devices: &[String],
        members: &[String],
        changes: &mut Changes,
        context: &Context,
    ) -> Result<(), Failure> {
        let vg = &self.vg.0;
        for device in members {
            if self.pvresize.0 && self.resize(device, context)? {
                changes.note(&format!("size of {device}"), "part of the device", "whole device");
            }
            if self.reset_pv_uuid.0 {
                changes.note(&format!("uuid of {device}"), "old", "new");
                self.change(context, "pvchange", &["-u", device])?;
            }
        }
        let new = devices.iter().filter(|device| !members.contains(device));
        let new: Vec<&str> = new.map(String::as_str).collect();
        if !new.is_empty() {
            self.create_physical(&new, context)?;
            let words: Vec<&str> = [vg.as_str()].into_iter().chain(new.iter().copied()).collect();
            let msg = format!("Unable to extend {vg} by {}.", new.join(" "));
            self.change_or(context, "vgextend", &words, msg)?;
        }
        let is_extra = |device: &&String| self.remove_extra_pvs.0 && !devices.contains(device);
        let extra: Vec<&str> = members.iter().filter(is_extra).map(String::as_str).collect();
        if !extra.is_empty() {
            let words = ["--force", vg].into_iter().chain(extra.iter().copied());
            let msg = format!("Unable to reduce {vg} by {}.", extra.join(" "));
            self.change_or(context, "vgreduce", &words.collect::<Vec<_>>(), msg)?;
        }
        if !new.is_empty() || !extra.is_empty() {
            let kept = members.iter().filter(|device| !is_extra(device)).map(String::as_str);
            changes.note("pvs", members, kept.chain(new).collect::<Vec<_>>());
        }
        Ok(())
    }

    fn remove(&self, is_empty: bool, context: &Context) -> Result<Outcome, Failure> {
        let vg = &self.vg.0;
        if !is_empty && !self.force.0 && !context.check {
            return Err(Failure::new(format!(
                "Refuse to remove non-empty volume group {vg} without force=true"
            )));
        }
        let msg = format!("Failed to remove volume group {vg}");
        self.change_or(context, "vgremove", &["--force", vg], msg)?;
        let diff = || Diff::of(vg, json!({"state": "present"}), json!({"state": "absent"}));
        Ok(Outcome::changed(true).with_shown_diff(context, diff))
    }

    /// Returns the paths of the devices, without links.
    fn devices(&self) -> Result<Vec<String>, Failure> {
        let resolved = self.pvs.0.iter().map(|path| {
            let missing = |_| Failure::new(format!("Device {path} not found."));
            Ok(fs::canonicalize(path).map_err(missing)?.display().to_string())
        });
        resolved.collect()
    }

    /// Returns the devices in the volume group. Fails if another one has a device.
    fn members(&self, devices: &[String], context: &Context) -> Result<Vec<String>, Failure> {
        let words = ["--noheadings", "-o", "pv_name,vg_name", "--separator", ";"];
        let listed = commands::run(context, "pvs", words)?;
        if !listed.success() {
            return Err(Failure::new("Failed executing pvs command.").with_output(&listed));
        }
        let mut members = Vec::new();
        for line in listed.stdout.lines() {
            let Some((device, group)) = line.trim().split_once(';') else { continue };
            let path = fs::canonicalize(device).unwrap_or_else(|_| PathBuf::from(device));
            let path = path.display().to_string();
            if group == self.vg.0 {
                members.push(path);
            } else if !group.is_empty() && devices.contains(&path) {
                return Err(Failure::new(format!(
                    "Device {path} is already in {group} volume group."
                )));
            }
        }
        Ok(members)
    }

    fn create(&self, devices: &[String], context: &Context) -> Result<(), Failure> {
        let devices: Vec<&str> = devices.iter().map(String::as_str).collect();
        self.create_physical(&devices, context)?;
        let vg = &self.vg.0;
        let mut words: Vec<&str> = self.vg_options.0.split_whitespace().collect();
        let active = match self.state {
            State::Active => Some("y"),
            State::Inactive => Some("n"),
            _ => None,
        };
        if let Some(active) = active
            && !words.contains(&AUTOACTIVATION)
            && commands::run(context, "vgcreate", ["--help"])?.stdout.contains(AUTOACTIVATION)
        {
            words.extend([AUTOACTIVATION, active]);
        }
        words.extend(["-s", &self.pesize.0, vg]);
        words.extend(devices);
        let msg = format!("Creating volume group '{vg}' failed");
        self.change_or(context, "vgcreate", &words, msg)
    }

    fn create_physical(&self, devices: &[&str], context: &Context) -> Result<(), Failure> {
        for device in devices {
            let words = self.pv_options.0.split_whitespace().chain(["-f", device]);
            let msg = format!("Creating physical volume '{device}' failed");
            self.change_or(context, "pvcreate", &words.collect::<Vec<_>>(), msg)?;
        }
        Ok(())
    }

    /// Switches the logical volumes, now and at boot.
    fn activate(&self, active: bool, context: &Context) -> Result<bool, Failure> {
        let vg = &self.vg.0;
        let at_boot =
            commands::run(context, "vgchange", ["--help"])?.stdout.contains(AUTOACTIVATION);
        let fields = if at_boot { "lv_attr,autoactivation" } else { "lv_attr" };
        let words = ["--noheadings", "-o", fields, "--separator", ";", vg];
        let listed = commands::must(context, "vgs", words)?;
        let volumes = listed.lines().map(str::trim).filter(|line| !line.is_empty());
        let volumes: Vec<&str> = volumes.collect();
        let value = if active { "y" } else { "n" };
        let mut changed = false;
        if at_boot && volumes.iter().any(|line| line.ends_with(";enabled")) != active {
            changed = true;
            self.change(context, "vgchange", &[AUTOACTIVATION, value, vg])?;
        }
        // The fifth attribute is the state.
        if volumes.iter().any(|line| (line.as_bytes().get(4) == Some(&b'a')) != active) {
            changed = true;
            self.change(context, "vgchange", &["--activate", value, vg])?;
        }
        Ok(changed)
    }

    /// Grows a physical volume if its device has room for another extent.
    fn resize(&self, device: &str, context: &Context) -> Result<bool, Failure> {
        let fields = "dev_size,pv_size,pe_start,vg_extent_size";
        let words = [
            device,
            "--units",
            "b",
            "--columns",
            "--noheadings",
            "--nosuffix",
            "--separator",
            ";",
            "-o",
            fields,
        ];
        let text = commands::must(context, "pvdisplay", words)?;
        let sizes: Vec<u64> = text.trim().split(';').filter_map(|size| size.parse().ok()).collect();
        let [device_size, volume_size, start, extent] = sizes[..] else {
            return Err(Failure::new(format!("cannot read the size of {device}: {text}")));
        };
        let grows = device_size.saturating_sub(start + volume_size) > extent;
        if grows {
            self.change(context, "pvresize", &[device])?;
        }
        Ok(grows)
    }

    fn change(&self, context: &Context, program: &str, words: &[&str]) -> Result<(), Failure> {
        match context.check {
            true => Ok(()),
            false => commands::must(context, program, words).map(drop),
        }
    }

    /// Runs a command like [`change`](Self::change), with this message for its failure.
    fn change_or(
        &self,
        context: &Context,
        program: &str,
        words: &[&str],
        msg: String,
    ) -> Result<(), Failure> {
        self.change(context, program, words).map_err(|failure| {
            let err = failure.result.get("stderr").cloned().unwrap_or_default();
            Failure { msg, ..failure }.with("err", err)
        })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value as Json, json};

    use super::*;
    use crate::module_utils::Reply;
    use crate::module_utils::testing::FakeHost;

    /// Runs the module on a host with a volume group of the devices `a` and `b`; returns the commands that change
    /// something.
    fn run(arguments: Json, check: bool) -> (Reply, Vec<String>) {
        let mut host = FakeHost::new();
        host.context.check = check;
        for name in ["a", "b", "c"] {
            fs::write(host.path(name), "").expect("write file");
        }
        let (a, b) = (host.path("a"), host.path("b"));
        let pvs = format!("echo '  {};data'; echo '  {};data'", a.display(), b.display());
        let mut host = host.program("vgs", "echo '  data;2;1'").program("pvs", &pvs);
        for name in ["vgcreate", "vgextend", "vgreduce", "vgremove", "pvcreate"] {
            host = host.program(name, "");
        }
        let mut arguments = arguments;
        if let Some(names) = arguments["pvs"].as_array() {
            let paths = names.iter().map(|name| host.path(name.as_str().unwrap_or_default()));
            arguments["pvs"] = json!(paths.collect::<Vec<_>>());
        }
        let module: Lvg = serde_json::from_value(arguments).expect("arguments");
        let reply = module.run(&host.context);
        let directory = format!("{}/", host.path("a").parent().expect("a directory").display());
        let log = host.log().into_iter().map(|line| line.replace(&directory, ""));
        (reply, log.filter(|line| !line.starts_with("vgs") && !line.starts_with("pvs")).collect())
    }

    #[test]
    fn devices_are_added_and_removed() {
        let (reply, log) = run(json!({"vg": "data", "pvs": ["a", "c"]}), false);
        assert!(reply.expect("run").changed);
        assert_eq!(log, ["pvcreate -f c", "vgextend data c", "vgreduce --force data b"]);
        let (reply, log) = run(json!({"vg": "data", "pvs": ["a", "b"]}), false);
        assert!(!reply.expect("run").changed && log.is_empty(), "{log:?}");
        let (reply, log) = run(json!({"vg": "data", "pvs": ["a"]}), true);
        assert!(reply.expect("run").changed && log.is_empty(), "{log:?}");
    }

    #[test]
    fn group_is_created_with_its_extent_size() {
        let arguments = json!({"vg": "new", "pvs": ["c"], "pesize": 32, "vg_options": "-l 5"});
        let (reply, log) = run(arguments, false);
        assert!(reply.expect("run").changed);
        assert_eq!(log, ["pvcreate -f c", "vgcreate -l 5 -s 32 new c"]);
    }

    #[test]
    fn group_with_volumes_is_removed_only_by_force() {
        let (reply, log) = run(json!({"vg": "data", "state": "absent"}), false);
        assert!(reply.expect_err("must fail").msg.contains("non-empty") && log.is_empty());
        let (_, log) = run(json!({"vg": "data", "state": "absent", "force": true}), false);
        assert_eq!(log, ["vgremove --force data"]);
    }

    #[test]
    fn device_of_another_group_is_refused() {
        let (reply, log) = run(json!({"vg": "new", "pvs": ["a"]}), false);
        assert!(reply.expect_err("must fail").msg.ends_with("is already in data volume group."));
        assert!(log.is_empty());
    }
}
