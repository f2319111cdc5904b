//! Replays all changes of pods or nodes, so that a test also sees states that have lasted only a moment.

use std::collections::BTreeMap;

use futures::{AsyncBufReadExt, StreamExt};
use http::Request;
use serde_json::{Value as Json, json};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};

use super::{Cluster, Kind, Pod};

/// A label whose change marks the end of a replay.
const END: &str = "example.com/end-of-history";

/// The objects of a kind at the moment from which their changes are replayed.
pub(crate) struct History<'a> {
    cluster: &'a Cluster,
    kind: Kind<'static>,
    list: Json,
    /// The lines of a watch. It starts at once, because the API server keeps changes only for a short time.
    changes: UnboundedReceiver<String>,
}

impl Cluster {
    /// Begins the history of a kind, which must have an object when it ends.
    pub(crate) fn history(&self, kind: Kind<'static>) -> History<'_> {
        let list = self.client.try_get(&kind.collection()).expect("cannot list objects");
        let version = list["metadata"]["resourceVersion"].as_str().expect("a version");
        let path = format!("{}?watch=1&resourceVersion={version}", kind.collection());
        let request = Request::get(path).body(Vec::new()).expect("invalid request");
        let (client, (sender, changes)) = (self.client.kube.clone(), unbounded_channel());
        self.runtime.spawn(async move {
            let mut lines =
                std::pin::pin!(client.request_stream(request).await.expect("cannot watch").lines());
            while let Some(line) = lines.next().await
                && sender.send(line.expect("cannot watch")).is_ok()
            {}
        });
        History { cluster: self, kind, list, changes }
    }
}

impl History<'_> {
    /// Returns the fewest available pods that each app has had.
    pub(crate) fn fewest_available<const N: usize>(self, apps: [&str; N]) -> [usize; N] {
        let mut fewest = [usize::MAX; N];
        self.replay(|objects| {
            let pods: Vec<_> = objects.values().cloned().map(Pod::new).collect();
            for (app, fewest) in apps.iter().zip(&mut fewest) {
                let available = pods.iter().filter(|pod| pod.app == *app && pod.is_available());
                *fewest = available.count().min(*fewest);
            }
        });
        fewest
    }

    /// Returns the most pods of the namespace `default` that a node has had at once.
    pub(crate) fn most_on_a_node(self) -> usize {
        let mut most = 0;
        self.replay(|objects| {
            let mut counts = BTreeMap::<_, usize>::new();
            let own = objects.values().filter(|pod| pod["metadata"]["namespace"] == "default");
            for node in own.filter_map(|pod| pod["spec"]["nodeName"].as_str()) {
                *counts.entry(node).or_default() += 1;
            }
            most = counts.into_values().fold(most, usize::max);
        });
        most
    }

    /// Returns the nodes in the order of their cordons. Those that were cordoned at the same time are joined by `+`.
    pub(crate) fn cordons(self) -> Vec<String> {
        let mut states = Vec::new();
        self.replay(|nodes| {
            let cordoned = nodes.values().filter(|node| node["spec"]["unschedulable"] == true);
            let names = cordoned.filter_map(|node| node["metadata"]["name"].as_str());
            states.push(names.collect::<Vec<_>>().join("+"));
        });
        states.dedup();
        states.retain(|names| !names.is_empty());
        states
    }

    /// Calls a function with all objects, at first and after each change until now.
    fn replay(self, mut visit: impl FnMut(&BTreeMap<String, Json>)) {
        let Self { cluster, kind, list, mut changes } = self;
        let items = list["items"].as_array().expect("a list has items").iter();
        let mut objects: BTreeMap<_, _> = items.map(|item| (name(item), item.clone())).collect();
        visit(&objects);

        let version = list["metadata"]["resourceVersion"].as_str().expect("a version");
        let all = cluster.list(kind);
        let last = all.iter().find(|object| is_staying(object)).expect("an object to mark");
        cluster.patch(kind, &name(last), json!({"metadata": {"labels": {END: version}}}));

        loop {
            let line = changes.blocking_recv().expect("the watch has ended");
            let change: Json = serde_json::from_str(&line).expect("invalid JSON");
            let object = &change["object"];
            match change["type"].as_str() {
                _ if object["metadata"]["labels"][END] == version => return,
                Some("ADDED" | "MODIFIED") => objects.insert(name(object), object.clone()),
                Some("DELETED") => objects.remove(&name(object)),
                _ => panic!("cannot watch: {change}"),
            };
            visit(&objects);
        }
    }
}

/// Returns whether an object is a node, or a pod that no controller is about to delete.
fn is_staying(object: &Json) -> bool {
    object["metadata"]["namespace"].is_null() || Pod::new(object.clone()).is_available()
}

fn name(object: &Json) -> String {
    let name = object["metadata"]["name"].as_str().expect("a name");
    match object["metadata"]["namespace"].as_str() {
        Some(namespace) => format!("{namespace}/{name}"),
        None => name.to_owned(),
    }
}
