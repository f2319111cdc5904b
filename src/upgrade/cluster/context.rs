//! The cluster as a task sees it.

use std::sync::{Arc, Mutex, PoisonError};

use serde::de::DeserializeOwned;
use serde_json::json;

use super::requests::Requests;
use super::{Clusters, NodeNames, hosts_in};
use crate::actions::{Context, Effect, Error};
use crate::journal::Access;
use crate::kubernetes::Api;
use crate::template::Variable;
use crate::upgrade::run::node_step::NodeStep;
use crate::upgrade::run::{Fact, Run, settings};

pub(crate) trait ClusterContext {
    fn clusters(&self) -> &Clusters;

    /// Returns the run, if the task is a step of its procedure, and does not name another cluster.
    fn run(&self) -> Option<Arc<Run>>;

    /// Returns the step on a node that such a task belongs to; `None` outside of `tasks/node.yml`.
    fn node_step(&self) -> Result<Option<NodeStep>, Error>;

    /// Records a fact for the later steps of the procedure, also if the task fails.
    fn record(&self, fact: &Fact);

    /// Returns the value of a setting, or `None` if nothing sets it.
    fn setting<T: DeserializeOwned>(&self, name: &str) -> Result<Option<T>, Error>;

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

    fn run(&self) -> Option<Arc<Run>> {
        let is_step = self.supervised.is_some() && self.access == Access::default();
        Some(self.clusters().run()).filter(|run| is_step && run.is_procedure)
    }

    fn node_step(&self) -> Result<Option<NodeStep>, Error> {
        let Some((scope, run)) = self.supervised.as_ref().zip(self.run()) else { return Ok(None) };
        Ok(Some(NodeStep::read(scope, &run)?).filter(|step| step.procedure.is_some()))
    }

    fn record(&self, fact: &Fact) {
        if self.run().is_some() {
            self.effect(Effect::Fact(json!(fact)));
        }
    }

    fn setting<T: DeserializeOwned>(&self, name: &str) -> Result<Option<T>, Error> {
        Ok(settings::read(&self.templar, &self.scope, name)?)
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
