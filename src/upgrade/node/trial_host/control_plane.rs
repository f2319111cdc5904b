//! The next version of etcd and the control plane, on a copy of the cluster.

use std::net::{Ipv4Addr, TcpStream};
use std::path::Path;
use std::thread;
use std::time::Duration;

use super::access::forward;
use super::isolation::in_network;
use super::manifest::{Component, Flags, isolate_apiserver, isolate_etcd};
use super::preparation::{self, Preparation};
use super::restore::Restore;
use super::root::{Root, Running, must};
use super::{Refusal, Started, images, kubelet, memory};
use crate::exit_reason;
use crate::static_pod::Probe;
use crate::wait::{self, Limit};
use kup_host::module_utils::process::Process;
use kup_host::module_utils::{Context, Failure, commands};

/// Time for a component to accept connections.
const TIMEOUT: Duration = Duration::from_secs(180);
const PAUSE: Duration = Duration::from_millis(100);
/// Directory of etcd's data in its root.
const DATA: &str = "/trial-data";
/// Port of etcd for its clients.
const CLIENTS: u16 = 2379;

const ETCD: &str = "etcd";
const APISERVER: &str = "kube-apiserver";

/// Starts the new components, and returns the result of the trial.
pub(super) fn start(preparation: Preparation) -> Result<Started, Failure> {
    let context = &preparation::context(&preparation.setup)?;
    if preparation.components.is_empty() {
        let refusals = check_settings(context, &preparation, &[], Vec::new())?;
        return Ok(Started { refusals, ..Started::default() });
    }
    let components = preparation.components.iter().cloned();
    let (servers, mut others): (Vec<_>, Vec<_>) =
        components.partition(|component| matches!(component.name.as_str(), ETCD | APISERVER));
    others.extend(preparation.previous_etcd.clone());
    let heap = memory::heap(preparation.memory).to_string();
    let servers = servers.into_iter().map(|mut component| {
        component.environment.insert("GOMEMLIMIT".to_owned(), heap.clone());
        component
    });
    let servers = roots(context, servers.collect())?;
    // The new API server needs some seconds until it is ready.
    let (checked, started) = thread::scope(|scope| {
        let checks = scope.spawn(|| check_settings(context, &preparation, &servers, others));
        let started = start_servers(context, &preparation, &servers);
        (checks.join(), started)
    });
    let mut refusals = checked.unwrap_or_else(|_| Err(Failure::new("a thread has panicked")))?;
    let mut port = None;
    match started? {
        Ok(forwarded) => {
            port = Some(forwarded).filter(|_| !refusals.iter().any(Refusal::is_certain));
        }
        // A flag is refused in both.
        Err(refusal) if refusals.iter().any(|known| known.component == refusal.component) => {}
        Err(refusal) => refusals.push(refusal),
    }
    Ok(Started { port, refusals, ..Started::default() })
}

/// Creates the files of components, with the programs in their images.
fn roots(context: &Context, components: Vec<Component>) -> Result<Vec<Root>, Failure> {
    let root = |component: Component| {
        let image = &component.image;
        let program = images::program(context, image, &component.program)?;
        let program = program.ok_or_else(|| {
            Failure::new(format!("the image {image} does not contain {}", component.program))
        })?;
        Root::new(component, &program)
    };
    components.into_iter().map(root).collect()
}

/// Returns the components that refuse their flags, or the kubelet's configuration.
fn check_settings(
    context: &Context,
    preparation: &Preparation,
    servers: &[Root],
    others: Vec<Component>,
) -> Result<Vec<Refusal>, Failure> {
    let mut refusals = Vec::new();
    for root in servers.iter().chain(&roots(context, others)?) {
        refusals.extend(root.parse_flags()?.map(|message| refusal(&root.component.name, message)));
    }
    // The host's kubelet has no part in a backup.
    if preparation.setup.archive.is_none() {
        refusals.extend(kubelet::check(&preparation.kubelet, &preparation.setup.kubelet)?);
    }
    Ok(refusals)
}

/// Starts etcd and the API server on a copy of the snapshot. Returns the port that leads to the API server, or the
/// component that does not start.
fn start_servers(
    context: &Context,
    preparation: &Preparation,
    servers: &[Root],
) -> Result<Result<u16, Refusal>, Failure> {
    let find = |name: &str| servers.iter().find(|root| root.component.name == name);
    let apiserver = find(APISERVER)
        .ok_or_else(|| Failure::new("kubeadm has written no manifest of the API server"))?;
    let external;
    let etcd = match find(ETCD) {
        Some(etcd) => etcd,
        None => {
            external = external_etcd(context, preparation)?;
            &external
        }
    };
    let mut flags = etcd.component.flags.clone();
    let (clients, peer) = isolate_etcd(&mut flags, &preparation.node, DATA);
    let restore = Restore {
        snapshot: &preparation.snapshot,
        data: &etcd.inside(Path::new(DATA)),
        name: &preparation.node,
        peer: &peer,
    };
    restore.run(context, [&preparation.etcd, &etcd.component.image])?;
    let is_open = || TcpStream::connect((Ipv4Addr::LOCALHOST, CLIENTS)).is_ok();
    let mut running = vec![(ETCD, etcd.start(&flags)?)];
    if let Some(refusal) = wait(&mut running, is_open) {
        return Ok(Err(refusal));
    }
    let mut flags = apiserver.component.flags.clone();
    isolate_apiserver(&mut flags, &clients);
    let probe = Probe::new(|name| flags.get(name));
    running.push((APISERVER, apiserver.start(&flags)?));
    if let Some(refusal) = wait(&mut running, || probe.is_ready()) {
        return Ok(Err(refusal));
    }
    Ok(Ok(forward(probe.port)?))
}

fn refusal(component: &str, message: String) -> Refusal {
    Refusal { component: component.to_owned(), message, file: None }
}

/// Returns an etcd for a cluster whose own is not managed by kubeadm. An upgrade does not change that etcd.
fn external_etcd(context: &Context, preparation: &Preparation) -> Result<Root, Failure> {
    let version = format!("--kubernetes-version=v{}", preparation.setup.version);
    let list = Process::new(&preparation.kubeadm).args(["config", "images", "list", &version]);
    let list = must(list.in_context(context).run()?, "cannot list the images of kubeadm")?.stdout;
    let image = list.lines().find(|image| image.contains("/etcd:")).unwrap_or_default().to_owned();
    let program = match commands::find(context, ETCD) {
        Some(program) => Some(program),
        None => images::program(context, &image, ETCD)?,
    };
    let program = program.ok_or_else(|| Failure::new("cannot find the etcd binary"))?;
    let component = Component {
        name: ETCD.to_owned(),
        image,
        program: ETCD.to_owned(),
        flags: Flags::default(),
        mounts: Vec::new(),
        environment: [].into(),
    };
    Root::new(component, &program)
}

/// Waits until the last of the components works. Returns the reason if one of them ends before, or if it takes too long.
fn wait(running: &mut [(&str, Running)], works: impl Fn() -> bool + Sync) -> Option<Refusal> {
    let mut ended = None;
    let is_settled = wait::until(Limit::new(TIMEOUT, PAUSE).uninterrupted(), || {
        ended = running
            .iter_mut()
            .find_map(|(name, process)| Some(refusal(name, exit_reason::find(&process.ended()?))));
        ended.is_some() || in_network(&works).unwrap_or(false)
    });
    if is_settled {
        return ended;
    }

    let (name, process) = running.last()?;
    let last = exit_reason::find(&process.messages());
    let seconds = TIMEOUT.as_secs();
    Some(refusal(name, format!("it is not ready after {seconds} seconds: {last}")))
}
