//! `k8s_target`: the server and the account that a task of kubernetes.core would use on this host.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use kup_host::module_utils::k8s::{Connection, Library, Problem, Target, Variables};
use kup_host::module_utils::{
    Call, ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat,
};

/// Reads the kubeconfigs and variables of the host, and runs the plugin that provides credentials.
#[derive(Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct K8sTarget {
    #[schemars(with = "serde_json::Value")]
    connection: Connection,
    #[schemars(with = "String")]
    library: Library,
}

#[derive(Deserialize, Serialize)]
pub struct Found {
    pub target: Result<Target, Problem>,
}

impl K8sTarget {
    pub fn call(connection: Connection, library: Library) -> Call<Found> {
        Call::new(&Self { connection, library })
    }
}

impl Module for K8sTarget {
    const DECLARATION: Declaration =
        Declaration::new("k8s_target", Repeat::Reads, Locking::None, ClusterEffect::None)
            .internal();

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let variables = Variables::new(&context.environment);
        let target = Target::find(&self.connection, self.library, &variables).and_then(|target| {
            let user = target.user.with_credentials(&target.cluster.server)?;
            Ok(Target { user, ..target })
        });
        Ok(Outcome::from_output(&Found { target }))
    }
}
