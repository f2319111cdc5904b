//! The dry run of a controller's next pod.

use std::collections::BTreeMap;

use serde_json::Value as Json;

use super::{Controller, Hindrance};
use crate::{Api, ApiError, CollectionPath};
use kup_host::quantity::thousandths;

/// The answer of the API server.
#[derive(Debug, PartialEq)]
pub(super) enum Admission {
    /// The pod, with the changes of admission.
    Admitted(Json),
    /// The eviction makes room for it.
    QuotaFull,
    Refused(Hindrance),
    /// The answer says nothing about the pod.
    Unknown,
}

pub(super) async fn ask(api: &Api, controller: &Controller) -> Admission {
    let own = ask_as(api, controller).await;
    let (Admission::Refused(_), Some(user)) = (&own, &controller.user) else { return own };

    // A policy can admit the pods of controllers, and refuse those of people.
    match ask_as(&api.clone().impersonating(user), controller).await {
        Admission::Unknown => own,
        confirmed => confirmed,
    }
}

pub(super) async fn ask_as(api: &Api, controller: &Controller) -> Admission {
    let Ok(path) = CollectionPath::new("v1", Some(&controller.namespace), "pods") else {
        return Admission::Unknown;
    };
    match api.post_dry(&path, &controller.pod).await {
        Ok(pod) => Admission::Admitted(pod),
        // Only the name is taken.
        Err(error) if error.code() == Some(409) => Admission::Admitted(controller.pod.clone()),
        Err(error) => interpret(&error, controller),
    }
}

/// Returns whether an error is the decision of admission about an object, and not about the account or the request.
pub(crate) fn is_refusal(error: &ApiError) -> bool {
    const ABOUT_OTHER_THINGS: [&str; 8] = [
        "cannot create resource",
        "cannot get resource",
        "cannot patch resource",
        "cannot impersonate",
        "does not support dry run",
        "being terminated",
        "status unknown for quota",
        "not yet ready to handle request",
    ];
    let message = error.to_string();
    error.is_of_admission() && !ABOUT_OTHER_THINGS.iter().any(|words| message.contains(words))
}

pub(super) fn interpret(error: &ApiError, controller: &Controller) -> Admission {
    if !is_refusal(error) {
        return Admission::Unknown;
    }

    let message = error.to_string();
    // The name of the pod is random.
    let cause = message.split_once(" is forbidden: ").map_or(&*message, |(_, cause)| cause);
    let is_certain = match () {
        () if !refuses_for_quota(cause) => {
            // A webhook may be restarting, and a copy has the changes of admission already.
            !error.is_of_webhook() && controller.is_exact || cause.contains("violates PodSecurity")
        }
        () if is_overdrawn(cause) => controller.is_exact && controller.ready <= Some(1),
        () => return Admission::QuotaFull,
    };
    Admission::Refused(Hindrance { reason: format!("admission refuses it: {cause}"), is_certain })
}

/// Returns whether a refusal of a pod is that of a quota without room for it.
pub(crate) fn refuses_for_quota(message: &str) -> bool {
    message.contains("exceeded quota")
}

/// Returns whether the present pods alone exceed the quota, by a message such as
/// `exceeded quota: a, requested: pods=1, used: pods=3, limited: pods=2`.
fn is_overdrawn(message: &str) -> bool {
    let amounts = |heading: &str| -> BTreeMap<&str, i64> {
        let after = message.split_once(heading).map_or("", |(_, after)| after);
        let pairs = after.split(' ').next().unwrap_or_default().split(',');
        let pairs = pairs.filter_map(|pair| pair.split_once('='));
        pairs.filter_map(|(resource, amount)| Some((resource, thousandths(amount)?))).collect()
    };
    let used = amounts("used: ");
    amounts("limited: ").iter().any(|(resource, limit)| used.get(resource) > Some(limit))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns whether a refusal is certain, or the other answer.
    fn answer(code: u16, message: &str, is_exact: bool) -> Result<bool, Admission> {
        let (namespace, pod) = Default::default();
        let controller = Controller { namespace, pod, is_exact, user: None, ready: Some(1) };
        let (reason, message) = (String::new(), message.to_owned());
        match interpret(&ApiError::Status { code, reason, message, retry_after: None }, &controller)
        {
            Admission::Refused(hindrance) => Ok(hindrance.is_certain),
            other => Err(other),
        }
    }

    #[test]
    fn quota_hinders_only_when_the_eviction_leaves_no_room() {
        let quota = |used: &str| {
            let amounts = format!("used: cpu=500m,pods={used}, limited: cpu=1,pods=2");
            answer(403, &format!("exceeded quota: a, requested: cpu=1,pods=1, {amounts}"), true)
        };

        assert_eq!(quota("2"), Err(Admission::QuotaFull));
        assert_eq!(quota("3"), Ok(true));
    }

    #[test]
    fn refusal_is_certain_only_for_the_real_pod() {
        assert_eq!(answer(400, "admission webhook \"a\" denied the request", true), Ok(true));
        assert_eq!(answer(400, "admission webhook \"a\" denied the request", false), Ok(false));
        assert_eq!(answer(403, "violates PodSecurity \"restricted\"", false), Ok(true));
        assert_eq!(answer(500, "failed calling webhook \"a\"", true), Ok(false));
        assert_eq!(answer(403, "User \"a\" cannot create resource", true), Err(Admission::Unknown));
        assert_eq!(answer(429, "too many requests", true), Err(Admission::Unknown));
    }
}
