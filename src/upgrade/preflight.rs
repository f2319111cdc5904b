//! Module `kubeadm_preflight`: lets the target's kubeadm check each host before anything is installed.

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::json;

use super::edits::edit_plan;
use super::plan::cluster_configuration;
use super::precheck::{self, FINDINGS_WIDTH, Finding, Id, Ignore, Report};
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Failure, Locking, Milestone, Outcome,
    Repeat,
};
use crate::events::EXPLANATION;
use crate::kubernetes::Api;
use crate::upgrade::cluster;
use kup_host::module_utils::args::{Text, TextList};
use kup_host::module_utils::programs::Source;
use kup_host::module_utils::{SchemaOf, schema_of};
use kup_host::version::Version;
use kup_node::kubeadm::{PreflightHost, Refusal};
use kup_node::new_kubeadm::Packages;

/// Runs the preflight checks of the target's kubeadm on hosts as a dry run, and fails if it would refuse one of them. kubeadm
/// is downloaded for that, but not installed.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct KubeadmPreflight {
    /// Kubernetes version to upgrade to, with or without a leading `v`.
    version: Version,
    /// Hosts to check.
    hosts: TextList,
    /// Names of kubeadm's checks whose errors do not count. Default: none.
    #[serde(default)]
    ignore_preflight_errors: TextList,
    /// Findings to ignore: an id, or `ID:OBJECT`. Default: none.
    #[serde(default)]
    ignore: TextList,
    /// Version of the packages, exact or with `*` as a wildcard. Default: any package of the version.
    package_version: Option<Text>,
    /// Source of the programs on hosts without packages of Kubernetes, as in `kube_packages`.
    programs: Option<Source>,
    /// Directory with the host's saved states, as in `kube_packages`.
    folder: Option<String>,
}

impl Action for KubeadmPreflight {
    const DECLARATION: Declaration =
        Declaration::new("kubeadm_preflight", Repeat::Reads, Locking::None, ClusterEffect::None)
            .step();
    const ONCE: bool = true;
    const INTERRUPTIBLE: bool = true;
    const NAMES_CLUSTER: bool = true;
    const RESULTS: &'static [SchemaOf] = &[schema_of::<precheck::Found>];

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let ignore = Ignore::from_names(&self.ignore.0).map_err(Error::failed)?;
        if context.check {
            return Ok(Outcome::from_output(&precheck::Found::new(Vec::new())));
        }
        let preflight = Preflight {
            target: self.version,
            packages: edit_plan::packages(
                self.version,
                self.package_version,
                self.programs,
                self.folder,
            ),
            ignored: self.ignore_preflight_errors.0,
        };

        let api = cluster::api(context).await?;
        let (findings, remedy) = preflight.run(context, &api, &self.hosts.0).await?;
        let report = Report::new(None, self.version.to_string(), self.hosts.0, findings, &ignore);
        if report.errors == 0 {
            let found = precheck::Found::new(report.findings);
            return Ok(Outcome::from_output(&found).with("warnings", found.lines));
        }

        let what = format!("kubeadm {} would refuse the upgrade", self.version);
        let failure = Failure::new(format!("{what}: {}", report.counts()))
            .with("findings", json!(report.findings))
            .with(EXPLANATION, format!("{what}\n{}", report.stopping(FINDINGS_WIDTH)));
        Err(failure.with_milestones(remedy).into())
    }
}

/// The checks of one version of kubeadm.
pub(super) struct Preflight {
    pub target: Version,
    pub packages: Packages,
    /// Names of the checks that the user ignores.
    pub ignored: Vec<String>,
}

impl Preflight {
    /// Returns the findings about these hosts, and the checks that a run would have to ignore.
    pub(super) async fn run(
        &self,
        context: &Context,
        api: &Api,
        hosts: &[String],
    ) -> Result<(Vec<Finding>, Option<Milestone>), Error> {
        let manages_dns = edit_plan::manages_dns(api).await?;
        let has_configuration = cluster_configuration(api).await?.version().is_some();
        let first = cluster::control_plane_names(context).into_iter().next();
        let call = |host: &String| {
            let module = PreflightHost {
                version: self.target,
                packages: self.packages.clone(),
                is_first: first.as_ref() == Some(host),
                manages_dns,
                ignored: self.ignored.clone(),
            };
            (host.clone(), module.call())
        };

        let (mut findings, mut checks) = (Vec::new(), Vec::new());
        for (host, answer) in context.call_all(hosts.iter().map(call).collect()).await {
            match answer {
                Ok(checked) => {
                    findings.extend(
                        checked
                            .refusals
                            .iter()
                            .map(|refusal| self.refused(&host, refusal, has_configuration)),
                    );
                    checks.extend(checked.refusals.into_iter().filter_map(|refusal| refusal.check));
                }
                Err(error) => findings.push(self.unchecked(&host, &error.message())),
            }
        }
        Ok((findings, Milestone::failed_checks(checks, &self.ignored)))
    }

    pub(super) fn unchecked(&self, host: &str, reason: &str) -> Finding {
        let evidence =
            format!("cannot run the checks of kubeadm {} in advance: {reason}", self.target);
        Finding::warning(Id::KubeadmUnchecked, host, evidence)
    }

    fn refused(
        &self,
        host: &str,
        Refusal { check, message }: &Refusal,
        has_configuration: bool,
    ) -> Finding {
        // kubeadm reports every object that is not found while it reads its configuration as this one.
        if has_configuration
            && message.contains(r#"ConfigMap "kubeadm-config""#)
            && message.contains("not found")
        {
            let evidence = "kubeadm does not find its Node, whose name it takes from the certificate in kubelet.conf. \
                            It blames the ConfigMap kubeadm-config, which exists";
            let fix = "see the finding kubelet-identity of kup-play precheck; do not upload a new configuration";
            return Finding::error(Id::KubeadmRefuses, host, evidence).fix(fix);
        }
        let Some(check) = check else {
            return Finding::error(Id::KubeadmRefuses, host, message)
                .fix("fix what kubeadm reports");
        };
        let fix = precheck::ignoring_check("fix what kubeadm reports", check, &self.ignored);
        Finding::error(Id::KubeadmRefuses, host, format!("{check}: {message}")).fix(fix)
    }
}
