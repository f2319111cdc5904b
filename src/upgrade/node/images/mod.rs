//! Images in the container runtime.

pub(crate) mod availability;
pub(crate) mod containerd;
pub(crate) mod crio;
pub(crate) mod pull;
pub(crate) mod reference;
pub(crate) mod registry;

use std::path::PathBuf;
use std::time::Duration;

use serde_json::Value as Json;

use self::containerd::Containerd;
use self::crio::Storage;
use self::reference::Reference;
use crate::kubelet::runtime;
use crate::layout::Root;
use crate::partial;
use kup_host::module_utils::process::{Output, Process};
use kup_host::module_utils::{Context, commands, processes};

/// Time limit of a request to the runtime.
const TIMEOUT: Duration = Duration::from_secs(60);
/// Time limit of the requests that find the snapshotter.
const SNAPSHOTTER_TIMEOUT: Duration = Duration::from_secs(120);
/// Directories with programs in images.
const DIRECTORIES: [&str; 4] = ["usr/local/bin", "usr/bin", "bin", ""];

/// Returns the names of all images, or `None` if no runtime responds.
pub(crate) fn all(context: &Context) -> Option<Vec<String>> {
    let listed =
        has_ctr(context).then(|| ask(context, "ctr", &["-n", "k8s.io", "images", "list", "-q"]));
    let names = listed.flatten().filter(|names| !names.trim().is_empty());
    let names = names.map(|names| names.lines().map(|name| name.trim().to_owned()).collect());
    names.or_else(|| from_crictl(context)).or_else(|| Storage::find(Root::HOST).names())
}

pub(crate) fn is_crio() -> bool {
    runtime::endpoint().is_some_and(|address| address.contains("crio"))
}

/// Returns whether ctr reaches the kubelet's runtime. A host with CRI-O can have it too, as a part of Docker.
pub(crate) fn has_ctr(context: &Context) -> bool {
    !is_crio() && commands::find(context, "ctr").is_some()
}

/// Returns the directory in which the kubelet's runtime stores images.
pub(crate) fn directory(context: &Context) -> PathBuf {
    if is_crio() {
        return Storage::find(Root::HOST).directory;
    }
    if runtime::endpoint().is_some_and(|address| address.contains("docker")) {
        return "/var/lib/docker".into();
    }
    Containerd::read(context)
        .as_ref()
        .and_then(Containerd::root)
        .unwrap_or("/var/lib/containerd")
        .into()
}

/// Returns the same without the ten seconds for which ctr waits for a containerd that does not run.
pub(crate) fn all_at_once(context: &Context) -> Option<Vec<String>> {
    match processes::outside_of_containers("containerd").next() {
        Some(_) => all(context),
        None => from_crictl(context),
    }
}

/// Returns the output of a client of the container runtime, unless it fails.
pub(crate) fn ask(context: &Context, program: &str, words: &[&str]) -> Option<String> {
    let output = Process::new(program).in_context(context).args(words).timeout(TIMEOUT).run().ok();
    output.filter(Output::success).map(|output| output.stdout)
}

fn from_crictl(context: &Context) -> Option<Vec<String>> {
    parse_crictl(&ask(context, "crictl", &["images", "-o", "json"])?)
}

partial::structs! {
    /// The output of `crictl images`.
    struct ImageList {
        images: Option<Vec<ListedImage>>,
    }

    struct ListedImage {
        repo_tags: Vec<String>,
        repo_digests: Vec<String>,
    }
}

fn parse_crictl(text: &str) -> Option<Vec<String>> {
    let images = partial::from_json::<ImageList>(&serde_json::from_str(text).ok()?).images?;
    Some(
        images
            .into_iter()
            .flat_map(|image| [image.repo_tags, image.repo_digests])
            .flatten()
            .collect(),
    )
}

/// Returns an image of `pause` that the host has: that of the runtime's sandboxes, if it is known.
pub(crate) fn pause(context: &Context) -> Option<String> {
    let present = all_at_once(context).or_else(|| Storage::find(Root::HOST).names())?;
    let containerd = Containerd::read(context);
    let sandbox = containerd.as_ref().and_then(Containerd::sandbox_image);
    let sandbox = sandbox.map(|image| Reference::new(image).to_string());

    let is_pause = |image: &&String| Reference::new(image).repository.ends_with("pause");
    let sandbox = sandbox.filter(|image| present.contains(image));
    sandbox.or_else(|| present.iter().filter(is_pause).max().cloned())
}

/// Returns the image of the runtime's sandboxes, if it is known and the host lacks it.
pub(crate) fn missing_sandbox(context: &Context) -> Option<String> {
    // A host with another runtime can have containerd too, as a part of Docker.
    let configured = match runtime::endpoint_or_default() {
        address if address.contains("crio") => crio::sandbox_image(Root::HOST)?,
        address if address.contains("containerd") => {
            Containerd::read(context)?.sandbox_image()?.to_owned()
        }
        _ => return None,
    };

    let sandbox = Reference::new(&configured).to_string();
    let present = all_at_once(context).or_else(|| Storage::find(Root::HOST).names())?;
    (!present.contains(&sandbox)).then_some(sandbox)
}

/// Returns the snapshotter of the kubelet's containers; `ctr run` would use its own default.
pub(crate) fn snapshotter(context: &Context) -> Option<String> {
    let ask = |words: &[&str]| {
        let ctr = Process::new("ctr").args(["-n", "k8s.io"]).args(words);
        let output = ctr.in_context(context).timeout(SNAPSHOTTER_TIMEOUT).run().ok();
        output.filter(Output::success).map(|output| output.stdout)
    };
    let listed = ask(&["containers", "list", "-q"])?;
    let id = listed.lines().find(|line| !line.trim().is_empty())?;
    let info: Json = serde_json::from_str(&ask(&["containers", "info", id.trim()])?).ok()?;
    info.get("Snapshotter")?.as_str().filter(|name| !name.is_empty()).map(str::to_owned)
}

/// Returns the path of a program in the first of an image's layers that has it.
pub(crate) fn find_program(roots: &[PathBuf], name: &str) -> Option<PathBuf> {
    let mut files = roots
        .iter()
        .flat_map(|root| DIRECTORIES.iter().map(move |directory| root.join(directory).join(name)));
    files.find(|file| file.is_file())
}

#[cfg(test)]
mod tests {
    use super::*;
    use kup_host::module_utils::testing::FakeHost;

    #[test]
    fn another_pause_image_does_not_replace_the_sandbox_image() {
        let missing = |present: &str| {
            let host = FakeHost::new()
                .program("containerd", "echo '  sandbox_image = \"pause:3.6\"'")
                .program("ctr", &format!("echo {present}"))
                .program(
                    "crictl",
                    &format!(r#"echo '{{"images":[{{"repoTags":["{present}"]}}]}}'"#),
                );
            missing_sandbox(&host.context)
        };

        let sandbox = "docker.io/library/pause:3.6";
        assert_eq!(missing("registry.k8s.io/pause:3.10").as_deref(), Some(sandbox));
        assert_eq!(missing(sandbox), None);
    }

    #[test]
    fn tags_are_parsed_from_crictl() {
        let text = r#"{"images":[{"id":"sha256:1","repoTags":["k8s.gcr.io/pause:3.2"]},{"id":"x","repoTags":[]}]}"#;
        assert_eq!(parse_crictl(text), Some(vec!["k8s.gcr.io/pause:3.2".to_owned()]));
        assert_eq!(parse_crictl("no"), None);
    }
}
