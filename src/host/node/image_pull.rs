//! `image_pull`: pulls images from their registry into the container runtime, and returns the
//! reason for each one that failed.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::json;

use super::etcd_snapshot::snapshotter;
use super::layout::{API_SERVER, Root};
use super::precheck_host::images;
use super::{kubelet, static_pod};
use crate::module_utils::args::TextList;
use crate::module_utils::process::Output;
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Part, Repeat, commands,
    processes,
};

/// Time limit for one image. A registry that is blocked by a firewall does not respond at all.
const TIMEOUT: Duration = Duration::from_secs(300);
/// Default directory of containerd 2 for its mirrors.
const HOSTS: &str = "/etc/containerd/certs.d";
/// Files from which the kubelet reads credentials of registries.
const CREDENTIALS: [&str; 3] =
    ["/var/lib/kubelet/config.json", "/root/.docker/config.json", "/.docker/config.json"];

/// Pulls images that are not on the host yet. `pulled` has the names of the pulled images, and
/// `refused` those that failed, with the reason. In check mode nothing is pulled, and both are
/// empty. `kubelet_may_pull` is set if the kubelet can have mirrors or credentials that this module lacks: without crictl,
/// or with credentials of its own.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct ImagePull {
    /// Image names with a tag, such as `registry.k8s.io/kube-proxy:v1.31.2`.
    images: TextList,
}

impl Module for ImagePull {
    const DECLARATION: Declaration =
        Declaration::new("image_pull", Repeat::Converges, Locking::Takes, ClusterEffect::None)
            .with_part(Part::Packages);

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let (mut pulled, mut refused) = (Vec::new(), BTreeMap::new());
        let there = images::all(context).unwrap_or_default();
        let missing: Vec<_> =
            self.images.0.into_iter().filter(|image| !there.contains(image)).collect();
        if context.check {
            let outcome = Outcome::changed(!missing.is_empty());
            return Ok(outcome.with("pulled", json!([])).with("refused", json!({})));
        }
        for image in missing {
            match pull_one(context, &image)? {
                None => pulled.push(image),
                Some(why) => drop(refused.insert(image, why)),
            }
        }
        let outcome = Outcome::changed(!pulled.is_empty())
            .with("kubelet_may_pull", kubelet_may_pull(context));
        Ok(outcome.with("pulled", json!(pulled)).with("refused", json!(refused)))
    }
}

/// Returns whether the kubelet may be able to pull an image that `pull_one` cannot.
pub(super) fn kubelet_may_pull(context: &Context) -> bool {
    let has_provider = processes::all().any(|(_, words)| {
        processes::is_program(&words, "kubelet")
            && String::from_utf8_lossy(&words).contains("image-credential-provider")
    });
    commands::find(context, "crictl").is_none()
        || has_provider
        || CREDENTIALS.iter().any(|file| Path::new(file).exists())
}

/// Pulls an image with the runtime of the host; returns the reason if that fails. crictl and kubeadm ask the runtime, which
/// uses its mirrors and credentials. ctr connects to the registry itself.
pub(super) fn pull_one(context: &Context, image: &str) -> Result<Option<String>, Failure> {
    if commands::find(context, "crictl").is_some() {
        return pull(context, &["crictl", "pull"], &[image.to_owned()]);
    }
    let is_there = || images::all(context).unwrap_or_default().iter().any(|known| known == image);
    // An earlier call of kubeadm may have pulled it.
    if is_there() {
        return Ok(None);
    }
    let refused = match commands::find(context, "ctr") {
        Some(_) => {
            let options =
                hosts_directory(context).map(|path| format!("--hosts-dir={path}")).into_iter();
            let options =
                options.chain(snapshotter(context).map(|name| format!("--snapshotter={name}")));
            let words: Vec<_> = options.chain([image.to_owned()]).collect();
            pull(context, &["ctr", "-n", "k8s.io", "images", "pull"], &words)?
        }
        None => Some("neither crictl nor ctr is installed".to_owned()),
    };
    let Some(options) = refused.as_ref().and_then(|_| kubeadm_options(image)) else {
        return Ok(refused);
    };
    // It also fails for other images than this one.
    let failed = pull(context, &["kubeadm", "config", "images", "pull"], &options)?;
    Ok(failed.and(refused).filter(|_| !is_there()))
}

/// Returns the options with which kubeadm pulls an image of the control plane. It always pulls all of them, which is too
/// much for a worker.
fn kubeadm_options(image: &str) -> Option<Vec<String>> {
    let (repository, name) = image.rsplit_once('/')?;
    let version = name.strip_prefix("kube-")?.split_once(':')?.1;
    static_pod::path(Root::HOST, API_SERVER)?;
    let options =
        [format!("--image-repository={repository}"), format!("--kubernetes-version={version}")];
    Some(
        options
            .into_iter()
            .chain(kubelet::runtime_endpoint().map(|it| format!("--cri-socket={it}")))
            .collect(),
    )
}

/// Returns the directory in which containerd has its mirrors.
fn hosts_directory(context: &Context) -> Option<String> {
    let dump =
        commands::command(context, "containerd").ok()?.args(["config", "dump"]).run().ok()?.stdout;
    let values = dump.lines().filter_map(|line| line.trim().strip_prefix("config_path = "));
    let paths = values.flat_map(|value| value.trim_matches(['"', '\'']).split(':'));
    paths.chain([HOSTS]).find(|path| Path::new(path).is_dir()).map(str::to_owned)
}

/// Runs a command that pulls; returns the reason if it fails.
fn pull(context: &Context, command: &[&str], words: &[String]) -> Result<Option<String>, Failure> {
    let process = commands::command(context, command[0])?.args(&command[1..]).args(words);
    let output = process.timeout(TIMEOUT).run()?;
    Ok((!output.success()).then(|| failure_reason(&command.join(" "), &output)))
}

fn failure_reason(command: &str, output: &Output) -> String {
    if output.timed_out {
        return format!("{command} timed out after {} seconds", TIMEOUT.as_secs());
    }
    // Progress and warnings precede the error.
    match output.stderr.lines().map(str::trim).rfind(|line| !line.is_empty()) {
        Some(line) => line.to_owned(),
        None => format!("{command} failed with exit code {}", output.rc),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failure_text(stderr: &str) -> String {
        failure_reason(
            "crictl pull",
            &Output { rc: 1, stderr: stderr.to_owned(), ..Output::default() },
        )
    }

    #[test]
    fn reason_is_the_last_line_of_the_runtime() {
        let stderr = "\
time=\"2024-06-20T10:00:00Z\" level=warning msg=\"image connect using default endpoints\"
E0620 10:00:01.000000  4242 remote_image.go:180] \"PullImage from image service failed\" err=\"x\"
time=\"2024-06-20T10:00:01Z\" level=fatal msg=\"pulling image: rpc error: code = NotFound\"\n\n";
        assert!(failure_text(stderr).ends_with("pulling image: rpc error: code = NotFound\""));
        assert_eq!(failure_text(""), "crictl pull failed with exit code 1");
        let slow = Output { timed_out: true, ..Output::default() };
        assert_eq!(failure_reason("crictl pull", &slow), "crictl pull timed out after 300 seconds");
    }

    #[test]
    fn check_mode_pulls_nothing() {
        let module: ImagePull =
            serde_json::from_value(json!({"images": ["registry.k8s.io/pause:3.9"]}))
                .expect("arguments");
        let context = Context { check: true, ..Context::default() };
        let outcome = module.run(&context).expect("outcome");
        assert!(outcome.changed, "it would be pulled");
        assert_eq!(outcome.result["refused"], json!({}));
    }
}
