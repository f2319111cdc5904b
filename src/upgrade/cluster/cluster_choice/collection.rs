//! The cluster of a module of kubernetes.core: the one that Ansible would use, or else that of kup-play's own rule.

use std::path::Path;

use super::own_rule::{self, Server, has_variable};
use super::{Choice, client, show_server, warn};
use crate::actions::{Context, Error, Remote, output};
use crate::journal::Access;
use crate::transport::ConnectionKind;
use crate::upgrade::cluster::control_planes;
use crate::upgrade::cluster::{self, GROUP};
use kup_host::module_utils::args::Text;
use kup_host::module_utils::k8s::{
    Connection, KubeconfigArgument, Library, Problem, Target, Variables,
};
use kup_node::k8s_target::{Found, K8sTarget};
use kup_node::layout::ADMIN_CONF;

/// A task of kubernetes.core.
pub(super) struct Task<'a> {
    /// Its arguments.
    connection: Connection,
    /// Its arguments, and the variables of its keyword `environment`.
    own: Connection,
    library: Library,
    context: &'a Context,
}

/// A target, and the host that has found it; None for this process.
struct Located {
    target: Target,
    host: Option<Remote>,
}

/// Reason why Ansible would not find a cluster.
enum Obstacle {
    Kubeconfig(Problem),
    /// The task's host is unreachable, or refuses `become`.
    Host(Error),
}

impl<'a> Task<'a> {
    pub(super) fn new(connection: Connection, library: Library, context: &'a Context) -> Self {
        let own =
            connection.clone().with_variables(library, &Variables::from_task(&context.environment));
        Self { connection, own, library, context }
    }

    pub(super) async fn choose(&self) -> Result<Choice, Error> {
        let needs_no_file = self.own.has_server_and_account()
            || matches!(self.own.kubeconfig, Some(KubeconfigArgument::Contents(_)));
        if needs_no_file {
            let found = self.find_on(&self.context.remote, self.connection.clone()).await;
            return self.connect(found.map_err(|obstacle| self.error(obstacle))?).await;
        }
        if !self.context.is_of_user || self.names_group() {
            return self.follow_own_rule(self.access_by_own_rule().await?).await;
        }

        match self.find_on(&self.context.remote, self.connection.clone()).await {
            Ok(found) if self.names_cluster() || self.context.session.is_ansible => {
                self.connect(found).await
            }
            Ok(found) => self.prefer_own_rule(found).await,
            Err(obstacle) => self.fall_back(obstacle).await,
        }
    }

    /// Returns true if the task, or something that it inherits keywords from, names a cluster.
    fn names_cluster(&self) -> bool {
        let of_helm = ["HELM_KUBECONTEXT", "HELM_KUBEAPISERVER"]
            .map(|name| self.library == Library::Helm && has_variable(self.context, name));
        self.own.kubeconfig.is_some()
            || self.own.context.is_some()
            || self.own.host.is_some()
            || has_variable(self.context, "KUBECONFIG")
            || of_helm.contains(&true)
    }

    /// Returns true for `group:NAME`, which Ansible does not know.
    fn names_group(&self) -> bool {
        let is_named = self.own.kubeconfig.is_some() || has_variable(self.context, "KUBECONFIG");
        let of_run = cluster::named_kubeconfig(None).filter(|_| !is_named);
        self.own.paths().or(of_run.as_deref()).is_some_and(|named| named.starts_with(GROUP))
    }

    /// Finds the target with the files and the environment of a host.
    async fn find_on(&self, host: &Remote, connection: Connection) -> Result<Located, Obstacle> {
        if host.endpoint.connection == ConnectionKind::Local && host.become_.is_none() {
            let variables = Variables::new(&self.context.environment)
                .with_directory(host.endpoint.directory.clone());
            let target = Target::find(&connection, self.library, &variables);
            return Ok(Located { target: target.map_err(Obstacle::Kubeconfig)?, host: None });
        }

        let request = self.context.request_for(K8sTarget::call(connection, self.library));
        let found =
            async { output::parse::<Found>(&host.call(request, Vec::new()).await??.result) }.await;
        let target = found.map_err(Obstacle::Host)?.target.map_err(Obstacle::Kubeconfig)?;
        let target = Target { user: target.user.without_plugins(), ..target };
        Ok(Located { target, host: Some(host.clone()) })
    }

    async fn connect(&self, Located { target, host }: Located) -> Result<Choice, Error> {
        let api = client::connect(&target, host.as_ref(), self.context).await?;

        let server = &target.cluster.server;
        for name in &target.ignored {
            let text = format!(
                "{name} has no effect, as with Ansible: the server {server} and the token of {} are used\n\
                 hint: set both host and api_key",
                target.source
            );
            warn(self.context, text);
        }
        let place = host.as_ref().map(|host| format!(" on {}", host.host)).unwrap_or_default();
        show_server(self.context, server, &format!("{}{place}", target.source));

        let access = match host {
            Some(host) => Access::from_server(format!("{server} from {}", host.host)),
            None => self.local_access(&target),
        };
        Ok(Choice { access, api: Some(api) })
    }

    /// Describes a target of this process. If a file is enough for that, a resumed run can lock its cluster at once.
    fn local_access(&self, target: &Target) -> Access {
        let all = self
            .connection
            .clone()
            .with_variables(self.library, &Variables::new(&self.context.environment));
        if !all.is_plain() || !Path::new(&target.source).is_file() {
            return Access::from_server(target.cluster.server.clone());
        }
        let is_of_run = self.own.kubeconfig.is_none() && all.kubeconfig.is_some();
        Access::new((!is_of_run).then(|| target.source.clone()), all.context.map(|name| name.0))
    }

    /// Chooses for a task that names no cluster, on a host that has a default.
    async fn prefer_own_rule(&self, found: Located) -> Result<Choice, Error> {
        let access = Access::default();
        let Some(server) = own_rule::server(self.context, &access).await else {
            return self.connect(found).await;
        };

        let cluster = &found.target.cluster;
        let other =
            Server { url: cluster.server.clone(), ca: cluster.certificate_authority_data.clone() };
        if !server.is_of_same_cluster(&other) {
            let named = cluster::named_kubeconfig(None);
            let source = named.as_deref().unwrap_or("the control plane of the inventory");
            let text = format!(
                "tasks of kubernetes.core that name no cluster use {} ({source}), but with Ansible they would use {} ({})\n\
                 hint: choose one with the argument kubeconfig, or with K8S_AUTH_KUBECONFIG in the play's environment; \
                 group:NAME is the cluster whose control plane nodes are in that group",
                server.url, other.url, found.target.source,
            );
            warn(self.context, text);
        } else if found.host.is_none() && cluster::kubeconfig_file(None).is_some() {
            // Both rules read K8S_AUTH_KUBECONFIG of this process, but only Ansible's has its other variables.
            return self.connect(found).await;
        }
        self.follow_own_rule(access).await
    }

    /// Chooses for a task that would fail with Ansible.
    async fn fall_back(&self, obstacle: Obstacle) -> Result<Choice, Error> {
        let is_host_required = self.context.session.is_ansible
            || self.own.paths().is_some_and(|path| path.starts_with('~') || path == ADMIN_CONF);
        if matches!(obstacle, Obstacle::Host(Error::Unreachable(_))) && is_host_required {
            return Err(self.error(obstacle));
        }
        if !self.names_cluster() {
            return match obstacle {
                Obstacle::Kubeconfig(Problem::Unusable(_))
                    if !cluster::is_known(self.context, None) =>
                {
                    Err(self.error(obstacle))
                }
                _ => self.follow_own_rule(Access::default()).await,
            };
        }

        let access = self.access_by_own_rule().await?;
        let Some(server) = own_rule::server(self.context, &access).await else {
            return Err(self.error(obstacle));
        };
        if !matches!(obstacle, Obstacle::Kubeconfig(Problem::Missing(_))) {
            let reason = self.error(obstacle).message();
            warn(
                self.context,
                format!("{}: using {}", reason.lines().next().unwrap_or_default(), server.url),
            );
        }
        self.follow_own_rule(access).await
    }

    async fn access_by_own_rule(&self) -> Result<Access, Error> {
        let paths = self.connection.paths().filter(|paths| !paths.is_empty()).map(str::to_owned);
        let name =
            self.connection.context.clone().map(|name| name.0).filter(|name| !name.is_empty());
        own_rule::choose(Access::new(paths, name), self.context).await
    }

    /// Uses the kubeconfig of kup-play's own rule, with the task's other connection arguments.
    async fn follow_own_rule(&self, access: Access) -> Result<Choice, Error> {
        let others = Connection { kubeconfig: None, context: None, ..self.own.clone() };
        if others.is_plain() {
            return Ok(access.into());
        }

        let in_file = |path: String| Connection {
            kubeconfig: Some(KubeconfigArgument::Paths(path)),
            ..others.clone()
        };
        let found = if let Some(path) = cluster::kubeconfig_file(access.kubeconfig.as_deref()) {
            let connection = Connection { context: access.context.map(Text), ..in_file(path) };
            let target = Target::find(&connection, self.library, &Variables::default());
            target.map(|target| Located { target, host: None }).map_err(Obstacle::Kubeconfig)
        } else {
            let named = cluster::named_kubeconfig(access.kubeconfig.as_deref());
            let hosts = cluster::control_planes_of(self.context, named.as_deref())?;
            let host = control_planes::first_reachable(self.context, hosts).await?;
            self.find_on(&host, in_file(ADMIN_CONF.to_owned())).await
        };
        self.connect(found.map_err(|obstacle| self.error(obstacle))?).await
    }

    fn error(&self, obstacle: Obstacle) -> Error {
        let remote = &self.context.remote;
        match obstacle {
            Obstacle::Host(error) => error,
            Obstacle::Kubeconfig(problem) => {
                let msg = problem.message();
                Error::failed(match remote.endpoint.connection {
                    ConnectionKind::Local => msg,
                    _ => format!("on {}: {msg}", remote.host),
                })
            }
        }
    }
}
