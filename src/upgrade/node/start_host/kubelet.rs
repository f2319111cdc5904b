//! The kubelet's next start: its unit, its settings, its node's name, and its way to the API.

use std::fs;
use std::net::{IpAddr, UdpSocket};
use std::os::unix::net::UnixStream;
use std::path::Path;

use super::request::{self, Refusal};
use super::{Cause, Obstacle, containerd, has_changed, is_same_file, unit_defect};
use crate::kubectl::Kubectl;
use crate::kubelet::{self, Settings, checkpoint, dry_start};
use crate::layout::{self, KUBELET, Root};
use crate::proxy::{self, Proxy};
use crate::static_pod::Component;
use crate::unit_file::UnitFile;
use crate::{flags, mount_table};
use kup_host::module_utils::process::Process;
use kup_host::module_utils::{Context, commands, processes, programs, tasks};

const NAME: &str = "the kubelet";
const RESTORE: &str = "restore the previous setting";

/// `is_boot` if the whole host restarts.
pub(super) fn check(context: &Context, is_boot: bool) -> Vec<Obstacle> {
    let Some(unit) = UnitFile::read(context, KUBELET) else { return Vec::new() };
    let process = processes::outside_of_containers(KUBELET).next();

    let obstacles = match unit_defect(NAME, KUBELET, &unit) {
        Some(defect) => vec![defect],
        None => Start::new(context, &unit, process, is_boot).obstacles(),
    };
    obstacles.into_iter().map(|obstacle| obstacle.certain_if(process.is_some())).collect()
}

struct Start<'a> {
    context: &'a Context,
    /// None if a script of the user starts the kubelet.
    program: Option<String>,
    next: Settings,
    running: Settings,
    /// Whether its flags or its files have changed since the running process started.
    has_changed: bool,
    proxy: Proxy,
    is_boot: bool,
}

impl<'a> Start<'a> {
    fn new(context: &'a Context, unit: &UnitFile, process: Option<u32>, is_boot: bool) -> Self {
        let running = Settings { arguments: process.map(processes::arguments).unwrap_or_default() };
        let (program, arguments) = unit.command(KUBELET, Root::HOST).unzip();
        let next = Settings { arguments: arguments.unwrap_or_else(|| running.arguments.clone()) };

        let started = process.and_then(processes::started);
        let is_newer = |file: &Path| started.is_none_or(|started| has_changed(file, started));
        let has_changed =
            next.arguments != running.arguments || next.files().iter().any(|file| is_newer(file));

        // systemd's own configuration can have variables too.
        let mut variables = proxy::of_kubelet();
        variables.extend(unit.environment(Root::HOST));
        let proxy = Proxy::only(context, variables);
        Self { context, program, next, running, has_changed, proxy, is_boot }
    }

    fn obstacles(&self) -> Vec<Obstacle> {
        let (settings, api) = tasks::join(|| self.settings(), || self.api());
        // The other checks would misread settings that the kubelet refuses.
        if let Some(refused) = settings.as_ref().filter(|obstacle| obstacle.is_certain) {
            return vec![refused.clone()];
        }

        let mut found = vec![settings, api, self.swap()];
        if self.has_changed {
            found.extend([self.runtime(), self.cgroup_driver(), self.address(), self.manifests()]);
        }
        found.into_iter().flatten().chain(self.checkpoints()).collect()
    }

    /// Lets the installed kubelet read its flags and its files.
    fn settings(&self) -> Option<Obstacle> {
        let program = self.program.as_ref()?;
        let message = match dry_start::refusal(
            Process::new(program),
            &self.next.arguments,
            &self.context.scratch,
        ) {
            Ok(message) => message?,
            Err(failure) => return Some(Obstacle::unknown(NAME, &failure.msg)),
        };

        // In an upgrade, the files can be written for the next kubelet already.
        let minor = |name, path: &Path| Some(programs::version(self.context, name, path)?.minor);
        let kubeadm =
            commands::find(self.context, "kubeadm").and_then(|path| minor("kubeadm", &path));
        let is_for_next = kubeadm > minor(KUBELET, Path::new(program));

        let fix = "correct the setting, or restore the file; systemctl cat kubelet lists its files";
        Some(Obstacle::new(NAME, &message, fix).certain_if(!is_for_next))
    }

    /// Reads the Node with the next name, server, credentials and proxy.
    fn api(&self) -> Option<Obstacle> {
        let kubeconfig = self.flag("kubeconfig")?;
        let kubectl = Kubectl::new(self.context, kubeconfig).with_proxy(self.proxy.clone());
        let (name, registered) = (self.name(), kubelet::registered_name()?);

        let path = format!("/api/v1/nodes/{name}");
        if let Some(Refusal::Other(error)) = request::refusal(self.context, &kubectl, &[&path]) {
            // With that file, it asks for a new certificate.
            let can_bootstrap =
                self.flag("bootstrap-kubeconfig").is_some_and(|file| Path::new(file).exists());
            let obstacle = request::obstacle(NAME, Path::new(kubeconfig), &self.proxy, &error);
            return Some(obstacle.certain_if(!can_bootstrap));
        }

        // A certificate for another name can have the rights of all nodes.
        let is_refused = || {
            commands::find(self.context, "kubectl").is_none()
                || request::refusal(self.context, &kubectl, &[&path]).is_some()
        };
        let has_cloud_name =
            self.flag("cloud-provider").is_some_and(|cloud| !["", "external"].contains(&cloud));
        (name != registered && !has_cloud_name && is_refused())
            .then(|| self.renamed(&name, &registered))
    }

    fn renamed(&self, name: &str, registered: &str) -> Obstacle {
        let reason = format!(
            "it would register as {name}, but its node and its certificate are for {registered}"
        );
        if self.flag("hostname-override").is_some() {
            return Obstacle::new(
                NAME,
                &reason,
                &format!("set its --hostname-override to {registered}"),
            );
        }

        // cloud-init can set the name again.
        let is_certain =
            name == kubelet::host_name() || !Path::new("/etc/cloud/cloud.cfg").exists();
        Obstacle::new(NAME, &reason, "restore the host's name")
            .with_command(format!("hostnamectl set-hostname {registered}"))
            .certain_if(is_certain)
    }

    fn name(&self) -> String {
        let at_boot = self.is_boot.then(|| fs::read_to_string("/etc/hostname").ok()).flatten();
        let name = self.flag("hostname-override").or(at_boot.as_deref().and_then(static_name));
        name.map_or_else(kubelet::host_name, str::to_lowercase)
    }

    fn flag(&self, name: &str) -> Option<&str> {
        flags::last_value(&self.next.arguments, name).filter(|value| !value.is_empty())
    }

    fn runtime(&self) -> Option<Obstacle> {
        let endpoint = self.next.runtime_endpoint()?;
        let socket =
            endpoint.strip_prefix("unix://").or(endpoint.starts_with('/').then_some(&endpoint))?;
        let error = UnixStream::connect(socket).err()?;

        let reason = format!("no container runtime answers at {endpoint}: {error}");
        Some(Obstacle::new(NAME, &reason, RESTORE))
    }

    fn cgroup_driver(&self) -> Option<Obstacle> {
        let next = self.next.cgroup_driver();
        let next = next.as_deref().unwrap_or("cgroupfs");
        // A later runtime tells the kubelet which driver to use.
        let in_use =
            containerd::driver_in_use().filter(|_| containerd::is_version_1(self.context))?;

        let is_migrated = self.is_boot && containerd::next_driver(self.context) == Some(next);
        (next != in_use && !is_migrated).then(|| {
            let reason = format!("it would get cgroupDriver: {next}, but containerd uses {in_use}");
            Obstacle::new(NAME, &reason, RESTORE)
        })
    }

    /// Such a kubelet runs its pods, but cannot update the addresses of its Node.
    fn address(&self) -> Option<Obstacle> {
        let running = flags::last_value(&self.running.arguments, "node-ip");
        let addresses = self.flag("node-ip").filter(|next| Some(*next) != running)?.split(',');
        let mut addresses = addresses.filter_map(|address| address.parse::<IpAddr>().ok());
        let foreign = addresses.find(|address| UdpSocket::bind((*address, 0)).is_err())?;

        let reason = format!("its --node-ip has {foreign}, which is not an address of the host");
        let evidence = format!("{NAME} would start with an error: {reason}");
        Some(Obstacle { evidence, is_certain: false, ..Obstacle::new(NAME, &reason, RESTORE) })
    }

    fn manifests(&self) -> Option<Obstacle> {
        let next = self.next.static_pod_path().unwrap_or_default();
        let is_kept = is_same_file(Path::new(&next), Path::new(layout::MANIFESTS));
        if is_kept || Component::all(Root::HOST).iter().all(|own| own.process().is_none()) {
            return None;
        }

        let reason = format!(
            "its staticPodPath would be '{next}', so it would stop the control plane in {}",
            layout::MANIFESTS
        );
        Some(Obstacle::new(NAME, &reason, RESTORE))
    }

    /// `boot_host` checks the swap that a boot switches on.
    fn swap(&self) -> Option<Obstacle> {
        let swap = mount_table::swap();
        (!self.is_boot && !swap.is_empty() && self.next.fail_swap_on()).then(|| {
            let reason = format!("it has failSwapOn, and swap is active: {}", swap.join(", "));
            Obstacle::new(NAME, &reason, "switch swap off")
                .with_command("swapoff -a".to_owned())
                .with_cause(Cause::Swap)
        })
    }

    fn checkpoints(&self) -> impl Iterator<Item = Obstacle> {
        checkpoint::all(&self.next).into_iter().filter_map(|checkpoint| {
            Some(Obstacle {
                cause: Cause::Checkpoint,
                is_certain: true,
                evidence: checkpoint.conflict(checkpoint.configured.as_deref())?,
                fix: format!("{RESTORE}, or drain the node"),
                command: Some(checkpoint.removal()),
            })
        })
    }
}

/// Returns the name in /etc/hostname. With `localhost`, a host takes its name from the network.
fn static_name(file: &str) -> Option<&str> {
    let name = file.lines().map(str::trim).find(|line| !line.is_empty() && !line.starts_with('#'));
    name.filter(|name| !name.starts_with("localhost"))
}
