//! `filesystem`: file systems on devices and in image files.

use std::fs;
use std::os::unix::fs::FileTypeExt;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value as Json, json};

use crate::module_utils::args::{Flag, HostPath, Text};
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Diff, Failure, Locking, Module, Outcome, Repeat, commands,
};

/// Creates, grows or removes a file system. bcachefs and ufs are not supported.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Filesystem {
    /// Device or image file.
    #[serde(alias = "device")]
    dev: HostPath,
    /// State: `present` creates the file system, `absent` removes all signatures. Default: `present`.
    #[serde(default)]
    state: State,
    /// Type of the file system. Required to create one.
    #[serde(alias = "type")]
    fstype: Option<FsType>,
    /// Options for the program that creates the file system.
    #[serde(default)]
    opts: Text,
    /// Creates the file system even if there is another one.
    #[serde(default)]
    force: Flag,
    /// Grows an existing file system to the size of its device.
    #[serde(default)]
    resizefs: Flag,
    /// UUID of the file system: a UUID, `random`, `time` or `clear`, as its program accepts it.
    uuid: Option<Text>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    #[default]
    Present,
    Absent,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum FsType {
    Btrfs,
    Ext2,
    Ext3,
    #[serde(alias = "ext4dev")]
    Ext4,
    F2fs,
    Lvm,
    Ocfs2,
    Reiserfs,
    Swap,
    Vfat,
    Xfs,
}

/// Programs for a type of file systems.
struct Programs {
    /// Type as blkid reports it.
    name: &'static str,
    /// Type in messages.
    title: &'static str,
    create: &'static [&'static str],
    /// Option that sets the UUID of a new file system.
    new_uuid: Option<&'static str>,
    /// Command that sets the UUID of an existing one.
    set_uuid: Option<&'static [&'static str]>,
    grow: Option<&'static [&'static str]>,
    /// Grows only mounted file systems, by their mount point.
    grows_mounted: bool,
}

impl FsType {
    const fn programs(self) -> Programs {
        let plain = Programs {
            name: "",
            title: "",
            create: &[],
            new_uuid: None,
            set_uuid: None,
            grow: None,
            grows_mounted: false,
        };
        let ext = Programs {
            new_uuid: Some("-U"),
            set_uuid: Some(&["tune2fs", "-U"]),
            grow: Some(&["resize2fs"]),
            ..plain
        };
        match self {
            Self::Btrfs => Programs {
                name: "btrfs",
                title: "Btrfs",
                create: &["mkfs.btrfs", "-f"],
                grow: Some(&["btrfs", "filesystem", "resize", "max"]),
                grows_mounted: true,
                ..plain
            },
            Self::Ext2 => {
                Programs { name: "ext2", title: "Ext2", create: &["mkfs.ext2", "-F"], ..ext }
            }
            Self::Ext3 => {
                Programs { name: "ext3", title: "Ext3", create: &["mkfs.ext3", "-F"], ..ext }
            }
            Self::Ext4 => {
                Programs { name: "ext4", title: "Ext4", create: &["mkfs.ext4", "-F"], ..ext }
            }
            Self::F2fs => Programs {
                name: "f2fs",
                title: "F2fs",
                create: &["mkfs.f2fs", "-f"],
                grow: Some(&["resize.f2fs"]),
                ..plain
            },
            Self::Lvm => Programs {
                name: "LVM2_member",
                title: "LVM",
                create: &["pvcreate", "-f"],
                new_uuid: Some("--uuid"),
                set_uuid: Some(&["pvchange", "-u"]),
                grow: Some(&["pvresize"]),
                ..plain
            },
            Self::Ocfs2 => Programs { name: "ocfs2", create: &["mkfs.ocfs2", "-Fx"], ..plain },
            Self::Reiserfs => {
                Programs { name: "reiserfs", create: &["mkfs.reiserfs", "-q"], ..plain }
            }
            Self::Swap => Programs { name: "swap", create: &["mkswap", "-f"], ..plain },
            Self::Vfat => Programs {
                name: "vfat",
                title: "VFAT",
                create: &["mkfs.vfat"],
                grow: Some(&["fatresize", "-s", "max"]),
                ..plain
            },
            Self::Xfs => Programs {
                name: "xfs",
                title: "XFS",
                create: &["mkfs.xfs", "-f"],
                set_uuid: Some(&["xfs_admin", "-U"]),
                grow: Some(&["xfs_growfs"]),
                grows_mounted: true,
                ..plain
            },
        }
    }
}

impl Module for Filesystem {
    const DECLARATION: Declaration =
        Declaration::new("filesystem", Repeat::Converges, Locking::None, ClusterEffect::None);

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let dev = self.dev.display().to_string();
        if !self.dev.exists() {
            let msg = format!("Device {dev} not found.");
            return match self.state {
                State::Present => Err(Failure::new(msg)),
                State::Absent => Ok(Outcome::changed(false).with("msg", msg)),
            };
        }
        let found = ["-c", "/dev/null", "-o", "value", "-s", "TYPE", &dev];
        let found = commands::run(context, "blkid", found)?;
        let current = found.stdout.trim();
        if self.state == State::Absent {
            if !current.is_empty() && !context.check {
                commands::must(context, "wipefs", ["--all", &dev])?;
            }
            return Ok(Outcome::changed(!current.is_empty())
                .with_shown_diff(context, || self.diff("fstype", current, Json::Null)));
        }
        let Some(fstype) = self.fstype else {
            return Err(Failure::new(
                "state is present but all of the following are missing: fstype",
            ));
        };
        if self.resizefs.0 && self.uuid.is_some() {
            return Err(Failure::new("parameters are mutually exclusive: resizefs|uuid"));
        }
        let programs = fstype.programs();
        if self.uuid.is_some() && programs.new_uuid.or(programs.set_uuid.map(|_| "")).is_none() {
            return Err(Failure::new(format!(
                "module does not support UUID option for this filesystem ({}) yet.",
                programs.name
            )));
        }
        if current == programs.name {
            if self.resizefs.0 {
                return self.grow(fstype, context);
            }
            if let Some(uuid) = &self.uuid {
                let words = ["-c", "/dev/null", "-o", "value", "-s", "UUID", &dev];
                let old =
                    context.diff.then(|| commands::run(context, "blkid", words)).transpose()?;
                let diff = || self.diff("uuid", old.unwrap_or_default().stdout.trim(), &*uuid.0);
                return Ok(self
                    .set_uuid(&uuid.0, &programs, context)?
                    .with_shown_diff(context, diff));
            }
            if !self.force.0 {
                return Ok(Outcome::changed(false));
            }
        } else if !current.is_empty() && !self.force.0 {
            return Err(Failure::new(format!(
                "'{dev}' is already used as {current}, use force=true to overwrite"
            ))
            .with("rc", found.rc)
            .with("err", found.stderr));
        }
        if !context.check {
            self.create(&programs, context)?;
        }
        let old = Some(current).filter(|name| !name.is_empty());
        // The same type is created anew with `force`.
        let new = format!("{}, empty", programs.name);
        Ok(Outcome::changed(true).with_shown_diff(context, || self.diff("fstype", old, new)))
    }
}

impl Filesystem {
    fn diff(&self, name: &str, before: impl Into<Json>, after: impl Into<Json>) -> Diff {
        Diff::of(
            self.dev.display().to_string(),
            json!({name: before.into()}),
            json!({name: after.into()}),
        )
    }

    fn create(&self, programs: &Programs, context: &Context) -> Result<(), Failure> {
        let Some((program, options)) = programs.create.split_first() else { return Ok(()) };
        let mut words: Vec<&str> = options.to_vec();
        words.extend(self.opts.0.split_whitespace());
        let dev = self.dev.display().to_string();
        if let (Some(uuid), Some(option)) = (&self.uuid, programs.new_uuid)
            && !self.opts.0.split_whitespace().any(|word| word == option)
        {
            words.extend([option, &uuid.0]);
            words.extend((programs.name == "LVM2_member").then_some("--norestorefile"));
        }
        words.push(&dev);
        commands::must(context, program, words)?;
        match &self.uuid {
            Some(uuid) if programs.new_uuid.is_none() => {
                self.set_uuid(&uuid.0, programs, context).map(drop)
            }
            _ => Ok(()),
        }
    }

    fn set_uuid(
        &self,
        uuid: &str,
        programs: &Programs,
        context: &Context,
    ) -> Result<Outcome, Failure> {
        let dev = self.dev.display().to_string();
        let Some([program, options @ ..]) = programs.set_uuid else {
            return Ok(Outcome::changed(false));
        };
        if context.check {
            let msg = format!("Changing {} filesystem UUID on device {dev}", programs.title);
            return Ok(Outcome::changed(true).with("msg", msg));
        }
        // pvchange only sets a random one.
        let uuid = (programs.name != "LVM2_member").then_some(uuid);
        let words = options.iter().copied().chain(uuid).chain([&*dev]);
        let msg = commands::must(context, program, words)?;
        Ok(Outcome::changed(true).with("msg", msg))
    }

    fn grow(&self, fstype: FsType, context: &Context) -> Result<Outcome, Failure> {
        let programs = fstype.programs();
        let (dev, name) = (self.dev.display().to_string(), programs.name);
        let Some([program, options @ ..]) = programs.grow else {
            return Err(Failure::new(format!(
                "module does not support resizing {name} filesystem yet."
            )));
        };
        let mountpoint = self.mountpoint(context)?;
        let target = if programs.grows_mounted { mountpoint.as_deref() } else { Some(&*dev) };
        let unmounted =
            || Failure::new(format!("{dev} needs to be mounted for {} operations", programs.title));
        let size = match fstype {
            FsType::Btrfs => btrfs_size(mountpoint.as_deref().ok_or_else(unmounted)?, context)?,
            FsType::Xfs => xfs_size(mountpoint.as_deref().unwrap_or(&dev), context)?,
            FsType::F2fs => {
                let text = commands::must(context, "dump.f2fs", [&dev])?;
                product(&text, "Info: sector size = ", "Info: total FS sectors = ")
            }
            FsType::Vfat => {
                let text = commands::must(context, "fatresize", ["--info", &dev])?;
                number_after(&text, "Size:").or_else(|| number_after(&text, "Cur size:"))
            }
            FsType::Lvm => {
                let words = ["--noheadings", "-o", "pv_size", "--units", "b", "--nosuffix", &dev];
                commands::must(context, "pvs", words)?.trim().parse().ok()
            }
            _ => {
                let text = commands::must(context, "tune2fs", ["-l", &dev])?;
                product(&text, "Block count:", "Block size:")
            }
        };
        let size = size.ok_or_else(|| {
            Failure::new(format!("cannot read the size of the {name} filesystem on {dev}"))
        })?;
        let room = self.size(context)?;
        let grown = |msg: String| {
            Outcome::changed(true)
                .with("msg", msg)
                .with_shown_diff(context, || self.diff("size", size, room))
        };
        if size >= room {
            let msg = format!("{} filesystem is using the whole device {dev}", programs.title);
            return Ok(Outcome::changed(false).with("msg", msg));
        }
        if context.check {
            let msg = format!("resizing filesystem {} on device {dev}", programs.title);
            return Ok(grown(msg));
        }
        let words = options.iter().copied().chain([target.ok_or_else(unmounted)?]);
        Ok(grown(commands::must(context, program, words)?))
    }

    /// Returns the size of the device in bytes.
    fn size(&self, context: &Context) -> Result<u64, Failure> {
        let dev = self.dev.display().to_string();
        let unsupported = || Failure::new(format!("Target device not supported: {dev}"));
        let metadata = fs::metadata(&self.dev).map_err(|_| unsupported())?;
        if metadata.file_type().is_block_device() {
            let size = commands::must(context, "blockdev", ["--getsize64", &dev])?;
            return size.trim().parse().map_err(|_| unsupported());
        }
        if metadata.is_file() { Ok(metadata.len()) } else { Err(unsupported()) }
    }

    fn mountpoint(&self, context: &Context) -> Result<Option<String>, Failure> {
        let dev = self.dev.display().to_string();
        let words = ["--mtab", "--noheadings", "--output", "TARGET", "--source", &dev];
        let found = commands::run(context, "findmnt", words)?;
        Ok(found.stdout.lines().next().filter(|_| found.success()).map(str::to_owned))
    }
}

/// Returns the number behind a label.
fn number_after(text: &str, label: &str) -> Option<u64> {
    let rest = text.lines().find_map(|line| line.trim_start().strip_prefix(label))?;
    rest.split_whitespace().next()?.parse().ok()
}

fn product(text: &str, first: &str, second: &str) -> Option<u64> {
    number_after(text, first)?.checked_mul(number_after(text, second)?)
}

fn btrfs_size(mountpoint: &str, context: &Context) -> Result<Option<u64>, Failure> {
    let text = commands::must(context, "btrfs", ["filesystem", "usage", "-b", mountpoint])?;
    Ok(number_after(&text, "Device size:"))
}

/// Reads the line `data     =     bsize=4096   blocks=262144, imaxpct=25`.
fn xfs_size(target: &str, context: &Context) -> Result<Option<u64>, Failure> {
    let text = commands::must(context, "xfs_info", [target])?;
    let line = text.lines().find(|line| line.starts_with("data ")).unwrap_or_default();
    let number = |name: &str| -> Option<u64> {
        let start = line.find(name)? + name.len();
        let digits = line.get(start..)?.split(|c: char| !c.is_ascii_digit()).next()?;
        digits.parse().ok()
    };
    Ok(number("bsize=").and_then(|size| size.checked_mul(number("blocks=")?)))
}
