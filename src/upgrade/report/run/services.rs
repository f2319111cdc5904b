//! Services in the report of a run: the times in which they had no ready pod.

use std::collections::BTreeSet;

use indexmap::IndexMap;
use serde::Serialize;

use super::{Node, Phase, Span};
use crate::kubernetes::availability::Observation;
use crate::kubernetes::distribution::Distribution;
use crate::kubernetes::host_ports::HostPort;
use crate::kubernetes::patroni::{Database, Databases};
use crate::report::duration;
use kup_host::lists::first_names;

/// Number of hosts up to which a phase counts as work on these nodes.
const NAMED_HOSTS: usize = 3;
/// Number of Services that are named without their times, after those with the longest outages.
const NAMED_SHORTER: usize = 10;
/// Seconds without the API after which Patroni demotes a primary: its default `retry_timeout`.
const PATRONI_PATIENCE: f64 = 10.0;

/// Result of the watch of the cluster's Services.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Services {
    pub outages: Vec<Outage>,
    /// Services that had no ready pod when the watch began.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub already_down: BTreeSet<String>,
    /// Times in which the API was unavailable, so that the state of the Services is unknown.
    pub unknown: Vec<Span>,
    /// True if etcd was restored. The EndpointSlices of a snapshot list pods as ready that have ended, so outages can be missing.
    pub is_etcd_restored: bool,
    /// Host ports that a drained node served at the start, and does not at the end.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub moved_ports: Vec<MovedPort>,
    /// Patroni's databases, each with its promotions during the run.
    #[serde(skip_serializing_if = "Databases::is_empty")]
    pub databases: Databases,
    /// Their state at the beginning of the first watch.
    #[serde(skip)]
    first_databases: Databases,
    /// The host ports at the beginning and the end of each watch.
    #[serde(skip)]
    ports: Vec<BTreeSet<HostPort>>,
    /// The distribution of the pods at those times.
    #[serde(skip)]
    pub(super) distributions: Vec<Distribution>,
    /// Whether a watch has ended, and the next one has not seen the Services yet.
    #[serde(skip)]
    is_between_watches: bool,
    /// Start of the current time without the API.
    #[serde(skip)]
    away_since: Option<f64>,
}

#[derive(Debug, Serialize)]
pub(crate) struct MovedPort {
    #[serde(flatten)]
    pub from: HostPort,
    /// Nodes that serve it instead.
    pub to: Vec<String>,
}

/// A time in which a Service had no ready pod.
#[derive(Debug, Serialize)]
pub(crate) struct Outage {
    pub service: String,
    #[serde(flatten)]
    pub span: Span,
    pub seconds: f64,
    /// Nodes that were out of service, or else worked on, when it began.
    pub nodes: Vec<String>,
    /// False if the Service still had no ready pod when the watch ended.
    pub has_ended: bool,
    #[serde(skip)]
    is_open: bool,
    /// Whether a watch has ended during it, and nothing has shown its end since.
    #[serde(skip)]
    was_cut_off: bool,
}

impl Services {
    pub(super) fn observed(&mut self, observation: &Observation, now: f64) {
        match observation {
            Observation::Interrupted => self.away_since = self.away_since.or(Some(now)),
            Observation::Watching => {
                self.unknown.extend(self.away_since.take().map(|from| Span { from, to: now }));
                // The new watch reports the outages that still last.
                if std::mem::take(&mut self.is_between_watches) {
                    self.outages
                        .iter_mut()
                        .for_each(|outage| outage.has_ended |= outage.was_cut_off);
                }
            }
            Observation::LookupsBegun | Observation::Lookups { .. } => {}
            Observation::HostPorts { ports } => self.ports.push(ports.clone()),
            Observation::Distribution(pods) => self.distributions.push(pods.clone()),
            Observation::Databases { databases } => {
                for (name, database) in databases {
                    let first = self.first_databases.entry(name.clone()).or_insert(*database);
                    let promotions = database.promotions.saturating_sub(first.promotions);
                    self.databases.insert(name.clone(), Database { promotions, ..*database });
                }
            }
            Observation::Down { service } => self.outages.push(Outage {
                service: service.clone(),
                span: Span { from: now, to: now },
                seconds: 0.0,
                nodes: Vec::new(),
                has_ended: false,
                is_open: true,
                was_cut_off: false,
            }),
            // A resumed run finds the outages of its earlier sessions again.
            Observation::AlreadyDown { service } => {
                match self.outages.iter_mut().rfind(|outage| outage.service == *service) {
                    Some(outage) => outage.has_ended &= !outage.was_cut_off,
                    None => self.already_down.extend([service.clone()]),
                }
            }
            Observation::Up { service } => {
                if let Some(outage) = self.outages.iter_mut().rfind(|outage| {
                    (outage.is_open || outage.was_cut_off) && outage.service == *service
                }) {
                    // It may have ended at any time while the API was away.
                    outage.span.to = self.away_since.unwrap_or(now).max(outage.span.from);
                    (outage.has_ended, outage.is_open, outage.was_cut_off) = (true, false, false);
                }
            }
        }
    }

    /// Ends the watch of one session of the run.
    pub(super) fn end_watch(&mut self, now: f64) {
        for outage in self.outages.iter_mut().filter(|outage| outage.is_open) {
            outage.span.to = self.away_since.unwrap_or(now).max(outage.span.from);
            outage.is_open = false;
            outage.was_cut_off = true;
        }
        self.unknown.extend(self.away_since.take().map(|from| Span { from, to: now }));
        self.is_between_watches = true;
    }

    pub(super) fn finish(&mut self, now: f64, nodes: &[Node], phases: &[Phase]) {
        self.end_watch(now);
        if let [first, .., last] = &self.ports[..] {
            let left = first
                .difference(last)
                .filter(|port| nodes.iter().any(|node| node.name == port.node));
            self.moved_ports =
                left.map(|port| MovedPort::new(port, last.difference(first))).collect();
        }
        for outage in &mut self.outages {
            let has = |span: &Span| (span.from..=span.to).contains(&outage.span.from);
            let cordoned = nodes.iter().filter(|node| node.cordoned.iter().any(has));
            let mut names: Vec<_> = cordoned.map(|node| node.name.clone()).collect();
            if names.is_empty() {
                let phase =
                    phases.iter().rfind(|it| has(&it.span) && it.hosts.len() <= NAMED_HOSTS);
                names.extend(phase.iter().flat_map(|phase| phase.hosts.clone()));
            }
            (outage.seconds, outage.nodes) = (outage.span.seconds(), names);
        }
    }

    /// Returns the outages of each Service, the Service with the longest time first.
    pub(super) fn by_service(&self) -> IndexMap<&str, Vec<&Outage>> {
        let mut services: IndexMap<_, Vec<_>> = IndexMap::new();
        for outage in &self.outages {
            services.entry(outage.service.as_str()).or_default().push(outage);
        }
        services.sort_by(|_, a, _, b| total(b).total_cmp(&total(a)));
        services
    }

    /// Describes the outages of this many Services, one in each line, and then the time about which nothing is known.
    pub(super) fn lines(&self, shown: usize, was_resumed: bool) -> Vec<String> {
        let services = self.by_service();
        let mut lines: Vec<_> =
            services.iter().take(shown).map(|(name, all)| describe(name, all)).collect();
        let shorter: Vec<_> = services.keys().skip(shown).copied().collect();
        if !self.already_down.is_empty() {
            let names: Vec<_> = self.already_down.iter().map(String::as_str).collect();
            lines.push(format!("{} had no ready pod at the start", first_names(&names, shown)));
        }
        if services.is_empty() && !self.is_etcd_restored {
            let other = if self.already_down.is_empty() { "" } else { " other" };
            let when = if self.unknown.is_empty() { "" } else { " while the run watched" };
            lines.push(format!("no{other} Service was without a ready pod{when}"));
        } else if !shorter.is_empty() {
            // Clients notice a fail-over for longer than the API shows it, so short outages are named too.
            lines.push(format!(
                "{} had no ready pod for a shorter time",
                first_names(&shorter, NAMED_SHORTER)
            ));
        }
        lines.extend(self.moved_ports.iter().map(MovedPort::describe));
        let unknown: f64 = self.unknown.iter().map(|span| span.seconds()).sum();
        // A demoted primary stays in its Service, so the watch does not see these outages.
        lines.splice(
            ..0,
            self.databases
                .iter()
                .filter_map(|(name, database)| describe_database(name, *database, unknown)),
        );
        if !self.unknown.is_empty() {
            lines.push(format!(
                "not watched for {}, from the loss of the API until the watch was back",
                duration(unknown.max(1.0))
            ));
        }
        if self.is_etcd_restored {
            lines.push("unknown after the restore of etcd, which replaces newer pods".to_owned());
        }
        if was_resumed {
            lines.push("unknown while the run was interrupted".to_owned());
        }
        lines
    }
}

impl MovedPort {
    fn new<'a>(from: &HostPort, new: impl Iterator<Item = &'a HostPort>) -> Self {
        let same = new.filter(|new| {
            new.workload == from.workload && new.port == from.port && !new.node.is_empty()
        });
        Self { from: from.clone(), to: same.map(|new| new.node.clone()).collect() }
    }

    fn describe(&self) -> String {
        let HostPort { node, port, workload } = &self.from;
        let text = format!("{node} no longer serves port {port} of {workload}");
        if self.to.is_empty() {
            text
        } else {
            format!("{text}, which has moved to {}", self.to.join(", "))
        }
    }
}

/// Describes what has happened to a database, in a run that was without the API for some seconds.
fn describe_database(name: &str, database: Database, without_api: f64) -> Option<String> {
    let promotions = match database.promotions {
        0 => None,
        1 => Some("1 promotion".to_owned()),
        count => Some(format!("{count} promotions")),
    };
    let was_read_only = !database.has_failsafe_mode && without_api >= PATRONI_PATIENCE;
    let read_only =
        was_read_only.then(|| "it accepts no writes while the API is unavailable".to_owned());

    let parts: Vec<_> = promotions.into_iter().chain(read_only).collect();
    (!parts.is_empty()).then(|| format!("database {name}: {}", parts.join("; ")))
}

fn total(outages: &[&Outage]) -> f64 {
    outages.iter().map(|outage| outage.seconds).sum()
}

fn describe(service: &str, outages: &[&Outage]) -> String {
    let time = match total(outages) {
        ..0.5 => "less than 1 s".to_owned(),
        seconds => duration(seconds),
    };
    let mut text = format!("{service} had no ready pod for {time}");
    let nodes: indexmap::IndexSet<_> =
        outages.iter().flat_map(|it| &it.nodes).map(String::as_str).collect();
    if !nodes.is_empty() {
        text += &format!(", during {}", nodes.into_iter().collect::<Vec<_>>().join(", "));
    }
    if outages.last().is_some_and(|outage| !outage.has_ended) {
        text += ", and still had none";
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn services_with_shorter_outages_are_named() {
        let mut services = Services::default();
        for (service, seconds) in [("shop/db", 2.0), ("shop/web", 9.0), ("shop/cache", 1.0)] {
            services.observed(&Observation::Down { service: service.to_owned() }, 0.0);
            services.observed(&Observation::Up { service: service.to_owned() }, seconds);
        }
        services.finish(9.0, &[], &[]);

        let expected = [
            "shop/web had no ready pod for 9 s",
            "shop/db, shop/cache had no ready pod for a shorter time",
        ];
        assert_eq!(services.lines(1, false), expected);
    }

    #[test]
    fn outage_of_an_interrupted_run_lasts_only_if_the_next_watch_finds_it() {
        let service = || "shop/db".to_owned();
        let has_ended = |later: &[Observation]| {
            let mut services = Services::default();
            services.observed(&Observation::Down { service: service() }, 1.0);
            services.end_watch(2.0);
            later.iter().for_each(|observation| services.observed(observation, 3.0));
            services.finish(4.0, &[], &[]);
            services.outages[0].has_ended
        };
        let later = [
            Observation::Watching,
            Observation::AlreadyDown { service: service() },
            Observation::Up { service: service() },
        ];

        assert_eq!(
            [0, 1, 2, 3].map(|count| has_ended(&later[..count])),
            [false, true, false, true]
        );
    }
}
