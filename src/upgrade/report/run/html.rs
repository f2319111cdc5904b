//! The report as one HTML file without references to others.

use std::collections::HashMap;

use indexmap::IndexMap;
use minijinja::value::Serde;
use minijinja::{Error, Value, context};

use super::test_grid::TestGrid;
use super::{RunReport, Span, Task, moves};
use crate::upgrade::report::page;
use kup_host::module_utils::{Part, Topic};

/// Tasks shorter than this are not visible in the timeline.
const SHORTEST: f64 = 0.5;

impl RunReport {
    pub(crate) fn html(&self) -> Result<String, Error> {
        let whole = self.seconds.max(1.0);
        let part = |span: Span| {
            let left = 100.0 * span.from / whole;
            context! { left => left, width => (100.0 * span.seconds() / whole).max(0.15) }
        };
        let timed = |span: Span| context! { seconds => span.seconds(), place => part(span) };
        let cordoned: HashMap<_, _> =
            self.nodes.iter().map(|node| (node.name.as_str(), &node.cordoned)).collect();
        let hosts = self.tasks_by_host().into_iter().map(|(host, tasks)| {
            let visible = tasks
                .into_iter()
                .filter(|task| task.span.seconds() >= SHORTEST || task.has_failed());
            let tasks = visible.map(|task| {
                context! {
                    name => task.name.as_str(),
                    kind => kind(task),
                    seconds => task.span.seconds(),
                    place => part(task.span),
                }
            });
            let cordoned = cordoned.get(host).into_iter().copied().flatten();
            let cordoned = cordoned.map(|span| timed(*span));
            context! {
                name => host,
                tasks => tasks.collect::<Vec<_>>(),
                cordoned => cordoned.collect::<Vec<_>>(),
            }
        });
        let services = self.services.iter().flat_map(|all| all.by_service()).map(|(name, all)| {
            context! { name, outages => all.iter().map(|it| timed(it.span)).collect::<Vec<_>>() }
        });
        let unknown = self.services.iter().flat_map(|all| &all.unknown).map(|span| timed(*span));
        let failures: Vec<_> = self.failures().map(|task| Value::from(Serde(task))).collect();
        let nodes = self.nodes.iter().map(|node| {
            context! { seconds => node.seconds(), ..Value::from(Serde(node)) }
        });
        let pods = self
            .pods
            .iter()
            .map(|pod| context! { name => pod.name.as_str(), moves => pod.describe() });
        let changed = self.facts.coverage.touched.iter().filter(|host| *host != "*");
        let grid = TestGrid::new(&self.facts.node_tests, changed);
        let mut sections = self.evidence.sections();
        sections.retain(|section| section.topic != Topic::NodeTest || grid.is_none());

        let values = context! {
            title => self.headline(),
            state => self.state(),
            membership => Value::from(Serde(self.membership_lines())),
            traffic_lines => Value::from(Serde(self.traffic_lines())),
            restore_lines => Value::from(Serde(self.etcd_restore.lines())),
            reporter => env!("CARGO_PKG_VERSION"),
            impact => Value::from(Serde(self.impact())),
            grid => Value::from(Serde(grid)),
            service_lines => self.further_service_lines(),
            service_lanes => services.collect::<Vec<_>>(),
            unknown => unknown.collect::<Vec<_>>(),
            moves => moves::describe(&self.moves),
            pods => pods.collect::<Vec<_>>(),
            marks => marks(whole),
            nodes => nodes.collect::<Vec<_>>(),
            hosts => hosts.collect::<Vec<_>>(),
            failures,
            sections => Value::from(Serde(sections)),
            phases => Value::from(Serde(self.phases_with_work())),
            ..Value::from(Serde(self))
        };
        page::render(include_str!("report.html"), values)
    }

    /// Returns the tasks of each host, in the order of their first one.
    fn tasks_by_host(&self) -> IndexMap<&str, Vec<&Task>> {
        let mut hosts: IndexMap<_, Vec<_>> = IndexMap::new();
        for task in self.tasks.iter().filter(|task| task.host != "*") {
            hosts.entry(task.host.as_str()).or_default().push(task);
        }
        hosts
    }
}

/// Returns the kind of a task in the timeline's legend.
fn kind(task: &Task) -> &'static str {
    match task.part {
        _ if task.has_failed() => "failed",
        Part::Drain => "drain",
        Part::Packages => "packages",
        Part::Kubernetes => "kubernetes",
        Part::Backup => "backup",
        Part::Upgrade | Part::Rollback | Part::Other => "other",
    }
}

/// Returns the labels of the time axis: at most eight round times.
fn marks(whole: f64) -> Vec<Value> {
    let steps = [5.0, 10.0, 30.0, 60.0, 120.0, 300.0, 600.0, 1800.0, 3600.0, 7200.0, 14400.0];
    let step = steps.into_iter().find(|step| whole / step <= 8.0).unwrap_or(whole / 8.0);
    // A label further to the right would not fit.
    let count = (0.9 * whole / step) as usize;
    let mark = |index: usize| {
        let seconds = step * index as f64;
        context! { left => 100.0 * seconds / whole, seconds }
    };
    (0..=count).map(mark).collect()
}
