//! Module `certificate_plan`: the certificates of all nodes, and the order of their renewal.

use std::collections::BTreeMap;
use std::path::PathBuf;

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use super::{by_line, proving};
use crate::actions::call::on_hosts;
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat, hinted,
};
use crate::events::Event;
use crate::upgrade::cluster;
use crate::upgrade::edits::{Maps, edit_plan};
use crate::upgrade::precheck::few;
use kup_host::module_utils::args::{Flag, Number, Text};
use kup_host::module_utils::{Milestone, SchemaOf, schema_of};
use kup_node::node_certificates::NodeCertificates;
use kup_node::node_certificates::{
    Entry, FIELDS, Fate, KUBELET_CLIENT, KUBELET_SERVER, OF_SERVERS,
};

/// Lists the certificates of the play's hosts as `lines`, and fails if one of them cannot be renewed. It needs no API. The result
/// has the hosts with `expired` certificates of kubeadm, and those whose `servers` or `kubelets` are down because of that.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct CertificatePlan {
    /// Also renew the certificates of kubelets that work. Default: true.
    #[serde(default = "Flag::yes")]
    kubelets: Flag,
    /// User whose copy of `admin.conf` is renewed, as in `node_certificates`.
    user: Option<Text>,
    /// Keep the certificates that are valid for more than this number of days. Default: renew all.
    within_days: Option<Number>,
}

/// The plan of a renewal.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub(crate) struct Renewal {
    #[serde(flatten)]
    plan: Plan,
    /// Whether the API answers.
    api: bool,
    /// The part of kubeadm's `ClusterConfiguration` that certificates depend on.
    configuration: Json,
    /// Certificates that are valid for more than this number of days are kept; none if all are renewed.
    #[serde(default)]
    within_days: Option<i64>,
    /// Hosts whose control plane has no certificate that expires within `within_days`.
    #[serde(default)]
    valid_control_planes: Vec<String>,
    /// Hosts whose kubelet has no certificate that expires within `within_days`.
    #[serde(default)]
    valid_kubelets: Vec<String>,
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
struct Plan {
    /// The certificates with their dates, as they are shown.
    lines: Vec<String>,
    /// Hosts with expired certificates of kubeadm.
    expired: Vec<String>,
    /// Hosts whose etcd or API server is down because of that.
    servers: Vec<String>,
    /// Hosts whose kubelet has an expired certificate.
    kubelets: Vec<String>,
    /// Host that signs the certificates of the kubelets.
    signer: Option<String>,
    /// Hosts without any certificate, as after a new installation. They are left out.
    #[serde(default)]
    empty: Vec<String>,
    /// Reasons why a check fails: hosts with expired certificates, or without any.
    #[serde(default)]
    findings: Vec<String>,
    /// The certificates of each host.
    #[serde(default)]
    certificates: BTreeMap<String, Vec<Certificate>>,
}

#[derive(Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
struct Certificate {
    /// Its file.
    path: PathBuf,
    /// End of its validity in RFC 3339 format; none if it cannot be read.
    #[schemars(with = "Option<String>")]
    expires: Option<Timestamp>,
    /// Whether it has expired, or cannot be read.
    has_expired: bool,
}

impl Action for CertificatePlan {
    const DECLARATION: Declaration =
        Declaration::new("certificate_plan", Repeat::Reads, Locking::None, ClusterEffect::None)
            .step();
    const RESULTS: &'static [SchemaOf] = &[schema_of::<Renewal>];
    const ONCE: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let hosts = cluster::hosts_in(context, "ansible_play_hosts");
        let list = async |host: &String| {
            let listed = context.call(host, NodeCertificates::list(self.user.clone())).await;
            listed.map(|listed| listed.certificates)
        };
        let listed = on_hosts(hosts.iter().map(list).collect())
            .await
            .into_iter()
            .collect::<Result<Vec<_>, _>>()?;
        let mut all: Vec<_> = hosts.iter().map(String::as_str).zip(listed).collect();
        let within_days = self.within_days.as_ref().map(|days| days.0);
        let valid = within_days
            .map(|days| Valid::mark(&mut all, days, Timestamp::now()))
            .unwrap_or_default();
        let mut plan = Plan::new(&all, self.kubelets.0, Timestamp::now());
        for host in
            cluster::control_plane_names(context).iter().filter(|host| !hosts.contains(host))
        {
            if plan.signer.is_none() && list(host).await.is_ok_and(|entries| can_sign(&entries)) {
                plan.signer = Some(host.clone());
            }
        }
        let problems = plan.problems(&all, self.kubelets.0, Timestamp::now());
        if !problems.is_empty() {
            return Err(Error::Failed(hinted!(
                "cannot renew the certificates:\n{}", problems.join("\n");
                hint: "put the keys of the CAs on the control plane nodes, or renew these certificates with whatever \
                       has issued them"
            )));
        }
        let has_api = cluster::is_up(context, &context.access).await.is_ok();
        let configuration = if has_api { configuration(context).await? } else { Json::Null };

        let mut missed = cluster::hosts_in(context, "ansible_play_hosts_all");
        missed.retain(|host| !hosts.contains(host));
        let missed = (!missed.is_empty()).then_some(Milestone::Missed { hosts: missed });
        let renewal = Renewal {
            plan,
            api: has_api,
            configuration,
            within_days,
            valid_control_planes: valid.control_planes,
            valid_kubelets: valid.kubelets,
        };
        Ok(proving(renewal)?.with_milestones(missed))
    }
}

/// Hosts whose control plane or kubelet has no certificate that is due.
#[derive(Debug, Default)]
struct Valid {
    control_planes: Vec<String>,
    kubelets: Vec<String>,
}

impl Valid {
    /// Marks the certificates as kept that are valid for more than a number of days.
    fn mark(all: &mut [(&str, Vec<Entry>)], days: i64, now: Timestamp) -> Self {
        let is_ours = |entry: &Entry| matches!(entry.fate, Fate::Renewed | Fate::Refused(_));
        let is_due = |entry: &Entry| is_ours(entry) && entry.is_due(Some(days), now);
        let stops_server =
            |entry: &Entry| OF_SERVERS.contains(&entry.name.as_str()) && has_expired(entry, now);

        let mut valid = Self::default();
        for (host, entries) in all {
            // A kubelet gets both of its certificates at once, also when it restarts for a control plane that is down.
            let mut due = entries.iter().filter(|entry| is_due(entry));
            let renews_kubelet = due.any(|entry| is_of_kubelet(entry) || stops_server(entry));
            if !renews_kubelet {
                valid.kubelets.push((*host).to_owned());
            }
            if !entries.iter().any(|entry| is_due(entry) && !is_of_kubelet(entry)) {
                valid.control_planes.push((*host).to_owned());
            }

            for entry in entries.iter_mut().filter(|entry| is_ours(entry) && !is_due(entry)) {
                if !(renews_kubelet && is_of_kubelet(entry)) {
                    entry.fate = Fate::Kept(format!("it is valid for more than {days} days"));
                }
            }
        }
        valid
    }
}

/// Returns the part of the `ClusterConfiguration` that certificates depend on.
async fn configuration(context: &Context) -> Result<Json, Error> {
    let maps = edit_plan::read_maps(&cluster::api(context).await?).await;
    // A renewal also has to work without the API.
    let maps = maps.unwrap_or_else(|error| Err(error.to_string())).unwrap_or_else(|reason| {
        let text =
            format!("the certificates get kubeadm's default validity and algorithm: {reason}");
        context.session.events.emit(Event::Warning { text });
        Maps::default()
    });
    let cluster = maps.configuration.cluster;
    Ok(FIELDS.into_iter().map(|field| (field, cluster[field].clone())).collect())
}

fn can_sign(entries: &[Entry]) -> bool {
    entries.iter().any(|entry| entry.name == "ca" && entry.fate == Fate::Authority(true))
}

fn is_of_kubelet(entry: &Entry) -> bool {
    [KUBELET_CLIENT, KUBELET_SERVER].contains(&entry.name.as_str())
}

fn has_expired(entry: &Entry, now: Timestamp) -> bool {
    entry.expires.is_none_or(|time| time <= now)
}

impl Certificate {
    fn new(entry: &Entry, now: Timestamp) -> Self {
        Self {
            path: entry.path.clone(),
            expires: entry.expires,
            has_expired: has_expired(entry, now),
        }
    }
}

impl Plan {
    fn new(all: &[(&str, Vec<Entry>)], renews_kubelets: bool, now: Timestamp) -> Self {
        let with_expired = |is_meant: &dyn Fn(&Entry) -> bool| {
            let is_found =
                |it: &Entry| it.fate == Fate::Renewed && is_meant(it) && has_expired(it, now);
            let hosts = all.iter().filter(|(_, entries)| entries.iter().any(is_found));
            hosts.map(|(host, _)| (*host).to_owned()).collect::<Vec<_>>()
        };
        let mut plan = Self {
            lines: Vec::new(),
            expired: with_expired(&|entry| !is_of_kubelet(entry)),
            servers: with_expired(&|entry| OF_SERVERS.contains(&entry.name.as_str())),
            kubelets: with_expired(&|entry| entry.name == KUBELET_CLIENT),
            signer: all
                .iter()
                .find(|(_, entries)| can_sign(entries))
                .map(|(host, _)| (*host).to_owned()),
            empty: all
                .iter()
                .filter(|(_, entries)| entries.is_empty())
                .map(|(host, _)| (*host).to_owned())
                .collect(),
            findings: Vec::new(),
            certificates: all
                .iter()
                .map(|(host, entries)| {
                    let certificates = entries.iter().map(|entry| Certificate::new(entry, now));
                    ((*host).to_owned(), certificates.collect())
                })
                .collect(),
        };
        plan.findings = plan.findings();

        let line = |host: &str, entry: &Entry| {
            let date = entry
                .expires
                .map_or("unreadable".to_owned(), |time| time.strftime("%Y-%m-%d").to_string());
            let expired =
                if entry.expires.is_some_and(|time| time <= now) { " EXPIRED" } else { "" };
            let kept = match &entry.fate {
                Fate::Renewed
                    if !is_of_kubelet(entry) || plan.renews_kubelet(host, renews_kubelets) =>
                {
                    String::new()
                }
                Fate::Renewed | Fate::Authority(_) => " (kept)".to_owned(),
                Fate::Kept(reason) | Fate::Refused(reason) => format!(" (kept: {reason})"),
            };
            format!("{date}{expired} {}{kept}", entry.path.display())
        };
        let lines = all
            .iter()
            .flat_map(|(host, entries)| entries.iter().map(|entry| (*host, line(host, entry))));
        plan.lines =
            [vec!["The certificates expire on these dates.".to_owned()], by_line(lines)].concat();
        if !plan.servers.is_empty() {
            plan.lines.push(format!(
                "The control plane is down on {}, and restarts there at once.",
                plan.servers.join(", ")
            ));
        }
        if !plan.empty.is_empty() {
            plan.lines.push(format!("Left out, without any certificate: {}", few(&plan.empty)));
        }
        plan
    }

    fn findings(&self) -> Vec<String> {
        let expired = self.certificates.iter().filter_map(|(host, certificates)| {
            certificates.iter().any(|certificate| certificate.has_expired).then_some(host)
        });
        let findings = [
            ("certificates have expired on", few(expired)),
            ("there are no certificates on", few(&self.empty)),
        ];
        let findings = findings.into_iter().filter(|(_, hosts)| !hosts.is_empty());
        findings.map(|(text, hosts)| format!("{text} {hosts}")).collect()
    }

    fn renews_kubelet(&self, host: &str, renews_all: bool) -> bool {
        renews_all || self.kubelets.iter().chain(&self.servers).any(|down| down == host)
    }

    fn problems(
        &self,
        all: &[(&str, Vec<Entry>)],
        renews_kubelets: bool,
        now: Timestamp,
    ) -> Vec<String> {
        let problem = |host: &str, entry: &Entry| {
            let needs_signer =
                entry.name == KUBELET_CLIENT && self.renews_kubelet(host, renews_kubelets);
            let reason = match &entry.fate {
                Fate::Refused(reason) => reason,
                Fate::Authority(_) if has_expired(entry, now) => "this CA has expired",
                Fate::Renewed if needs_signer && self.signer.is_none() => {
                    "no control plane node has ca.key"
                }
                _ => return None,
            };
            Some(format!("{}: {reason}", entry.path.display()))
        };
        by_line(all.iter().flat_map(|(host, entries)| {
            entries.iter().filter_map(|it| Some((*host, problem(host, it)?)))
        }))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const NOW: Timestamp = Timestamp::constant(1_800_000_000, 0);

    fn entry(name: &str, days: i64, fate: Fate) -> Entry {
        let expires = Some(NOW + jiff::SignedDuration::from_hours(24 * days));
        Entry { name: name.to_owned(), path: name.into(), expires, fate }
    }

    #[test]
    fn only_hosts_that_are_down_restart_at_once() {
        let all = [
            (
                "cp1",
                vec![entry("admin.conf", -1, Fate::Renewed), entry("apiserver", 1, Fate::Renewed)],
            ),
            (
                "cp2",
                vec![entry("etcd-peer", -1, Fate::Renewed), entry("ca", 9, Fate::Authority(true))],
            ),
            ("w1", vec![entry(KUBELET_CLIENT, -1, Fate::Renewed)]),
            (
                "w2",
                vec![
                    entry(KUBELET_CLIENT, 1, Fate::Renewed),
                    entry(KUBELET_SERVER, -1, Fate::Renewed),
                ],
            ),
        ];
        let plan = Plan::new(&all, false, NOW);
        assert_eq!(plan.problems(&all, false, NOW), [""; 0]);
        assert_eq!(
            json!([plan.expired, plan.servers, plan.kubelets, plan.signer]),
            json!([["cp1", "cp2"], ["cp2"], ["w1"], "cp2"])
        );
        assert!(
            plan.lines.contains(&"  2027-01-14 EXPIRED kubelet-client".to_owned()),
            "{:?}",
            plan.lines
        );
        assert!(
            plan.lines.contains(&"  2027-01-16 kubelet-client (kept)".to_owned()),
            "{:?}",
            plan.lines
        );
    }

    #[test]
    fn certificates_without_a_usable_authority_are_named() {
        let missing = Fate::Refused("ca.key is missing".to_owned());
        let all = [
            ("cp1", vec![entry("apiserver", 1, missing), entry("ca", -1, Fate::Authority(false))]),
            ("w1", vec![entry(KUBELET_CLIENT, 1, Fate::Renewed)]),
        ];
        assert_eq!(
            Plan::new(&all, true, NOW).problems(&all, true, NOW),
            [
                "cp1:",
                "  apiserver: ca.key is missing",
                "  ca: this CA has expired",
                "w1:",
                "  kubelet-client: no control plane node has ca.key"
            ]
        );
    }

    #[test]
    fn only_certificates_that_are_due_are_renewed() {
        let host = |server: i64, kubelet: i64| {
            vec![
                entry("apiserver", server, Fate::Renewed),
                entry("admin.conf", 300, Fate::Renewed),
                entry(KUBELET_CLIENT, kubelet, Fate::Renewed),
            ]
        };
        let mut all = [
            ("valid", host(31, 31)),
            ("kubelet", host(31, -1)),
            ("soon", host(29, 31)),
            ("down", host(-1, 31)),
        ];

        let valid = Valid::mark(&mut all, 30, NOW);

        assert_eq!(valid.control_planes, ["valid", "kubelet"]);
        assert_eq!(valid.kubelets, ["valid", "soon"]);
        let renewed = all
            .map(|(_, entries)| entries.iter().filter(|entry| entry.fate == Fate::Renewed).count());
        assert_eq!(renewed, [0, 1, 1, 2]);
    }
}
