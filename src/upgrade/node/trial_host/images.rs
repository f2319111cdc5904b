//! Programs in the images of the container runtime.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, OnceLock, PoisonError};
use std::time::Duration;

use super::isolation::FILES;
use crate::images::crio::Storage;
use crate::images::{self, pull, snapshotter};
use crate::layout::Root;
use kup_host::module_utils::memo::Memo;
use kup_host::module_utils::process::{Output, Process};
use kup_host::module_utils::{Context, Failure};

/// Time limit of a request to the runtime.
const TIMEOUT: Duration = Duration::from_secs(120);

/// Held while containerd has a snapshot for the trial.
static SNAPSHOT: Mutex<()> = Mutex::new(());

/// The images at the start of the trial, and the snapshotter of the kubelet's containers.
static IMAGES: OnceLock<Vec<String>> = OnceLock::new();
static SNAPSHOTTER: Memo<(), String> = Memo::empty();

/// Waits until containerd has nothing of the trial any more.
pub(super) fn finish() {
    // The process ends with this lock.
    std::mem::forget(SNAPSHOT.lock().unwrap_or_else(PoisonError::into_inner));
}

/// Returns a program of an image, which is pulled if it is missing. `None` if the image does not have it.
pub(super) fn program(
    context: &Context,
    image: &str,
    name: &str,
) -> Result<Option<PathBuf>, Failure> {
    let directory = Path::new(FILES).join("programs").join(image.replace('/', "-"));
    let program = directory.join(name);
    if program.exists() {
        return Ok(Some(program));
    }
    if !is_present(context, image) {
        let refused = pull::pull_one(context, image)?;
        if let Some(reason) = refused {
            return Err(Failure::new(format!("cannot pull {image}: {reason}")));
        }
    }
    let failed = |error: io::Error| {
        Failure::new(format!("cannot read {name} from the image {image}: {error}"))
    };
    fs::create_dir_all(&directory).and_then(|()| File::create(&program)).map_err(&failed)?;
    let is_found = if images::has_ctr(context) {
        let _snapshot = SNAPSHOT.lock().unwrap_or_else(PoisonError::into_inner);
        let view = View::mount(context, image)?;
        bind(std::slice::from_ref(&view.directory), name, &program)
    } else {
        Storage::find(Root::HOST).layers(image).and_then(|layers| bind(&layers, name, &program))
    };
    if is_found.map_err(&failed)? {
        return Ok(Some(program));
    }
    fs::remove_file(&program).map_err(failed)?;
    Ok(None)
}

fn is_present(context: &Context, image: &str) -> bool {
    let list = || images::all(context).unwrap_or_default();
    let image = image.to_owned();
    // The trial may have pulled it.
    IMAGES.get_or_init(list).contains(&image) || list().contains(&image)
}

/// Makes the program visible at `path`, from the first of the directories that has it.
fn bind(roots: &[PathBuf], name: &str, path: &Path) -> io::Result<bool> {
    let Some(file) = images::find_program(roots, name) else { return Ok(false) };
    kup_host::system::bind(&file, path)?;
    Ok(true)
}

/// The files of an image in containerd, mounted in the trial.
struct View<'a> {
    context: &'a Context,
    directory: PathBuf,
    snapshotter: Option<String>,
}

impl<'a> View<'a> {
    fn mount(context: &'a Context, image: &str) -> Result<Self, Failure> {
        // The name of the directory is that of the snapshot.
        let name = format!("kup-play-trial-{}", std::process::id());
        let random = Path::new(FILES).join(format!("{name}-{:x}", rand::random::<u64>()));
        fs::create_dir_all(&random)
            .map_err(|error| kup_host::module_utils::files::cannot("create", &random, &error))?;
        let snapshotter = SNAPSHOTTER.get_or_ask(Some(()), || snapshotter(context));
        let view = Self { context, directory: random, snapshotter };
        let directory = view.directory.display().to_string();
        let output = view.run(&["images", "mount"], &[image, &directory])?;
        match output.success() {
            true => Ok(view),
            false => {
                let reason = output.stderr.trim().to_owned();
                Err(Failure::new(format!("cannot read the image {image}: {reason}")))
            }
        }
    }

    fn run(&self, command: &[&str], words: &[&str]) -> Result<Output, Failure> {
        let mut process = Process::new("ctr").args(["-n", "k8s.io"]).args(command);
        if let Some(snapshotter) = &self.snapshotter {
            process = process.args(["--snapshotter", snapshotter]);
        }
        process.args(words).in_context(self.context).timeout(TIMEOUT).run()
    }
}

impl Drop for View<'_> {
    /// Removes the mount and the snapshot. The bound program stays readable.
    fn drop(&mut self) {
        let directory = self.directory.display().to_string();
        let _ = kup_host::system::detach(&self.directory);
        let _ = self.run(&["snapshots"], &["rm", &directory]);
        // From 2.2 on, the daemon has a mount of its own, until it collects the garbage of the lease.
        let lease =
            Process::new("ctr").args(["-n", "k8s.io", "leases", "rm", "--sync", &directory]);
        let _ = lease.in_context(self.context).timeout(TIMEOUT).run();
    }
}
