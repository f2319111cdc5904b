//! The plan of a rollback, and the problems that prevent one.

use std::collections::BTreeMap;
use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::case::Case;
use super::host_plan::{HostPlan, host_plan};
use super::input::World;
use super::phases::Phases;
use super::versions::{kubelet_version, versions_between};
use super::{backups, certificates, nodes, selection, stopped, storage};
use crate::kubernetes::cluster::Cluster;
use kup_host::version::Version;

/// A rollback plan.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub(crate) struct Plan {
    /// Extent of the rollback.
    pub case: Case,
    /// Version of the API server, if it responds.
    pub current: Option<String>,
    /// Version to roll back to, without a leading `v`.
    pub version: String,
    /// Version that the kubelets get. It is older if an upgrade over several minor versions has upgraded them last.
    pub kubelet_version: String,
    /// Versions to which the control planes are rolled back afterwards, one after another.
    pub then: Vec<String>,
    /// Reasons for the case.
    pub reasons: Vec<String>,
    /// Steps of the rollback, in order.
    pub steps: Vec<String>,
    /// The phases that run.
    pub phases: Phases,
    /// The selected control plane nodes in their order: those without a running API server, then the others from last to first.
    pub control_planes: Vec<String>,
    /// The part of each host, as in `kup.node.rollback`.
    pub hosts: BTreeMap<String, HostPlan>,
    /// Workers that keep their kubelet, or get another one than the others, because they had it before the upgrade.
    pub unchanged: Vec<String>,
    /// Nodes that are left out and cordoned, because their kubelet is newer than the restored version.
    pub ahead: Vec<String>,
    /// True if the API responded when the plan was made.
    pub api: bool,
    /// Directory of the backup on this machine.
    pub backup: Option<PathBuf>,
    /// Directory with its objects.
    pub resources: Option<PathBuf>,
    /// Its snapshot of etcd.
    pub snapshot: Option<PathBuf>,
    /// Minor version to which etcd converts its data while it runs.
    pub etcd_downgrade: Option<String>,
    /// Time of the backup, in RFC 3339 format.
    pub taken: String,
    /// True if the objects are rolled back with the record on the control plane nodes, and not with the backup.
    pub recorded: bool,
    /// Changes since the upgrade that are kept.
    pub kept: Vec<String>,
    /// The same changes, as they are shown.
    #[serde(skip)]
    pub kept_lines: Vec<String>,
    /// Values that both the upgrade and somebody else have changed.
    pub conflicts: Vec<String>,
    /// Everything else that the user has to know.
    pub notes: Vec<String>,
    /// The note about the objects that a restore of etcd loses.
    #[serde(skip)]
    pub losses: Option<String>,
    /// Images of the restored add-ons.
    pub addon_images: Vec<String>,
    /// Reasons why there is no plan; undefined if there is one.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub problems: Vec<String>,
}

impl World {
    /// A node that is down comes first, because the others wait for it.
    fn control_planes_in_order(&self) -> Vec<String> {
        let mut names: Vec<_> = self.control_planes.iter().rev().cloned().collect();
        names.sort_by_key(
            |name| !matches!(self.hosts.get(name), Some(Ok(host)) if host.lacks_api_server),
        );
        names
    }

    /// Returns the description of the cluster before the upgrade.
    pub(super) fn before(&self, version: Version) -> Option<&Cluster> {
        let recorded = self.recorded.as_ref().map(super::objects::Recorded::cluster);
        recorded.or_else(|| Some(&backups::latest(self, version)?.cluster))
    }

    /// Returns the built-in kinds that are stored in an API version which the previous version lacks.
    pub(super) fn unreadable_kinds(&self, version: Version) -> Vec<String> {
        let both = self.before(version).zip(self.cluster.as_ref().ok());
        both.map(|(before, now)| storage::unreadable(&before.served, &now.served))
            .unwrap_or_default()
    }
}

impl Plan {
    /// Creates the plan, or returns all problems that prevent a rollback.
    pub(crate) fn from_world(world: &World) -> Result<Self, Vec<String>> {
        let queried = world.hosts.iter().filter(|(name, _)| !nodes::has_left(world, name));
        let mut problems: Vec<_> = queried
            .filter_map(|(name, host)| {
                host.as_ref().err().map(|why| format!("cannot query {name}: {why}"))
            })
            .collect();
        problems.extend(nodes::wiped(world));
        let Some(version) = world.version() else {
            problems.push(
                "cannot roll back: no host has a saved state, which backup.yml creates".to_owned(),
            );
            return Err(problems);
        };
        let kubelet = kubelet_version(world, version);
        let mut hosts = BTreeMap::new();
        let mut unchanged = Vec::new();
        for (name, host) in &world.hosts {
            let back = match host {
                _ if nodes::has_left(world, name) => Ok(HostPlan::default()),
                Ok(host) => host_plan(world, (name, host), version, kubelet),
                Err(_) => continue,
            };
            match back {
                Ok(back) => drop(hosts.insert(name.clone(), back)),
                Err(_) if nodes::was_ahead(world, name, version) => {
                    hosts.insert(name.clone(), HostPlan::default());
                    unchanged.push(name.clone());
                }
                Err(why) if world.workers.contains(name) => {
                    problems.push(format!("{name} {why}; leave it out with --limit '!{name}'"));
                }
                Err(why) => problems.push(format!("{name} {why}; complete the upgrade instead")),
            }
        }
        let mut plan = Self {
            version: version.to_string(),
            kubelet_version: kubelet.to_string(),
            control_planes: world.control_planes_in_order(),
            api: world.cluster.is_ok(),
            current: world.cluster.as_ref().ok().map(|now| now.version.clone()),
            recorded: world.recorded.is_some(),
            notes: unchanged.iter().map(|name| format!(
                "warning: {name} keeps its kubelet, which was newer than {version} before the upgrade; it is cordoned at the end"
            )).collect(),
            hosts,
            unchanged,
            ..Self::default()
        };
        let own = plan.hosts.iter().filter(|(_, back)| back.own_kubelet.is_some());
        plan.unchanged.extend(own.map(|(name, _)| name.clone()));
        let backup = backups::latest(world, version);
        plan.decide(world, version);
        plan.phases = Phases::new(world, &plan, version);
        // An API server that keeps its version would be too far ahead.
        if plan.phases.records {
            plan.then = versions_between(
                world,
                version,
                world.wanted.map_or(kubelet, |wanted| wanted.max(kubelet)),
            );
        }
        if let Some(backup) = backup {
            plan.backup = Some(backup.directory.clone());
            plan.resources = Some(backup.directory.join("resources"));
            plan.snapshot = backup.snapshot.clone();
            plan.taken.clone_from(&backup.cluster.at);
        }
        problems.extend(selection::problems(world, &plan, version));
        problems.extend(plan.missing_backup(world, version));
        problems.extend(stopped::problems(world, &plan));
        if plan.case == Case::C {
            problems.extend(without_members(world, &plan));
            problems.extend(backups::older_than_states(world, &plan));
            problems.extend(backups::ambiguous_clusters(world, version));
        }
        let joined = plan.hosts.iter().filter(|(_, back)| back.joined);
        plan.notes.extend(joined.map(|(name, _)| {
            format!("{name} has joined since the backup: it gets the versions of the others, and keeps its settings")
        }));
        if matches!(plan.case, Case::B | Case::C) {
            let (found, notes) = nodes::left_out(world, version);
            problems.extend(found);
            plan.notes.extend(notes);
            if plan.case == Case::B {
                plan.notes.extend(nodes::departures(world, world.before(version)));
            }
            plan.notes.extend(nodes::saved_ahead(kubelet, version));
            plan.ahead = world.names.nodes(nodes::ahead(world, version).map(|(host, _)| host));
        }
        let case = plan.case;
        for (name, host) in world.reachable_control_planes() {
            let back = plan.hosts.get_mut(name);
            if let Some(back) = back.filter(|back| case == Case::C || !back.pods.is_empty())
                && let Some(saved) = host.saved.iter().find(|saved| saved.path == back.state)
                // With another authority, all certificates count as later changes.
                && (world.prefer.is_none() || certificates::same_authorities(host, saved))
            {
                match certificates::files_to_keep(host, saved, world.time) {
                    Ok(keep) => back.keep = keep,
                    Err(why) => problems.extend(why.iter().map(|why| format!("{name}: {why}"))),
                }
            }
        }
        if !problems.is_empty() {
            return Err(problems);
        }
        plan.steps = super::steps::list(world, &plan);
        Ok(plan)
    }

    /// Reports a backup that the plan needs, and that this machine does not have.
    fn missing_backup(&self, world: &World, version: Version) -> Option<String> {
        let whereabouts = backups::whereabouts(world, version);
        match self.case {
            Case::C if self.snapshot.is_none() => Some(format!(
                "cannot roll back: it has to restore etcd, but there is no backup of this cluster at {version} with a \
                 snapshot: {whereabouts}; reason for the restore: {}",
                self.reasons.join("; ")
            )),
            Case::B if self.backup.is_none() && !self.recorded && !world.objects.is_empty() => {
                Some(format!(
                    "kube-proxy, CoreDNS and kubeadm's configuration are restored from a backup of this cluster at {version}, \
                 and there is none: {whereabouts}; if it is lost, restore them by hand, and set rollback_objects to []"
                ))
            }
            _ => None,
        }
    }
}

/// Reports an external etcd on other hosts, which cannot be restored from the control planes.
fn without_members(world: &World, plan: &Plan) -> Option<String> {
    let planes = world.reachable_control_planes().filter(|(_, host)| host.has_no_member);
    let planes: Vec<_> = planes.map(|(name, _)| name).collect();
    (!planes.is_empty()).then(|| {
        format!(
            "cannot roll back: it has to restore etcd, which is external and does not run on {}: restore \
             it with its own tools, then the hosts with their saved states; reason for the restore: {}",
            planes.join(", "),
            plan.reasons.join("; ")
        )
    })
}

#[cfg(test)]
mod tests {
    use kup_node::etcd_status::{Etcd, Member};
    use kup_node::host_state::Record;

    use super::*;
    use crate::upgrade::rollback::Host;
    use crate::upgrade::rollback::testing::{host, upgraded, world};

    fn plan(world: &World) -> Plan {
        Plan::from_world(world).unwrap_or_else(|problems| panic!("{problems:?}"))
    }

    #[test]
    fn plan_is_empty_when_nothing_has_changed() {
        let plan = plan(&world(&[("cp1", host()), ("w1", host())]));
        assert_eq!((plan.case, plan.version.as_str()), (Case::Nothing, "1.20.2"));
        assert!(plan.steps.is_empty());
    }

    #[test]
    fn plan_is_empty_after_several_versions_were_rolled_back() {
        let mut host = host();
        let newer = upgraded("3.4.13-0").now;
        let at = "2024-05-01T12:00:00Z".to_owned();
        let version = "1.21.2".to_owned();
        host.saved.push(Record { at, version, host: newer, ..Record::default() });
        let plan = plan(&world(&[("cp1", host)]));
        assert_eq!((plan.case, plan.version.as_str()), (Case::Nothing, "1.20.2"));
    }

    #[test]
    fn case_is_a_when_only_kubeadm_is_upgraded() {
        let mut changed = host();
        changed.now.kubeadm = Some("1.21.2".to_owned());
        changed.now.packages.insert("kubeadm".to_owned(), "1.21.2-00".to_owned());
        let plan = plan(&world(&[("cp1", changed), ("w1", host())]));
        assert_eq!((plan.case, plan.version.as_str()), (Case::A, "1.20.2"));
        let back = &plan.hosts["cp1"];
        assert!(!back.kubelet && back.pods.is_empty());
        assert_eq!(back.changes["kubeadm"], ("1.21.2-00".to_owned(), "1.20.2-00".to_owned()));
    }

    #[test]
    fn case_is_a_when_only_repositories_were_switched() {
        // The cluster has been upgraded from 1.20.2 before, and is at the beginning of the next upgrade.
        let mut switched = upgraded("3.4.13-0");
        let mut saved = switched.saved[0].clone();
        saved.at = "2024-05-01T12:00:00Z".to_owned();
        saved.version = "1.21.2".to_owned();
        saved.host = switched.now.clone();
        switched.saved.push(saved);
        let ended = plan(&world(&[("cp1", switched.clone())]));
        assert_eq!((ended.case, ended.version.as_str()), (Case::B, "1.20.2"));
        switched.repository_switched = true;
        let plan = plan(&world(&[("cp1", switched)]));
        assert_eq!((plan.case, plan.version.as_str()), (Case::A, "1.21.2"));
        assert_eq!(plan.steps[0], "cp1: restore the package repositories");
    }

    #[test]
    fn case_is_b_when_apiservers_are_upgraded() {
        let plan = plan(&world(&[("cp1", upgraded("3.4.13-0")), ("w1", host())]));
        assert_eq!(plan.case, Case::B);
        assert!(plan.hosts["cp1"].pods.contains_key("kube-apiserver"));
        assert_eq!(plan.hosts["w1"].changes.len(), 0);
    }

    #[test]
    fn case_is_c_when_all_etcd_members_are_upgraded() {
        let both = [("cp1", upgraded("3.5.1-0")), ("cp2", upgraded("3.5.1-0"))];
        assert_eq!(plan(&world(&both)).case, Case::C);
        let one = [("cp1", upgraded("3.5.1-0")), ("cp2", host())];
        assert_eq!(plan(&world(&one)).case, Case::B);
    }

    #[test]
    fn case_is_b_when_etcd_can_convert_its_data() {
        let with = |etcd: &str, healthy| {
            let mut host = upgraded(etcd);
            host.saved[0].host.components.insert("etcd".to_owned(), "3.5.24-0".to_owned());
            let version = etcd.trim_end_matches("-0").to_owned();
            let member = Member { version, healthy, ..Member::default() };
            host.etcd = Some(Etcd { members: vec![member], ..Etcd::default() });
            plan(&world(&[("cp1", host)]))
        };
        let reversible = with("3.6.5-0", true);
        assert_eq!((reversible.case, reversible.etcd_downgrade.as_deref()), (Case::B, Some("3.5")));
        let converts =
            reversible.steps.iter().any(|step| step.contains("convert the data of etcd"));
        assert!(converts, "{:#?}", reversible.steps);
        assert_eq!(with("3.6.5-0", false).case, Case::C, "etcd is unhealthy");
        assert_eq!(with("3.7.0-0", true).case, Case::C, "two minor versions");
    }

    #[test]
    fn older_backup_is_restored_only_when_chosen_by_user() {
        let mut late = upgraded("3.5.1-0");
        late.saved[0].at = "2024-06-01T10:00:00Z".to_owned();
        let mut world = world(&[("cp1", late)]);
        let problems = Plan::from_world(&world).expect_err("a newer backup must exist");
        assert!(problems[0].contains("a newer backup must exist"), "{problems:?}");
        world.named = true;
        assert_eq!(plan(&world).case, Case::C);
    }

    #[test]
    fn case_is_c_when_stored_version_is_unsupported() {
        let mut world = world(&[("cp1", upgraded("3.4.13-0"))]);
        let served = |version: &str, storage: Option<&str>| crate::kubernetes::discovery::Served {
            group: "batch".to_owned(),
            version: version.to_owned(),
            kind: "CronJob".to_owned(),
            plural: "cronjobs".to_owned(),
            storage: storage.map(str::to_owned),
        };
        world.backups[0].cluster.served = vec![served("v1beta1", None)];
        if let Ok(now) = &mut world.cluster {
            now.served = vec![served("v1", Some("another"))];
        }
        let plan = plan(&world);
        assert_eq!(plan.case, Case::C);
        assert!(plan.reasons[0].contains("cronjobs.batch"), "{:?}", plan.reasons);
        world
            .unreadable
            .insert("cronjobs.batch".to_owned(), vec!["shop/cronjobs.batch/a".to_owned()]);
        assert!(
            self::plan(&world).reasons[0].contains("shop/cronjobs.batch/a; to roll back without")
        );
        world.unreadable.insert("cronjobs.batch".to_owned(), Vec::new());
        assert_eq!(self::plan(&world).case, Case::B, "they have been deleted");
    }

    #[test]
    fn missing_backup_is_located_unless_nothing_needs_it() {
        let mut host = upgraded("3.4.13-0");
        host.saved[0].backups.push("ada@desk:/home/ada/backups/1".to_owned());
        let mut world = World { backups: Vec::new(), ..world(&[("cp1", host)]) };
        let problems = Plan::from_world(&world).expect_err("kube-proxy would stay");
        assert!(
            problems[0].contains("written to ada@desk:/home/ada/backups/1; copy it"),
            "{problems:?}"
        );
        world.recorded = Some(super::super::objects::Recorded::default());
        assert!(plan(&world).recorded);
    }

    #[test]
    fn named_backup_is_refused_with_the_reason_and_a_better_one() {
        let mut world = World { named: true, ..world(&[("cp1", upgraded("3.5.1-0"))]) };
        world.alternatives = world.backups.clone();
        world.backups[0].directory = "/backups/2".into();
        world.backups[0].cluster.version = "v1.21.2".to_owned();

        let problems = Plan::from_world(&world).expect_err("refused");

        for part in [
            "/backups/2 was taken when an API server ran v1.21.2",
            "use -e rollback_backup=/backups/1;",
        ] {
            assert!(problems[0].contains(part), "{problems:?}");
        }
    }

    #[test]
    fn restore_is_refused_without_snapshot_of_this_cluster() {
        let mut world = world(&[("cp1", upgraded("3.5.1-0"))]);
        world.backups[0].cluster.uid = "another".to_owned();
        let problems = Plan::from_world(&world).expect_err("refused");
        assert!(problems[0].contains("no backup of this cluster"), "{problems:?}");
        world.cluster = Err("it does not answer".to_owned());
        assert_eq!(plan(&world).case, Case::C, "the names of the control plane nodes match");
        let mut of_another = world.backups[0].clone();
        of_another.cluster.uid = "a third".to_owned();
        world.backups.push(of_another);
        let problems = Plan::from_world(&world).expect_err("refused");
        assert!(problems[0].contains("choose one with rollback_backup"), "{problems:?}");
        world.backups.pop();
        world.backups[0].cluster.nodes = vec!["other1".to_owned()];
        assert!(Plan::from_world(&world).is_err());
    }

    #[test]
    fn restore_is_refused_when_etcd_runs_elsewhere() {
        let external = |etcd: &str| {
            let mut host = Host { has_no_member: true, ..upgraded(etcd) };
            host.now.components.remove("etcd");
            host
        };
        let mut world = world(&[("cp1", external(""))]);
        assert_eq!(plan(&world).case, Case::B);
        world.case = Some(Case::C);
        let problems = Plan::from_world(&world).expect_err("refused");
        assert!(problems[0].contains("external and does not run on cp1"), "{problems:?}");
        world.hosts.insert("cp1".to_owned(), Ok(Host { has_no_member: false, ..external("") }));
        assert_eq!(plan(&world).case, Case::C, "a service can be restored");
    }

    #[test]
    fn backup_from_middle_of_upgrade_is_ignored() {
        let mut world = world(&[("cp1", upgraded("3.5.1-0"))]);
        let mut later = world.backups[0].clone();
        later.directory = "/backups/2".into();
        later.cluster.at = "2099-01-01T00:00:00Z".to_owned();
        later.cluster.apiservers = vec!["v1.20.2".to_owned(), "v1.21.2".to_owned()];
        let whole = world.backups[0].directory.clone();
        world.backups.push(later);
        assert_eq!(plan(&world).backup, Some(whole));
    }

    #[test]
    fn all_hosts_without_saved_state_are_reported() {
        let mut without = upgraded("3.4.13-0");
        without.saved.clear();
        let mut world = world(&[("cp1", upgraded("3.4.13-0")), ("cp2", without)]);
        world.hosts.insert("w1".to_owned(), Err("no route".to_owned()));
        let problems = Plan::from_world(&world).expect_err("refused");
        assert_eq!(problems.len(), 2, "{problems:?}");
        assert!(problems.iter().any(|problem| problem.contains("no saved state")));
    }

    #[test]
    fn requested_case_can_only_extend_rollback() {
        let mut world = world(&[("cp1", upgraded("3.4.13-0"))]);
        world.case = Some(Case::C);
        assert_eq!(plan(&world).case, Case::C);
        world.hosts.insert("cp1".to_owned(), Ok(upgraded("3.5.1-0")));
        world.case = Some(Case::A);
        assert_eq!(plan(&world).case, Case::C);
        world.wanted = Version::parse("1.19.0");
        assert!(Plan::from_world(&world).is_err(), "there is no saved state of 1.19.0");
    }
}
