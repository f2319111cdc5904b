//! `kup-play init --only`, and `--diff` for its files.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, anyhow, bail};
use similar::TextDiff;

use crate::source::suggest;
use crate::upgrade::playbooks::builtin::{FILES, File};
use crate::upgrade::playbooks::copies;
use crate::upgrade::playbooks::replacements::{self, Replacement, Replacements};
use kup_host::hinted;

/// Writes these built-in files. Changes nothing if one of them exists with other contents.
pub(super) fn write(directory: &Path, names: &[PathBuf]) -> Result<String> {
    let files = names.iter().map(|name| find(name)).collect::<Result<Vec<_>>>()?;
    if Replacements::read(directory)?.is_full_copy {
        return add_to_copy(directory, &files);
    }
    for file in &files {
        let path = directory.join(&*file.path);
        if path.exists() && super::read(&path)? != replacements::template(file) {
            bail!(hinted!(
                "cannot write {}: it has other contents", path.display();
                hint: "compare it with 'kup-play init --diff'"
            ));
        }
    }

    let mut text = String::new();
    for file in files {
        replacements::keep_original(file)?;
        let path = directory.join(&*file.path);
        path.parent()
            .map_or(Ok(()), fs::create_dir_all)
            .and_then(|()| fs::write(&path, replacements::template(file)))
            .with_context(|| format!("cannot write {}", path.display()))?;
        text += &format!("{}\n", path.display());
    }
    eprintln!(
        "Edit it, keep its first two lines, and try it there: kup-play upgrade --to VERSION --check"
    );
    Ok(text)
}

/// Adds files to a full copy, and for a playbook all that it needs.
fn add_to_copy(directory: &Path, files: &[&'static File]) -> Result<String> {
    super::refuse_edited(directory, files)?;

    let playbooks = files.iter().map(|file| &*file.path).filter(|path| !path.contains('/'));
    let all = files.iter().copied().chain(copies::needed_by(playbooks));
    super::write_missing(directory, all.map(|file| (&*file.path, &*file.text)))
}

fn find(name: &Path) -> Result<&'static File> {
    let name = name.strip_prefix(".").unwrap_or(name);
    let files = || FILES.iter().filter(|file| replacements::can_replace(file));
    files().find(|file| Path::new(&*file.path) == name).ok_or_else(|| {
        let paths = || files().map(|file| &*file.path);
        let of_name = paths().find(|path| Path::new(path).file_stem() == name.file_stem());
        let hint = match of_name.or_else(|| suggest(&name.to_string_lossy(), paths())) {
            Some(nearest) => format!("did you mean '{nearest}'?"),
            None => "name a playbook or a file of tasks, such as kubeadm/packages.yml".to_owned(),
        };
        anyhow!(hinted!(
            "cannot write {}: no built-in file of that name can be replaced", name.display();
            hint: "{hint}"
        ))
    })
}

/// Shows the user's changes, and those of the built-in file since they were made.
pub(super) fn diff(file: &Replacement) -> String {
    let built_in = format!("built-in {}", file.built_in.path);
    let path = file.path.display().to_string();
    let content = file.content();

    let mut text = match file.original().filter(|_| file.is_outdated()) {
        Some(original) => {
            let name = format!("original {}", file.built_in.path);
            unified([&name, &path], &original, &content)
                + &unified([&name, &built_in], &original, &file.built_in.text)
        }
        None if content == file.built_in.text => format!("{path} has no changes\n"),
        None => unified([&built_in, &path], &file.built_in.text, &content),
    };
    if file.is_outdated() {
        let line = replacements::origin_line(file.built_in);
        text += &format!(
            "The {built_in} has changed. When your file has what it needs of that, give it the line:\n{line}\n"
        );
    }
    text
}

fn unified([from, to]: [&str; 2], old: &str, new: &str) -> String {
    TextDiff::from_lines(old, new).unified_diff().header(from, to).to_string()
}
