//! Whether etcd and the API servers can do without one control plane node.

use crate::actions::{Context, Error, hinted};

use crate::kubernetes::pod;
use crate::kubernetes::pod::PodDetail;
use crate::kubernetes::{Api, emulation};
use crate::upgrade::cluster::api_servers::{self, Answer};
use crate::upgrade::cluster::{ClusterContext, diagnosis};
use crate::upgrade::precheck;
use kup_host::version::Version;
use kup_node::etcd_status::Etcd;
use kup_node::etcd_status::EtcdStatus;
use kup_node::image::Image;

/// Returns the state of etcd as seen by this node's member, or the reason why it is unknown.
pub(super) async fn etcd(context: &Context, plane: &str) -> Result<Option<Etcd>, String> {
    match context.call(plane, EtcdStatus::call()).await {
        Ok(status) => Ok(status.etcd),
        Err(Error::Unreachable(why))
            if let Some(advice) =
                diagnosis::advice_for_lost_node(context, |host| host == plane) =>
        {
            Err(format!("cannot reach {plane}: {}; {advice}", why.lines().next().unwrap_or(&why)))
        }
        Err(error) => Err(format!("cannot query etcd on {plane}: {}", error.message())),
    }
}

/// Returns the reasons why etcd cannot do without the member of the task's host, which has no control plane.
pub(super) async fn standalone_etcd_problems(context: &Context) -> Vec<String> {
    let host = &context.host;
    match context.call(host, EtcdStatus::standalone()).await.map(|status| status.etcd) {
        Ok(Some(etcd)) => etcd_problems(&etcd),
        Ok(None) => vec![format!("cannot query etcd on {host}: it needs etcd.service and etcdctl")],
        Err(error) => vec![format!("cannot query etcd on {host}: {}", error.message())],
    }
}

/// Fails if the control plane nodes have different clusters of etcd. The others are asked only if a member is missing.
pub(super) async fn refuse_split(
    context: &Context,
    planes: &[String],
    etcd: &Etcd,
) -> Result<(), Error> {
    if etcd.external || etcd.members.iter().filter(|member| member.responds).count() >= planes.len()
    {
        return Ok(());
    }

    let asked = planes.iter().filter(|plane| !context.clusters().silent_hosts.contains(plane));
    let answers =
        context.call_all(asked.map(|plane| (plane.clone(), EtcdStatus::call())).collect()).await;
    answers.iter().for_each(|(host, answer)| context.clusters().silent_hosts.record(host, answer));
    let views = answers
        .iter()
        .filter_map(|(host, answer)| Some((host.as_str(), answer.as_ref().ok()?.etcd.as_ref()?)));
    precheck::Split::find(views).map_or(Ok(()), |split| {
        let fix = split.fix(&context.repeated_options());
        Err(Error::Failed(hinted!(
            "cannot take down a control plane node: {split}";
            hint: "{fix}"
        )))
    })
}

/// Returns a warning if the member writes so slowly that kubeadm may give up on it.
pub(super) fn slow_etcd(plane: &str, etcd: &Etcd) -> Option<String> {
    let writes = precheck::slow_writes(etcd)?;
    Some(format!(
        "replacing the components of {plane} may time out, because its disk is slow: {writes}; \
         a component that does not start in time is replaced by the previous one"
    ))
}

/// Returns the reasons why etcd would not survive the loss of a member. If all members are healthy, a cluster of three or more survives
/// the loss of one.
pub(super) fn etcd_problems(etcd: &Etcd) -> Vec<String> {
    let mut reasons: Vec<_> =
        etcd.error.iter().map(|error| format!("cannot query etcd: {error}")).collect();
    if etcd.error.is_none() && etcd.members.is_empty() {
        reasons.push("etcd reports no members".to_owned());
    }
    for member in &etcd.members {
        if !member.healthy {
            reasons.push(format!("etcd member {} is unhealthy: {}", member.name, member.error));
        } else if member.learner {
            reasons.push(format!("etcd member {} is a learner and does not vote yet", member.name));
        }
    }
    reasons.extend(etcd.alarms.iter().map(|alarm| format!("etcd reports the alarm {alarm}")));
    reasons
}

/// Returns the API servers that are not ready, each checked at its own address, and the control
/// plane nodes without one.
pub(super) async fn apiservers(
    context: &Context,
    api: &Api,
    needed: impl Iterator<Item = &String>,
) -> Vec<String> {
    let answers = match api_servers::ask(context, api, |_| true).await {
        Ok(answers) => answers,
        Err(error) => return vec![format!("cannot list the API servers: {error}")],
    };

    let missing = needed.filter(|host| answers.iter().all(|(node, _)| node != *host));
    let missing = missing.map(|host| format!("no API server is running on {host}"));
    let unready = answers.iter().filter_map(|(node, answer)| match answer {
        Answer::Ready => None,
        Answer::Unready(why) => Some(format!("the API server on {node} is not ready: {why}")),
        Answer::NotAsked(why) => Some(format!("cannot ask the API server on {node}: {why}")),
    });
    missing.chain(unready).collect()
}

/// Returns the API servers that are older than the new kubelets, which the version skew policy does
/// not allow. API servers whose image has no version tag are ignored.
pub(super) async fn outdated_apiservers(api: &Api, kubelet: Version) -> Vec<String> {
    match pod::apiservers(api).await {
        Ok(pods) => pods.iter().filter_map(|pod| is_older(pod, kubelet)).collect(),
        Err(error) => vec![format!("cannot list the API servers: {error}")],
    }
}

fn is_older(pod: &PodDetail, kubelet: Version) -> Option<String> {
    let node = &pod.spec.node_name;
    if let Some(emulated) = emulation::of_pod(pod).filter(|emulated| emulated.minor < kubelet.minor)
    {
        let emulated = kup_node::emulation::text(emulated);
        return Some(format!(
            "the API server on {node} emulates {emulated}, and a kubelet must not be newer"
        ));
    }
    let tag = Image::new(pod.image()).tag?;
    let version = Version::parse(tag).filter(|version| *version < kubelet)?;

    Some(format!("the API server on {node} runs {version}, and a kubelet must not be newer"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use kup_node::etcd_status::Member;

    #[test]
    fn unhealthy_etcd_member_blocks_control_planes() {
        let member =
            |name: &str, healthy| Member { name: name.to_owned(), healthy, ..Member::default() };
        let mut etcd =
            Etcd { members: vec![member("a", true), member("b", true)], ..Etcd::default() };
        assert!(etcd_problems(&etcd).is_empty());
        etcd.members.push(member("c", false));
        etcd.alarms.push("NOSPACE of member b".to_owned().into());
        assert_eq!(etcd_problems(&etcd).len(), 2);
    }

    #[test]
    fn slow_disk_is_a_warning() {
        let etcd = Etcd { disk_latencies: Some((0.03, 0.02)), ..Etcd::default() };
        let warning = slow_etcd("cp2", &etcd).expect("a warning");
        assert!(
            warning.contains("of cp2") && warning.contains("30 ms to write its log (limit 10)"),
            "{warning}"
        );
        assert_eq!(slow_etcd("cp2", &Etcd::default()), None);
    }

    #[test]
    fn kubelet_is_refused_when_newer_than_apiserver() {
        let kubelet = Version::parse("1.21.2").expect("a version");
        let refused = |image: &str| {
            let containers = json!([{"image": image}]);
            let pod = json!({"spec": {"nodeName": "cp2", "containers": containers}});
            is_older(&serde_json::from_value(pod).expect("a pod"), kubelet)
        };
        let why = refused("k8s.gcr.io/kube-apiserver:v1.20.2").expect("a reason");
        assert!(why.contains("cp2 runs 1.20.2"), "{why}");
        assert!(refused("registry:5000/kube-apiserver:v1.21.1@sha256:00").is_some());
        assert_eq!(refused("k8s.gcr.io/kube-apiserver:v1.21.2"), None);
        assert_eq!(refused("registry:5000/kube-apiserver@sha256:00"), None);
    }
}
