//! The kubeconfig and options with which modules run kubectl or helm on the host.

use std::fs;
use std::path::Path;

use super::{KubeconfigArgument, Library, Target, Variables};
use crate::module_utils::{Context, Failure, files};

/// The administrator's kubeconfig on a control plane node.
pub const ADMIN_CONF: &str = "/etc/kubernetes/admin.conf";

/// Returns the options that select a namespace of the task's cluster.
pub fn options(context: &Context, namespace: &str) -> Result<Vec<String>, Failure> {
    let variables = Variables::new(&context.environment);
    let mut connection = context.connection.clone().with_variables(Library::Python, &variables);
    if connection.kubeconfig.is_none() && !connection.has_server_and_account() {
        connection.kubeconfig = default_kubeconfig(&variables).map(KubeconfigArgument::Paths);
    }

    let mut words = vec![format!("--namespace={namespace}")];
    if connection.is_plain() {
        let path = connection.paths().map(|path| variables.path(path));
        words.extend(path.map(|path| format!("--kubeconfig={}", path.display())));
        words.extend(connection.context.map(|name| format!("--context={}", name.0)));
    } else {
        // kubectl merges files in another way, and its options would show credentials in the list of processes.
        let target = Target::find(&connection, Library::Python, &variables)
            .map_err(|problem| Failure::new(problem.message()))?;
        words.push(format!("--kubeconfig={}", write_kubeconfig(context, &target.to_kubeconfig())?));
    }
    Ok(words)
}

/// Returns `KUBECONFIG`, or else admin.conf if the user has no kubeconfig of their own.
pub fn default_kubeconfig(variables: &Variables) -> Option<String> {
    let needs_admin_conf =
        !variables.path("~/.kube/config").exists() && Path::new(ADMIN_CONF).exists();
    variables.get("KUBECONFIG").or_else(|| needs_admin_conf.then(|| ADMIN_CONF.to_owned()))
}

/// Writes a private kubeconfig that is deleted after the task, and returns its path.
pub fn write_kubeconfig(context: &Context, text: &str) -> Result<String, Failure> {
    let path = context.scratch.join("kubeconfig");
    fs::create_dir_all(&context.scratch)
        .map_err(|error| files::cannot("create", &context.scratch, &error))?;
    files::write_private(&path, &mut text.as_bytes())?;
    Ok(path.display().to_string())
}
