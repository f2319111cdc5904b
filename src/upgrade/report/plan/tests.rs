//! Plans in each format.

use jiff::Timestamp;
use serde_json::json;

use super::PlanReport;
use super::table::{Extent, table};
use crate::upgrade::precheck::{EtcdPath, EtcdStep, Finding, Id, Report};

/// Returns the report for one worker. Its pod `shop/db-0` has no other node.
fn report(pods: usize, findings: Vec<Finding>) -> Report {
    let moving = (0..pods).map(|pod| (format!("shop/web-{pod:03}"), json!(["w2"])));
    let destinations: serde_json::Map<_, _> =
        moving.chain([("shop/db-0".to_owned(), json!([]))]).collect();
    let node = json!({"name": "w1", "version": "v1.33.4", "pods": destinations.keys().collect::<Vec<_>>(),
        "destinations": destinations});
    let load =
        json!({"node": "w2", "cpu_percent": 40, "memory_percent": 20, "pods": 9, "max_pods": 110});
    let steps =
        json!([{"is_control_plane": false, "minutes": 2, "loads": [load], "nodes": [node]}]);

    let version = Some("v1.33.4".to_owned());
    let mut report = Report::new(version, "1.34.2".to_owned(), Vec::new(), findings, &[]);
    report.steps = serde_json::from_value(steps).expect("steps");
    report.forecast.outages =
        vec![format!("Service shop/db will be down{}", ", for long".repeat(30))];
    report
}

fn plan(report: &Report) -> PlanReport<'_> {
    PlanReport { report, last: None }
}

#[test]
fn text_begins_with_the_table_of_the_upgrade() {
    let report = report(2, Vec::new());

    let text = plan(&report).text(100);

    assert!(text.starts_with(&table(&report.milestone(), Extent::Brief, 100)), "{text}");
    for part in [
        "2: shop/web-000, shop/web-001\n",
        "1 that no other node can take: shop/db-0\n",
        "w1: kubelet 1.33.4 to 1.34.2\n",
        "Step 1: w2 then has 9 of 110 pods",
    ] {
        assert!(text.contains(part), "{part}: {text}");
    }
}

#[test]
fn text_has_the_load_of_only_the_fullest_step() {
    let step = |cpu: i64, pods: i64| {
        let load = json!({"node": "w2", "cpu_percent": cpu, "memory_percent": 0, "pods": pods, "max_pods": 110});
        json!({"is_control_plane": false, "minutes": 2, "loads": [load], "nodes": []})
    };
    let mut report = report(2, Vec::new());
    let steps = json!([step(40, 9), step(5, 100), step(60, 9)]);
    report.steps = serde_json::from_value(steps).expect("steps");

    let text = plan(&report).text(100);

    assert_eq!(text.matches("then has").count(), 1, "{text}");
    assert!(text.contains("Step 2: w2 then has 100 of 110 pods"), "{text}");
}

#[test]
fn text_names_each_pod_once_in_short_lines() {
    let report = report(40, Vec::new());

    let text = plan(&report).text(79);

    for pod in &report.steps[0].nodes[0].pods {
        assert_eq!(text.matches(pod.as_str()).count(), 1, "{pod}: {text}");
    }
    assert!(text.lines().all(|line| line.len() <= 79), "{text}");
}

/// Returns the Markdown and the HTML.
fn documents(report: &Report) -> [String; 2] {
    let (plan, now) = (plan(report), Timestamp::UNIX_EPOCH);
    [plan.markdown(now), plan.html(now)].map(|document| document.expect("a document"))
}

#[test]
fn documents_answer_the_questions_of_an_approval() {
    let warning =
        |node| Finding::warning(Id::NodeCordoned, node, "it is cordoned").fix("uncordon it");
    let mut report = report(1, vec![warning("w2"), warning("w3")]);
    report.cluster = Some("prod".to_owned());
    report.not_checked = vec!["Windows nodes were not checked.".to_owned()];
    report.etcd =
        EtcdPath::Known { steps: vec![EtcdStep { kubernetes: 34, from: (3, 5), to: (3, 6) }] };

    for document in documents(&report) {
        for part in [
            "Plan for the upgrade of cluster prod to 1.34.2",
            "nothing that blocks the upgrade",
            "From 1.33.4 to 1.34.2",
            "About 2 minutes",
            "db will be down",
            "w2, w3:",
            "Fix: uncordon it",
            "Windows nodes were not checked.",
            "web-000",
            "keeps later writes only if etcd is healthy",
        ] {
            assert!(document.contains(part), "{part}: {document}");
        }
    }
}

#[test]
fn each_format_begins_with_the_same_losses() {
    let loss = |name| Finding::loss(Id::PodEmptyDir, name, "the drain deletes its data");
    let accepted = Finding { ignored: true, ..loss("shop/charts") };
    let mut report = report(1, vec![loss("shop/orders")]);
    report.add(vec![accepted]);
    let [markdown, html] = documents(&report);

    let brief = table(&report.milestone(), Extent::Brief, 100);
    for text in [plan(&report).text(100), brief, report.plan().join("\n"), markdown, html] {
        let text = text.replace("&#x2f;", "/");
        let (top, _) = text.split_once("w1").expect("a node");
        let top = top.split("Versions").next().expect("a part");
        assert!(top.contains("Loss for shop/orders: the drain deletes its data."), "{text}");
        assert!(top.contains("Accepted loss for shop/charts: the drain"), "{text}");
    }
    let json = plan(&report).json();
    let (key, losses) = json.as_object().and_then(|all| all.iter().next()).expect("a key");
    assert_eq!((key.as_str(), losses.as_array().map(Vec::len)), ("losses", Some(2)));
}

#[test]
fn documents_without_the_api_claim_nothing() {
    let error = Finding::error(Id::ClusterUnreachable, "cluster", "no answer");
    let report = Report::new(None, "1.34.2".to_owned(), Vec::new(), vec![error], &[]);

    for document in documents(&report) {
        for part in [
            "is blocked by 1 error",
            "The outages are not known",
            "It is not known whether a rollback",
        ] {
            assert!(document.contains(part), "{part}: {document}");
        }
    }
}

#[test]
fn names_from_the_cluster_stay_text() {
    let name = "<img src=x>|[a](b)\n# c";
    let finding = Finding::error(Id::BarePod, name, name).fix(format!("{name}\nkup-play ```<img>"));
    let mut report = report(0, vec![finding]);
    report.cluster = Some(name.to_owned());
    report.steps[0].nodes[0].name = name.to_owned();
    report.steps[0].nodes[0].pods.push(name.to_owned());
    for sentences in [&mut report.forecast.outages, &mut report.not_checked, &mut report.changes] {
        sentences.push(name.to_owned());
    }

    let [markdown, html] = documents(&report);

    assert!(!html.contains("<img") && html.contains("&lt;img src=x&gt;"), "{html}");
    assert!(markdown.contains("\n\n    kup-play ```<img>\n"), "{markdown}");
    let prose = markdown.replace("    kup-play ```<img>", "");
    let prose = prose.replace(r"\<img src=x\>\|\[a\](b)", "").replace(r"\# c", "");
    assert!(!prose.contains("img") && !prose.contains("# c"), "{markdown}");
}
