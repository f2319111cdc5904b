//! `lvol`: logical volumes of LVM.

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::json;

use crate::module_utils::args::{Flag, Text, TextList};
use crate::module_utils::changes::Changes;
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Diff, Failure, Locking, Module, Outcome, Repeat, commands,
    shell_words,
};

/// Creates, resizes, activates or removes a logical volume. With `--check`, the volume is neither activated nor
/// deactivated.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Lvol {
    /// Name of the volume group.
    vg: Text,
    /// Name of the logical volume.
    lv: Option<Text>,
    /// Size: a number with a unit (`512m`, `10g`; without one, MiB) or a percentage (`50%VG`, `100%FREE`). `+` and `-`
    /// before it change the size by that.
    size: Option<Text>,
    /// Options for `lvcreate`.
    #[serde(default)]
    opts: Text,
    /// State of the volume: `present` or `absent`. Default: `present`.
    #[serde(default)]
    state: State,
    /// Allows to shrink or remove the volume, which destroys data.
    #[serde(default)]
    force: Flag,
    /// Shrinks the volume if it is larger than `size`. Default: `true`.
    #[serde(default = "Flag::yes")]
    shrink: Flag,
    /// Makes the volume available. Default: `true`.
    #[serde(default = "Flag::yes")]
    active: Flag,
    /// Name of a snapshot of the volume to create.
    snapshot: Option<Text>,
    /// Devices for the volume.
    #[serde(default)]
    pvs: TextList,
    /// Resizes the file system together with the volume.
    #[serde(default)]
    resizefs: Flag,
    /// Name of a thin pool, which is created unless `lv` is a volume in it.
    thinpool: Option<Text>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    #[default]
    Present,
    Absent,
}

/// A requested size.
#[derive(Clone, Debug, PartialEq)]
struct Size {
    /// `+` or `-` if the size changes by this value.
    sign: Option<char>,
    /// The value as written, without its sign and unit.
    number: String,
    value: f64,
    /// Whole of a percentage: `VG`, `PVS`, `FREE` or `ORIGIN`.
    percent_of: Option<String>,
    unit: char,
}

/// A volume as `lvs` lists it.
struct Volume {
    name: String,
    size: f64,
    attributes: String,
}

/// Size, free space and extent size of the volume group.
struct Room {
    size: f64,
    free: f64,
    extent: f64,
}

impl Volume {
    fn has(&self, position: usize, letter: u8) -> bool {
        self.attributes.as_bytes().get(position) == Some(&letter)
    }
}

impl Module for Lvol {
    const DECLARATION: Declaration =
        Declaration::new("lvol", Repeat::Converges, Locking::None, ClusterEffect::None);

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let (lv, pool) = (self.lv.as_ref(), self.thinpool.as_ref());
        let Some(named) = self.snapshot.as_ref().or(lv).or(pool).map(|name| name.0.as_str()) else {
            return Err(Failure::new("one of the following is required: lv, thinpool"));
        };
        let size = self.size.as_ref().map(|size| self.parsed(&size.0)).transpose()?;
        let unit = size.as_ref().map_or('m', |size| size.unit).to_ascii_lowercase();
        let vg = &self.vg.0;
        let (groups, volumes) = match (self.groups(unit, context)?, self.volumes(unit, context)?) {
            (Ok(groups), Ok(volumes)) => (groups, volumes),
            _ if self.state == State::Absent => {
                let text = format!("Volume group {vg} does not exist.");
                return Ok(Outcome::changed(false).with("stdout", text));
            }
            (Err(failure), _) | (_, Err(failure)) => return Err(failure),
        };
        self.check_origin(&volumes)?;
        let short = named.rsplit('/').next().unwrap_or(named);
        let found = volumes.iter().find(|volume| volume.name == named || volume.name == short);
        match (found, self.state) {
            (None, State::Absent) => Ok(Outcome::changed(false).with("msg", "")),
            (None, State::Present) => {
                let created =
                    json!({"state": "present", "size": self.size.as_ref().map(|size| &size.0)});
                let diff = || Diff::of(self.path(named), json!({"state": "absent"}), created);
                Ok(self.create(size, &volumes, context)?.with_shown_diff(context, diff))
            }
            (Some(volume), State::Absent) => {
                let removed = json!({"state": "present", "size": format!("{}{unit}", volume.size)});
                let diff = || Diff::of(self.path(named), removed, json!({"state": "absent"}));
                Ok(self.remove(volume, context)?.with_shown_diff(context, diff))
            }
            (Some(volume), State::Present) => {
                let mut changes = Changes::default();
                if let Some(size) = size
                    && let Some(wanted) = self.target(volume, &size, &groups)
                    && self.resize(volume, &size, wanted, &groups, context)?
                {
                    changes.note(
                        "size",
                        format!("{}{unit}", volume.size),
                        format!("{wanted}{unit}"),
                    );
                }
                if volume.has(4, b'a') != self.active.0 {
                    changes.note("active", !self.active.0, self.active.0);
                }
                if !context.check {
                    let option = if self.active.0 { "-ay" } else { "-an" };
                    let verb = if self.active.0 { "activate" } else { "deactivate" };
                    let msg = format!("Failed to {verb} logical volume {}", volume.name);
                    run(context, "lvchange", &[option, &self.path(&volume.name)], msg)?;
                }
                Ok(Outcome::changed(!changes.is_empty())
                    .with("vg", vg.clone())
                    .with("lv", volume.name.clone())
                    .with("size", volume.size)
                    .with_shown_diff(context, || changes.into_diff_of(self.path(named))))
            }
        }
    }
}

impl Lvol {
    fn path(&self, name: &str) -> String {
        format!("{}/{name}", self.vg.0)
    }

    fn parsed(&self, text: &str) -> Result<Size, Failure> {
        let sign = text.chars().next().filter(|first| matches!(first, '+' | '-'));
        let rest = text.trim_start_matches(['+', '-']);
        let bad = |number: &str| Failure::new(format!("Bad size specification of '{number}'"));
        if let Some((number, whole)) = rest.split_once('%') {
            let value: f64 = number.parse().map_err(|_| bad(rest))?;
            if value > 100.0 {
                return Err(Failure::new("Size percentage cannot be larger than 100%"));
            }
            if whole == "ORIGIN" && self.snapshot.is_none() {
                return Err(Failure::new(
                    "Percentage of ORIGIN supported only for snapshot volumes",
                ));
            }
            if !["VG", "PVS", "FREE", "ORIGIN"].contains(&whole) {
                return Err(Failure::new("Specify extents as a percentage of VG|PVS|FREE|ORIGIN"));
            }
            let percent_of = Some(whole.to_owned());
            return Ok(Size { sign, number: number.to_owned(), value, percent_of, unit: 'm' });
        }
        let unit = rest.chars().last().filter(|last| "bskmgtpeBSKMGTPE".contains(*last));
        let number = rest.trim_end_matches(|c: char| Some(c) == unit);
        let is_number = number.starts_with(|c: char| c.is_ascii_digit());
        let value = number.parse().ok().filter(|_| is_number).ok_or_else(|| bad(number))?;
        Ok(Size {
            sign,
            number: number.to_owned(),
            value,
            percent_of: None,
            unit: unit.unwrap_or('m'),
        })
    }

    fn groups(&self, unit: char, context: &Context) -> Result<Result<Room, Failure>, Failure> {
        let listed = self.list("vgs", "vg_name,size,free,vg_extent_size", unit, context)?;
        Ok(listed.and_then(|rows| {
            let number = |index: usize| rows.first()?.get(index)?.parse::<f64>().ok();
            match (number(1), number(2), number(3)) {
                (Some(size), Some(free), Some(extent)) => Ok(Room { size, free, extent }),
                _ => Err(Failure::new("cannot read the size of the volume group")),
            }
        }))
    }

    fn volumes(
        &self,
        unit: char,
        context: &Context,
    ) -> Result<Result<Vec<Volume>, Failure>, Failure> {
        let listed = self.list("lvs", "lv_name,size,lv_attr", unit, context)?;
        Ok(listed.map(|rows| {
            let volume = |row: Vec<String>| {
                let [name, size, attributes] = <[String; 3]>::try_from(row).ok()?;
                let name = name.replace(['[', ']'], "");
                Some(Volume { name, size: size.parse().ok()?, attributes })
            };
            rows.into_iter().filter_map(volume).collect()
        }))
    }

    /// Returns the rows that a program lists; the inner error means that the volume group does not exist.
    fn list(
        &self,
        program: &str,
        fields: &str,
        unit: char,
        context: &Context,
    ) -> Result<Result<Vec<Vec<String>>, Failure>, Failure> {
        let (vg, unit) = (&self.vg.0, unit.to_string());
        let all = (program == "lvs").then_some("-a");
        let words = ["--noheadings", "--nosuffix", "-o", fields, "--units", &unit, "--separator"];
        let words = all.into_iter().chain(words).chain([";", vg]);
        let output = commands::run(context, program, words)?;
        if !output.success() {
            let msg = format!("Volume group {vg} does not exist.");
            return Ok(Err(Failure::new(msg).with("rc", output.rc).with("err", output.stderr)));
        }
        let row = |line: &str| line.trim().split(';').map(str::to_owned).collect();
        Ok(Ok(output.stdout.lines().map(row).collect()))
    }

    /// Checks that the origin of a snapshot and the pool of a thin volume exist.
    fn check_origin(&self, volumes: &[Volume]) -> Result<(), Failure> {
        let vg = &self.vg.0;
        let find = |name: &Option<Text>| {
            let name = name.as_ref()?;
            volumes.iter().find(|volume| volume.name == name.0)
        };
        let name =
            |name: &Option<Text>| name.as_ref().map_or_else(String::new, |name| name.0.clone());
        if self.snapshot.is_some() {
            return match find(&self.lv).or_else(|| find(&self.thinpool)) {
                Some(origin) if !origin.has(0, b't') && self.thinpool.is_none() => Ok(()),
                Some(_) => Err(Failure::new("Snapshots of thin pool LVs are not supported.")),
                None => Err(Failure::new(format!(
                    "Snapshot origin LV {} does not exist in volume group {vg}.",
                    name(&self.lv)
                ))),
            };
        }
        if self.lv.is_some() && self.thinpool.is_some() && find(&self.thinpool).is_none() {
            return Err(Failure::new(format!(
                "Thin pool LV {} does not exist in volume group {vg}.",
                name(&self.thinpool)
            )));
        }
        Ok(())
    }

    fn create(
        &self,
        size: Option<Size>,
        volumes: &[Volume],
        context: &Context,
    ) -> Result<Outcome, Failure> {
        let name = |name: &Option<Text>| name.as_ref().map(|name| name.0.clone());
        let is_thin_origin = volumes
            .iter()
            .any(|volume| Some(&volume.name) == name(&self.lv).as_ref() && volume.has(0, b'V'));
        if let Some(size) = &size
            && (size.sign == Some('-') || size.sign.is_some() && size.percent_of.is_none())
        {
            return Err(Failure::new(format!(
                "Bad size specification of '{}{}' for creating LV",
                size.sign.unwrap_or_default(),
                size.number
            )));
        }
        if size.is_none() && !(self.snapshot.is_some() && is_thin_origin) {
            return Err(Failure::new("No size given."));
        }
        let options = shell_words::split(&self.opts.0).map_err(Failure::new)?;
        let is_thin = self.snapshot.is_none() && self.thinpool.is_some() && self.lv.is_some();
        if is_thin && size.as_ref().is_some_and(|size| size.percent_of.is_some()) {
            return Err(Failure::new("Thin volume sizing with percentage not supported."));
        }
        let size: Vec<String> = size.iter().flat_map(|size| size.words(is_thin)).collect();
        let mut words = vec!["--yes".to_owned()];
        let strings =
            |words: &[&str]| words.iter().map(|&word| word.to_owned()).collect::<Vec<_>>();
        match (name(&self.snapshot), name(&self.thinpool), name(&self.lv)) {
            (Some(snapshot), _, lv) => {
                words.extend(size);
                words.extend(strings(&["-s", "-n", &snapshot]));
                words.extend(options);
                words.push(self.path(&lv.unwrap_or_default()));
            }
            (None, Some(pool), lv) => {
                words.extend(lv.into_iter().flat_map(|lv| ["-n".to_owned(), lv]));
                words.extend(size);
                words.extend(options);
                words.extend(["-T".to_owned(), self.path(&pool)]);
            }
            (None, None, lv) => {
                words.extend(["-n".to_owned(), lv.unwrap_or_default()]);
                words.extend(size);
                words.extend(options);
                words.push(self.vg.0.clone());
                words.extend(self.pvs.0.clone());
            }
        }
        let lv = name(&self.lv).unwrap_or_else(|| "None".to_owned());
        let msg = format!("Creating logical volume '{lv}' failed");
        self.tested(context, "lvcreate", &words, msg)?;
        Ok(Outcome::changed(true).with("msg", ""))
    }

    fn remove(&self, volume: &Volume, context: &Context) -> Result<Outcome, Failure> {
        if !self.force.0 {
            return Err(Failure::new(format!(
                "Sorry, no removal of logical volume {} without force=true.",
                volume.name
            )));
        }
        let msg = format!("Failed to remove logical volume {}", volume.name);
        self.tested(context, "lvremove", &["--force".to_owned(), self.path(&volume.name)], msg)?;
        Ok(Outcome::changed(true))
    }

    /// Returns whether the volume was resized.
    fn resize(
        &self,
        volume: &Volume,
        size: &Size,
        wanted: f64,
        room: &Room,
        context: &Context,
    ) -> Result<bool, Failure> {
        let (name, unit) = (&volume.name, size.unit);
        let program = if wanted > volume.size {
            let missing = wanted - volume.size;
            if size.percent_of.is_some() && room.free < missing {
                return Err(Failure::new(format!(
                    "Logical Volume {name} could not be extended. Not enough free space left ({missing}{unit} required \
                     / {}{unit} available)",
                    room.free
                )));
            }
            "lvextend"
        } else {
            if wanted <= 0.0 || size.percent_of.is_some() && wanted < 1.0 {
                return Err(Failure::new(format!("Sorry, no shrinking of {name} to 0 permitted.")));
            }
            if !self.force.0 {
                return Err(Failure::new(format!(
                    "Sorry, no shrinking of {name} without force=true."
                )));
            }
            "lvreduce"
        };
        let mut words: Vec<String> = Vec::new();
        words.extend((program == "lvreduce").then(|| "--force".to_owned()));
        words.extend(self.resizefs.0.then(|| "--resizefs".to_owned()));
        words.extend(context.check.then(|| "--test".to_owned()));
        words.extend(size.words(false));
        words.push(self.path(name));
        words.extend(self.pvs.0.clone());
        let output = commands::run(context, program, &words)?;
        let says = |text: &str| output.stdout.contains(text) || output.stderr.contains(text);
        if says("matches existing size") || says("not larger than existing size") {
            return Ok(false);
        }
        if output.success() && !says("Reached maximum COW size") {
            return Ok(true);
        }
        let msg = format!("Unable to resize {name} to {}{unit}", size.number);
        Err(Failure::new(msg).with("rc", output.rc).with("err", output.stderr))
    }

    /// Returns the size that the volume must get; None if it keeps its size.
    fn target(&self, volume: &Volume, size: &Size, room: &Room) -> Option<f64> {
        let value = match size.percent_of.as_deref() {
            None => size.value,
            Some("VG" | "PVS") => size.value * room.size / 100.0,
            Some(_) => size.value * room.free / 100.0,
        };
        let wanted = match size.sign {
            Some('+') => volume.size + value,
            Some(_) => volume.size - value,
            None => value,
        };
        if size.percent_of.is_none() {
            let shrinks = self.shrink.0 || size.sign.is_some();
            return (wanted > volume.size || shrinks && wanted < volume.size).then_some(wanted);
        }
        let wanted = wanted - wanted % room.extent;
        // A volume may be up to an extent larger.
        let is_larger = volume.size > wanted + room.extent;
        (wanted > volume.size || self.shrink.0 && is_larger).then_some(wanted)
    }

    /// Runs a command that also has a test mode.
    fn tested(
        &self,
        context: &Context,
        program: &str,
        words: &[String],
        msg: String,
    ) -> Result<(), Failure> {
        let test = context.check.then_some("--test");
        let words = test.into_iter().chain(words.iter().map(String::as_str));
        run(context, program, &words.collect::<Vec<_>>(), msg)
    }
}

impl Size {
    /// Returns the option for a program of LVM. Thin volumes have a virtual size.
    fn words(&self, is_thin: bool) -> [String; 2] {
        let sign = self.sign.map_or_else(String::new, String::from);
        match &self.percent_of {
            Some(whole) => ["-l".to_owned(), format!("{sign}{}%{whole}", self.number)],
            None => {
                let option = if is_thin { "-V" } else { "-L" };
                [option.to_owned(), format!("{sign}{}{}", self.number, self.unit)]
            }
        }
    }
}

fn run(context: &Context, program: &str, words: &[&str], msg: String) -> Result<(), Failure> {
    let output = commands::run(context, program, words)?;
    match output.success() {
        true => Ok(()),
        false => Err(Failure::new(msg).with("rc", output.rc).with("err", output.stderr)),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value as Json, json};

    use super::*;
    use crate::module_utils::Reply;
    use crate::module_utils::testing::FakeHost;

    /// Runs the module on a host with the active volume `root` of 512 MiB in a group with as much free space; returns
    /// the commands that change something.
    fn run_on_host(arguments: Json) -> (Reply, Vec<String>) {
        let mut host = FakeHost::new()
            .program("vgs", "echo '  data;1024.00;512.00;4.00'")
            .program("lvs", "echo '  root;512.00;-wi-a-----'");
        for name in ["lvcreate", "lvextend", "lvreduce", "lvremove", "lvchange"] {
            host = host.program(name, "");
        }
        let mut arguments = arguments;
        arguments["vg"] = json!("data");
        let module: Lvol = serde_json::from_value(arguments).expect("arguments");
        let reply = module.run(&host.context);
        let log = host
            .log()
            .into_iter()
            .filter(|line| !line.starts_with("vgs") && !line.starts_with("lvs"));
        (reply, log.collect())
    }

    #[test]
    fn volume_is_created_and_resized() {
        for (arguments, command) in [
            (json!({"lv": "new", "size": "2g"}), "lvcreate --yes -n new -L 2g data"),
            (json!({"lv": "new", "size": 512}), "lvcreate --yes -n new -L 512m data"),
            (json!({"lv": "new", "size": "100%FREE"}), "lvcreate --yes -n new -l 100%FREE data"),
            (json!({"lv": "root", "size": "768"}), "lvextend -L 768m data/root"),
            (
                json!({"lv": "root", "size": "+100%FREE", "resizefs": true}),
                "lvextend --resizefs -l +100%FREE data/root",
            ),
            (
                json!({"lv": "root", "size": "25%VG", "force": true}),
                "lvreduce --force -l 25%VG data/root",
            ),
            (
                json!({"lv": "root", "snapshot": "copy", "size": "64m"}),
                "lvcreate --yes -L 64m -s -n copy data/root",
            ),
            (json!({"thinpool": "pool", "size": "1g"}), "lvcreate --yes -L 1g -T data/pool"),
        ] {
            let (reply, log) = run_on_host(arguments);
            assert!(reply.expect("run").changed, "{command}");
            assert_eq!(log.first().map(String::as_str), Some(command));
        }
    }

    #[test]
    fn volume_is_unchanged_when_it_has_the_size() {
        for size in ["512", "50%VG"] {
            let (reply, log) = run_on_host(json!({"lv": "root", "size": size}));
            assert!(!reply.expect("run").changed);
            assert_eq!(log, ["lvchange -ay data/root"]);
        }
    }

    #[test]
    fn data_is_destroyed_only_by_force() {
        for arguments in
            [json!({"lv": "root", "size": "256"}), json!({"lv": "root", "state": "absent"})]
        {
            let (reply, log) = run_on_host(arguments);
            assert!(reply.expect_err("must fail").msg.starts_with("Sorry, no ") && log.is_empty());
        }
    }
}
