//! Lists the files of the playbooks, and compiles the agent into release builds, such as those of `cargo install`. It is
//! static, so it runs on hosts with any libc, whatever the program itself was linked with.
//!
//! KUP_PLAY_AGENT changes that. With `attached`, `make build` attaches the agent afterwards, which compiles the common
//! crates only once. Another value is the path of a file to which `make dist` has attached the agents.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs, io};

fn main() -> io::Result<()> {
    println!("cargo:rerun-if-changed=playbooks");
    list_playbooks()?;
    println!("cargo:rustc-check-cfg=cfg(compiled_agent)");
    println!("cargo:rerun-if-env-changed=KUP_PLAY_AGENT");
    let is_release = env::var("PROFILE").is_ok_and(|profile| profile == "release");
    match env::var("KUP_PLAY_AGENT").as_deref() {
        _ if !is_release => return Ok(()),
        Ok("attached") => return Ok(()),
        Ok(agents) => {
            println!("cargo:rerun-if-changed={agents}");
            let out = PathBuf::from(env::var_os("OUT_DIR").unwrap_or_default());
            fs::copy(agents, out.join("agent"))?;
            println!("cargo:rustc-cfg=compiled_agent");
            return Ok(());
        }
        Err(_) => {}
    }
    println!("cargo:rerun-if-changed=src/runner/host");
    println!("cargo:rerun-if-changed=src/upgrade/node");
    match compile() {
        Ok(()) => println!("cargo:rustc-cfg=compiled_agent"),
        Err(error) => println!("cargo:warning=the program has no separate agent: {error}"),
    }
    Ok(())
}

/// Writes Rust arrays with the paths and contents of the playbooks, and of the declarations of their settings.
fn list_playbooks() -> io::Result<()> {
    let root = Path::new("playbooks").canonicalize()?;
    let mut paths = Vec::new();
    collect(&root, &mut paths)?;
    paths.sort();
    let (mut files, mut settings) = (Vec::new(), Vec::new());
    for path in &paths {
        let name = path.strip_prefix(&root).map_err(io::Error::other)?.display().to_string();
        let entry = format!("({name:?}, include_str!({:?}))", path.display().to_string());
        match name.split('/').collect::<Vec<_>>()[..] {
            ["meta", "argument_specs.yml"] | ["procedures", _, "settings.yml"] => {
                settings.push(entry);
            }
            ["meta", "format.yml"] => files.push(entry),
            ["meta", ..] => {}
            _ => files.push(entry),
        }
    }
    let out = PathBuf::from(env::var_os("OUT_DIR").unwrap_or_default());
    fs::write(out.join("playbooks.rs"), format!("[{}]", files.join(",\n")))?;
    fs::write(out.join("settings.rs"), format!("[{}]", settings.join(",\n")))
}

/// Collects playbooks and templates, but not what a run from the source tree has stored next to them.
fn collect(directory: &Path, paths: &mut Vec<PathBuf>) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        let is_users = ["backups", "group_vars", "hooks"].iter().any(|name| path.ends_with(name));
        if path.is_dir() && !is_users {
            collect(&path, paths)?;
        } else if path.extension().is_some_and(|extension| extension == "yml" || extension == "j2")
        {
            paths.push(path);
        }
    }
    Ok(())
}

fn compile() -> Result<(), String> {
    let variable = |name: &str| env::var(name).map_err(|error| format!("{name}: {error}"));
    let (out, target) = (PathBuf::from(variable("OUT_DIR")?), variable("TARGET")?);
    if variable("CARGO_CFG_TARGET_OS")? != "linux" {
        return Err("it cannot manage Linux hosts; install a package of a release".to_owned());
    }
    let project = PathBuf::from(variable("CARGO_MANIFEST_DIR")?);
    // Next to this package if both come from a registry.
    let registry = project.with_file_name(format!("kup-node-{}", variable("CARGO_PKG_VERSION")?));
    let sources = [project.join("src/upgrade/node"), registry];
    let source = sources.iter().find(|path| path.join("Cargo.toml").is_file());
    let source = source.ok_or("cannot find the sources of kup-node")?;
    let directory = out.join("target");
    run(Command::new(variable("CARGO")?)
        .args(["build", "--release", "--bin", "kup-play-agent", "--target", &target])
        .arg("--target-dir")
        .arg(&directory)
        .current_dir(source)
        .env("RUSTFLAGS", "-C target-feature=+crt-static")
        .env("CARGO_PROFILE_RELEASE_STRIP", "true")
        .env_remove("CARGO_ENCODED_RUSTFLAGS"))?;
    let agent = directory.join(target).join("release/kup-play-agent");
    let attached = out.join("agent");
    fs::write(&attached, "").map_err(|error| format!("{}: {error}", attached.display()))?;
    let script = project.join("src/runner/transport/attach-agent.sh");
    run(Command::new("sh").args([&*script, &*agent, Path::new(&attached)]))
}

fn run(command: &mut Command) -> Result<(), String> {
    match command.status() {
        Ok(status) if status.success() => Ok(()),
        Ok(status) => Err(format!("{command:?} failed: {status}")),
        Err(error) => Err(format!("cannot run {command:?}: {error}")),
    }
}
