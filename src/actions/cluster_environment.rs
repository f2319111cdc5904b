//! The cluster that a task names in its keyword `environment`. It becomes the arguments `kubeconfig`
//! and `context`, so that clients, locks and journals treat both ways to name a cluster alike.

use std::fs::File;
use std::path::PathBuf;

use kube::config::Kubeconfig;
use kup_host::node::kubectl::check_environment;
use kup_host::node::layout::ADMIN_CONF;
use kup_host::paths;
use serde_json::{Map, Value as Json};

use super::cluster::{self, GROUP};
use super::{Context, Error, Remote};
use crate::events::Event;
use crate::inventory::WORKERS;
use crate::journal::Access;
use crate::kubernetes::read_kubeconfig;
use crate::transport::ConnectionKind;

const AUTH_KUBECONFIG: &str = "K8S_AUTH_KUBECONFIG";
const AUTH_CONTEXT: &str = "K8S_AUTH_CONTEXT";
const KUBECONFIG: &str = "KUBECONFIG";
/// File with the context if no variable has a path.
const DEFAULT_KUBECONFIG: &str = "~/.kube/config";
/// Arguments, each with its aliases.
const KUBECONFIG_ARGUMENT: [&str; 2] = ["kubeconfig", "kubeconfig_path"];
const CONTEXT_ARGUMENT: [&str; 2] = ["context", "kube_context"];

/// The API server of a context.
#[derive(PartialEq)]
struct Server {
    url: String,
    /// The CA, if the kubeconfig contains it.
    ca: Option<String>,
}

impl Server {
    fn from_kubeconfig(kubeconfig: &Kubeconfig, context: Option<&str>) -> Option<Self> {
        let name = context.or(kubeconfig.current_context.as_deref())?;
        let context = kubeconfig.contexts.iter().find(|context| context.name == name)?;
        let name = &context.context.as_ref()?.cluster;
        let cluster = kubeconfig.clusters.iter().find(|cluster| cluster.name == *name)?;
        let cluster = cluster.cluster.as_ref()?;
        Some(Self { url: cluster.server.clone()?, ca: cluster.certificate_authority_data.clone() })
    }
}

/// Sets `kubeconfig` and `context` from the task's environment, with the precedence of
/// kubernetes.core: arguments, then `K8S_AUTH_…`, then `KUBECONFIG`.
pub(crate) async fn apply(
    arguments: &mut Map<String, Json>,
    context: &Context,
) -> Result<(), Error> {
    check_environment(&context.environment)?;
    let is_set = |name: &&str| context.environment.get(*name).is_some_and(|text| !text.is_empty());
    if ![AUTH_KUBECONFIG, AUTH_CONTEXT, KUBECONFIG].iter().any(is_set) {
        return Ok(());
    }

    let argument = |names: [&str; 2]| {
        names.iter().find_map(|name| arguments.get(*name).filter(|value| !value.is_null()))
    };
    let (kubeconfig, kube_context) = (argument(KUBECONFIG_ARGUMENT), argument(CONTEXT_ARGUMENT));
    // The module reports arguments of the wrong type.
    if kubeconfig.into_iter().chain(kube_context).any(|value| !value.is_string()) {
        return Ok(());
    }
    let text = |value: Option<&Json>| value.and_then(Json::as_str).map(str::to_owned);
    let kube_context = text(kube_context).or_else(|| variable(context, AUTH_CONTEXT));
    let choice = match text(kubeconfig) {
        Some(kubeconfig) => Access { kubeconfig: Some(kubeconfig), context: kube_context },
        None => choose(context, kube_context).await?,
    };

    let values = [(KUBECONFIG_ARGUMENT, choice.kubeconfig), (CONTEXT_ARGUMENT, choice.context)];
    for (names, value) in values {
        arguments.retain(|name, _| !names.contains(&name.as_str()));
        arguments.extend(value.map(|value| (names[0].to_owned(), value.into())));
    }
    Ok(())
}

/// Returns a variable of the task. Only local tasks inherit those of this process.
fn variable(context: &Context, name: &str) -> Option<String> {
    let inherited = || std::env::var(name).ok().filter(|_| is_local(context));
    context.environment.get(name).cloned().or_else(inherited).filter(|value| !value.is_empty())
}

fn is_local(context: &Context) -> bool {
    context.remote.endpoint.connection == ConnectionKind::Local
}

/// Chooses the cluster of a task without the argument `kubeconfig`.
async fn choose(context: &Context, kube_context: Option<String>) -> Result<Access, Error> {
    let of_run = cluster::named_kubeconfig(None);
    let named = variable(context, AUTH_KUBECONFIG);
    // The first of several files takes precedence.
    let listed = variable(context, KUBECONFIG)
        .and_then(|files| files.split(':').find(|file| !file.is_empty()).map(str::to_owned));

    let is_inherited = !context.environment.contains_key(AUTH_KUBECONFIG);
    if of_run.is_some() && is_inherited && (named.is_some() || listed.is_none()) {
        return Ok(Access { kubeconfig: None, context: kube_context });
    }
    let path = named.or(listed).unwrap_or_else(|| DEFAULT_KUBECONFIG.to_owned());
    if path.starts_with(GROUP) {
        return Ok(Access { kubeconfig: Some(path), context: kube_context });
    }
    let is_on_node = is_node(context, &context.remote.host);
    if path == ADMIN_CONF && is_on_node && of_run.is_none() && kube_context.is_none() {
        return Ok(Access::default());
    }

    let file = on_this_machine(context, &path);
    let is_readable = File::open(&file).is_ok();
    let here = Access { kubeconfig: Some(file.display().to_string()), context: kube_context };
    if is_local(context) && is_readable {
        return Ok(here);
    }
    match read_on_hosts(context, &path).await? {
        Some((host, text)) => equivalent(context, &format!("{path} on {host}"), &text, here).await,
        // The file of this machine may belong to any cluster.
        None if path == ADMIN_CONF && here.context.is_none() => {
            if let Some(of_run) = of_run {
                warn(context, format!("cannot read {path} on {}: using {of_run}", context.host));
            }
            Ok(Access::default())
        }
        None if is_readable && path != ADMIN_CONF => Ok(here),
        None => Err(Error::failed(format!(
            "cannot read the kubeconfig {path} of the task's environment on {}, on a control plane \
             node or on this machine\nhint: correct the path, or set the argument kubeconfig",
            context.remote.host
        ))),
    }
}

/// Returns true if a host belongs to the inventory's cluster.
fn is_node(context: &Context, host: &str) -> bool {
    let groups = [cluster::control_plane_names(context), context.session.hosts.group(WORKERS)];
    groups.iter().flatten().any(|node| node == host)
}

fn on_this_machine(context: &Context, path: &str) -> PathBuf {
    let path = paths::expand_home(path);
    match &context.remote.endpoint.directory {
        Some(directory) => directory.join(path),
        None => path,
    }
}

/// Reads a kubeconfig on the task's host, or else on a control plane node: the environment of a play
/// also applies to its tasks for workers and localhost. Returns the name of the host and the contents.
async fn read_on_hosts(context: &Context, path: &str) -> Result<Option<(String, String)>, Error> {
    let host = &context.remote.host;
    let is_for_node = is_node(context, if is_local(context) { &context.host } else { host });
    let read = cluster::read_file(&context.remote, path).await;
    match read.unwrap_or_else(|error| Err(error.message())) {
        Ok(text) => return Ok(Some((host.clone(), text))),
        // Another host's file may lead to another cluster than that of this one.
        Err(reason) if !reason.starts_with("file not found") && !is_for_node => {
            return Err(Error::failed(format!(
                "cannot read the kubeconfig {path} of the task's environment on {host}: {reason}\n\
                 hint: use become, or set the argument kubeconfig"
            )));
        }
        Err(_) => {}
    }
    Ok(read_first(&cluster::control_planes_of(context, None).unwrap_or_default(), path).await)
}

/// Reads a file on the first of these hosts that is reachable.
async fn read_first(hosts: &[Remote], path: &str) -> Option<(String, String)> {
    for remote in hosts {
        if let Ok(read) = cluster::read_file(remote, path).await {
            return read.ok().map(|text| (remote.host.clone(), text));
        }
    }
    None
}

/// Finds the cluster of a host's kubeconfig among those that this machine can reach. The kubeconfig
/// itself is not used, because it may refer to files and commands of its host.
async fn equivalent(
    context: &Context,
    source: &str,
    text: &str,
    here: Access,
) -> Result<Access, Error> {
    let kubeconfig = Kubeconfig::from_yaml(text).unwrap_or_default();
    let Some(wanted) = Server::from_kubeconfig(&kubeconfig, here.context.as_deref()) else {
        let name =
            here.context.map_or("current context".into(), |name| format!("context '{name}'"));
        return Err(Error::failed(format!("cannot use {source}: it has no {name} with a server")));
    };

    let mut choices = vec![Access::default()];
    if cluster::named_kubeconfig(None).is_some() {
        choices.push(Access { kubeconfig: None, context: here.context.clone() });
        let group = cluster::control_plane_group_name(context);
        choices
            .push(Access { kubeconfig: group.map(|name| GROUP.to_owned() + name), context: None });
    }
    choices.push(here);

    let mut with_same_ca = None;
    for choice in choices {
        let Some(server) = server(context, &choice).await else { continue };
        if server == wanted {
            return Ok(choice);
        }
        if wanted.ca.is_some() && server.ca == wanted.ca {
            with_same_ca.get_or_insert((choice, server.url));
        }
    }

    let url = wanted.url;
    let (choice, other) = with_same_ca.ok_or_else(|| {
        Error::failed(format!(
            "cannot use {source}: it leads to another cluster ({url}) than that of the inventory\n\
             hint: set the argument kubeconfig to a file on this machine, or to group:NAME"
        ))
    })?;
    warn(context, format!("{source} has the server {url}: using {other}, which has the same CA"));
    Ok(choice)
}

/// Returns the server that a task with these arguments uses.
async fn server(context: &Context, choice: &Access) -> Option<Server> {
    let named = cluster::named_kubeconfig(choice.kubeconfig.as_deref());
    let control_planes = match named.as_deref().map(|name| (name, name.strip_prefix(GROUP))) {
        Some((path, None)) => {
            let kubeconfig = read_kubeconfig(&paths::expand_home(path)).ok()?;
            return Server::from_kubeconfig(&kubeconfig, choice.context.as_deref());
        }
        Some((_, Some(group))) => cluster::members(context, &[group]),
        None => cluster::control_planes_of(context, None),
    };
    let (_, text) = read_first(&control_planes.ok()?, ADMIN_CONF).await?;
    Server::from_kubeconfig(&Kubeconfig::from_yaml(&text).ok()?, None)
}

fn warn(context: &Context, text: String) {
    context.session.events.emit(Event::Warning { text });
}
