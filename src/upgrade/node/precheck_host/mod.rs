//! `precheck_host`: collects all data that a precheck needs from a host in one request. Changes
//! nothing.

mod facts;
mod oidc;
mod packages;
mod system;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Instant, SystemTime, UNIX_EPOCH};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::etcd::LocalMember;
use super::kubelet::{self, options};
use super::pki;
use crate::image::Image;
use crate::layout::{self, Root};
use crate::releases::LIMITS_OIDC_KEYS;
use crate::room::{self, Disk, Watched};
use crate::static_pod::{self, chain};
use crate::{etcd, images, search_path};
use kup_host::module_utils::args::Text;
use kup_host::module_utils::programs::{Settings, Source};
use kup_host::module_utils::{
    Call, ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat, commands,
    mounts, processes, tasks,
};
use kup_host::version::Version;

pub use super::kubelet::checkpoint::{Checkpoint, Manager, Override};
pub use super::kubelet::options::feature_gate_option;
pub use super::kubelet::settings::Pending;
pub use super::pki::Certificate;
pub use crate::images::crio::ShortNames;
pub use crate::search_path::Hiding;
pub use crate::static_pod::chain::Links;
pub use facts::{Facts, Manifest, Packages};

/// Default data directory of etcd.
const ETCD_DATA: &str = "/var/lib/etcd";

/// Collects the state of a host for the precheck.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PrecheckHost {
    /// Target version of the packages: exact, or with a wildcard (`1.31.*`).
    package_version: Text,
    /// Directory for backups, whose free space is checked.
    backup_folder: PathBuf,
    /// Package repository to look into if the configured ones lack the version, as `address` of
    /// `kube_repository`.
    repository: Option<Text>,
    /// Source of the programs on hosts without packages of Kubernetes, as in `kube_packages`.
    programs: Option<Source>,
}

impl Module for PrecheckHost {
    const DECLARATION: Declaration =
        Declaration::new("precheck_host", Repeat::Reads, Locking::None, ClusterEffect::None).step();

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        mounts::check(&self.backup_folder)?;
        let begun = Instant::now();
        let clock = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0.0, |t| t.as_secs_f64());
        let mut unread = Vec::new();
        let repository = self.repository.as_ref().map(|address| address.0.as_str());
        let version = &self.package_version.0;
        let (programs, folder) = (self.programs.clone(), Some(self.backup_folder.as_path()));
        let context = &Settings::in_context(context, programs, folder, version);
        let (packages, (etcd, components, versions)) = tasks::join(
            || packages::collect(context, version, repository, &self.backup_folder),
            || {
                (
                    etcd::patient_status(context, Root::HOST),
                    chain::links(Root::HOST),
                    super::host_state::versions(&self.backup_folder, context),
                )
            },
        );
        let packages = match packages {
            Some(Ok(packages)) => Some(packages),
            Some(Err(failure)) => {
                unread.push(format!("packages: {failure}"));
                None
            }
            None => None,
        };
        let versions = versions.inspect_err(|failure| unread.push(format!("versions: {failure}")));

        let large_oidc_keys = self.large_oidc_keys(context).unwrap_or_else(|failure| {
            unread.push(format!("keys of an OIDC issuer: {failure}"));
            Vec::new()
        });

        // Many of these facts depend on the command line of the kubelet.
        let _processes = processes::Snapshot::take();
        let watched = Watched::read(context);
        let settings = kubelet::Settings::next(context);
        let facts = Facts {
            versions: versions.ok(),
            clock,
            node: kubelet::registered_name(),
            swap: crate::mount_table::swap(),
            fail_swap_on: settings.fail_swap_on(),
            cgroup_v1: !Path::new("/sys/fs/cgroup/cgroup.controllers").exists(),
            fail_cgroup_v1: settings.fail_cgroup_v1(),
            own_kubelet_file: settings.own_file(),
            pending: settings.pending(),
            enforces_selinux: std::fs::read("/sys/fs/selinux/enforce")
                .is_ok_and(|mode| mode.starts_with(b"1")),
            large_oidc_keys,
            maps_last_id: system::maps_last_id(context),
            options: options::all(Path::new("/")),
            checkpoints: kubelet::checkpoint::all(&settings),
            kubelet_server: system::kubelet_server(),
            certificates: pki::certificates(Path::new("/")),
            disks: self.disks(context, &watched),
            image_directory: watched.images.display().to_string(),
            lacks_cgroup_driver: kubelet::lacks_cgroup_driver(),
            lacks_crictl: !images::has_ctr(context) && commands::find(context, "crictl").is_none(),
            short_names: images::is_crio().then(|| ShortNames::read(Root::HOST)).flatten(),
            read_only: self.read_only(context),
            runtime_endpoint: Some(kubelet::runtime::endpoint_or_default()),
            manifests: system::manifests(),
            components,
            hiding: search_path::hiding(context),
            etcd_image: static_pod::images(Root::HOST).remove(crate::layout::ETCD),
            packages,
            has_etcd_service: etcd.as_ref().is_some_and(|etcd| etcd.external)
                && LocalMember::external(context, Root::HOST)
                    .is_some_and(|own| own.service.is_some()),
            etcd,
            lacks_restore_program: LocalMember::from_manifest(Root::HOST)
                .is_some_and(|member| !etcd::tool::has_candidates(context, &member.image)),
            images: images::all(context),
            runtime_deprecations: images::containerd::deprecations(context),
            refused_images: BTreeMap::new(),
            kubelet_may_pull: images::pull::kubelet_may_pull(context),
            unread,
            took: begun.elapsed().as_secs_f64(),
        };
        Ok(Outcome::from_output(&facts))
    }
}

impl PrecheckHost {
    /// Asks the OIDC issuers, but only before the upgrade that limits their keys.
    fn large_oidc_keys(&self, context: &Context) -> Result<Vec<String>, Failure> {
        let has_limit =
            |version: Option<Version>| version.is_some_and(|own| own.minor >= LIMITS_OIDC_KEYS);
        let target = Version::parse(&self.package_version.0.replace('*', "0"));

        match static_pod::manifest(Root::HOST, layout::API_SERVER) {
            Some(own)
                if has_limit(target)
                    && !has_limit(own.image().and_then(|image| Image::new(image).version())) =>
            {
                oidc::with_large_keys(context, &own)
            }
            _ => Ok(Vec::new()),
        }
    }

    pub fn call(
        package_version: Text,
        backup_folder: PathBuf,
        repository: Option<Text>,
        programs: Option<Source>,
    ) -> Call<Facts> {
        Call::new(&Self { package_version, backup_folder, repository, programs })
    }

    fn read_only(&self, context: &Context) -> Vec<String> {
        let programs =
            ["kubeadm", "kubelet"].into_iter().filter_map(|name| commands::find(context, name));
        let directories = [layout::CONFIGURATION, layout::KUBELET_CONFIGURATION].map(PathBuf::from);
        let paths = programs
            .chain(directories)
            .filter(|path| path.exists())
            .chain([self.backup_folder.clone()]);
        paths
            .filter(|path| system::is_read_only(path))
            .map(|path| path.display().to_string())
            .collect()
    }

    fn disks(&self, context: &Context, watched: &Watched) -> Vec<Disk> {
        let member = LocalMember::from_manifest(Root::HOST)
            .or_else(|| LocalMember::external(context, Root::HOST));
        let etcd = member.map(|member| member.data_dir).filter(|dir| dir.is_absolute());
        let etcd = etcd.unwrap_or_else(|| ETCD_DATA.into());
        let etcd = etcd.as_path();
        let paths = [
            Path::new(layout::KUBEADM_BACKUPS),
            Path::new(layout::MANIFESTS),
            &self.backup_folder,
            Path::new(room::PACKAGES),
            &watched.images,
        ];
        let mut disks: Vec<_> = paths.into_iter().filter_map(|path| watched.disk(path)).collect();
        if etcd.exists()
            && let Some(disk) = watched.disk(etcd)
        {
            disks.push(Disk { used: system::dir_size(etcd), ..disk });
        }
        disks
    }
}
