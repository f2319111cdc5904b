//! `join_host`: the hosts' part of joining a control plane node that was installed anew.

use std::collections::BTreeMap;
use std::fs;
use std::net::{IpAddr, UdpSocket};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use super::changes::files::is_credential;
use super::component::Component;
use super::edits::API_SERVER;
use super::edits::patches::{self, Directory, Patches};
use super::edits::render::{self, Renderer, Texts};
use super::etcd_snapshot::{LocalMember, set_aside};
use super::{layout, node_certificates, served};
use crate::module_utils::files::{cannot, write_private};
use crate::module_utils::process::stop_requested;
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat, commands,
    processes,
};
use crate::yaml;

/// Files that all control plane nodes share, in the directory of the certificates.
const SHARED: [&str; 8] = [
    "ca.crt",
    "ca.key",
    "sa.key",
    "sa.pub",
    "front-proxy-ca.crt",
    "front-proxy-ca.key",
    "etcd/ca.crt",
    "etcd/ca.key",
];
/// Checks of kubeadm that fail because of data that were moved aside.
const KEPT_DATA: &str = "DirAvailable--";

/// Collects the files of a control plane node, or lets this host join with them.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct JoinHost {
    /// Action to perform.
    state: State,
    /// Directory with kubeadm's patches.
    patches: Option<PathBuf>,
    /// The answer of `collected`, for `joined`.
    #[serde(default)]
    bundle: Bundle,
    /// kup-play's patches on each of the other control plane nodes, for `joined`.
    #[serde(default)]
    others: Vec<Patches>,
    /// `nodeRegistration` of kubeadm's configuration, for `joined`.
    #[serde(default)]
    registration: Json,
    /// Former address of the node, which it gets again if the host has it.
    address: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    /// Returns the version of `kubeadm`, whether this host `is_node`, and kup-play's `patches`.
    Described,
    /// Returns the `bundle`, which has private keys.
    Collected,
    Joined,
}

/// Everything that a new control plane node needs from another one.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
struct Bundle {
    admin_conf: String,
    port: u16,
    data_dir: PathBuf,
    files: BTreeMap<PathBuf, String>,
    /// The user's patches.
    patches: Patches,
}

impl Module for JoinHost {
    const DECLARATION: Declaration =
        Declaration::new("join_host", Repeat::Converges, Locking::None, ClusterEffect::None)
            .internal();

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let kubeadm = || {
            Renderer::new(context, &commands::program(context, "kubeadm")?, &Texts::new())
                .map(|it| it.kubeadm)
        };
        match self.state {
            State::Described => Ok(Outcome::default()
                .with("kubeadm", kubeadm().ok().map(|version| version.to_string()))
                .with("patches", json!(self.directory()?.own))
                .with("is_node", Path::new(layout::KUBELET_CONF).exists())),
            State::Collected => {
                Ok(Outcome::default().with("bundle", json!(self.collect(context)?)))
            }
            State::Joined => self.join(context, &render::api_version(kubeadm()?)),
        }
    }
}

impl JoinHost {
    fn directory(&self) -> Result<Directory, Failure> {
        Ok(self.patches.as_deref().map(Directory::read).transpose()?.unwrap_or_default())
    }

    fn collect(&self, context: &Context) -> Result<Bundle, Failure> {
        let read =
            |path: &Path| fs::read_to_string(path).map_err(|error| cannot("read", path, &error));
        let mut files = BTreeMap::new();
        for path in SHARED.map(|name| node_certificates::directory().join(name)) {
            files.insert(path.clone(), read(&path)?);
        }
        // Such as the keys of Secrets and the audit policy. Flags that end with `path` name logs.
        let components = Component::all();
        for Component { manifest, .. } in &components {
            let paths = manifest
                .flag_names()
                .filter(|it| !it.ends_with("path"))
                .filter_map(|it| manifest.host_path(it));
            for path in paths.filter(|it| {
                it.is_absolute() && it.is_file() && !is_credential(&it.to_string_lossy())
            }) {
                files.insert(path.clone(), read(&path)?);
            }
        }
        let server = components.iter().find(|it| it.name == API_SERVER);
        Ok(Bundle {
            admin_conf: read(Path::new(layout::ADMIN_CONF))?,
            port: server.map_or(6443, |it| served::of_api_server(&it.manifest).port()),
            data_dir: LocalMember::find(context, None, None).data_dir,
            files,
            patches: self.directory()?.of_user,
        })
    }

    fn join(&self, context: &Context, api_version: &str) -> Result<Outcome, Failure> {
        // The kubeadm of a run that was killed continues.
        while processes::outside_of_containers("kubeadm").next().is_some() && !stop_requested() {
            thread::sleep(Duration::from_secs(1));
        }
        if [layout::KUBELET_CONF, layout::ETCD_MANIFEST].iter().all(|path| Path::new(path).exists())
        {
            return Ok(Outcome::default());
        }
        let Bundle { admin_conf, port, data_dir, files, patches: of_user } = &self.bundle;
        let mut files = files.clone();
        let kept =
            set_aside(&LocalMember { data_dir: data_dir.clone(), ..LocalMember::default() })?;
        let (discovery, config) =
            (context.scratch.join("discovery.conf"), context.scratch.join("join.yaml"));
        let mut join = json!({
            "apiVersion": api_version,
            "kind": "JoinConfiguration",
            "discovery": {"file": {"kubeConfigPath": discovery}},
            "controlPlane": {"localAPIEndpoint": {"bindPort": port}},
            "nodeRegistration": self.registration,
        });
        let is_own = |ip: &IpAddr| UdpSocket::bind((*ip, 0)).is_ok();
        if let Some(address) = self.address.as_ref().and_then(|it| it.parse().ok()).filter(is_own) {
            join["controlPlane"]["localAPIEndpoint"]["advertiseAddress"] = json!(address);
        }
        // The configuration lacks edits of the kubelets unless the workers have them too.
        let all: Vec<_> =
            of_user.clone().into_iter().chain(patches::common(&self.others)).collect();
        if let Some(directory) = self.patches.as_ref().filter(|_| !all.is_empty()) {
            join["patches"] = json!({"directory": directory});
            files.extend(all.into_iter().map(|(name, text)| (directory.join(name), text)));
        }
        let join = yaml::to_string(&join).map_err(|error| Failure::new(error.to_string()))?;
        for (path, text) in files.iter().chain([(&discovery, admin_conf), (&config, &join)]) {
            let directory = path.parent().unwrap_or(path);
            let created = fs::DirBuilder::new().recursive(true).mode(0o700).create(directory);
            created.map_err(|error| cannot("create", directory, &error))?;
            write_private(path, &mut text.as_bytes())?;
        }
        let mut process =
            commands::command(context, "kubeadm")?.args(["join", "--config"]).arg(&config);
        let ignores_all = self.registration["ignorePreflightErrors"] == json!(["all"]);
        if !ignores_all {
            let name = data_dir.to_string_lossy().trim_start_matches('/').replace('/', "-");
            process = process.arg(format!("--ignore-preflight-errors={KEPT_DATA}{name}"));
        }
        let output = process.uninterrupted().run();
        let _ = fs::remove_file(&discovery);
        match output? {
            output if output.success() => Ok(Outcome::changed(true).with("kept", json!(kept))),
            output => Err(Failure::new(format!(
                "kubeadm join failed: {}\nhint: fix the cause, run kubeadm reset on the host, and start this command again",
                render::reason(&output.stderr)
            ))),
        }
    }
}
