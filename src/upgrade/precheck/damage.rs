//! Objects that an earlier run has seen break.

use super::finding::{Finding, Id};
use crate::kubernetes::health::{Damage, Health};
use crate::kubernetes::{Api, ApiError};

pub(super) async fn examine(api: &Api, ignored: &[String]) -> Result<Vec<Finding>, ApiError> {
    let damage = Damage::read(api).await?;
    if damage.is_empty() {
        return Ok(Vec::new());
    }

    let health = Health::read(api).await?.without(ignored);
    let findings = damage.remaining(&health).map(|one| {
        Finding::error(
            Id::StillBroken,
            &one.object,
            format!("it broke during an earlier run: {}", one.reason),
        )
        .fix("repair it or roll back; to accept it as it is, add it to health_ignore")
        .may_heal_if(true)
    });
    Ok(findings.collect())
}
