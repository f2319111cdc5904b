//! etcd: health of the members, and a quorum that survives the loss of the next node.

use super::finding::{Finding, Id, few};
use super::input::World;
use super::split::Split;
use crate::upgrade::plan::containerd;
use kup_host::module_utils::Failure;
use kup_host::version::Version;
use kup_node::etcd_status::{Etcd, Member};
use kup_node::precheck_host::Facts;
use kup_node::releases::containerd::BREAKS_CTR;
use kup_node::releases::etcd::{OLDEST_EXTERNAL, V3_6, image_like};

/// Limits of the 99 % quantile in seconds: <https://etcd.io/docs/latest/faq>
const MAX_LOG_LATENCY: f64 = 0.010;
const MAX_DATABASE_LATENCY: f64 = 0.025;

pub(super) fn check(world: &World) -> Vec<Finding> {
    // Each cluster would blame the members of the other.
    if let Some(split) =
        Split::find(world.facts().filter_map(|(host, facts)| Some((host, facts.etcd.as_ref()?))))
    {
        let fix = split.fix(&world.plan.options);
        return vec![Finding::error(Id::EtcdSplit, "etcd", split.to_string()).fix(fix)];
    }

    let mut found = Vec::new();
    for (host, facts) in world.facts() {
        if let Some(Etcd { error: Some(error), lacks_client, .. }) = &facts.etcd {
            found.push(unreachable(world, host, error, *lacks_client));
        }
    }
    found.extend(world.facts().filter_map(|(host, facts)| slow_disk(host, facts.etcd.as_ref()?)));
    found.extend(missing_members(world));
    let without_program = world.facts().filter(|(_, facts)| facts.lacks_restore_program);
    found.extend(without_program.map(|(host, _)| missing_restore_program(world, host)));
    // The view of one member is sufficient; use the first one that responded.
    let view =
        world.facts().find_map(|(_, facts)| facts.etcd.as_ref().filter(|e| e.error.is_none()));
    if let Some(etcd) = view {
        found.extend(members(world, etcd));
        found.extend(quorum(world, etcd));
        found.extend(etcd.alarms.iter().map(|alarm| {
            let member = etcd.members.iter().find(|member| member.id == alarm.member);
            let fix = match member.filter(|_| alarm.is_corrupt()) {
                Some(member) => replacement(world, &member.name, "to get the data of the others"),
                None => world.plan.command("etcd defragment"),
            };
            Finding::error(Id::EtcdAlarm, "etcd", alarm.to_string()).fix(fix)
        }));
    }
    found
}

fn missing_restore_program(world: &World, host: &str) -> Finding {
    let mut nodes = world.cluster.iter().flat_map(|cluster| &cluster.nodes);
    let has_broken_ctr = nodes.any(|node| {
        node.name() == host && containerd::installed(node.runtime()) == Some(BREAKS_CTR)
    });
    let (reason, other_fix) = match has_broken_ctr {
        true => (
            format!("the ctr of containerd {BREAKS_CTR} cannot run the etcdutl in etcd's image"),
            "upgrade containerd, or ",
        ),
        false => ("neither the host nor an image that it can read has etcdutl".to_owned(), ""),
    };

    Finding::warning(
        Id::RestoreProgramMissing,
        host,
        format!("{reason}, so a rollback could not restore etcd"),
    )
    .fix(format!("{other_fix}copy etcdutl of etcd's minor version to /usr/local/bin"))
}

/// Reports a member that does not answer. After a timeout, it may only be slow.
fn unreachable(world: &World, host: &str, error: &str, lacks_client: bool) -> Finding {
    let reason = Failure::from_message(error).msg;
    let is_slow = Etcd::is_timeout(&reason);
    // etcdctl logs its attempts as JSON.
    let reason = match reason.split_once(r#"{"level""#) {
        Some((before, log)) => format!(
            "{before}{}",
            log.rsplit_once("\"}").map_or(log, |(_, after)| after.trim_start())
        ),
        None => reason,
    };

    let first = if is_slow { "try again, as it may only be slow; then " } else { "" };
    let log = format!("{first}read the log of its pod in /var/log/pods");
    let fix = match lacks_client {
        true => "install the package cri-tools, or etcdctl".to_owned(),
        // No other member could give it the data.
        false
            if world
                .facts()
                .all(|(_, facts)| facts.etcd.as_ref().is_none_or(|etcd| etcd.error.is_some())) =>
        {
            log
        }
        false => replacement(world, host, &format!("{log}; if its data are lost or corrupt")),
    };
    Finding::error(Id::EtcdUnreachable, host, format!("cannot query the etcd member: {reason}"))
        .fix(fix)
}

/// Returns the fix that replaces the member of a host under a condition, or that removes it if the host is not there.
fn replacement(world: &World, host: &str, condition: &str) -> String {
    let is_there = world.facts().any(|(name, _)| name == host);
    match host {
        "" => format!("{condition}:\n{}", world.plan.command("etcd replace-member HOST")),
        _ if is_there => {
            format!("{condition}:\n{}", world.plan.command(&format!("etcd replace-member {host}")))
        }
        _ => format!("start its host again; if that is gone for good:\n{}", removal(world, host)),
    }
}

fn removal(world: &World, member: &str) -> String {
    world.plan.command(&format!("etcd remove-member {member}"))
}

/// Compares the latency of the disk with the limits in etcd's documentation. kubeadm waits only a few
/// minutes for the new components.
fn slow_disk(host: &str, etcd: &Etcd) -> Option<Finding> {
    let fix = "move etcd to a faster disk, or other load away from it: the upgrade may time out";
    Some(Finding::warning(Id::EtcdDiskSlow, host, slow_writes(etcd)?).fix(fix))
}

/// Describes the writes that take longer than the limits.
pub(crate) fn slow_writes(etcd: &Etcd) -> Option<String> {
    let (log, database) = etcd.disk_latencies?;
    let writes = [("log", log, MAX_LOG_LATENCY), ("database", database, MAX_DATABASE_LATENCY)];
    let slow = writes.into_iter().filter(|(_, seconds, limit)| seconds > limit);
    let slow = slow.map(|(file, seconds, limit)| {
        format!("{:.0} ms to write its {file} (limit {:.0})", seconds * 1e3, limit * 1e3)
    });
    let slow = slow.collect::<Vec<_>>().join(" and ");
    (!slow.is_empty()).then(|| format!("etcd takes {slow}, at the 99th percentile"))
}

/// Finds control plane nodes without an etcd member: some of them, or all (external etcd).
fn missing_members(world: &World) -> Vec<Finding> {
    let planes = || world.facts().filter(|(host, _)| world.plan.is_control_plane(host));
    let has = |facts: &Facts| facts.etcd.is_some();
    let is_external = |etcd: &&Etcd| etcd.external;
    if let Some(etcd) = planes().find_map(|(_, facts)| facts.etcd.as_ref().filter(is_external)) {
        return external(world, etcd).into_iter().collect();
    }
    if planes().any(|(_, facts)| has(facts)) {
        let missing = planes().filter(|(_, facts)| !has(facts));
        return missing
            .map(|(host, _)| {
                let evidence =
                    "no static pod for etcd, although other control plane nodes have one";
                Finding::error(Id::EtcdMemberMissing, host, evidence).fix(replacement(
                    world,
                    host,
                    "restore the manifest of etcd; or, on a host that was reset or installed anew",
                ))
            })
            .collect();
    }
    if planes().next().is_none() {
        return Vec::new();
    }
    let (target, oldest) = (world.target, oldest_external(world.target));
    let evidence = format!(
        "no control plane node has an etcd member, or etcdctl for an external one: health, quorum and \
         size are not checked, and backup.yml takes no snapshot; v{target} needs etcd {oldest} or later"
    );
    let fix = "install etcdctl on the control plane nodes, or check and back up the external etcd with its \
               own tools";
    vec![Finding::warning(Id::EtcdExternal, "etcd", evidence).fix(fix)]
}

fn oldest_external(target: Version) -> &'static str {
    let known = OLDEST_EXTERNAL.iter().find(|(minor, _)| target.minor >= *minor);
    known.map_or("3.2.18", |(_, version)| version)
}

/// Tells which version of an external etcd the target needs, because kubeadm does not upgrade it.
fn external(world: &World, etcd: &Etcd) -> Option<Finding> {
    let version = |member: &Member| Version::parse(&member.version);
    let current = etcd.members.iter().filter_map(version).min()?;
    let (target, oldest) = (world.target, oldest_external(world.target));
    let evidence = format!(
        "kubeadm does not upgrade the external etcd {current}; v{target} needs {oldest} or later"
    );
    let is_service = world.facts().any(|(_, facts)| facts.has_etcd_service);
    if Version::parse(oldest) > Some(current) {
        let command = format!("upgrade-etcd.yml -e '{{etcd_programs: {{version: {oldest}}}}}'");
        let fix = match is_service {
            true => format!("upgrade etcd first:\n{}", world.plan.command(&command)),
            false => "upgrade etcd with its own tools first, or with upgrade-etcd.yml if it is etcd.service in the group etcd".to_owned(),
        };
        return Some(Finding::warning(Id::EtcdExternal, "etcd", evidence).fix(fix));
    }

    let tool = if is_service { "upgrade-etcd.yml and etcd_programs" } else { "its own tools" };
    let fix = format!("nothing to do now; upgrade it with {tool} when a later version needs that");
    Some(Finding::info(Id::EtcdExternal, "etcd", evidence).fix(fix))
}

fn members(world: &World, etcd: &Etcd) -> Vec<Finding> {
    let mut found = Vec::new();
    for member in &etcd.members {
        let name = display_name(member);
        if !member.healthy {
            let evidence = format!("the member is unhealthy: {}", member.error);
            let fix = match member.responds && member.error.contains("NOSPACE") {
                true => world.plan.command("etcd defragment"),
                // No other member could give it the data.
                false if etcd.members.iter().all(|other| !other.healthy) => {
                    "try again, as it may only be slow; then read the log of its pod in /var/log/pods".to_owned()
                }
                false => replacement(
                    world,
                    &member.name,
                    "start it again; if its data are lost or corrupt",
                ),
            };
            found.push(Finding::error(Id::EtcdMemberUnhealthy, &name, evidence).fix(fix));
        }
        if member.learner {
            found.push(
                Finding::error(
                    Id::EtcdLearner,
                    &name,
                    "the member is a learner and does not vote yet",
                )
                .fix(replacement(
                    world,
                    &member.name,
                    "unless a node is joining now, complete the join that has left it",
                )),
            );
        }
        let is_known = etcd.external || world.plan.is_control_plane(&member.name);
        if !member.name.is_empty() && !is_known {
            let evidence = "no control plane node in the inventory has the name of this member";
            found.push(
                Finding::warning(Id::EtcdMemberUnknown, &name, evidence).fix(format!(
                    "if its host is gone for good:\n{}",
                    removal(world, &member.name)
                )),
            );
        }
        if etcd.quota > 0 && member.database > etcd.quota / 5 * 4 {
            let evidence = format!(
                "the etcd database uses {} MB of its {} MB quota",
                member.database >> 20,
                etcd.quota >> 20
            );
            found.push(
                Finding::warning(Id::EtcdDatabaseLarge, &name, evidence)
                    .fix(world.plan.command("etcd defragment")),
            );
        }
    }
    if !etcd.external {
        found.extend(version_gate(world, etcd));
    }
    found
}

/// Checks whether the cluster survives the upgrade of etcd to 3.6.
fn version_gate(world: &World, etcd: &Etcd) -> Vec<Finding> {
    let version = |member: &Member| Version::parse(&member.version);
    let Some(oldest) = etcd.members.iter().filter_map(version).min() else {
        return Vec::new();
    };
    match world.target.minor >= V3_6.kubernetes && oldest < V3_6.safe_from {
        true => gate_of_3_6(world, etcd, oldest),
        false => Vec::new(),
    }
}

/// Returns the command that upgrades only etcd.
pub(super) fn upgrade_command(world: &World, image: &str) -> String {
    world.plan.command(&format!("upgrade-etcd.yml -e etcd_image={image}"))
}

/// Checks the lists of members that etcd 3.6 uses.
fn gate_of_3_6(world: &World, etcd: &Etcd, oldest: Version) -> Vec<Finding> {
    let version = |member: &Member| Version::parse(&member.version);
    let target = world.target;
    if (oldest.major, oldest.minor) < (3, 5) {
        let old = etcd.members.iter().filter(|member| version(member) == Some(oldest));
        let evidence = format!(
            "the member runs etcd {oldest}; v{target} includes etcd 3.6, which can be reached only \
             from 3.5"
        );
        return old
            .map(|member| {
                Finding::error(Id::EtcdVersionGate, display_name(member), &evidence)
                    .fix("upgrade Kubernetes one minor version at a time")
            })
            .collect();
    }
    let running = world.facts().find_map(|(_, facts)| facts.etcd_image.as_deref());
    let image = image_like(running.unwrap_or("registry.k8s.io/etcd"), V3_6.safe_from);
    let fix =
        format!("run {}, which corrects the list, then upgrade", upgrade_command(world, &image));
    let hosts = world.facts().filter_map(|(host, facts)| Some((host, facts.etcd.as_ref()?)));
    let findings = hosts.filter(|(_, etcd)| etcd.error.is_none()).filter_map(|(host, own)| {
        let finding = match &own.stale_members {
            Some(stale) if stale.is_empty() => return None,
            Some(stale) => {
                let evidence = format!(
                    "the database of this member still lists {}; etcd 3.6, which v{target} includes, \
                     would use this list",
                    few(stale)
                );
                Finding::error(Id::EtcdVersionGate, host, evidence)
            }
            None => {
                let evidence = format!(
                    "cannot read the list of members in the database of etcd {oldest}; if it still \
                     has removed members, they return with etcd 3.6, which v{target} includes"
                );
                // A single member usually has always been the only one.
                Finding::warning(Id::EtcdVersionGate, host, evidence)
                    .error_if(etcd.members.len() > 1)
            }
        };
        Some(finding.fix(&fix))
    });
    findings.collect()
}

fn quorum(world: &World, etcd: &Etcd) -> Option<Finding> {
    let voters: Vec<_> = etcd.members.iter().filter(|member| !member.learner).collect();
    let healthy = voters.iter().filter(|member| member.healthy).count();
    let (all, quorum) = (voters.len(), voters.len() / 2 + 1);
    // One or two members cannot tolerate a loss; the cluster has to wait until the member is back.
    if all >= 3 && healthy.saturating_sub(1) < quorum {
        let down =
            voters.iter().filter(|member| !member.healthy).map(|member| display_name(member));
        let first = down.clone().next().unwrap_or_default();
        let evidence = format!(
            "{healthy} of {all} members are healthy; when the next control plane node goes down, {} \
             remain, but the quorum is {quorum} (down: {})",
            healthy.saturating_sub(1),
            few(down)
        );
        return Some(Finding::error(Id::EtcdQuorumAtRisk, "etcd", evidence).fix(replacement(
            world,
            &first,
            "start the failed members again; if the data of one are lost or corrupt",
        )));
    }
    let even = all > 0 && all % 2 == 0;
    even.then(|| {
        let evidence = format!(
            "{all} members tolerate the loss of {}, the same as {} members",
            (all - 1) / 2,
            all - 1
        );
        Finding::warning(Id::EtcdEvenMembers, "etcd", evidence).fix(if all == 2 {
            "add a third member: with two, etcd cannot write while either control plane node restarts"
        } else {
            "add a member, or remove one"
        })
    })
}

fn display_name(member: &Member) -> String {
    match member.name.as_str() {
        "" => format!("etcd member at {}", member.endpoint),
        name => name.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::upgrade::precheck::finding::Severity;
    use crate::upgrade::precheck::testing::{ids, node, world_with};

    fn member(name: &str, healthy: bool, version: &str) -> Member {
        let (name, version) = (name.to_owned(), version.to_owned());
        Member { name, healthy, version, database: 1 << 20, ..Member::default() }
    }

    fn found(target: &str, members: Vec<Member>) -> Vec<Id> {
        let etcd = Etcd { members, quota: 2 << 30, ..Etcd::default() };
        let facts = || Facts { etcd: Some(etcd.clone()), ..Facts::default() };
        ids(&check(&world_with(target, vec![("a", facts()), ("b", facts()), ("c", facts())])))
    }

    #[test]
    fn three_healthy_members_tolerate_loss_of_one() {
        let all = ["a", "b", "c"].map(|name| member(name, true, "3.4.13")).to_vec();
        assert_eq!(found("1.21.2", all), []);
    }

    #[test]
    fn quorum_is_at_risk_when_one_of_three_members_is_down() {
        let members =
            vec![member("a", true, "3.4.13"), member("b", false, ""), member("c", true, "3.4.13")];
        assert_eq!(found("1.21.2", members), [Id::EtcdMemberUnhealthy, Id::EtcdQuorumAtRisk]);
    }

    #[test]
    fn five_members_tolerate_loss_of_two() {
        let mut members: Vec<_> =
            ["a", "b", "c", "d", "e"].iter().map(|name| member(name, true, "3.5.9")).collect();
        members[1].healthy = false;
        let ids = found("1.29.0", members);
        assert!(!ids.contains(&Id::EtcdQuorumAtRisk) && ids.contains(&Id::EtcdMemberUnhealthy));
        assert!(ids.contains(&Id::EtcdMemberUnknown), "d and e are not in the inventory");
    }

    #[test]
    fn even_number_of_members_is_reported() {
        let two = ["a", "b"].map(|name| member(name, true, "3.4.13")).to_vec();
        assert_eq!(found("1.21.2", two), [Id::EtcdEvenMembers]);
    }

    #[test]
    fn etcd_3_6_requires_a_correct_list_of_members() {
        let found = |version: &str, members: &[&str], stale: Option<&[&str]>| {
            let etcd = Etcd {
                members: members.iter().map(|name| member(name, true, version)).collect(),
                stale_members: stale.map(|all| all.iter().map(|&one| one.to_owned()).collect()),
                quota: 2 << 30,
                ..Etcd::default()
            };
            let facts = Facts { etcd: Some(etcd), ..Facts::default() };
            let found = check(&world_with("1.34.1", vec![("a", facts)]));
            found.iter().map(|finding| (finding.id, finding.stops())).collect::<Vec<_>>()
        };
        let gate = |stops| vec![(Id::EtcdVersionGate, stops)];
        assert_eq!(found("3.5.24", &["a"], Some(&[])), []);
        assert_eq!(found("3.5.24", &["a"], Some(&["removed member b"])), gate(true));
        assert_eq!(found("3.5.24", &["a"], None), gate(false));
        assert_eq!(found("3.5.26", &["a"], Some(&["removed member b"])), []);
        assert_eq!(found("3.4.23", &["a"], Some(&[])), gate(true));
        let several = found("3.5.24", &["a", "b", "c"], None);
        assert!(several.contains(&(Id::EtcdVersionGate, true)), "{several:?}");
    }

    #[test]
    fn missing_restore_program_names_a_broken_ctr() {
        let evidence = |containerd: &str| {
            let mut world = world_with("1.37.4", Vec::new());
            let mut node = node("a", "v1.36.8");
            node.status.node_info.container_runtime_version = format!("containerd://{containerd}");
            world.cluster.as_mut().expect("a cluster").nodes.push(node);
            missing_restore_program(&world, "a").evidence
        };

        assert!(
            evidence("2.4.0").contains("containerd 2.4.0")
                && !evidence("2.4.1").contains("containerd")
        );
    }

    #[test]
    fn alarms_learners_and_large_databases_are_reported() {
        let mut large = member("a", true, "3.4.13");
        (large.database, large.learner) = (2 << 30, true);
        let etcd = Etcd {
            members: vec![large],
            alarms: vec!["NOSPACE of member b".to_owned().into()],
            quota: 2 << 30,
            ..Etcd::default()
        };
        let facts = Facts { etcd: Some(etcd), ..Facts::default() };
        let ids = ids(&check(&world_with("1.21.2", vec![("a", facts)])));
        assert_eq!(ids, [Id::EtcdLearner, Id::EtcdDatabaseLarge, Id::EtcdAlarm]);
    }

    #[test]
    fn slow_disk_is_a_warning() {
        let found = |latencies| {
            let etcd = Etcd { disk_latencies: Some(latencies), ..Etcd::default() };
            let facts = Facts { etcd: Some(etcd), ..Facts::default() };
            check(&world_with("1.21.2", vec![("a", facts)]))
        };
        assert_eq!(found((0.009, 0.024)), []);
        let slow = found((0.0164, 0.02));
        assert!(ids(&slow) == [Id::EtcdDiskSlow] && !slow[0].stops());
        assert!(
            slow[0].evidence.contains("16 ms to write its log (limit 10),"),
            "{}",
            slow[0].evidence
        );
    }

    #[test]
    fn control_planes_without_member_are_reported() {
        let with = || Facts { etcd: Some(Etcd::default()), ..Facts::default() };
        let found = |hosts| ids(&check(&world_with("1.21.2", hosts)));
        assert_eq!(found(vec![("a", with()), ("b", Facts::default())]), [Id::EtcdMemberMissing]);
        assert_eq!(
            found(vec![("a", Facts::default()), ("b", Facts::default())]),
            [Id::EtcdExternal]
        );
    }

    #[test]
    fn external_etcd_needs_a_version_of_its_own() {
        let found = |target: &str, version: &str| {
            let members = vec![member("etcd1", true, version)];
            let etcd = Etcd { members, external: true, quota: 2 << 30, ..Etcd::default() };
            // Only one of the control planes has etcdctl.
            let facts = Facts { etcd: Some(etcd), ..Facts::default() };
            let hosts = vec![("a", facts), ("b", Facts::default())];
            let found = check(&world_with(target, hosts));
            assert_eq!(ids(&found), [Id::EtcdExternal]);
            (found[0].severity, found[0].evidence.clone())
        };
        let (severity, evidence) = found("1.32.9", "3.5.16");
        assert_eq!(severity, Severity::Info);
        assert!(evidence.ends_with("v1.32.9 needs 3.5.11 or later"), "{evidence}");
        assert_eq!(found("1.34.9", "3.5.16").0, Severity::Warning);
        assert_eq!(found("1.21.2", "3.4.23").0, Severity::Info);
    }

    #[test]
    fn only_a_service_gets_the_command_for_its_upgrade() {
        for has_etcd_service in [true, false] {
            let members = vec![member("etcd1", true, "3.5.16")];
            let etcd = Some(Etcd { members, external: true, ..Etcd::default() });
            let facts = Facts { etcd, has_etcd_service, ..Facts::default() };

            let fix = check(&world_with("1.33.4", vec![("a", facts)])).remove(0).fix;

            let command = "upgrade-etcd.yml -e '{etcd_programs: {version: 3.5.24}}'";
            assert_eq!(fix.contains(command), has_etcd_service, "{fix}");
        }
    }

    #[test]
    fn unreachable_member_is_reported() {
        let etcd = Etcd { error: Some("refused".to_owned()), ..Etcd::default() };
        let facts = Facts { etcd: Some(etcd), ..Facts::default() };
        assert_eq!(ids(&check(&world_with("1.21.2", vec![("a", facts)]))), [Id::EtcdUnreachable]);
    }

    #[test]
    fn member_is_replaced_only_if_it_was_asked_and_a_peer_works() {
        let fix = |lacks_client, hosts: &[&str]| {
            let etcd =
                Some(Etcd { error: Some("no answer".to_owned()), lacks_client, ..Etcd::default() });
            let facts = |host: &str| {
                let etcd =
                    if host.starts_with("cp") { etcd.clone() } else { Some(Etcd::default()) };
                Facts { etcd, ..Facts::default() }
            };
            let hosts = hosts.iter().map(|host| (*host, facts(host))).collect();
            check(&world_with("1.33.4", hosts)).remove(0).fix
        };
        let three = ["cp1", "works", "works-too"];

        assert_eq!(fix(true, &three), "install the package cri-tools, or etcdctl");
        assert!(fix(false, &three).contains("etcd replace-member cp1"));
        for hosts in [&["cp1"][..], &["cp1", "cp2", "cp3"]] {
            assert_eq!(fix(false, hosts), "read the log of its pod in /var/log/pods");
        }
    }
}
