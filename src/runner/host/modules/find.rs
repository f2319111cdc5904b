//! `find`: searches directories for files by name, type, age, size, mode and contents.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Component, Path, PathBuf};
use std::time::SystemTime;

use fancy_regex::Regex;
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer};
use serde_json::{Map, Value as Json, json};

use super::stat::{self, Algorithm};
use crate::module_utils::args::{Flag, HostPath, Number, Text, TextList};
use crate::module_utils::mode::Mode;
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat, glob, regex,
};

/// Searches directories for files that meet all the given criteria.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Find {
    /// Directories to search on the managed host.
    #[serde(alias = "name", alias = "path")]
    paths: TextList,
    /// Patterns of file names: shell-style patterns, or regular expressions with `use_regex`.
    /// Default: all files.
    #[serde(default, alias = "pattern", deserialize_with = "patterns")]
    patterns: TextList,
    /// Patterns of file names to exclude.
    #[serde(default, alias = "exclude", deserialize_with = "patterns")]
    excludes: TextList,
    /// Interpret `patterns` and `excludes` as regular expressions. Default: `false`.
    #[serde(default)]
    use_regex: Flag,
    /// Type of the files to return. Default: `file`.
    #[serde(default)]
    file_type: FileType,
    /// Search subdirectories recursively. Default: `false`.
    #[serde(default)]
    recurse: Flag,
    /// Maximum depth of a recursive search. Default: unlimited.
    depth: Option<Number>,
    /// Include files whose names begin with a dot. Default: `false`.
    #[serde(default)]
    hidden: Flag,
    /// Search the directories that symbolic links lead to. Default: `false`.
    #[serde(default)]
    follow: Flag,
    /// Minimum age, in seconds or with a unit (`s`, `m`, `h`, `d`, `w`). A negative value is a
    /// maximum.
    age: Option<Text>,
    /// Timestamp that `age` is compared with. Default: `mtime`.
    #[serde(default)]
    age_stamp: Stamp,
    /// Minimum size, in bytes or with a unit (`b`, `k`, `m`, `g`, `t`). A negative value is a
    /// maximum.
    size: Option<Text>,
    /// Regular expression that must match the beginning of a line in the file.
    contains: Option<Text>,
    /// Match `contains` against the whole file instead of line by line. Default: `false`.
    #[serde(default)]
    read_whole_file: Flag,
    /// Permissions that the files must have, octal or symbolic.
    mode: Option<Mode>,
    /// Require exactly the permissions in `mode`; otherwise files may have additional ones.
    /// Default: `true`.
    #[serde(default = "Flag::yes")]
    exact_mode: Flag,
    /// Return the checksums of the files. Default: `false`.
    #[serde(default)]
    get_checksum: Flag,
    /// Algorithm of the checksums.
    #[serde(default, alias = "checksum", alias = "checksum_algo")]
    checksum_algorithm: Algorithm,
    /// Maximum number of files to return. Default: unlimited.
    limit: Option<Number>,
    /// Encoding of the files that are searched for `contains`. A file that is not valid in it ends
    /// the search of its directory. Without an encoding, invalid UTF-8 never matches.
    encoding: Option<Text>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum FileType {
    Any,
    Directory,
    #[default]
    File,
    Link,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum Stamp {
    Atime,
    Ctime,
    #[default]
    Mtime,
}

/// Reads patterns as they are written: an empty one matches nothing, and spaces count.
fn patterns<'de, D: Deserializer<'de>>(deserializer: D) -> Result<TextList, D::Error> {
    match Json::deserialize(deserializer)? {
        Json::String(text) => Ok(TextList(text.split(',').map(str::to_owned).collect())),
        value => TextList::deserialize(value).map_err(serde::de::Error::custom),
    }
}

impl Module for Find {
    const DECLARATION: Declaration =
        Declaration::new("find", Repeat::Reads, Locking::None, ClusterEffect::None);

    fn run(self, _: &Context) -> Result<Outcome, Failure> {
        let mut search = Search::new(&self)?;
        for path in &self.paths.0 {
            let HostPath(path) = HostPath::expanded(path);
            if !path.is_dir() {
                let why = format!("'{}' is not a directory", path.display());
                search.skipped.insert(path.display().to_string(), json!(why));
                continue;
            }
            search.walk(path.components().as_path(), 1)?;
            if let Some(why) = search.undecodable.take() {
                search.skipped.insert(path.display().to_string(), json!(why));
            }
        }
        let msg = match search.skipped.is_empty() {
            true if search.files.len() >= search.limit => "Limit of matches reached",
            true => "All paths examined",
            false => "Not all paths examined, check warnings for details",
        };
        let warning = |(path, why): (&String, &Json)| {
            let why = why.as_str().unwrap_or_default();
            json!(format!("Skipped '{path}' path due to this access issue: {why}\n"))
        };
        let warnings: Vec<_> = search.skipped.iter().map(warning).collect();
        let outcome = Outcome::default()
            .with("matched", search.files.len())
            .with("files", search.files)
            .with("examined", search.examined)
            .with("skipped_paths", search.skipped)
            .with("msg", msg);
        Ok(if warnings.is_empty() { outcome } else { outcome.with("warnings", warnings) })
    }
}

/// The parsed criteria of a search, and its results.
struct Search<'a> {
    find: &'a Find,
    /// As in Ansible, an invalid pattern fails only if there is a name to compare.
    patterns: Result<Names<'a>, Failure>,
    excludes: Result<Names<'a>, Failure>,
    contains: Option<Regex>,
    age: Option<i64>,
    size: Option<i64>,
    limit: usize,
    files: Vec<Json>,
    examined: usize,
    skipped: Map<String, Json>,
    /// Error of a file that could not be decoded, which ends the search.
    undecodable: Option<String>,
}

impl<'a> Search<'a> {
    fn new(find: &'a Find) -> Result<Self, Failure> {
        let pattern = |text: &Text| regex::compile(&text.0, false);
        let limit = find.limit.map_or(usize::MAX, |limit| limit.0.try_into().unwrap_or_default());
        Ok(Self {
            find,
            patterns: Names::new(&find.patterns, find.use_regex.0),
            excludes: Names::new(&find.excludes, find.use_regex.0),
            contains: find.contains.as_ref().map(pattern).transpose()?,
            age: amount(find.age.as_ref(), AGES, "age")?,
            size: amount(find.size.as_ref(), SIZES, "size")?,
            limit,
            files: Vec::new(),
            examined: 0,
            skipped: Map::new(),
            undecodable: None,
        })
    }

    fn walk(&mut self, dir: &Path, depth: i64) -> Result<(), Failure> {
        let entries = match fs::read_dir(dir) {
            Ok(entries) => entries,
            Err(error) => {
                let dir = dir.display().to_string();
                self.skipped.insert(dir, json!(error.to_string()));
                return Ok(());
            }
        };
        let mut paths: Vec<_> = entries.flatten().map(|entry| entry.path()).collect();
        // Ansible lists the files of a directory, then its directories, and then their contents.
        paths.sort_by_cached_key(|path| (path.is_dir(), path.clone()));
        // Ansible also counts entries below the maximum depth.
        self.examined += paths.len();
        if self.find.depth.is_some_and(|limit| limit.0 != 0 && depth > limit.0) {
            return Ok(());
        }
        for path in &paths {
            if self.is_finished() {
                return Ok(());
            }
            let name = path.file_name().map(|name| name.to_string_lossy()).unwrap_or_default();
            if name.starts_with('.') && !self.find.hidden.0 {
                continue;
            }
            let Ok(metadata) = fs::symlink_metadata(path) else {
                continue;
            };
            if self.is_named(&name)? && self.is_match(path, &metadata)? {
                self.files.push(self.describe(path, &metadata));
            }
        }
        // Hidden directories are searched even if they are not listed.
        let recurse = self.find.recurse.0;
        for path in paths.iter().filter(|path| recurse && path.is_dir()) {
            if !self.is_finished() && (self.find.follow.0 || !path.is_symlink()) {
                self.walk(path, depth + 1)?;
            }
        }
        Ok(())
    }

    fn is_finished(&self) -> bool {
        self.files.len() >= self.limit || self.undecodable.is_some()
    }

    fn is_named(&self, name: &str) -> Result<bool, Failure> {
        let is_in = |names: &Result<Names, Failure>| {
            names.as_ref().map(|names| names.contains(name)).map_err(Failure::clone)
        };
        Ok((self.find.patterns.0.is_empty() || is_in(&self.patterns)?) && !is_in(&self.excludes)?)
    }

    fn is_match(&mut self, path: &Path, metadata: &fs::Metadata) -> Result<bool, Failure> {
        let right_type = match self.find.file_type {
            FileType::Any => true,
            FileType::Directory => metadata.is_dir(),
            FileType::File => metadata.is_file(),
            FileType::Link => metadata.is_symlink(),
        };
        let stamp = match self.find.age_stamp {
            Stamp::Atime => metadata.atime(),
            Stamp::Ctime => metadata.ctime(),
            Stamp::Mtime => metadata.mtime(),
        };
        let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
        let now = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
        let size = i64::try_from(metadata.len()).unwrap_or(i64::MAX);
        let bits = metadata.mode() & 0o7777;
        let mode = self.find.mode.as_ref().and_then(|mode| mode.apply(0, false));
        let right_mode = mode.is_none_or(|mode| match self.find.exact_mode.0 {
            true => bits == mode,
            false => bits & mode != 0,
        });
        let sized = !metadata.is_file() || reaches(size, self.size);
        if !(right_type && right_mode && sized && reaches(now.saturating_sub(stamp), self.age)) {
            return Ok(false);
        }
        let Some(regex) = self.contains.clone().filter(|_| self.find.file_type == FileType::File)
        else {
            return Ok(true);
        };
        match self.read_text(path) {
            Ok(text) => self.contains_match(&regex, &text),
            Err(why) => {
                self.undecodable = Some(why);
                Ok(false)
            }
        }
    }

    /// Returns the text of a file, or an empty string if it is unreadable.
    fn read_text(&self, path: &Path) -> Result<String, String> {
        let bytes = fs::read(path).unwrap_or_default();
        let Some(Text(name)) = &self.find.encoding else {
            return Ok(String::from_utf8_lossy(&bytes).into_owned());
        };
        let encoding = encoding_rs::Encoding::for_label(name.as_bytes());
        let encoding = encoding.ok_or_else(|| format!("unknown encoding: {name}"))?;
        let text = encoding.decode_without_bom_handling_and_without_replacement(&bytes);
        text.map(std::borrow::Cow::into_owned).ok_or_else(|| {
            format!(
                "Failed to read the file {} due to an encoding error. current encoding: {name}",
                path.display()
            )
        })
    }

    fn contains_match(&self, regex: &Regex, text: &str) -> Result<bool, Failure> {
        if self.find.read_whole_file.0 {
            return Ok(regex::search(regex, text)?.is_some());
        }
        for line in text.split_inclusive('\n') {
            let found = regex::search(regex, line)?;
            if found.and_then(|found| found.get(0)).is_some_and(|whole| whole.start() == 0) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn describe(&self, path: &Path, metadata: &fs::Metadata) -> Json {
        let mut found = stat::fields(metadata);
        for only_of_stat in STAT_ONLY {
            found.shift_remove(*only_of_stat);
        }
        let normal: PathBuf = path.components().filter(|part| *part != Component::CurDir).collect();
        found.insert("path".to_owned(), json!(normal.display().to_string()));
        if self.find.get_checksum.0
            && metadata.is_file()
            && let Ok(checksum) = self.find.checksum_algorithm.checksum(path)
        {
            found.insert("checksum".to_owned(), json!(checksum));
        }
        Json::Object(found)
    }
}

/// Keys of `stat` that `find` does not return.
const STAT_ONLY: &[&str] = &["exists", "blocks", "block_size", "device_type"];

const AGES: &[(char, i64)] = &[('s', 1), ('m', 60), ('h', 3600), ('d', 86_400), ('w', 604_800)];
const SIZES: &[(char, i64)] =
    &[('b', 1), ('k', 1 << 10), ('m', 1 << 20), ('g', 1 << 30), ('t', 1 << 40)];

/// Parses a number with a unit.
fn amount(text: Option<&Text>, units: &[(char, i64)], name: &str) -> Result<Option<i64>, Failure> {
    let Some(Text(text)) = text else { return Ok(None) };
    let lower = text.trim().to_lowercase();
    let unit = units.iter().find(|(letter, _)| lower.ends_with(*letter));
    let number = unit.map_or(&*lower, |(letter, _)| lower.trim_end_matches(*letter));
    let factor = unit.map_or(1, |(_, factor)| *factor);
    number
        .parse::<i64>()
        .map(|number| Some(number.saturating_mul(factor)))
        .map_err(|_| Failure::new(format!("failed to process {name}")).with(name, text.as_str()))
}

/// Returns whether a value is at least the limit, or at most a negative limit.
fn reaches(value: i64, limit: Option<i64>) -> bool {
    match limit {
        None => true,
        Some(limit) if limit >= 0 => value >= limit,
        Some(limit) => value <= limit.saturating_abs(),
    }
}

/// Patterns for the names of files.
enum Names<'a> {
    Globs(&'a [String]),
    Regexes(Vec<Regex>),
}

impl<'a> Names<'a> {
    fn new(patterns: &'a TextList, use_regex: bool) -> Result<Self, Failure> {
        let compile = |pattern: &String| regex::compile(pattern, false);
        match use_regex {
            true => patterns.0.iter().map(compile).collect::<Result<_, _>>().map(Self::Regexes),
            false => Ok(Self::Globs(&patterns.0)),
        }
    }

    fn contains(&self, name: &str) -> bool {
        match self {
            Self::Globs(globs) => globs.iter().any(|pattern| glob::matches(pattern, name)),
            Self::Regexes(all) => all.iter().any(|regex| {
                regex.find(name).is_ok_and(|found| found.is_some_and(|found| found.start() == 0))
            }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_are_selected_by_name_type_and_depth() {
        let base = tempfile::tempdir().expect("create temporary directory");
        fs::create_dir(base.path().join("sub")).expect("create");
        for name in ["a.conf", "b.txt", "sub/c.conf", ".hidden.conf"] {
            fs::write(base.path().join(name), "").expect("write file");
        }
        let find = |extra: Json| -> usize {
            let mut arguments = json!({"paths": base.path(), "patterns": "*.conf"});
            for (key, value) in extra.as_object().into_iter().flatten() {
                arguments[key] = value.clone();
            }
            let module: Find = serde_json::from_value(arguments).expect("arguments");
            let outcome = module.run(&Context::default()).expect("find");
            outcome.result["matched"].as_u64().expect("number") as usize
        };
        assert_eq!(find(json!({})), 1);
        assert_eq!(find(json!({"recurse": true})), 2);
        assert_eq!(find(json!({"hidden": true})), 2);
        assert_eq!(find(json!({"patterns": "*", "file_type": "directory"})), 1);
        assert_eq!(find(json!({"patterns": "[ab][.].*", "use_regex": true})), 2);
    }
}
