//! The operating system of a scripted host.

use std::net::IpAddr;

use serde_json::{Value as Json, json};

use kup_node::boot_host::Obstacle;
use kup_node::containerd_change::Usage;
use kup_node::host_updates::Updates;
use kup_node::image_pull::Pulled;
use kup_node::room::Disk;
use kup_node::start_host::{self, Program};

#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct System {
    /// Updates that are not installed yet.
    pub(crate) updates: Option<Updates>,
    /// Reasons why the node would not work after a reboot.
    pub(crate) obstacles: Vec<Obstacle>,
    /// A program that could not start again, with the reason.
    pub(crate) latent_fault: Option<(Program, start_host::Obstacle)>,
    /// The name server in its resolv.conf, if it has changed.
    pub(crate) name_server: Option<IpAddr>,
    /// A file system that is below the threshold of its kubelet.
    pub(crate) full_disk: Option<Disk>,
    /// Whether no package owns its containerd.
    pub(crate) has_plain_containerd: bool,
    /// The image of its runtime's sandboxes, if it lacks that.
    pub(crate) missing_sandbox: Option<String>,
    /// Whether it cannot pull that image.
    pub(crate) has_no_registry: bool,
    /// Whether it has no image for a test pod.
    pub(crate) lacks_pause: bool,
    /// The states of `host_updates` that have changed it.
    pub(crate) steps: Vec<String>,
}

impl System {
    /// Runs `host_updates`.
    pub(super) fn update(&mut self, state: &str, is_cordoned: bool) -> Json {
        let updates = self.updates.clone().unwrap_or_default();
        if !matches!(state, "listed" | "ignored") {
            self.steps.push(format!("{state}{}", if is_cordoned { " while cordoned" } else { "" }));
        }
        if state == "installed" {
            self.updates = None;
        }
        json!(updates)
    }

    /// Runs `image_pull`.
    pub(super) fn pull(&mut self, images: &Json) -> Pulled {
        let images: Vec<String> = serde_json::from_value(images.clone()).expect("images");
        let missing = self.missing_sandbox.iter().filter(|image| images.contains(image));
        if self.has_no_registry {
            let refused = missing.map(|image| (image.clone(), "no route".to_owned())).collect();
            return Pulled { refused, ..Pulled::default() };
        }
        self.missing_sandbox.take_if(|image| images.contains(image));
        Pulled::default()
    }

    /// Runs `start_host`.
    pub(super) fn next_start(&self, arguments: &Json) -> Json {
        let programs: Vec<Program> =
            serde_json::from_value(arguments["programs"].clone()).expect("programs");
        let faults = self
            .latent_fault
            .iter()
            .filter(|(own, _)| programs.contains(own) || programs.contains(&Program::Host));
        json!(start_host::Obstacles {
            obstacles: faults.map(|(_, obstacle)| obstacle.clone()).collect(),
            ..Default::default()
        })
    }

    pub(super) fn containerd(&self) -> Json {
        json!(Usage {
            version: Some("1.7.27".to_owned()),
            is_unpackaged: self.has_plain_containerd,
            ..Usage::default()
        })
    }
}
