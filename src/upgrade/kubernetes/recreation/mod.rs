//! Whether a controller could create a pod again. Some pods run only because nobody has restarted them since a policy, a
//! Secret or an account has changed.

mod admission;
mod controller;
mod references;

use kup_node::image_probe::Use;
use serde_json::Value as Json;

use self::admission::Admission;
pub(crate) use self::admission::{is_refusal, refuses_for_quota};
pub use self::controller::Controller;
pub use self::references::Objects;
use crate::objects::workload::Kind;
use crate::objects::{FullMeta, decode};
use crate::pod::PodDetail;
use crate::{Api, ApiError};

/// Id of the finding about such pods. A drain accepts the outage of a workload for which it is ignored.
pub const FINDING: &str = "pod-cannot-return";

/// The outlook for a new pod of a controller.
#[derive(Clone, Debug, Default)]
pub struct Outlook {
    pub hindrance: Option<Hindrance>,
    /// Whether a quota has room for it only after the eviction.
    pub is_quota_full: bool,
    /// Whether its template names its node, so that the scheduler does not place it.
    pub is_pinned: bool,
    /// Its images, as admission has changed them.
    pub images: Vec<Use>,
}

/// A reason why a new pod would not start, which an eviction does not remove.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hindrance {
    pub reason: String,
    pub is_certain: bool,
}

/// Sends a new pod of a controller through admission as a dry run, and looks for the objects that it refers to.
pub async fn examine(
    api: &Api,
    controller: &Controller,
    objects: &Objects,
) -> Result<Outlook, ApiError> {
    let (admission, missing) =
        tokio::join!(admission::ask(api, controller), objects.missing(api, controller));

    let mut outlook = Outlook::default();
    let mut pod = &controller.pod;
    match &admission {
        Admission::Admitted(admitted) => pod = admitted,
        Admission::Refused(hindrance) => outlook.hindrance = Some(hindrance.clone()),
        Admission::QuotaFull => outlook.is_quota_full = true,
        Admission::Unknown => {}
    }

    // An operator may create them again with the pod.
    let missing = missing?.map(|reason| Hindrance { reason, is_certain: controller.is_exact });
    outlook.hindrance =
        outlook.hindrance.into_iter().chain(missing).max_by_key(|one| one.is_certain);

    let PodDetail { spec, .. } = decode(pod)?;
    let has_credentials = !spec.image_pull_secrets.is_empty();
    outlook.is_pinned = !spec.node_name.is_empty();
    outlook.images = (spec.containers.into_iter().chain(spec.init_containers))
        .map(|own| Use { image: own.image, policy: own.image_pull_policy, has_credentials })
        .collect();
    Ok(outlook)
}

/// Sends a new Job through admission as a dry run, and then its pod. Returns the reason if one of them is refused.
pub async fn refusal_of_job(api: &Api, job: &Json) -> Option<Hindrance> {
    let jobs = Kind::Job.collection(Some(&FullMeta::from_object(job).namespace)).ok()?;
    let answer = match api.post_dry(&jobs, job).await {
        Ok(admitted) => {
            admission::ask(api, &Controller::from_template(&admitted, "job-controller")).await
        }
        Err(error) => {
            admission::interpret(&error, &Controller::from_template(job, "job-controller"))
        }
    };

    match answer {
        Admission::Refused(hindrance) => Some(hindrance),
        Admission::QuotaFull => Some(Hindrance {
            reason: "a quota has no room for its pod".to_owned(),
            is_certain: true,
        }),
        Admission::Admitted(_) | Admission::Unknown => None,
    }
}

/// Sends a pod of a DaemonSet through admission as a dry run. Returns the reason if it is refused.
pub(crate) async fn refusal_of_daemon(api: &Api, set: &Json) -> Option<Hindrance> {
    let controller = Controller::from_template(set, "daemon-set-controller");
    let user = api.clone().impersonating(controller.user.as_deref()?);
    match admission::ask_as(&user, &controller).await {
        Admission::Refused(hindrance) => Some(hindrance),
        Admission::Admitted(_) | Admission::QuotaFull | Admission::Unknown => None,
    }
}
