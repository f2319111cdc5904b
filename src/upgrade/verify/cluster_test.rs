//! Module `cluster_test`: the test of nodes that are in service.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

use crate::actions::call::on_hosts;
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Failure, Locking, Outcome, Repeat, hinted,
};
use crate::kubernetes::daemon_sets;
use crate::kubernetes::node_test::{Check, Judge, Measurement, Verdict, Verdicts, sample};
use crate::kubernetes::patience::Patience;
use crate::kubernetes::{Api, ApiError, Node, node};
use crate::upgrade::cluster::node_test::{self, Checks, Extent, Tester};
use crate::upgrade::cluster::proxy_sync::ProxySync;
use crate::upgrade::cluster::{self, ClusterContext};
use kup_host::module_utils::args::{Flag, Number, TextList};
use kup_host::module_utils::{SchemaOf, schema_of};

/// Runs [the test](guard.md#the-node-test) on nodes of the play that are in service. In check mode, tests nothing.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ClusterTest {
    /// Operation to perform.
    state: State,
    /// With `passed`, the result `sample` of `measured`. Default: none.
    #[serde(default)]
    #[schemars(with = "BTreeMap<String, serde_json::Value>")]
    sample: BTreeMap<String, Measurement>,
    /// Without it, nothing is measured or tested. Default: true.
    #[serde(default = "Flag::yes")]
    enabled: Flag,
    /// Seconds to wait for the cluster's DNS. Default: 300.
    #[serde(default = "cluster::default_timeout")]
    timeout: Number,
    /// Patterns of DaemonSets that are left out, as in `node_test`. Default: none.
    #[serde(default)]
    ignore: TextList,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    /// Returns the nodes whose test is due.
    Listed,
    /// Measures the network of a control plane node and of two workers.
    Measured,
    /// Demands what has worked on these.
    Passed,
    /// Tests all nodes, and fails for one whose network works worse than that of another.
    Reported,
}

#[derive(Default, Serialize, JsonSchema)]
struct Output {
    /// With `listed`, the hosts whose nodes a run has changed, and that have not passed their test.
    untested: Vec<String>,
    /// With `measured`, the measurements by node.
    #[schemars(with = "BTreeMap<String, serde_json::Value>")]
    sample: BTreeMap<String, Measurement>,
    /// With `reported`, the checks of each node: `works`, `fails` and `not_checked`.
    #[schemars(with = "BTreeMap<String, serde_json::Value>")]
    nodes: BTreeMap<String, Checks>,
    /// The same as text.
    lines: Vec<String>,
}

impl Action for ClusterTest {
    const DECLARATION: Declaration =
        Declaration::new("cluster_test", Repeat::Reads, Locking::None, ClusterEffect::None).step();
    const ONCE: bool = true;
    const INTERRUPTIBLE: bool = true;
    const NAMES_CLUSTER: bool = true;
    const RESULTS: &'static [SchemaOf] = &[schema_of::<Output>];

    fn repeat(&self) -> Repeat {
        // A resumed run can have nodes that were not back before.
        if self.state == State::Reported { Repeat::InRun } else { Self::DECLARATION.repeat }
    }

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        if context.check || !self.enabled.0 && self.state != State::Listed {
            return Ok(Outcome::from_output(&Output::default()));
        }
        let api = cluster::api(context).await?;
        let mut nodes = match self.state {
            State::Listed => node::marked_for_test(&api).await?,
            _ => node::all(&api).await?,
        };
        let hosts = context.nodes_in("ansible_play_hosts_all").await;
        nodes.retain(|node| {
            hosts.contains(&node.metadata.name) || self.sample.contains_key(node.name())
        });

        let tester =
            |node: &Node| Tester::new(context, &api, node.name()).alone().ignoring(&self.ignore.0);
        let ready = nodes.iter().filter(|node| node.is_ready());
        match self.state {
            State::Listed => {
                let due = nodes.iter().filter(|node| node.test_stage().is_some());
                let untested =
                    context.known_node_names().hosts(due.map(|node| &node.metadata.name));
                Ok(Outcome::from_output(&Output { untested, ..Output::default() }))
            }
            State::Measured => measure(choose_sample(ready).map(tester).collect()).await,
            State::Passed => {
                ProxySync::new(context, &api).find_outage().await;
                self.demand(context, ready.map(tester).collect()).await
            }
            State::Reported => report(&api, nodes.iter().map(tester).collect()).await,
        }
    }
}

/// Returns the first control plane node, and the first and the last worker.
fn choose_sample<'a>(nodes: impl Iterator<Item = &'a Node>) -> impl Iterator<Item = &'a Node> {
    let (planes, workers): (Vec<_>, Vec<_>) = nodes.partition(|node| node.is_control_plane());
    sample(&planes, 1).into_iter().chain(sample(&workers, 2))
}

/// Measures the nodes concurrently.
async fn measure_all(
    testers: &[Tester],
    extent: Extent,
) -> Result<BTreeMap<String, (Verdicts, Measurement)>, ApiError> {
    let measured = testers.iter().map(|tester| async move {
        Ok((tester.name.clone(), Box::pin(tester.measure(extent)).await?))
    });
    on_hosts(measured.collect()).await.into_iter().collect()
}

async fn measure(testers: Vec<Tester>) -> Result<Outcome, Error> {
    let measured = measure_all(&testers, Extent::Network).await?;
    let gaps: Vec<_> =
        measured.values().flat_map(|(verdicts, _)| node_test::gaps(verdicts)).collect();
    let sample = measured.into_iter().map(|(name, (_, worked))| (name, worked)).collect();
    Ok(Outcome::from_output(&Output { sample, ..Output::default() }).with_milestones(gaps))
}

impl ClusterTest {
    async fn demand(&self, context: &Context, testers: Vec<Tester>) -> Result<Outcome, Error> {
        let limit = self.timeout.seconds();
        let progress = |text: String| context.progress(text);
        let tests = testers.iter().filter_map(|tester| {
            let (worked, progress) = (self.sample.get(&tester.name)?, &progress);
            Some(async move {
                let verdicts =
                    Box::pin(tester.test(worked, Patience::new(limit, false), true, progress))
                        .await?;
                if verdicts.failed().next().is_none() {
                    return Ok(None);
                }
                Ok::<_, ApiError>(Some(format!(
                    "on {}:\n{}",
                    tester.name,
                    tester.explain(&verdicts, worked.at).await
                )))
            })
        });

        let results: Result<Vec<_>, _> = on_hosts(tests.collect()).await.into_iter().collect();
        let failures: Vec<_> = results?.into_iter().flatten().collect();
        match failures.is_empty() {
            true => Ok(Outcome::from_output(&Output::default())),
            false => Err(Error::Failed(hinted!(
                "the network worked before the upgrade of the control plane, and does not now {}", failures.join("\n");
                hint: "read the logs of kube-proxy, CoreDNS and the network plugin"
            ))),
        }
    }
}

/// Measures nodes for which no earlier measurement tells what to expect.
pub(crate) async fn measure_in_service(
    api: &Api,
    testers: &[Tester],
    extent: Extent,
) -> Result<BTreeMap<String, (Verdicts, Measurement)>, ApiError> {
    let mut all = measure_all(testers, extent).await?;
    if daemon_sets::proxy(api).await.is_ok_and(|proxy| proxy.is_none()) {
        for check in [Check::ApiService, Check::Lookup] {
            if !all.values().any(|(verdicts, _)| verdicts.works(&check)) {
                for (verdicts, _) in all.values_mut() {
                    excuse(verdicts, check.clone());
                }
            }
        }
    }
    Ok(all)
}

async fn report(api: &Api, testers: Vec<Tester>) -> Result<Outcome, Error> {
    let measured = measure_in_service(api, &testers, Extent::Whole).await?.into_iter();
    let all: BTreeMap<_, _> = measured.map(|(name, (verdicts, _))| (name, verdicts)).collect();

    let mut judge = Judge::default();
    all.values().for_each(|verdicts| judge.observe(verdicts));
    let worse = all.iter().filter(|(node, own)| {
        judge.failures(node, own).iter().any(|(check, _)| check.is_of_network())
    });
    let worse: Vec<_> = worse.map(|(name, _)| name.as_str()).collect();

    let nodes: BTreeMap<_, _> =
        all.iter().map(|(name, own)| (name.clone(), Checks::from(own))).collect();
    let lines: Vec<_> = nodes.iter().flat_map(|(name, checks)| lines(name, checks)).collect();
    let msg = format!(
        "the network of {} works worse than that of other nodes:\n{}",
        worse.join(", "),
        lines.join("\n")
    );
    let outcome = Outcome::from_output(&Output { nodes, lines, ..Output::default() });
    match worse.is_empty() {
        true => Ok(outcome),
        false => Err(Failure { msg, result: outcome.result, ..Failure::default() }.into()),
    }
}

/// Discards a check of Services that works on no node. A replacement of kube-proxy may balance only the connections of the pod's own
/// processes.
fn excuse(verdicts: &mut Verdicts, check: Check) {
    if let Some(Verdict::Fails(reason)) = verdicts.0.get(&check) {
        let reason = format!("without kube-proxy, the test may not reach Services ({reason})");
        verdicts.set(check, Verdict::NotChecked(reason));
    }
}

fn lines(node: &str, checks: &Checks) -> Vec<String> {
    let Checks { works, fails, not_checked } = checks;
    let made = works.len() + fails.len();
    let mut lines = vec![format!("{node}: {} of {made} checks passed", works.len())];
    lines.extend(fails.iter().map(|line| format!("{node} fails {line}")));
    lines.extend(not_checked.iter().map(|line| format!("{node}: not checked: {line}")));
    lines
}
