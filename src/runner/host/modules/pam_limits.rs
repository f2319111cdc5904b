//! `pam_limits`: limits of users in `/etc/security/limits.conf`.

use std::path::PathBuf;

use schemars::JsonSchema;
use serde::Deserialize;

use crate::module_utils::args::{Flag, HostPath, Text};
use crate::module_utils::text_file::{TextFile, Writing};
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat,
};

const ITEMS: [&str; 19] = [
    "core",
    "data",
    "fsize",
    "memlock",
    "nofile",
    "rss",
    "stack",
    "cpu",
    "nproc",
    "as",
    "maxlogins",
    "maxsyslogins",
    "priority",
    "locks",
    "sigpending",
    "msgqueue",
    "nice",
    "rtprio",
    "chroot",
];
const UNLIMITED: [&str; 3] = ["unlimited", "infinity", "-1"];

/// Sets a limit of a user or group in a file of limits.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct PamLimits {
    /// User, `@group`, `*` or another domain of limits.conf.
    domain: Text,
    /// Type of the limit: `soft`, `hard` or `-` for both.
    limit_type: LimitType,
    /// Limited item, such as `nofile`.
    limit_item: Text,
    /// Limit: a number or `unlimited`.
    value: Text,
    /// Keeps the larger one of the current and the new value.
    #[serde(default)]
    use_max: Flag,
    /// Keeps the smaller one of the current and the new value.
    #[serde(default)]
    use_min: Flag,
    /// Creates a backup of the file before a change.
    #[serde(default)]
    backup: Flag,
    /// File of limits. Default: `/etc/security/limits.conf`.
    #[serde(default = "limits_conf")]
    dest: HostPath,
    /// Comment behind the limit.
    #[serde(default)]
    comment: Text,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
enum LimitType {
    #[serde(rename = "soft")]
    Soft,
    #[serde(rename = "hard")]
    Hard,
    #[serde(rename = "-")]
    Both,
}

impl LimitType {
    fn name(self) -> &'static str {
        match self {
            Self::Soft => "soft",
            Self::Hard => "hard",
            Self::Both => "-",
        }
    }
}

fn limits_conf() -> HostPath {
    HostPath(PathBuf::from("/etc/security/limits.conf"))
}

impl Module for PamLimits {
    const DECLARATION: Declaration =
        Declaration::new("pam_limits", Repeat::Converges, Locking::None, ClusterEffect::None);

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        if !ITEMS.contains(&&*self.limit_item.0) {
            return Err(Failure::new(format!(
                "value of limit_item must be one of: {}, got: {}",
                ITEMS.join(", "),
                self.limit_item.0
            )));
        }
        if self.use_max.0 && self.use_min.0 {
            return Err(Failure::new("Cannot use use_min and use_max at the same time."));
        }
        check_value(&self.limit_item.0, &self.value.0, "")?;
        let directory = self.dest.parent().unwrap_or(&self.dest);
        if !self.dest.is_file() && !directory.is_dir() {
            return Err(Failure::new(format!(
                "directory {} is not writable (check presence, access rights, use sudo)",
                directory.display()
            )));
        }
        let file = TextFile::read(&self.dest)?;
        let (text, line) = self.edited(&file.text)?;
        let writing = Writing { backup: self.backup.0, ..Writing::default() };
        Ok(file.finish(&text, &line, &writing, context)?.with("msg", line))
    }
}

impl PamLimits {
    /// Returns the new text of the file and the line with the limit.
    fn edited(&self, text: &str) -> Result<(String, String), Failure> {
        let mut new = String::with_capacity(text.len());
        // As in Ansible, a changed limit without a comment gets the one of an earlier line, with its line end.
        let mut comment = self.comment.0.clone();
        let mut found = None;
        for line in text.split_inclusive('\n') {
            let (limit, old_comment) = line.split_once('#').unwrap_or((line, ""));
            if line.starts_with('#') || line.trim().is_empty() {
                new.push_str(line);
                continue;
            }
            if comment.is_empty() {
                old_comment.clone_into(&mut comment);
            }
            let fields: Vec<&str> = limit.split_whitespace().collect();
            let [domain, limit_type, item, value] = fields[..] else {
                new.push_str(line);
                continue;
            };
            let place = format!("Invalid configuration found in '{}'.", self.dest.display());
            check_value(item, value, &place)?;
            let is_wanted = domain == self.domain.0
                && limit_type == self.limit_type.name()
                && item == self.limit_item.0;
            let wanted = self.combined(value);
            let line = match is_wanted && wanted != value {
                true => self.line(wanted, &comment),
                false => line.to_owned(),
            };
            new.push_str(&line);
            if is_wanted {
                found = Some(line);
            }
        }
        let line = found.unwrap_or_else(|| {
            let line = self.line(&self.value.0, &comment);
            new.push_str(&line);
            line
        });
        Ok((new, line))
    }

    /// Returns the value that the limit must have if it is set to `current`.
    fn combined<'a>(&'a self, current: &'a str) -> &'a str {
        let new = self.value.0.as_str();
        let larger = |a: &'a str, b: &'a str| match (a.parse::<i64>(), b.parse::<i64>()) {
            _ if UNLIMITED.contains(&a) => a,
            _ if UNLIMITED.contains(&b) => b,
            (Ok(first), Ok(second)) if first < second => b,
            _ => a,
        };
        match (self.use_max.0, self.use_min.0) {
            (true, _) => larger(current, new),
            (_, true) if larger(current, new) == current => new,
            (_, true) => current,
            _ => new,
        }
    }

    fn line(&self, value: &str, comment: &str) -> String {
        let comment = match comment {
            "" => String::new(),
            comment => format!("\t#{comment}"),
        };
        let fields = [&self.domain.0, self.limit_type.name(), &self.limit_item.0, value];
        format!("{}{comment}\n", fields.join("\t"))
    }
}

fn check_value(item: &str, value: &str, place: &str) -> Result<(), Failure> {
    if matches!(item, "nice" | "priority") {
        if value.parse::<i64>().is_ok_and(|value| (-20..=19).contains(&value)) {
            return Ok(());
        }
        return Err(Failure::new(format!(
            "{place} Value of '{value}' for item '{item}' is invalid. Value must be a number in the range -20 to 19 \
             inclusive. Refer to the limits.conf(5) manual pages for more details."
        )));
    }
    let is_number = !value.is_empty() && value.bytes().all(|byte| byte.is_ascii_digit());
    if is_number || UNLIMITED.contains(&value) {
        return Ok(());
    }
    Err(Failure::new(format!(
        "{place} Value of '{value}' for item '{item}' is invalid. Value must either be 'unlimited', 'infinity' or -1, \
         all of which indicate no limit, or a limit of 0 or larger. Refer to the limits.conf(5) manual pages for more \
         details."
    )))
}
