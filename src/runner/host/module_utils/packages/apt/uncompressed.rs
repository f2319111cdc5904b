//! Copies of packages without compression, in the format of deb(5).
//!
//! `dpkg-deb --build` would write the content to the disk three times, and the crates for ar need a member's size in advance.

use std::fs::File;
use std::io::{self, Seek, SeekFrom, Write};
use std::os::unix::fs::FileExt;
use std::path::Path;

use crate::module_utils::files::cannot;
use crate::module_utils::process::Process;
use crate::module_utils::{Context, Failure, commands, dpkg};

const FORMAT: &str = "2.0\n";
/// The members with the content, each with the option of dpkg-deb that prints it. Their sizes are even, so ar needs no padding.
const MEMBERS: [(&str, &str); 2] =
    [("control.tar", "--ctrl-tarfile"), ("data.tar", "--fsys-tarfile")];

/// Writes a copy of a package, and flushes it: it has to survive a power failure, and not be written while dpkg waits for the disk.
pub(super) fn write(context: &Context, package: &Path, copy: &Path) -> Result<(), Failure> {
    let dpkg_deb = commands::program(context, "dpkg-deb")?;
    let failed = |error: io::Error| cannot("write", copy, &error);
    let mut file = File::create(copy).map_err(failed)?;
    write!(file, "!<arch>\n{}{FORMAT}", header("debian-binary", FORMAT.len() as u64))
        .map_err(failed)?;

    for (name, option) in MEMBERS {
        let at_header = file.stream_position().map_err(failed)?;
        file.write_all(header(name, 0).as_bytes()).map_err(failed)?;
        let at_content = file.stream_position().map_err(failed)?;

        let append = Process::shell(r#"exec "$@" >>"$0""#).arg(copy).in_context(context);
        let what = format!("cannot decompress {}", package.display());
        dpkg::must(append.arg(&dpkg_deb).arg(option).arg(package), &what)?;

        let size = file.seek(SeekFrom::End(0)).map_err(failed)? - at_content;
        file.write_all_at(header(name, size).as_bytes(), at_header).map_err(failed)?;
    }
    file.sync_all().map_err(failed)
}

/// Returns the header of a member: name, time, owner, group, mode and size.
fn header(name: &str, size: u64) -> String {
    format!("{name:<16}{:<12}{:<6}{:<6}{:<8}{size:<10}`\n", 0, 0, 0, 100644)
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::PathBuf;
    use std::process::Command;

    use super::*;

    fn dpkg_deb(options: &[&str], path: &Path) -> Vec<u8> {
        let output = Command::new("dpkg-deb").args(options).arg(path).output().expect("dpkg-deb");
        assert!(output.status.success(), "{output:?}");
        output.stdout
    }

    fn package(directory: &Path, compression: &str) -> PathBuf {
        let tree = directory.join("kubelet");
        let control = "Package: kubelet\nVersion: 1\nArchitecture: all\nDescription: test\n";
        fs::create_dir_all(tree.join("DEBIAN")).expect("a directory");
        fs::write(tree.join("DEBIAN/control"), control).expect("a file");
        fs::write(tree.join("program"), "odd".repeat(33_333)).expect("a file");

        dpkg_deb(&[compression, "--build"], &tree);
        tree.with_extension("deb")
    }

    #[test]
    fn copy_has_the_content_of_its_package() {
        let directory = tempfile::tempdir().expect("a directory");
        let copy = directory.path().join("a copy");

        for compression in ["-Zxz", "-Zgzip", "-Znone"] {
            let package = package(directory.path(), compression);
            write(&Context::default(), &package, &copy).expect("a copy");

            assert!(fs::metadata(&copy).expect("a file").len() > 99_999);
            for (_, option) in MEMBERS {
                assert_eq!(dpkg_deb(&[option], &copy), dpkg_deb(&[option], &package));
            }
        }
    }

    #[test]
    fn truncated_package_is_an_error() {
        let directory = tempfile::tempdir().expect("a directory");
        let package = package(directory.path(), "-Zxz");
        let whole = fs::read(&package).expect("a package");
        fs::write(&package, &whole[..whole.len() - 100]).expect("a file");

        let result = write(&Context::default(), &package, &directory.path().join("copy"));

        assert!(result.expect_err("a failure").msg.starts_with("cannot decompress"));
    }
}
