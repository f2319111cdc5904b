//! `edits_host`: the host's part of finding and keeping edits.

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::json;

use super::edits::keeping::Wanted;
use super::edits::patches::Patches;
use super::edits::record::Record;
use super::edits::survey::Question;
use super::layout::Root;
use super::new_kubeadm::NewKubeadm;
use crate::module_utils::args::HostPath;
use crate::module_utils::programs::{Settings, Source};
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat,
};

/// Compares the files of a host with kubeadm's, plans patches, or stores them. The answer is in `answer`.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct EditsHost {
    /// Action: `compared`, `planned` or `stored`.
    state: State,
    /// The cluster's configuration, and the settings of the upgrade.
    question: Question,
    /// Values to keep.
    #[serde(default)]
    wanted: Wanted,
    /// Patches to store.
    #[serde(default)]
    patches: Patches,
    /// Version of the target's packages. If it is given, the target's kubeadm checks the plan.
    package_version: Option<String>,
    /// Source of the programs on hosts without packages of Kubernetes, as in `kube_packages`.
    programs: Option<Source>,
    /// Directory with the host's saved states, as in `kube_packages`.
    folder: Option<HostPath>,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    Compared,
    Planned,
    Stored,
}

impl Module for EditsHost {
    const DECLARATION: Declaration =
        Declaration::new("edits_host", Repeat::Converges, Locking::None, ClusterEffect::None)
            .internal();

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let answer = match self.state {
            State::Compared => match self.question.survey(context) {
                // An interrupted upgrade has converted the configuration to a format that this kubeadm cannot read. It
                // has kept the edits before.
                Err(_) if self.has_later_format()? => json!(null),
                survey => json!(survey?),
            },
            State::Planned => {
                let next = self.package_version.as_ref().and_then(|version| {
                    let context = Settings::in_context(
                        context,
                        self.programs.clone(),
                        self.folder.as_deref(),
                        version,
                    );
                    // Without the target's repository, the check before kubeadm runs remains.
                    NewKubeadm::get(&context, version).ok()
                });
                let path = next.as_ref().map(NewKubeadm::path);
                json!(self.wanted.plan(context, &self.question, path.as_deref())?)
            }
            State::Stored => json!(self.wanted.store(context, &self.question, &self.patches)?),
        };
        Ok(Outcome::default().with("answer", answer))
    }
}

impl EditsHost {
    fn has_later_format(&self) -> Result<bool, Failure> {
        let now = &self.question.configuration.cluster["apiVersion"];
        let record = Record::latest(Root::HOST, self.question.target()?)?;
        Ok(record.is_some_and(|record| record.configuration.cluster["apiVersion"] != *now))
    }
}
