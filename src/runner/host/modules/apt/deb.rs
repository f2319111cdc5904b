//! Package files.

use super::specs::is_older;
use crate::module_utils::args::HostPath;
use crate::module_utils::http::{self, Request};
use crate::module_utils::process::Process;
use crate::module_utils::{Context, Failure, dpkg};

/// Returns the paths in the argument `deb`, or downloads its URL.
pub(super) fn paths(context: &Context, sources: &str) -> Result<Vec<String>, Failure> {
    if sources.contains("://") {
        // apt recognizes a file by its suffix.
        let path = context.scratch.join("package.deb");
        http::download(&Request::get(sources), &path, context)?;
        return Ok(vec![path.display().to_string()]);
    }
    Ok(sources.split(',').map(|path| HostPath::expanded(path).display().to_string()).collect())
}

/// Returns whether the package in the file is installed in this version. Fails for a newer one,
/// unless downgrades are allowed.
pub(super) fn is_installed(
    context: &Context,
    path: &str,
    downgrade: bool,
) -> Result<bool, Failure> {
    if !std::path::Path::new(path).exists() {
        return Err(Failure::new(format!("Unable to install package: {path} does not exist")));
    }
    let read =
        Process::new("dpkg-deb").in_context(context).args(["-f", path, "Package", "Version"]);
    let output = dpkg::must(read, "Unable to install package")?;
    let field = |name: &str| {
        let mut lines = output.stdout.lines();
        lines.find_map(|line| line.strip_prefix(name)?.strip_prefix(": ").map(str::to_owned))
    };
    let (Some(name), Some(version)) = (field("Package"), field("Version")) else {
        return Err(Failure::new(format!(
            "cannot install {path}: no package name in its control file"
        )));
    };
    let installed = dpkg::installed(context, std::slice::from_ref(&name))?;
    let Some(current) = installed.get(&name) else {
        return Ok(false);
    };
    if *current == version {
        return Ok(true);
    }
    if !downgrade && is_older(context, &version, current)? {
        return Err(Failure::new("A later version is already installed"));
    }
    Ok(false)
}

/// Returns the path with a slash, which makes apt treat it as a file.
pub(super) fn for_apt(path: &str) -> String {
    if path.contains('/') { path.to_owned() } else { format!("./{path}") }
}
