//! Installs many small files from one request.

use std::fs;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use schemars::JsonSchema;
use serde::Deserialize;
use sha1::{Digest, Sha1};

use super::{Copy, CopyMode};
use crate::module_utils::args::HostPath;
use crate::module_utils::{Context, Failure, Module, Outcome, file_args, files, tasks};

/// Number of files that are written at the same time, so that their waits for the disk overlap.
const WRITERS: usize = 8;

/// A file in a bundle, with the arguments that apply only to it.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Member {
    /// Number of its bytes in the bundle.
    size: usize,
    dest: HostPath,
    original_basename: Option<String>,
    diff_header: Option<String>,
    /// Default: the mode of the request.
    mode: Option<CopyMode>,
}

/// Installs each member like a single file. `source` has their contents, one after the other. No other file is begun after a
/// failure, and the failure of the first member is returned.
pub(super) fn install(
    common: &Copy,
    members: &[Member],
    source: &Path,
    context: &Context,
) -> Result<Outcome, Failure> {
    let bytes = fs::read(source).map_err(|error| files::cannot("read", source, &error))?;
    let mut rest = bytes.as_slice();
    let contents = members.iter().map(|member| Some((member, rest.split_off(..member.size)?)));
    let contents = contents.collect::<Option<Vec<_>>>().filter(|_| rest.is_empty());
    let contents = contents
        .ok_or_else(|| Failure::new("cannot copy the files: their sizes differ from those sent"))?;

    let (next, has_failed) = (AtomicUsize::new(0), AtomicBool::new(false));
    let write = |(): &()| {
        let mut results = Vec::new();
        while !has_failed.load(Ordering::Relaxed) {
            let index = next.fetch_add(1, Ordering::Relaxed);
            let Some((member, content)) = contents.get(index) else { break };
            let result = member.install(common, content, context);
            has_failed.fetch_or(result.is_err(), Ordering::Relaxed);
            results.push((index, result));
        }
        results
    };
    let results = tasks::in_parallel(&vec![(); WRITERS.min(members.len())], write);
    let mut results: Vec<_> = results.into_iter().flatten().collect();
    results.sort_by_key(|(index, _)| *index);

    let mut whole = Outcome::default();
    for (_, result) in results {
        let outcome = result?;
        whole.changed |= outcome.changed;
        whole.diff.extend(outcome.diff);
    }
    Ok(whole)
}

impl Member {
    fn install(
        &self,
        common: &Copy,
        content: &[u8],
        context: &Context,
    ) -> Result<Outcome, Failure> {
        if tasks::stop_requested() {
            return Err(Failure::new("the task was stopped"));
        }
        let copy = Copy {
            source_checksum: Some(files::hex(&Sha1::digest(content))),
            content: Some(content.to_vec()),
            dest: self.dest.clone(),
            original_basename: self.original_basename.clone(),
            diff_header: self.diff_header.clone(),
            mode: self.mode.clone().or_else(|| common.mode.clone()),
            ..common.clone()
        };
        let mut outcome = copy.run(context)?;
        file_args::apply(&context.file_args, &mut outcome, context.check)?;
        Ok(outcome)
    }
}
