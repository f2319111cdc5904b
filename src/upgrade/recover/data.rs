//! The choice of the data that a recovery restores: the backup's, or those of a member that has survived.

use super::plan::{Refusal, World};
use crate::upgrade::precheck::Split;
use kup_node::etcd_status::Contents;

/// Value of the setting `recover_from` that chooses the snapshot.
pub(super) const BACKUP: &str = "backup";

/// The data of a recovery.
pub(super) struct Data<'a> {
    /// Host that has them; `None` for the backup.
    pub source: Option<&'a str>,
    pub contents: &'a Contents,
    /// The newest data that could be used. They know the former members.
    pub newest: &'a Contents,
    /// The choice and its reasons, for the plan.
    pub lines: Vec<String>,
}

impl<'a> Data<'a> {
    pub(super) fn choose(world: &'a World) -> Result<Self, Refusal> {
        refuse_if_working(world)?;
        let saved = &world.backup.data;
        let (mut usable, mut lines) = (Vec::new(), Vec::new());
        for (host, survey) in world.control_plane_surveys() {
            match survey.data.as_ref().map(|data| check(world, data)) {
                Some(Ok(contents)) => usable.push((host, contents)),
                Some(Err(reason)) => {
                    lines.push(format!("The data on {host} cannot be used: {reason}."));
                }
                None => {}
            }
        }

        let newer = usable.iter().rev().filter(|(_, contents)| contents.revision > saved.revision);
        let newest = newer.max_by_key(|(_, contents)| contents.revision).copied();
        let chosen = match world.from.as_str() {
            "" => newest,
            BACKUP => None,
            named => {
                Some(usable.iter().find(|(host, _)| *host == named).copied().ok_or_else(|| {
                    let reason =
                        format!("{named} is not a control plane node with data that can be used");
                    Refusal::new([vec![reason], lines.clone()].concat()).with_hint(format!(
                        "name one that has them, or the snapshot with --from {BACKUP}"
                    ))
                })?)
            }
        };

        let revision = saved.revision;
        lines.push(match (chosen, newest) {
            (Some((host, contents)), _) => format!(
                "etcd gets the data on {host}, which have passed the check of integrity: revision {}, while the backup has \
                 {revision}. --from {BACKUP} chooses the backup instead.",
                contents.revision
            ),
            (None, Some((host, contents))) => format!(
                "etcd gets the snapshot at revision {revision}, although {host} has newer data at revision {}. Everything \
                 written since the backup is lost.",
                contents.revision
            ),
            (None, None) => format!(
                "etcd gets the snapshot at revision {revision}. Everything written since the backup is lost; how much that \
                 is, is unknown."
            ),
        });
        Ok(Self {
            source: chosen.map(|(host, _)| host),
            contents: chosen.map_or(saved, |(_, contents)| contents),
            newest: chosen.or(newest).map_or(saved, |(_, contents)| contents),
            lines,
        })
    }
}

/// Returns the data of a member, or the reason why they cannot be used.
fn check<'a>(world: &World, data: &'a Result<Contents, String>) -> Result<&'a Contents, String> {
    let contents = data.as_ref().map_err(String::clone)?;
    if contents.is_corrupt {
        return Err("etcd has raised the alarm CORRUPT".to_owned());
    }
    match contents.uid == world.backup.data.uid {
        true => Ok(contents),
        // The first member creates an empty cluster if its data are lost.
        false => Err("they are not those of the backup's cluster".to_owned()),
    }
}

fn refuse_if_working(world: &World) -> Result<(), Refusal> {
    let options = &world.options;
    let views = world.control_plane_surveys().filter_map(|(host, survey)| {
        let has_own_data = survey.data.as_ref().is_some_and(|data| check(world, data).is_ok());
        Some((host, survey.etcd.as_ref().filter(|etcd| etcd.error.is_none() && has_own_data)?))
    });
    let views: Vec<_> = views.collect();

    match Split::find(views.iter().copied()) {
        Some(_) if !world.from.is_empty() => return Ok(()),
        Some(split) => {
            let hint = format!("choose the data to keep with --from HOST, or --from {BACKUP}");
            return Err(Refusal::new([split.to_string()]).with_hint(hint));
        }
        None => {}
    }
    if world.live_uid.as_ref() == Some(&world.backup.cluster.uid) {
        return Err(Refusal::new(["the cluster works: its API answers".to_owned()]).with_hint(format!(
            "to repair one host, run kup-play etcd replace-member HOST{options}; to return to the backup's data, run kup-play \
             etcd restore DIR{options}; to complete a recovery, run kup-play resume"
        )));
    }

    // An interrupted restore has started etcd, but not the API servers.
    let is_stopped =
        world.control_plane_surveys().any(|(_, survey)| !survey.now.stopped.is_empty());
    match views.first().filter(|_| world.from.is_empty() && !is_stopped) {
        None => Ok(()),
        Some((host, _)) => Err(Refusal::new([format!("etcd works on {host}, and only the API does not answer")])
            .with_hint(format!(
                "check the API servers and their load balancer; to recover anyway, add --from {host} or --from {BACKUP}"
            ))),
    }
}
