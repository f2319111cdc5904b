//! `kup-play deprecations`: removed API versions in manifests on disk.

use std::fs;
use std::path::PathBuf;

use anyhow::{Context, Result, bail};
use clap::{Parser, ValueHint};
use serde_json::json;

use crate::cli::error;
use crate::cli::options::Format;
use crate::encoding;
use crate::exit_code;
use crate::source;
use crate::upgrade::precheck::{Outdated, check_manifest, find_manifests};
use kup_host::version::Version;

/// Finds manifests in API versions that a Kubernetes version no longer serves, and converts them.
#[derive(Debug, Parser)]
#[command(name = "kup-play deprecations", version)]
pub(super) struct Options {
    /// Files, or directories whose YAML and JSON files are read, Helm charts included
    #[arg(value_name = "PATH", default_value = ".", value_hint = ValueHint::AnyPath)]
    pub paths: Vec<PathBuf>,

    /// Kubernetes version that has to serve the manifests [default: the newest known one]
    #[arg(long, value_name = "VERSION", value_parser = minor)]
    pub to: Option<u32>,

    /// Convert the files in place where that is possible
    #[arg(long)]
    pub fix: bool,

    /// Output format
    #[arg(long, value_enum, default_value_t = Format::Text)]
    pub format: Format,
}

/// Parses `1.36` or `1.36.3`; returns the minor version.
fn minor(text: &str) -> Result<u32, String> {
    let text = text.trim().trim_start_matches(['v', 'V']);
    let version = Version::parse(text).or_else(|| Version::parse(&format!("{text}.0")));
    version.map(|version| version.minor).ok_or_else(|| "expected a version such as 1.36".to_owned())
}

/// A finding in a file.
struct Finding {
    path: PathBuf,
    outdated: Outdated,
    is_fixed: bool,
}

/// Runs the command; returns the exit code: 2 if something is left to be changed.
pub(super) fn run(options: Options) -> u8 {
    match check(&options) {
        Ok((files, found)) => {
            print(&options, files, &found);
            if found.iter().all(|finding| finding.is_fixed) { 0 } else { exit_code::FAILED }
        }
        Err(error) => error::failed(&error),
    }
}

/// Returns the number of files and the findings.
fn check(options: &Options) -> Result<(usize, Vec<Finding>)> {
    let mut files = Vec::new();
    for path in &options.paths {
        match path.is_dir() {
            true => files.extend(
                find_manifests(path).with_context(|| format!("cannot read {}", path.display()))?,
            ),
            false => files.push(path.clone()),
        }
    }
    files.sort();
    if files.is_empty() {
        bail!("cannot find manifests: no YAML or JSON file in the given directories");
    }
    let mut found = Vec::new();
    for path in &files {
        let text =
            source::read_text(path).with_context(|| format!("cannot read {}", path.display()))?;
        let plain = encoding::plain(&text);
        let (outdated, converted) = check_manifest(&plain, options.to.unwrap_or(u32::MAX));
        let writes = options.fix && converted != *plain;
        if writes {
            fs::write(path, converted)
                .with_context(|| format!("cannot write {}", path.display()))?;
        }
        found.extend(outdated.into_iter().map(|outdated| Finding {
            path: path.clone(),
            is_fixed: writes && outdated.instead.is_some() && outdated.obstacle.is_none(),
            outdated,
        }));
    }
    Ok((files.len(), found))
}

fn print(options: &Options, files: usize, found: &[Finding]) {
    if options.format == Format::Json {
        let entries = found.iter().map(|Finding { path, outdated, is_fixed }| {
            json!({"path": path, "line": outdated.line, "kind": outdated.removal.kind,
                "api_version": outdated.removal.api_version, "removed_in": format!("1.{}", outdated.removal.minor),
                "replacement": outdated.instead, "obstacle": outdated.obstacle, "fixed": is_fixed})
        });
        println!("{:#}", json!({"files": files, "findings": entries.collect::<Vec<_>>()}));
        return;
    }
    for Finding { path, outdated, is_fixed } in found {
        let removal = outdated.removal;
        let action = match (outdated.instead, outdated.obstacle) {
            (None, _) => "the kind no longer exists".to_owned(),
            (Some(instead), _) if *is_fixed => format!("converted to {instead}"),
            (Some(instead), None) => format!("use {instead}"),
            (Some(instead), Some(why)) => format!("change it to {instead} by hand: {why}"),
        };
        println!(
            "{}:{}: {} in {} was removed in 1.{}; {action}",
            path.display(),
            outdated.line,
            removal.kind,
            removal.api_version,
            removal.minor
        );
    }
    let count = found.iter().filter(|finding| !finding.is_fixed).count();
    let fixed = found.len() - count;
    let fixed = if fixed > 0 { format!(", {fixed} converted") } else { String::new() };
    let some =
        |count: usize, word: &str| format!("{count} {word}{}", if count == 1 { "" } else { "s" });
    println!("{}, {} to change{fixed}", some(files, "file"), some(count, "object"));
}
