//! The work of a recovery on one host, and the reasons against it.

use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::backup::{self, SavedHost};
use super::data::{BACKUP, Data};
use super::plan::{Refusal, World};
use crate::upgrade::options::quoted;
pub(super) use crate::upgrade::rollback::packages::Packages;
use kup_host::version::Version;
use kup_node::layout::{API_SERVER, KUBELET};
use kup_node::profile::Profile;
use kup_node::recovery_host::Survey;

/// The work on a host that gets its files from the backup.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub(super) struct HostPlan {
    /// Path of the files, relative to the backup.
    archive: PathBuf,
    /// Name of the node; empty if it is unknown.
    node: String,
    /// The packages to install, the oldest first.
    packages: Vec<Packages>,
    /// Whether they are held afterwards.
    hold: bool,
    /// Images of the static pods.
    images: Vec<String>,
    /// Whether containerd is restarted: it does not notice a directory of CNI that was deleted and created again.
    #[serde(default)]
    restarts_containerd: bool,
    /// Whether the packages are in the host's cache, so that they need no repository.
    #[serde(default)]
    pub are_cached: bool,
    /// Whether the restored kubelet has credentials for registries, so that it may pull images that kup-play cannot.
    #[serde(default)]
    pub has_credentials: bool,
}

impl HostPlan {
    pub(super) fn installs(&self) -> bool {
        !self.packages.is_empty()
    }
}

/// A host that answers.
pub(super) struct Host<'a> {
    pub name: &'a str,
    pub survey: &'a Survey,
    pub saved: Option<&'a SavedHost>,
    pub is_control_plane: bool,
}

impl<'a> Host<'a> {
    /// Returns whether the host has all its own files.
    pub(super) fn is_intact(&self) -> bool {
        let own = &self.survey.own;
        let mut components = self.saved.iter().flat_map(|saved| saved.profile.images.keys());
        let is_complete =
            own.missing.is_empty() && components.all(|name| own.images.contains_key(name));
        own.is_node && (!self.is_control_plane || own.is_control_plane() && is_complete)
    }

    /// Returns the host in the backup, if its files are restored. Newer data stay with the files that belong to them.
    pub(super) fn restored(&self, data: &Data) -> Option<&'a SavedHost> {
        let saved = self.saved?;
        let kubelet = self.survey.now.kubelet.as_deref().and_then(Version::parse);
        let goes_back =
            data.source.is_none() && (self.is_control_plane || kubelet != saved.kubelet());
        (!self.is_intact() || goes_back).then_some(saved)
    }

    /// Returns the node as it is after the recovery.
    pub(super) fn profile(&self, data: &Data) -> &'a Profile {
        let restored = self.restored(data).and(self.survey.restored.as_ref());
        restored.unwrap_or(&self.survey.own)
    }

    /// Returns the reasons against the recovery. `version` is that of the API servers which have written the data.
    pub(super) fn refusals(
        &self,
        world: &World,
        data: &Data,
        version: Option<Version>,
    ) -> Vec<Refusal> {
        let (name, survey) = (self.name, self.survey);
        let refusal = |reason: String, hint: &str| Refusal::new([reason]).with_hint(hint);
        let join_later = format!(
            "leave it out with --gone {name}, and join it afterwards: kup-play etcd replace-member {name}{}",
            world.options
        );
        if survey.own.has_other_authority(world.backup.authority().unwrap_or_default()) {
            let hint = "check the inventory and the backup; if the host belongs to this cluster, run kubeadm reset on it";
            return vec![refusal(
                format!("{name} belongs to another cluster: it has another CA"),
                hint,
            )];
        }

        let mut found = Vec::new();
        if let Some(saved) = self.restored(data) {
            if !survey.has_runtime {
                found.push(refusal(
                    format!("no container runtime runs on {name}"),
                    "install and start containerd or CRI-O",
                ));
            }
            if let Some(former) =
                saved.hostname.as_ref().filter(|former| **former != survey.hostname)
            {
                let reason =
                    format!("the hostname of {name} is {}, but was {former}", survey.hostname);
                found.push(refusal(reason, "give the host its former name"));
            }
            found.extend(survey.lost_addresses.iter().map(|address| {
                let reason = format!("{name} does not have its former address {address}");
                refusal(
                    reason,
                    "give the host its former address: certificates and etcd depend on it",
                )
            }));
        }
        if !self.is_control_plane {
            return found;
        }

        let profile = self.profile(data);
        if !profile.is_control_plane() {
            found.push(refusal(
                format!("neither {name} nor the backup has the files of its control plane"),
                &join_later,
            ));
        } else if profile.member.is_none() {
            let hint = "restore etcd with its own tools, and unpack the hosts' archives in the backup by hand";
            found.push(refusal(format!("the etcd of {name} is external"), hint));
        } else if let Some(version) =
            version.filter(|version| !self.is_intact() && profile.version() != Some(*version))
        {
            let reason = format!(
                "the cluster has run {version}, but the backup has another version for {name}"
            );
            found.push(refusal(reason, &join_later));
        } else {
            let hint = "use a later backup, or copy the missing file or key to the host";
            let reasons = backup::lacks(name, profile, data.contents);
            found.extend(reasons.into_iter().map(|reason| refusal(reason, hint)));
        }
        found
    }

    /// Returns the version of the kubelet after the files and packages of the backup are restored.
    pub(super) fn kubelet(&self, data: &Data) -> Option<Version> {
        self.restored(data)
            .map_or_else(|| Version::parse(self.survey.now.kubelet.as_ref()?), SavedHost::kubelet)
    }

    pub(super) fn describe(&self, packages: &Packages) -> String {
        let Packages { names, version, .. } = packages;
        let installed =
            names.iter().filter_map(|name| Version::parse(self.survey.now.packages.get(name)?));
        match self.survey.own.is_node && installed.max() > Version::parse(version) {
            true => format!("downgrade {} to {version} without a drain", names.join(", ")),
            false => format!("install {} {version}", names.join(", ")),
        }
    }

    /// Returns the work on the host, and a sentence about it.
    pub(super) fn plan(&self, saved: &SavedHost) -> (HostPlan, String) {
        let installed =
            |name| self.survey.now.packages.get(name).and_then(|text| Version::parse(text));
        let packages = saved.packages.iter().filter(|(name, wanted)| {
            Version::parse(wanted).is_some_and(|version| installed(*name) != Some(version))
        });
        let packages = Packages::group(packages, saved.package_names.as_ref());

        let installs = packages.iter().map(|group| self.describe(group));
        let files = match self.survey.own.is_node {
            true => "restore the files, keeping those that differ",
            false => "restore the files",
        };
        let parts: Vec<_> = installs.chain([files.to_owned()]).collect();
        let plan = HostPlan {
            archive: saved.archive.clone(),
            node: saved.node.clone(),
            packages,
            hold: saved.is_held,
            restarts_containerd: self.survey.has_containerd && !self.survey.own.is_node,
            images: saved.profile.images.values().cloned().collect(),
            are_cached: false,
            has_credentials: false,
        };
        (plan, parts.join("; "))
    }
}

/// Refuses the data of a member that has lost its files, if they are of a later minor version than all files that the control plane gets.
pub(super) fn newer_data(world: &World, data: &Data) -> Option<Refusal> {
    let (source, written) = data.source.zip(data.contents.version)?;
    let planes = world.hosts().filter(|host| host.is_control_plane);
    let files = planes.filter_map(|host| host.profile(data).version()).max()?;
    if files.minor >= written.minor {
        return None;
    }

    // A later try of the upgrade ends with a backup in its own directory.
    let fitting = world.later_backups.iter().rfind(|(_, version)| version.minor == written.minor);
    let later = match fitting.map(|(path, _)| path).or(world.newer_backup.as_ref()) {
        Some(path) => {
            format!(": kup-play recover {}{}", quoted(&path.display().to_string()), world.options)
        }
        None => String::new(),
    };
    let reason = format!(
        "the data on {source} are of {written}, but the backup has the control plane of {files}"
    );
    let refusal =
        Refusal::new([reason]).with_hint(format!("use a backup from after the upgrade{later}"));
    Some(refusal.with_hint(format!(
        "or add --from {BACKUP} to return to {files}, and lose all later writes"
    )))
}

/// Returns a sentence about a backup that an earlier release has made during a soak: it has the files from before that.
pub(super) fn earlier_files(world: &World) -> Option<String> {
    let backup = &world.backup;
    let files = backup.control_planes().filter_map(|(_, saved)| saved.profile.version()).max()?;
    let cluster = Version::parse(&backup.cluster.version).filter(|cluster| *cluster > files)?;
    Some(format!(
        "The backup has the files from before the upgrade to {cluster}: the control plane returns to {files}, and loses later \
         changes of its settings."
    ))
}

/// Refuses the files of a backup that an earlier release has made during an upgrade, if they are too old for its kubelets.
pub(super) fn outdated_files(world: &World) -> Option<Refusal> {
    let backup = &world.backup;
    let files = backup.control_planes().filter_map(|(_, saved)| saved.profile.version()).min()?;
    let kubelet = backup.hosts.values().filter_map(SavedHost::kubelet).max()?;
    (kubelet.minor > files.minor && earlier_files(world).is_some()).then(|| {
        let reason = format!("the backup has the files of {API_SERVER} {files}, which is too old for its {KUBELET} {kubelet}");
        Refusal::new([reason]).with_hint("use a backup from before that upgrade, or from after it")
    })
}
