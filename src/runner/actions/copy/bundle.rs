//! Sends the small files of a directory in one request. A request for each file costs more than writing it.

use std::fs;
use std::path::Path;

use serde_json::{Value as Json, json};

use super::{Copy, SEND_AT_ONCE, SOURCE, Source, arguments_of, mode_of, parent_of, unreadable};
use crate::actions::{Context, Error, Outcome};
use crate::transport::FileSource;
use kup_host::module_utils::dir_entries::{Entry, Kind};

/// Maximum number of files in a bundle. Their contents have at most [`SEND_AT_ONCE`] bytes.
const MAX_FILES: usize = 128;

/// Entries with their positions in the directory.
pub(super) type Entries<'a> = [(usize, &'a Entry)];

/// Splits entries into bundles of small files, and single other entries, in order.
pub(super) fn split<'a, 'e>(mut entries: &'a Entries<'e>) -> Vec<&'a Entries<'e>> {
    let mut parts = Vec::new();
    while let Some(&(first, _)) = entries.first() {
        // A directory ends a bundle, because its diff comes between the files' diffs.
        let sizes = entries.iter().take(MAX_FILES).zip(first..);
        let sizes =
            sizes.map_while(|((index, entry), next)| size(entry).filter(|_| *index == next));
        let totals = sizes.scan(0, |total, size| {
            *total += size;
            Some(*total)
        });
        let count = totals.take_while(|total| *total <= SEND_AT_ONCE as u64).count();
        parts.extend(entries.split_off(..count.max(1)));
    }
    parts
}

/// Returns the size of a regular file.
fn size(entry: &Entry) -> Option<u64> {
    let Kind::File(path) = &entry.kind else { return None };
    fs::metadata(path).ok().filter(fs::Metadata::is_file).map(|metadata| metadata.len())
}

impl Copy {
    /// Copies files to the corresponding paths below `base`. If one cannot be read, those before it are still copied.
    pub(super) async fn copy_bundle(
        &self,
        context: &Context,
        entries: &Entries<'_>,
        base: &Path,
    ) -> Result<Outcome, Error> {
        let (mut members, mut contents) = (Vec::new(), Vec::new());
        let read = entries.iter().try_for_each(|(_, entry)| {
            if let Kind::File(path) = &entry.kind {
                members.push(self.add_member(path, &base.join(&entry.below), &mut contents)?);
            }
            Ok(())
        });
        if members.is_empty() {
            return read.map(|()| Outcome::default());
        }

        let mut arguments = arguments_of(&self.placement);
        self.add_common(&mut arguments);
        arguments.insert("diff_limit".to_owned(), json!(context.session.diff_limit));
        arguments.insert("bundle".to_owned(), Json::Array(members));
        let files = vec![(SOURCE.to_owned(), FileSource::Bytes(contents))];
        let outcome = context.module("copy", arguments, files).await?;
        read.map(|()| outcome)
    }

    /// Appends a file to the contents of a bundle, and returns its arguments.
    fn add_member(&self, path: &Path, dest: &Path, contents: &mut Vec<u8>) -> Result<Json, Error> {
        let mode = self.placement.preserves_mode().then(|| mode_of(path)).transpose()?;
        let bytes = match self.source(path)? {
            Source::Bytes(bytes) => bytes,
            Source::File(_) => fs::read(path).map_err(|error| unreadable(path, &error))?,
        };
        contents.extend_from_slice(&bytes);
        Ok(json!({
            "size": bytes.len(),
            "dest": parent_of(dest),
            "original_basename": path.file_name().and_then(|name| name.to_str()),
            "diff_header": path.display().to_string(),
            "mode": mode,
        }))
    }
}
