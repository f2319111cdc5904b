//! The choice of a task's cluster. The modules of kubernetes.core in the user's plays choose like Ansible. Everything
//! else has kup-play's own rule, which never uses a `~/.kube/config` that nobody has named.

mod arguments;
mod client;
mod collection;
mod own_rule;

use serde_json::{Map, Value as Json};

use crate::actions::access;
use crate::actions::{Context, Error};
use crate::events::Event;
use crate::journal::Access;
use crate::kubernetes::Api;
use crate::upgrade::cluster;
pub(crate) use arguments::find_local_kubeconfig;
use kup_host::module_utils::k8s::Connection;
use kup_host::module_utils::{Declaration, args};
use kup_node::layout::ADMIN_CONF;

/// The cluster of a task.
#[derive(Clone, Default)]
pub(crate) struct Choice {
    pub access: Access,
    /// The client, if `access` is not enough to create it.
    pub api: Option<Api>,
}

impl From<Access> for Choice {
    fn from(access: Access) -> Self {
        Self { access, api: None }
    }
}

/// Chooses the cluster of an action that has the argument `kubeconfig`.
pub(crate) async fn choose(
    module: &Declaration,
    arguments: &Map<String, Json>,
    context: &Context,
) -> Result<Choice, Error> {
    let invalid = |error| args::wrong(module.name, &error);
    let choice = if let Some(library) = module.quirks.connects_with {
        let connection = Connection::take(library, &mut arguments.clone()).map_err(invalid)?;
        collection::Task::new(connection, library, context).choose().await?
    } else {
        own_rule::check_environment(context)?;
        own_rule::choose(access::read(arguments).map_err(invalid)?, context).await?.into()
    };

    // Reading the kubeconfig can take a request to a host.
    if context.verbosity > 0
        && choice.api.is_none()
        && let Some(server) = own_rule::server(context, &choice.access).await
    {
        let file = cluster::kubeconfig_file(choice.access.kubeconfig.as_deref());
        show_server(context, &server.url, file.as_deref().unwrap_or(ADMIN_CONF));
    }
    Ok(choice)
}

/// Prints the server of the task with `-v`.
fn show_server(context: &Context, url: &str, source: &str) {
    context.progress(format!("API server: {url} ({source})"));
}

fn warn(context: &Context, text: String) {
    context.session.events.emit(Event::Warning { text });
}
