//! Packages that are prepared before a node is drained, so that only dpkg runs while it is out of service.
//!
//! `dpkg --unpack` would already replace the kubelet's program. A prepared package is therefore a copy without
//! compression, for which apt has confirmed that nothing else has to change. That holds until dpkg's database changes.

use std::fs;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use super::{Apt, archive, simulate, uncompressed, words};
use crate::module_utils::files::cannot;
use crate::module_utils::packages::transaction::Transaction;
use crate::module_utils::packages::{Change, Order, Package, PackageManager};
use crate::module_utils::{Context, Failure, dpkg};

/// Directory for the package that is being prepared.
const WORK: &str = "/var/cache/apt/kup-play-prepare";
/// Extension of prepared packages. They are in apt's cache, which `apt-get clean` empties.
const EXTENSION: &str = "kup-play";
/// Holds packages without apt-mark, which would first rebuild its cache.
const HOLD: &str = r#"hold() { printf '%s hold\n' "$@" | dpkg --set-selections; }; hold"#;

/// Downloads packages, and prepares a single one. Fails only if apt does: without a copy, apt installs it.
pub(super) fn prepare(context: &Context, order: &Order) -> Result<Option<Change>, Failure> {
    if current_file(order).is_some() {
        return Ok(None);
    }
    let downloaded = Apt.download(context, order)?;
    let simulated = simulate(context, order, &words(order))?;
    let is_alone =
        dpkg::planned_changes(&simulated).len() == 1 && !dpkg::has_unfinished(&simulated);
    let ([package], true) = (order.packages, is_alone) else { return Ok(downloaded) };
    if context.check {
        return Ok(Some(Change::default()));
    }
    discard();
    let failure = decompress(context, package).err();
    let _ = fs::remove_dir_all(WORK);
    Ok(Some(Change { note: failure.map(String::from), ..Change::default() }))
}

/// Installs a prepared package. Returns `None` if apt has to do it, which also waits for locks and explains failures.
pub(super) fn install(context: &Context, order: &Order) -> Result<Option<Change>, Failure> {
    let Some(file) = current_file(order) else { return Ok(None) };
    // dpkg ignores holds, and removes them.
    let transaction = Transaction { hold: HOLD, release: "true", ..super::transaction(order) };
    let mut command = vec!["dpkg".to_owned()];
    command.extend(dpkg::OPTIONS.map(|option| format!("--{option}")));
    command.extend((!order.allow_downgrade).then(|| "--refuse-downgrade".to_owned()));
    command.extend(["--install".to_owned(), file.display().to_string()]);
    let output = transaction.run(context, &command)?;
    // A refused downgrade is not a failure for dpkg.
    let names: Vec<_> = order.packages.iter().map(|package| package.name.clone()).collect();
    let installed = dpkg::installed(context, &names)?;
    let is_installed = |package: &Package| installed.get(&package.name) == Some(&package.version);
    let is_done = output.success() && order.packages.iter().all(is_installed);
    Ok(is_done.then(|| Change { stdout: output.stdout, ..Change::default() }))
}

/// Deletes all prepared packages, and what an interrupted preparation has left.
pub(super) fn discard() {
    let _ = fs::remove_dir_all(WORK);
    for entry in fs::read_dir(Apt.manual().cache).into_iter().flatten().flatten() {
        if entry.path().extension().is_some_and(|extension| extension == EXTENSION) {
            let _ = fs::remove_file(entry.path());
        }
    }
}

/// Returns the prepared file for an order of one package, unless any package has changed since it was made.
fn current_file(order: &Order) -> Option<PathBuf> {
    let [package] = order.packages else { return None };
    let modified = |path: &Path| fs::metadata(path).ok()?.modified().ok();
    let file = path(package);
    (modified(&file)? > modified(Path::new(dpkg::DATABASE))?).then_some(file)
}

fn path(package: &Package) -> PathBuf {
    Path::new(Apt.manual().cache).join(format!("{}_{}.{EXTENSION}", package.name, package.version))
}

fn decompress(context: &Context, package: &Package) -> Result<(), Failure> {
    let work = Path::new(WORK);
    fs::DirBuilder::new()
        .mode(0o700)
        .create(work)
        .map_err(|error| cannot("create", work, &error))?;
    let copy = work.join("copy");
    uncompressed::write(context, &archive(context, package, work)?, &copy)?;

    let file = path(package);
    fs::rename(&copy, &file).map_err(|error| cannot("write", &file, &error))
}
