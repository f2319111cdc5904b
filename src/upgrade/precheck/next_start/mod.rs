//! Programs that work, and could not start again. An upgrade or a reboot can be their first restart in months.

pub(super) mod resolver;
mod stored;

use std::collections::BTreeMap;
use std::time::Duration;

use self::stored::Stored;
use super::checkpoints::is_restarted;
use super::finding::{Finding, Id};
use super::input::{Cluster, World};
use crate::actions::{Context, Error};
use crate::kubernetes::{Api, Node, node};
use crate::terminal::AS_ROOT;
use crate::upgrade::cluster::{self, ClusterContext};
use kup_node::start_host::{Cause, Obstacle, Program, StartHost};

/// Time for the API to say whether a node works. A repair runs without it.
const ANSWER: Duration = Duration::from_secs(10);

/// Checks the programs that an upgrade restarts, and the configuration from which kubeadm writes their files.
pub(super) async fn examine(
    context: &Context,
    api: &Api,
    world: &World,
    cluster: &Cluster,
) -> Vec<Finding> {
    let stored = match Stored::read(api, world, cluster).await {
        Ok(stored) => stored,
        Err(error) => return vec![unknown("kubeadm-config", &error.to_string())],
    };
    let servers = stored.servers();

    let reached: Vec<_> = world.facts().map(|(node, _)| node.to_owned()).collect();
    let calls = reached.iter().filter_map(|node| {
        let programs = restarted(world, cluster, node);
        (!programs.is_empty() || !servers.is_empty())
            .then(|| (node.clone(), StartHost::call(&programs, &servers)))
    });
    let (answers, mut found) = tokio::join!(
        context.call_all(calls.collect()),
        resolver::examine(context, api, world, cluster, &reached)
    );

    let mut failing_servers = BTreeMap::new();
    for (node, answer) in answers {
        let is_ready = cluster.nodes.iter().any(|own| own.name() == node && own.is_ready());
        match answer {
            Ok(answer) => {
                // Other checks know the settings that the upgrade writes.
                let except = [Cause::Checkpoint, Cause::Swap];
                found.extend(findings(&node, answer.obstacles, &except, is_ready));
                failing_servers.extend(is_ready.then_some((node, answer.failing_servers)));
            }
            Err(error) => found.push(unknown(&node, &error.message())),
        }
    }
    found.extend(stored.check(world, &failing_servers));
    found
}

/// Returns the programs that an upgrade restarts on a node. A new kubelet can restart the static pods.
fn restarted(world: &World, cluster: &Cluster, node: &str) -> Vec<Program> {
    match is_restarted(world, node) || world.replaces_components(cluster, node) {
        true => vec![Program::Kubelet, Program::Etcd, Program::ControlPlane],
        false => Vec::new(),
    }
}

/// Checks programs of the task's host. On a node that does not work now, nothing is an error.
pub(crate) async fn check(
    context: &Context,
    programs: &[Program],
    except: &[Cause],
) -> Result<Vec<Finding>, Error> {
    let obstacles = context.call(&context.host, StartHost::call(programs, &[])).await?.obstacles;
    if obstacles.is_empty() {
        return Ok(Vec::new());
    }

    let read = async {
        let (api, name) = (cluster::api(context).await.ok()?, context.node_name().await);
        node::get(&api, &name).await.ok()
    };
    let node = tokio::time::timeout(ANSWER, Box::pin(read)).await.ok().flatten();
    let name = node.as_ref().map_or(&*context.host, |node| node.name());
    Ok(findings(name, obstacles, except, node.as_ref().is_some_and(Node::is_ready)))
}

fn findings(
    node: &str,
    mut obstacles: Vec<Obstacle>,
    except: &[Cause],
    is_ready: bool,
) -> Vec<Finding> {
    obstacles.retain(|obstacle| !except.contains(&obstacle.cause));

    let findings =
        obstacles.into_iter().map(|Obstacle { cause, is_certain, evidence, fix, command }| {
            let id = match cause {
                Cause::Checkpoint => Id::KubeletCheckpoint,
                Cause::Swap => Id::SwapActive,
                Cause::Setting | Cause::Credentials | Cause::Data | Cause::Sandbox => {
                    Id::RestartFails
                }
            };
            let command =
                command.map(|command| format!("; {AS_ROOT}\n{command}")).unwrap_or_default();
            Finding::error(id, node, evidence).error_if(is_certain && is_ready).fix(fix + &command)
        });
    findings.collect()
}

fn unknown(object: &str, reason: &str) -> Finding {
    Finding::error(Id::RestartFails, object, format!("cannot check the next start: {reason}"))
        .fix("fix the cause, and try again")
        .may_heal_if(true)
}
