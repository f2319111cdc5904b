use serde_json::json;

use super::*;
use crate::upgrade::cluster::diagnosis::{Diagnosis, Fault};
use kup_node::etcd_status::{Etcd, LocalMember, Status as Answer};

/// Returns the members of a list: `!` marks one that is down, `*` the leader, and `?` is a learner that never started.
fn members(list: &str) -> Vec<Member> {
    let member = |word: &str| {
        let (name, responds) =
            (word.trim_matches(['!', '*', '?']).to_owned(), !word.contains(['!', '?']));
        let (id, peer_urls, version) =
            (format!("id-{name}"), vec![format!("url-{name}")], "3.5.21".to_owned());
        let (leader, learner) = (word.contains('*'), word == "?");
        Member {
            name,
            healthy: responds,
            learner,
            version,
            id,
            peer_urls,
            responds,
            leader,
            ..Member::default()
        }
    };
    list.split_whitespace().map(member).collect()
}

/// Creates cp1, cp2 and so on with the members that each sees. `blank` has no member of its own.
fn hosts(views: &[&str]) -> Hosts {
    let host = |(index, view): (usize, &&str)| {
        let name = format!("cp{}", index + 1);
        let etcd = Etcd {
            members: members(view),
            error: view.is_empty().then(String::new),
            ..Etcd::default()
        };
        let member = Some(LocalMember {
            name: name.clone(),
            peer_url: format!("url-{name}"),
            ..LocalMember::default()
        });
        (
            name,
            Ok(if *view == "blank" {
                Answer::default()
            } else {
                Answer { etcd: Some(etcd), member, ..Answer::default() }
            }),
        )
    };
    Hosts {
        all: views.iter().enumerate().map(host).collect(),
        options: " -i x".to_owned(),
        ..Hosts::default()
    }
}

#[test]
fn leader_is_defragmented_last() {
    assert_eq!(
        hosts(&["cp1 *cp2 cp3"; 3]).defragment().expect("a plan").order,
        ["cp1", "cp3", "cp2"]
    );
    let refused = hosts(&["cp1 *cp2 !cp3"; 3]).defragment().expect_err("a refusal");
    assert!(refused.ends_with("kup-play etcd replace-member cp3 -i x"), "{refused}");
}

#[test]
fn member_goes_with_learners_that_never_started() {
    let plan =
        hosts(&["*cp1", "!cp1 cp2 *cp3 ?", "!cp1 cp2 *cp3 ?"]).replace("cp1").expect("a plan");
    assert_eq!(
        json!([plan.source, plan.removed, plan.joins]),
        json!(["cp2", ["id-cp1", "id-"], false])
    );
    let plan = hosts(&["*cp1 cp2 !cp3", "*cp1 cp2 !cp3", "blank"]).replace("cp3").expect("a plan");
    assert_eq!(
        json!([plan.removed, plan.peer_url, plan.joins]),
        json!([["id-cp3"], "url-cp3", true])
    );
}

#[test]
fn replacement_needs_a_quorum_of_the_others() {
    let degraded = "cp1 !cp2 *cp3";
    for views in [
        &["*cp1"][..],
        &["", "", ""],
        &[degraded, "", degraded],
        &["", "*cp2", ""],
        &["blank", "*cp2", ""],
    ] {
        let refused = hosts(views).replace("cp1").expect_err("a refusal");
        assert!(refused.contains("kup-play recover DIR -i x"), "{views:?}: {refused}");
    }
}

/// Returns hosts of which cp1 was restored alone, while the others have formed their quorum again.
fn two_clusters() -> Hosts {
    let mut hosts = hosts(&["*cp1", "!cp1 *cp2 cp3", "!cp1 *cp2 cp3"]);
    for ((_, answer), id) in hosts.all.iter_mut().zip(["new", "old", "old"]) {
        id.clone_into(&mut answer.as_mut().unwrap().etcd.as_mut().unwrap().id);
    }
    hosts
}

/// Returns hosts of which cp1 has a fault.
fn with_fault(fault: Fault) -> Hosts {
    let first = if fault == Fault::Empty { "blank" } else { "" };
    let mut hosts = hosts(&[first, "!cp1 *cp2 cp3", "!cp1 *cp2 cp3"]);
    if fault == Fault::Unreachable {
        hosts.all[0] = Err("no route".to_owned());
    }
    Hosts { diagnosis: Diagnosis(vec![("cp1".to_owned(), Some(fault))]), ..hosts }
}

#[test]
fn two_clusters_are_refused_unless_the_user_names_one() {
    let hosts = two_clusters();
    for result in [
        hosts.back_up(&[]),
        hosts.verify(&[]),
        hosts.defragment(),
        hosts.replace("cp2"),
        hosts.remove("cp1"),
    ] {
        let refused = result.expect_err("a refusal");
        assert!(
            refused.contains("cluster new on cp1 at revision 0; cluster old on cp2, cp3"),
            "{refused}"
        );
    }
    let status = hosts.status(None);
    assert!(!status.is_healthy && status.members.iter().all(|member| member.healthy));

    let plan = hosts.replace("cp1").expect("a plan");
    assert!(plan.ends_split && plan.source == "cp2");
}

#[test]
fn each_fault_of_the_first_host_has_its_repair() {
    let expired = Fault::Expired(jiff::Timestamp::UNIX_EPOCH);
    for (fault, repair) in [
        (Fault::Unreachable, "etcd remove-member cp1"),
        (Fault::Empty, "etcd replace-member cp1"),
        (expired, "renew-certificates"),
    ] {
        let hosts = with_fault(fault);
        let all = ["cp1", "cp2", "cp3"].map(str::to_owned);
        assert_eq!(hosts.back_up(&all).expect("a source").source, "cp2");
        assert_eq!(hosts.back_up(&all[2..]).expect("a source").source, "cp3");
        assert!(hosts.verify(&all[1..]).is_ok());

        let status = hosts.status(None).hints.concat();
        for text in [
            status,
            hosts.verify(&all).expect_err("refused"),
            hosts.defragment().expect_err("refused"),
        ] {
            assert!(text.ends_with(&format!("kup-play {repair} -i x")), "{text}");
        }
    }
}

#[test]
fn only_a_member_without_a_host_is_removed() {
    let mut hosts = with_fault(Fault::Unreachable);
    assert_eq!(hosts.remove("cp1").expect("a plan").removed, ["id-cp1"]);
    assert!(hosts.remove("cp2").expect_err("refused").starts_with("its host is not gone"));
    assert!(hosts.remove("cp4").expect_err("refused").ends_with("members without a host: cp1"));

    hosts.all.shift_remove("cp1");
    assert_eq!(hosts.remove("cp1").expect("a plan").name, "cp1");
    assert!(hosts.replace("cp1").expect_err("refused").ends_with("remove-member cp1 -i x"));
}

/// Creates healthy members that are services, with these versions.
fn services(versions: [&str; 3], stale_members: Option<&[&str]>) -> Hosts {
    let mut hosts = hosts(&["cp1 *cp2 cp3"; 3]);
    for answer in hosts.all.values_mut().filter_map(|answer| answer.as_mut().ok()) {
        answer.service = answer.member.take();
        let etcd = answer.etcd.as_mut().expect("a view");
        etcd.external = true;
        etcd.stale_members =
            stale_members.map(|names| names.iter().map(|name| (*name).to_owned()).collect());
        for (member, version) in etcd.members.iter_mut().zip(versions) {
            version.clone_into(&mut member.version);
        }
    }
    hosts
}

#[test]
fn services_are_upgraded_by_one_minor_version_at_most() {
    let (right, stale): (&[&str], &[&str]) = (&[], &["removed member cp4"]);
    for (versions, lists, target, expected) in [
        (["3.5.16", "3.5.26", "3.5.16"], None, "3.5.26", Ok("cp1 cp3")),
        (["3.5.26"; 3], None, "v3.5.26", Ok("")),
        (["3.4.16"; 3], None, "3.5.26", Ok("cp1 cp2 cp3")),
        (["3.6.5", "3.5.26", "3.5.26"], None, "3.6.5", Ok("cp2 cp3")),
        (["3.5.16"; 3], Some(right), "3.6.5", Ok("cp1 cp2 cp3")),
        (["3.5.16"; 3], Some(stale), "3.6.5", Err("upgrade to 3.5.26")),
        (["3.5.16"; 3], None, "3.6.5", Err("upgrade to 3.5.26")),
        (["3.6.11", "3.6.11", "3.6.8"], Some(right), "3.7.0", Err("upgrade to 3.6.11")),
        (["3.6.11", "3.6.11", "3.5.26"], None, "3.7.0", Err("upgrade to 3.6 first")),
        (["3.5.26"; 3], None, "3.5.24", Err("already runs 3.5.26")),
        (["3.5.26", "", "3.5.26"], None, "3.5.27", Err("does not report its version")),
        (["3.5.26"; 3], None, "3.6", Err("expected a version")),
    ] {
        match (services(versions, lists).upgrade(target, &[]), expected) {
            (Ok(plan), Ok(order)) => assert_eq!(plan.order.join(" "), order),
            (Err(reason), Err(part)) => assert!(reason.to_string().contains(part), "{reason}"),
            (result, _) => panic!("{versions:?} to {target}: {result:?}"),
        }
    }
}

#[test]
fn upgrade_needs_every_member_as_a_service_that_answers() {
    let refusal = |hosts: &Hosts| hosts.upgrade("3.5.26", &[]).expect_err("a refusal").to_string();
    assert!(refusal(&hosts(&["cp1 *cp2 cp3"; 3])).contains("set etcd_image instead"));

    let mut hosts = services(["3.5.16"; 3], None);
    hosts.all[0] = Err("connection refused".to_owned());
    assert!(refusal(&hosts).contains("cp1 cannot be asked"));

    hosts.all.shift_remove("cp1");
    assert!(refusal(&hosts).contains("no host of the inventory runs member cp1"));
}

#[test]
fn standalone_services_count_only_if_the_api_servers_use_them() {
    let plan = |used: &str| {
        let mut others = services(["3.5.16"; 3], None).all;
        for (host, answer) in &mut others {
            let answer = answer.as_mut().expect("an answer");
            answer.service.as_mut().expect("a service").endpoint = format!("https://{host}");
            for member in &mut answer.etcd.as_mut().expect("a view").members {
                member.endpoint = format!("https://{}", member.name);
            }
        }
        let plane = Answer { endpoints: vec![used.to_owned()], ..Answer::default() };
        let planes = Hosts { all: [("plane".to_owned(), Ok(plane))].into(), ..Hosts::default() };
        planes
            .with_standalone(&[], others)
            .upgrade("3.5.26", &["plane".to_owned(), "cp3".to_owned()])
    };

    let own = plan("https://cp2/").expect("a plan");
    assert_eq!((own.order.join(" "), own.source.as_str()), ("cp1 cp2 cp3".to_owned(), "cp3"));
    assert!(matches!(plan("https://other"), Err(upgrade::Refusal::NoMembers)));
}
