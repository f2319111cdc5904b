//! Connection to the cluster on which Kubernetes actions operate.

use kup_host::paths;
use kup_node::layout::ADMIN_CONF;
use std::sync::PoisonError;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Value as Json, json};

use super::tunnels::Tunnels;
use crate::actions::{Context, Error, Failure, FailureKind, Remote, hinted};
use crate::journal::Access;
use crate::kubernetes::node::Leases;
use crate::kubernetes::{Api, Source, connect, server_url};
use crate::secret::Secret;
use crate::template::Variable;
use crate::upgrade::cluster::ClusterContext;
use crate::upgrade::inventory::{CONTROL_PLANES, WORKERS};
use kup_host::agent::protocol::Request;
use kup_host::module_utils::args::Text;
/// Common names of the group with the control plane nodes.
const CONTROL_PLANE_GROUPS: [&str; 6] =
    [CONTROL_PLANES, "kube-master", "control_plane", "control_planes", "masters", "master"];
/// Time during which one attempt of a retried task waits for the API. With the default, retries
/// could add up to hours.
const PATIENCE_OF_ATTEMPT: Duration = Duration::from_secs(10);
/// Prefix of a kubeconfig that names an inventory group with control plane nodes.
pub(super) const GROUP: &str = "group:";

/// Default of arguments with the group of the control plane nodes.
pub(crate) fn control_plane_group() -> Text {
    Text(CONTROL_PLANES.to_owned())
}

/// Default of arguments with the group of the workers.
pub(crate) fn worker_group() -> Text {
    Text(WORKERS.to_owned())
}

/// Returns the API client for the task's cluster. All tasks of the run share the connections.
pub(crate) async fn api(context: &Context) -> Result<Api, Error> {
    api_for(context, &context.access).await
}

/// Returns the API client for the cluster whose control plane nodes are in a group of the inventory.
pub(crate) async fn api_of_group(context: &Context, group: &str) -> Result<Api, Error> {
    api_for(context, &Access::new(Some(format!("{GROUP}{group}")), None)).await
}

/// Connects to the cluster of these control plane nodes. No other task gets this connection.
pub(crate) async fn api_through(context: &Context, hosts: &[&str]) -> Result<Api, Error> {
    let planes = hosts.iter().map(|host| context.other_host(host));
    Tunnels::open(context, planes.collect::<Result<_, _>>()?).await
}

async fn api_for(context: &Context, access: &Access) -> Result<Api, Error> {
    let api = persistent_api_for(context, access).await?.with_observer(context.requests().clone());
    Ok(match context.is_retried {
        true => api.with_patience(PATIENCE_OF_ATTEMPT),
        false => api,
    })
}

/// Returns an API client for operations that outlive an attempt of the task: the lock, and cleanup
/// at the end of the run.
pub(crate) async fn persistent_api(context: &Context) -> Result<Api, Error> {
    persistent_api_for(context, &context.access).await
}

/// Connects with the kubeconfig in `access`, the one in K8S_AUTH_KUBECONFIG, or else admin.conf of
/// the first control plane node that works, through an SSH tunnel.
pub(super) async fn persistent_api_for(context: &Context, access: &Access) -> Result<Api, Error> {
    if let Some(api) = context.own_api().filter(|_| *access == context.access) {
        return Ok(api);
    }
    if let Some(privileges) = &context.remote.become_ {
        let mut known =
            context.clusters().privileges.lock().unwrap_or_else(PoisonError::into_inner);
        known.get_or_insert_with(|| privileges.clone());
    }
    let named = named_kubeconfig(access.kubeconfig.as_deref());
    let kube_context = access.context.as_deref();
    let key = client_key(access);
    // Held while connecting, so that the hosts of a batch share one connection attempt.
    let mut clusters = context.clusters().clients.lock().await;
    if let Some(api) = clusters.get(&key) {
        return Ok(api.clone());
    }
    let group = named.as_deref().and_then(|named| named.strip_prefix(GROUP));
    let setup = &context.clusters().setup;
    let fallback = setup.fallback.as_deref().and_then(crate::upgrade::inventory::kubeconfig_of);
    if let Some(source) = fallback.as_ref().filter(|_| setup.is_api_only) {
        return Ok(clusters.entry(key).or_insert(connect(source).await?).clone());
    }
    let api = match (group, &named) {
        (Some(group), _) => Tunnels::open(context, members(context, &[group])?).await?,
        (None, Some(path)) => {
            let context = kube_context.map(str::to_owned);
            connect(&Source::File { path: paths::expand_home(path), context }).await?
        }
        (None, None) => {
            match (Tunnels::open(context, members(context, &CONTROL_PLANE_GROUPS)?).await, fallback)
            {
                (Err(Error::Unreachable(_)), Some(source)) => connect(&source).await?,
                (opened, _) => opened?,
            }
        }
    };
    clusters.insert(key, api.clone());
    if setup.ending.is_some() && *access == Access::default() {
        read_first_leases(context, &api);
    }
    Ok(api)
}

/// Reads the kubelets' Leases in the background. Without them, the verification reads them at its own start.
fn read_first_leases(context: &Context, api: &Api) {
    let first = context.clusters().first_leases.clone();
    let api = api.clone().with_patience(Duration::ZERO);
    tokio::spawn(async move { Leases::read(&api).await.map(|leases| drop(first.set(leases))) });
}

/// Returns the name under which a run keeps the client for a cluster.
pub(super) fn client_key(access: &Access) -> String {
    format!("{:?} {:?}", named_kubeconfig(access.kubeconfig.as_deref()), access.context)
}

/// Returns the kubeconfig of a task or of the run, if one is set.
pub(super) fn named_kubeconfig(kubeconfig: Option<&str>) -> Option<String> {
    kubeconfig.map(str::to_owned).or_else(|| std::env::var("K8S_AUTH_KUBECONFIG").ok())
}

/// Returns the path of the kubeconfig on this machine, unless the one of a control plane node is used.
pub(crate) fn kubeconfig_file(kubeconfig: Option<&str>) -> Option<String> {
    named_kubeconfig(kubeconfig).filter(|named| !named.starts_with(GROUP))
}

/// Returns the URL of the API server in a kubeconfig on this machine.
pub(crate) async fn server_in(path: &str, context: Option<String>) -> Option<String> {
    server_url(&Source::File { path: paths::expand_home(path), context }).await.ok()
}

/// Returns true if a kubeconfig is set or the inventory has a control plane node.
pub(crate) fn is_known(context: &Context, kubeconfig: Option<&str>) -> bool {
    named_kubeconfig(kubeconfig).is_some() || !control_plane_names(context).is_empty()
}

/// Checks once, without retries, that the API is ready.
pub(crate) async fn is_up(context: &Context, access: &Access) -> Result<(), Error> {
    let api = api_for(context, access).await?;
    Ok(api.ready().await?)
}

/// Returns the control plane nodes of the cluster that a task names with `kubeconfig`, with the privileges of the task.
pub(super) fn control_planes_of(
    context: &Context,
    kubeconfig: Option<&str>,
) -> Result<Vec<Remote>, Error> {
    match kubeconfig.and_then(|named| named.strip_prefix(GROUP)) {
        Some(group) => members(context, &[group]),
        None => members(context, &CONTROL_PLANE_GROUPS),
    }
}

/// Returns the names of all control plane nodes.
pub(crate) fn control_plane_names(context: &Context) -> Vec<String> {
    let groups = CONTROL_PLANE_GROUPS.iter().map(|group| context.session.hosts.group(group));
    groups.into_iter().find(|names| !names.is_empty()).unwrap_or_default()
}

/// Returns true if a host belongs to the inventory's cluster.
pub(super) fn is_node(context: &Context, host: &str) -> bool {
    let groups = [control_plane_names(context), context.session.hosts.group(WORKERS)];
    groups.iter().flatten().any(|node| node == host)
}

/// Returns the name of the inventory's group with the control plane nodes.
pub(super) fn control_plane_group_name(context: &Context) -> Option<&'static str> {
    CONTROL_PLANE_GROUPS.into_iter().find(|group| !context.session.hosts.group(group).is_empty())
}

/// Returns the hosts of the first of these groups that has any, in the order of the inventory. Those that have not answered
/// before come last.
pub(super) fn members(context: &Context, groups: &[&str]) -> Result<Vec<Remote>, Error> {
    let hosts = &context.session.hosts;
    let names = groups.iter().map(|group| hosts.group(group));
    let mut names = names.into_iter().find(|names| !names.is_empty()).ok_or_else(|| {
        Error::Failed(hinted!(
            "cannot find the cluster: no kubeconfig is set, and the inventory has none of the groups {}",
            groups.join(", ");
            hint: "set the argument kubeconfig or K8S_AUTH_KUBECONFIG"
        ))
    })?;
    names.sort_by_key(|name| context.clusters().silent_hosts.contains(name));
    names.iter().map(|name| context.other_host(name)).collect()
}

/// Returns the hosts in a magic variable such as `ansible_play_batch`.
pub(crate) fn hosts_in(context: &Context, variable: &str) -> Vec<String> {
    let Some(Variable::Data(hosts)) = context.scope.lookup(variable) else {
        return Vec::new();
    };
    let names = hosts.try_iter().into_iter().flatten();
    let retired = context.session.hosts.retired();
    names
        .filter_map(|name| name.as_str().map(str::to_owned))
        .filter(|name| !retired.contains(name))
        .collect()
}

/// Reads a file on a host. The inner error is the reason why that is not possible.
pub(crate) async fn read_file(
    remote: &Remote,
    path: &str,
) -> Result<Result<String, Failure>, Error> {
    let request = Request {
        module: "slurp".to_owned(),
        arguments: Map::from_iter([("src".to_owned(), json!(path))]),
        ..Request::default()
    };
    let text = remote.call(request, Vec::new()).await?;
    Ok(text.and_then(|outcome| {
        let content = outcome.result.get("content").and_then(Json::as_str);
        let text = content.and_then(|text| String::from_utf8(STANDARD.decode(text).ok()?).ok());
        text.ok_or_else(|| Failure::new("the file is not valid UTF-8"))
    }))
}

pub(crate) async fn admin_conf(remote: &Remote) -> Result<Secret, Error> {
    read_file(remote, ADMIN_CONF).await?.map(Secret::new).map_err(|why| {
        let hint = match why.kind == FailureKind::NotFound {
            true => "if the control plane is lost, run kup-play recover BACKUP; otherwise check the inventory",
            false => "use become, or set kubeconfig",
        };
        Error::Failed(hinted!(
            "cannot read {ADMIN_CONF} on {}: {why}", remote.host;
            hint: "{hint}"
        ))
    })
}
