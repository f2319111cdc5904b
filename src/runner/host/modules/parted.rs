//! `parted`: partitions of disks.

use regex::Regex;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use crate::module_utils::args::{Flag, Number, Text, TextList};
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Diff, Failure, Locking, Module, Outcome, Repeat, commands,
    shell_words,
};

/// Decimal units, each 1000 times the one before it.
const DECIMAL: [&str; 5] = ["B", "KB", "MB", "GB", "TB"];
/// Binary units, each 1024 times the one before it.
const BINARY: [&str; 4] = ["KiB", "MiB", "GiB", "TiB"];

/// Reads, creates, resizes or removes a partition. Units are sizes, sectors and percentages, not cylinders.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Parted {
    /// Disk, such as `/dev/sdb`.
    device: Text,
    /// State: `present` creates the partition, `absent` removes it, and `info` only reads. Default: `info`.
    #[serde(default)]
    state: State,
    /// Number of the partition. Required unless `state` is `info`.
    number: Option<Number>,
    /// Alignment of new partitions: `optimal`, `minimal`, `cylinder`, `none` or `undefined`. Default: `optimal`.
    #[serde(default)]
    align: Align,
    /// Unit of the sizes in the result, and of numbers without a unit: `KiB`, `MB`, `s` (sectors), … Default: `KiB`.
    #[serde(default = "kib")]
    unit: Text,
    /// Partition table. A disk with another one loses its partitions. Default: `msdos`.
    #[serde(default = "msdos")]
    label: Text,
    /// Type of the partition: `primary`, `extended` or `logical`. Default: `primary`.
    #[serde(default = "primary")]
    part_type: Text,
    /// Start of the partition, such as `1MiB` or `10%`. Default: `0%`.
    #[serde(default = "start")]
    part_start: Text,
    /// End of the partition. Default: `100%`.
    #[serde(default = "end")]
    part_end: Text,
    /// File system that the partition table names; none is created.
    fs_type: Option<Text>,
    /// Name of the partition, for `gpt` and others.
    name: Option<Text>,
    /// Flags of the partition, such as `lvm`. Others are removed.
    #[serde(default)]
    flags: TextList,
    /// Moves the end of an existing partition to `part_end`.
    #[serde(default)]
    resize: Flag,
}

fn kib() -> Text {
    Text("KiB".to_owned())
}

fn msdos() -> Text {
    Text("msdos".to_owned())
}

fn primary() -> Text {
    Text("primary".to_owned())
}

fn start() -> Text {
    Text("0%".to_owned())
}

fn end() -> Text {
    Text("100%".to_owned())
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    Present,
    Absent,
    #[default]
    Info,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum Align {
    Cylinder,
    Minimal,
    None,
    #[default]
    Optimal,
    Undefined,
}

impl Align {
    fn name(self) -> Option<&'static str> {
        match self {
            Self::Cylinder => Some("cylinder"),
            Self::Minimal => Some("minimal"),
            Self::None => Some("none"),
            Self::Optimal => Some("optimal"),
            Self::Undefined => None,
        }
    }
}

/// A disk with its partitions.
#[derive(Debug, PartialEq)]
struct Disk {
    dev: String,
    size: f64,
    unit: String,
    table: String,
    model: String,
    logical_block: i64,
    physical_block: i64,
    partitions: Vec<Partition>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize)]
struct Partition {
    num: i64,
    begin: f64,
    end: f64,
    size: f64,
    fstype: String,
    name: String,
    flags: Vec<String>,
    unit: String,
}

impl Module for Parted {
    const DECLARATION: Declaration =
        Declaration::new("parted", Repeat::Converges, Locking::None, ClusterEffect::None);

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let known = DECIMAL.iter().chain(&BINARY).chain(&["s", "%", "compact"]);
        if !known.clone().any(|unit| *unit == self.unit.0) {
            let known: Vec<&str> = known.copied().collect();
            let unit = &self.unit.0;
            return Err(Failure::new(format!(
                "value of unit must be one of: {}, got: {unit}",
                known.join(", ")
            )));
        }
        for (name, size) in [("part_start", &self.part_start.0), ("part_end", &self.part_end.0)] {
            let size = parse_size(size);
            if !size.is_some_and(|(_, unit)| known.clone().any(|known| *known == unit)) {
                return Err(Failure::new(format!(
                    "The argument '{name}' doesn't respect required format.The size unit is case sensitive."
                ))
                .with("err", json!(size)));
            }
        }
        let disk = self.disk(context)?;
        let script = match (self.state, self.number.map(|number| number.0)) {
            (State::Info, _) => format!("unit '{}' print", self.unit.0),
            (_, None) => {
                let state = if self.state == State::Present { "present" } else { "absent" };
                return Err(Failure::new(format!(
                    "state is {state} but all of the following are missing: number"
                )));
            }
            (_, Some(number)) if number < 1 => {
                return Err(Failure::new("The partition number must be greater then 0."));
            }
            (State::Absent, Some(number)) => {
                let exists = disk.partitions.iter().any(|partition| partition.num == number);
                let script = if exists { format!("rm {number}") } else { String::new() };
                self.apply(&script, context)?;
                script
            }
            (State::Present, Some(number)) => self.create(number, &disk, context)?,
        };
        let changed = self.state != State::Info && !script.is_empty();
        let before = layout(&disk);
        let disk = if changed && !context.check { self.disk(context)? } else { disk };
        let after = || if context.check { self.planned(&disk) } else { layout(&disk) };
        Ok(Outcome::changed(changed)
            .with_shown_diff(context, || Diff::of(&self.device.0, before, after()))
            .with("script", script)
            .with("partitions", json!(disk.partitions))
            .with(
                "disk",
                json!({
                    "dev": disk.dev, "size": disk.size, "unit": disk.unit, "table": disk.table,
                    "model": disk.model, "logical_block": disk.logical_block,
                    "physical_block": disk.physical_block,
                }),
            ))
    }
}

/// Returns the table and the partitions of a disk, for a diff.
fn layout(disk: &Disk) -> Json {
    let partitions = disk.partitions.iter().map(|found| {
        let [begin, end] = [found.begin, found.end].map(|place| format!("{place}{}", found.unit));
        (
            found.num.to_string(),
            json!({"begin": begin, "end": end, "name": found.name, "flags": found.flags}),
        )
    });
    json!({"table": disk.table, "partitions": partitions.collect::<Json>()})
}

impl Parted {
    /// Returns the [`layout`] that the arguments ask for, with their sizes as they are written.
    fn planned(&self, disk: &Disk) -> Json {
        let mut all = layout(disk);
        let number = self.number.map_or(0, |number| number.0).to_string();
        if self.state == State::Absent {
            all["partitions"].as_object_mut().and_then(|all| all.shift_remove(&number));
            return all;
        }
        if disk.table != self.label.0 {
            all = json!({"table": self.label.0, "partitions": {}});
        }
        let partition = &mut all["partitions"][&number];
        if partition.is_null() || self.resize.0 {
            partition["end"] = json!(self.part_end.0);
        }
        if partition["begin"].is_null() {
            partition["begin"] = json!(self.part_start.0);
        }
        if let Some(name) = &self.name {
            partition["name"] = json!(name.0);
        }
        if !self.flags.0.is_empty() {
            partition["flags"] = json!(self.flags.0);
        }
        all
    }

    fn disk(&self, context: &Context) -> Result<Disk, Failure> {
        let (device, unit) = (&self.device.0, &self.unit.0);
        let words = ["-s", "-m", device, "--", "unit", unit, "print"];
        let output = commands::run(context, "parted", words)?;
        if !output.success() && !output.stderr.contains("unrecognised disk label") {
            let command = words.join(" ");
            let msg = format!(
                "Error while getting device information with parted script: 'parted {command}'"
            );
            return Err(Failure::new(msg)
                .with("rc", output.rc)
                .with("out", output.stdout)
                .with("err", output.stderr));
        }
        parse_disk(&output.stdout, unit).ok_or_else(|| {
            Failure::new(format!("Error interpreting parted size output: '{}'", output.stdout))
        })
    }

    /// Creates the partition and sets its properties; returns the commands for parted.
    fn create(&self, number: i64, disk: &Disk, context: &Context) -> Result<String, Failure> {
        let find = |disk: &Disk| disk.partitions.iter().find(|p| p.num == number).cloned();
        let existing = find(disk).filter(|_| disk.table == self.label.0);
        let mut script = Vec::new();
        if disk.table != self.label.0 {
            script.push(format!("mklabel {}", self.label.0));
        }
        if existing.is_none() {
            let fs_type = self.fs_type.iter().map(|fs_type| fs_type.0.as_str());
            let words = ["mkpart", &self.part_type.0].into_iter().chain(fs_type);
            let words = words.chain([self.part_start.0.as_str(), &self.part_end.0]);
            script.push(words.collect::<Vec<_>>().join(" "));
        }
        let mut script = self.with_unit(&script);
        if let Some(partition) = &existing
            && self.resize.0
            && self.ends_elsewhere(partition, disk)
        {
            script = format!("resizepart {number} {}", self.part_end.0);
        }
        self.apply(&script, context)?;
        let partition = match script.is_empty() {
            true => existing,
            false if context.check => None,
            false => find(&self.disk(context)?),
        };
        let properties = self.with_unit(&self.properties(number, &partition.unwrap_or_default()));
        self.apply(&properties, context)?;
        let all = [script, properties].into_iter().filter(|script| !script.is_empty());
        Ok(all.collect::<Vec<_>>().join(" "))
    }

    /// Returns the commands that set the name and the flags of a partition.
    fn properties(&self, number: i64, partition: &Partition) -> Vec<String> {
        let mut script = Vec::new();
        if let Some(name) = self.name.as_ref().filter(|name| name.0 != partition.name) {
            script.push(format!("name {number} '\"{}\"'", name.0));
        }
        let mut flags = self.flags.0.clone();
        if flags.is_empty() {
            return script;
        }
        if flags.iter().any(|flag| flag == "esp") && !flags.iter().any(|flag| flag == "boot") {
            flags.push("boot".to_owned());
        }
        let on = flags.iter().filter(|flag| !partition.flags.contains(flag));
        script.extend(on.map(|flag| format!("set {number} {flag} on")));
        let off = partition.flags.iter().filter(|flag| !flags.contains(flag));
        script.extend(off.map(|flag| format!("set {number} {flag} off")));
        script
    }

    fn ends_elsewhere(&self, partition: &Partition, disk: &Disk) -> bool {
        let Some((size, unit)) = parse_size(&self.part_end.0) else { return false };
        let wanted = match unit {
            "%" => bytes((disk.size.trunc() * size / 100.0).trunc(), &self.unit.0),
            "" => bytes(size, &self.unit.0),
            unit => bytes(size, unit),
        };
        bytes(partition.end, &self.unit.0) != wanted
    }

    fn with_unit(&self, script: &[String]) -> String {
        match script {
            [] => String::new(),
            script => format!("unit {} {}", self.unit.0, script.join(" ")),
        }
    }

    fn apply(&self, script: &str, context: &Context) -> Result<(), Failure> {
        if script.is_empty() || context.check {
            return Ok(());
        }
        let align = self.align.name().into_iter().flat_map(|align| ["-a", align]);
        let mut words = vec!["-s"];
        words.extend(can_fix(context)?.then_some("-f"));
        words.extend(["-m"].into_iter().chain(align).chain([&*self.device.0, "--"]));
        let script = shell_words::split(script).map_err(Failure::new)?;
        words.extend(script.iter().map(String::as_str));
        let output = commands::run(context, "parted", &words)?;
        if output.success() {
            return Ok(());
        }
        let msg = format!("Error while running parted script: parted {}", words.join(" "));
        Err(Failure::new(msg)
            .with("rc", output.rc)
            .with("out", output.stdout)
            .with("err", output.stderr))
    }
}

/// Returns whether parted can correct the end of a table after the disk has grown (since 3.4.64).
fn can_fix(context: &Context) -> Result<bool, Failure> {
    let text = commands::must(context, "parted", ["--version"])?;
    let version = text.lines().next().and_then(|line| line.rsplit(' ').next()).unwrap_or_default();
    let parts: Vec<u64> = version.split('.').filter_map(|part| part.parse().ok()).collect();
    Ok(parts >= vec![3, 4, 64])
}

/// Splits a size into its number and unit.
fn parse_size(text: &str) -> Option<(f64, &str)> {
    let pattern = Regex::new(r"^(-?[\d.]+) *([A-Za-z%]*)$").ok()?;
    let found = pattern.captures(text)?;
    Some((found.get(1)?.as_str().parse().ok()?, found.get(2)?.as_str()))
}

/// Converts a size to bytes, or to sectors for the unit `s`.
fn bytes(size: f64, unit: &str) -> i64 {
    let power = |units: &[&str], base: f64, first: usize| {
        let index = units.iter().position(|known| *known == unit)?;
        Some(base.powi((index + first) as i32))
    };
    let factor = power(&DECIMAL, 1000.0, 0).or_else(|| power(&BINARY, 1024.0, 1));
    (size * factor.unwrap_or(1.0)) as i64
}

/// Parses the machine-readable output of parted.
fn parse_disk(text: &str, unit: &str) -> Option<Disk> {
    let mut lines = text.lines().map(|line| line.trim().trim_end_matches(';'));
    let rows = lines.by_ref().filter(|line| !line.is_empty()).skip(1);
    let mut rows = rows.map(|line| line.split(':').collect::<Vec<_>>());
    let number = |text: &str| parse_size(text).map(|(number, _)| number);
    let [dev, size, _, logical, physical, table, model, ..] = rows.next()?[..] else { return None };
    let (size, found) = parse_size(size)?;
    let found = if found.is_empty() { unit } else { found };
    let partition = |row: Vec<&str>| {
        let [num, begin, end, size, fstype, name, flags, ..] = row[..] else { return None };
        let flags = flags.split(", ").filter(|flag| !flag.is_empty()).map(str::to_owned);
        Some(Partition {
            num: num.parse().ok()?,
            begin: number(begin)?,
            end: number(end)?,
            size: number(size)?,
            fstype: fstype.to_owned(),
            name: name.to_owned(),
            flags: flags.collect(),
            unit: unit.to_lowercase(),
        })
    };
    Some(Disk {
        dev: dev.to_owned(),
        size,
        unit: found.to_lowercase(),
        table: table.to_owned(),
        model: model.to_owned(),
        logical_block: logical.parse().ok()?,
        physical_block: physical.parse().ok()?,
        partitions: rows.map(partition).collect::<Option<_>>()?,
    })
}
