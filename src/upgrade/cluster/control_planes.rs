//! The choice among the control plane nodes. None of them is special: the first one that works is used.

use std::collections::HashSet;
use std::pin::pin;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::future::{Either, join_all, select};
use jiff::Timestamp;

use crate::actions::{Context, Error, Failure, FailureKind, Remote, hinted};
use crate::secret::Secret;
use crate::upgrade::cluster::{self, ClusterContext};
use kup_node::layout::ADMIN_CONF;
use kup_node::{certificate, kubeconfig};

/// Time in which a host usually answers.
const USUAL: Duration = Duration::from_secs(2);

/// Control plane nodes that have not answered in this run. They are tried last, because each attempt takes seconds.
#[derive(Debug, Default)]
pub(crate) struct SilentHosts(Mutex<HashSet<String>>);

impl SilentHosts {
    pub(crate) fn contains(&self, host: &str) -> bool {
        self.hosts().contains(host)
    }

    /// Remembers whether a host has answered.
    pub(crate) fn record<T>(&self, host: &str, answer: &Result<T, Error>) {
        match answer {
            Err(Error::Unreachable(_)) => self.hosts().insert(host.to_owned()),
            _ => self.hosts().remove(host),
        };
    }

    fn hosts(&self) -> MutexGuard<'_, HashSet<String>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns the positions of the hosts that may answer, and the errors of the others. While the first host takes long, the others are
/// tried too, so that their time limits do not add up.
pub(super) async fn candidates(context: &Context, planes: &[Remote]) -> (Vec<usize>, Vec<Error>) {
    let Some((first, others)) = planes.split_first() else { return Default::default() };
    let mut first = pin!(connect(context, first));
    let others = pin!(join_all(others.iter().map(|other| connect(context, other))));

    let answers = match tokio::time::timeout(USUAL, &mut first).await {
        Ok(answer) => vec![answer],
        Err(_) => match select(first, others).await {
            Either::Left((Ok(()), _)) => Vec::new(),
            Either::Left((answer, others)) => [answer].into_iter().chain(others.await).collect(),
            Either::Right((others, first)) => [first.await].into_iter().chain(others).collect(),
        },
    };
    let positions =
        (0..planes.len()).filter(|at| answers.get(*at).is_none_or(Result::is_ok)).collect();
    (positions, answers.into_iter().filter_map(Result::err).collect())
}

async fn connect(context: &Context, remote: &Remote) -> Result<(), Error> {
    let answer = remote.agent().await.map(drop).map_err(Error::from);
    context.clusters().silent_hosts.record(&remote.host, &answer);
    answer
}

/// Returns the first of these hosts that answers.
pub(crate) async fn first_reachable(
    context: &Context,
    planes: Vec<Remote>,
) -> Result<Remote, Error> {
    let (positions, mut errors) = candidates(context, &planes).await;
    for remote in positions.into_iter().map(|at| &planes[at]) {
        match connect(context, remote).await {
            Ok(()) => return Ok(remote.clone()),
            Err(error) => errors.push(error),
        }
    }
    Err(combine(errors))
}

/// Returns the first control plane node of the task's cluster that has a valid admin.conf, and that file.
pub(crate) async fn first_working(context: &Context) -> Result<(Remote, Secret), Error> {
    let planes = cluster::control_planes_of(context, context.access.kubeconfig.as_deref())?;
    let (positions, mut errors) = candidates(context, &planes).await;
    for remote in positions.into_iter().map(|at| &planes[at]) {
        match valid_admin_conf(context, remote).await {
            Ok(kubeconfig) => return Ok((remote.clone(), kubeconfig)),
            Err(error) => errors.push(error),
        }
    }
    Err(combine(errors))
}

/// Returns a control plane node for work that needs no API: one that works, or else one that answers.
pub(crate) async fn choose(context: &Context) -> Result<Remote, Error> {
    match first_working(context).await {
        Ok((remote, _)) => Ok(remote),
        Err(error @ Error::Unreachable(_)) => Err(error),
        Err(Error::Failed(_)) => {
            let planes = cluster::control_planes_of(context, context.access.kubeconfig.as_deref())?;
            first_reachable(context, planes).await
        }
    }
}

/// Reads the admin.conf of a host, and fails if it has expired.
pub(super) async fn valid_admin_conf(context: &Context, remote: &Remote) -> Result<Secret, Error> {
    let (host, options) = (&remote.host, context.repeated_options());
    let text = cluster::read_file(remote, ADMIN_CONF).await;
    context.clusters().silent_hosts.record(host, &text);

    let kubeconfig = text?.map(Secret::new).map_err(|why| {
        let hint = read_hint(why.kind, &options);
        Error::Failed(hinted!("cannot read {ADMIN_CONF} on {host}: {why}"; hint: "{hint}"))
    })?;
    match kubeconfig::client_expiry(kubeconfig.expose()).filter(|end| *end <= Timestamp::now()) {
        None => Ok(kubeconfig),
        Some(end) => Err(Error::Failed(hinted!(
            "cannot use {ADMIN_CONF} on {host}: its certificate has expired at {}", certificate::minute(end);
            hint: "renew it: kup-play renew-certificates{options} -e renew_within_days=30"
        ))),
    }
}

/// Returns the hint for an admin.conf that cannot be read. Root needs no `become`, so only the kind of failure tells.
fn read_hint(kind: FailureKind, options: &str) -> String {
    match kind == FailureKind::PermissionDenied {
        true => "use become, or set kubeconfig".to_owned(),
        false => format!(
            "if the control plane has lost its files, restore a backup: kup-play recover DIR{options}"
        ),
    }
}

/// Returns one error for all hosts, with each hint once. If none has answered, it is that of the first.
pub(super) fn combine(errors: Vec<Error>) -> Error {
    if errors.iter().all(|error| matches!(error, Error::Unreachable(_))) {
        let first = errors.into_iter().next();
        return first.unwrap_or_else(|| Error::failed("there is no control plane node"));
    }

    let failures = errors.into_iter().map(Error::into_failure);
    let (causes, hints): (Vec<_>, Vec<_>) = failures.map(|one| (one.msg, one.hints)).unzip();
    let mut hints = hints.concat();
    hints.sort_unstable();
    hints.dedup();
    Failure { hints, ..Failure::new(causes.join("\n")) }.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn become_is_advised_only_when_access_is_denied() {
        let hint = |kind| read_hint(kind, " -i hosts");

        assert!(hint(FailureKind::PermissionDenied).starts_with("use become"));
        assert!(hint(FailureKind::NotFound).ends_with("kup-play recover DIR -i hosts"));
    }

    #[test]
    fn combined_error_has_each_hint_once_at_its_end() {
        let errors = vec![
            hinted!("cp1 refuses"; hint: "use become").into(),
            Error::Unreachable("cp2 is down".to_owned()),
            hinted!("cp3 refuses"; hint: "use become").into(),
        ];

        let expected = "cp1 refuses\ncp2 is down\ncp3 refuses\nhint: use become";
        assert_eq!(combine(errors).message(), expected);
    }
}
