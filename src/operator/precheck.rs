//! The precheck of an upgrade that starts later. It runs when the object is applied, so that a wrong version, setting or
//! ssh key is found long before the night of the run.

use kube::ResourceExt;
use kube::core::DynamicObject;
use kube::runtime::events::EventType;
use sha2::{Digest, Sha256};

use super::job_state::{self, State};
use super::resource::{ClusterUpgrade, UpgradeRun, UpgradeStatus};
use super::{Operator, job, stored, validation};
use crate::kubernetes::ApiError;

/// Returns the run whose only Job checks this generation of an upgrade.
fn run_of(upgrade: &ClusterUpgrade) -> UpgradeRun {
    let generation = upgrade.metadata.generation.unwrap_or(0);
    let hash = Sha256::digest(format!("{}/{generation}", upgrade.uid().unwrap_or_default()));
    UpgradeRun {
        id: format!("precheck-{}", kup_host::module_utils::files::hex(&hash[..4])),
        job: 1,
        target: validation::target(&upgrade.spec).unwrap_or_default(),
        ..UpgradeRun::default()
    }
}

impl Operator {
    /// Starts the precheck unless it has run, and adds a failure to the message. The run starts anyway, and checks again.
    pub(super) async fn precheck(
        &self,
        object: &DynamicObject,
        upgrade: &ClusterUpgrade,
        status: &mut UpgradeStatus,
    ) -> Result<(), ApiError> {
        let run = run_of(upgrade);
        let name = job::name(upgrade, &run);
        let problem = match job_state::read(&self.api, upgrade, &name).await? {
            State::Missing => {
                job::delete_prechecks(&self.api, upgrade).await?;
                match job::create_precheck(&self.api, upgrade, &run, &self.settings.image).await {
                    Err(error) if matches!(error.code(), Some(403 | 422)) => {
                        format!("cannot create Job {name}: {error}")
                    }
                    created => return created,
                }
            }
            State::Failed(reason) => {
                format!("the precheck has failed: {reason} (kubectl logs job/{name})")
            }
            State::Starting { reason: Some(reason), .. } => {
                format!("the pod of Job {name} waits: {reason}")
            }
            State::Interrupted => {
                format!("the precheck has not finished (kubectl describe job/{name})")
            }
            _ => return Ok(()),
        };

        if !stored::Outline::new(object).status.message.contains(&problem) {
            self.publish(object, EventType::Warning, "Precheck", &problem).await;
        }
        status.message = format!("{problem}; {}", status.message);
        Ok(())
    }
}
