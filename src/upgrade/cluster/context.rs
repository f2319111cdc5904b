//! The cluster as a task sees it.

use std::sync::{Arc, Mutex, PoisonError};

use super::requests::Requests;
use super::{Clusters, NodeNames, hosts_in};
use crate::actions::Context;
use crate::kubernetes::Api;
use crate::template::Variable;

pub(crate) trait ClusterContext {
    fn clusters(&self) -> &Clusters;

    /// Returns the name by which people know the cluster of the inventory; empty if it has none.
    fn cluster_name(&self) -> String;

    /// Returns the client for the task's cluster, if the task has one of its own.
    fn own_api(&self) -> Option<Api>;

    fn set_own_api(&self, api: Option<Api>);

    /// Returns the observer of the task's requests to the API.
    fn requests(&self) -> &Arc<Requests>;

    /// Returns the names of the hosts' nodes.
    async fn node_names(&self) -> Arc<NodeNames>;

    /// Returns these names, if they have been searched.
    fn known_node_names(&self) -> Arc<NodeNames>;

    /// Returns the node of the task's host.
    async fn node_name(&self) -> String;

    /// Returns the nodes of the hosts in a magic variable such as `ansible_play_batch`.
    async fn nodes_in(&self, variable: &str) -> Vec<String>;
}

impl ClusterContext for Context {
    fn clusters(&self) -> &Clusters {
        Clusters::from_session(&self.session)
    }

    fn cluster_name(&self) -> String {
        match self.scope.lookup("kup_play_cluster") {
            Some(Variable::Data(name)) => name.as_str().unwrap_or_default().to_owned(),
            _ => String::new(),
        }
    }

    fn own_api(&self) -> Option<Api> {
        task_state(self).api.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn set_own_api(&self, api: Option<Api>) {
        *task_state(self).api.lock().unwrap_or_else(PoisonError::into_inner) = api;
    }

    fn requests(&self) -> &Arc<Requests> {
        &task_state(self).requests
    }

    async fn node_names(&self) -> Arc<NodeNames> {
        self.clusters().node_names.find(self).await
    }

    fn known_node_names(&self) -> Arc<NodeNames> {
        self.clusters().node_names.get(&self.access).unwrap_or_default()
    }

    async fn node_name(&self) -> String {
        self.node_names().await.node(&self.host).to_owned()
    }

    async fn nodes_in(&self, variable: &str) -> Vec<String> {
        self.node_names().await.nodes(&hosts_in(self, variable))
    }
}

struct TaskState {
    api: Mutex<Option<Api>>,
    requests: Arc<Requests>,
}

fn task_state(context: &Context) -> &TaskState {
    let state = context.extension.get_or_init(|| {
        Box::new(TaskState { api: Mutex::default(), requests: Arc::new(Requests::new(context)) })
    });
    state.downcast_ref().expect("only this function sets the state")
}
