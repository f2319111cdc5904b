//! `node_certificates`: renews the certificates of a node, and proves that its components use them.

mod copies;
mod kubelet;
mod list;
mod restart;

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use super::edits::record::{self, CERTIFICATES};
pub use super::pki::FIELDS;
use crate::layout::Root;
use crate::pki::Signer;
use crate::static_pod::overdue;
pub use kubelet::{Identity, KubeletHost, Signed};
use kup_host::format::Format;
use kup_host::module_utils::args::{Number, Text};
use kup_host::module_utils::files::write_private;
use kup_host::module_utils::{
    Call, ClusterEffect, Context, Declaration, Failure, Locking, Module, Needs, Outcome, Repeat,
    SchemaOf, needs_nothing, schema_of,
};
pub use list::{Entry, Fate, KUBELET_CLIENT, KUBELET_SERVER, OF_SERVERS};

/// Lists or renews the certificates of a control plane node that kubeadm signs, and the copies of `admin.conf` in home
/// directories. It needs no API.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NodeCertificates {
    /// Action to perform.
    state: State,
    /// The cluster's `ClusterConfiguration`, for the validity and the kind of keys. Default: those of kubeadm.
    #[serde(default)]
    configuration: Json,
    /// User whose `~/.kube/config` is renewed, like that of root, also if it is a copy of an earlier `admin.conf`.
    user: Option<Text>,
    /// Seconds to wait for each component. Default: `300`.
    timeout: Option<Number>,
    /// For `renewed`: leave out the certificates that are valid for more than this number of days. Default: renew all.
    within_days: Option<Number>,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    /// Returns all `certificates`, also those of the kubelet and the CAs.
    Listed,
    /// Saves the files that `renewed` replaces.
    Saved,
    Renewed,
    /// Restarts the components that are older than their certificates, and returns the `ports` that serve the new ones.
    Served,
    /// Restores the saved files.
    Restored,
}

/// The files before the last renewal.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Saved {
    format: Format,
    files: BTreeMap<PathBuf, String>,
}

#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct Listed {
    /// For `listed`: all certificates, each with its `name`, its `path`, and the time at which it `expires`.
    #[schemars(with = "Vec<serde_json::Map<String, Json>>")]
    pub certificates: Vec<Entry>,
}

impl NodeCertificates {
    pub fn list(user: Option<Text>) -> Call<Listed> {
        Call::new(&Self {
            state: State::Listed,
            configuration: Json::Null,
            user,
            timeout: None,
            within_days: None,
        })
    }

    /// Renews the certificates and copies that are due, and returns their paths.
    fn renew(&self, context: &Context, copies: Vec<copies::Copy>) -> Result<Vec<PathBuf>, Failure> {
        let days = self.within_days.as_ref().map(|days| days.0);
        let is_due = |entry: &Entry| entry.is_due(days, Timestamp::now());

        let own: Vec<_> = list::of_kubeadm().into_iter().filter(is_due).collect();
        if !own.is_empty() {
            let signer = Signer::new(context, &self.configuration)?;
            own.iter().try_for_each(|entry| signer.renew(&entry.name))?;
        }

        let mut renewed: Vec<_> = own.into_iter().map(|entry| entry.path).collect();
        for copy in copies.into_iter().filter(|copy| is_due(&copy.entry())) {
            renewed.push(copy.renew()?);
        }
        Ok(renewed)
    }
}

impl Module for NodeCertificates {
    const DECLARATION: Declaration = Declaration::new(
        "node_certificates",
        Repeat::Converges,
        Locking::TakesUnless(&["listed"]),
        ClusterEffect::Changes,
    )
    .step();
    const NEEDS: Needs<Self> = needs_nothing();
    const RESULTS: &'static [SchemaOf] = &[schema_of::<Listed>];

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let user = self.user.as_ref().map(|user| user.0.as_str());
        let saved = || {
            Ok::<_, Failure>(
                record::read::<Saved>(Root::HOST, CERTIFICATES)?.unwrap_or_default().files,
            )
        };
        match self.state {
            State::Listed => {
                let copies = copies::find(user, None).into_iter().map(|copy| copy.entry());
                let certificates = list::all().into_iter().chain(copies).collect();
                Ok(Outcome::from_output(&Listed { certificates }))
            }
            _ if context.check => Ok(Outcome::changed(true)),
            State::Saved => {
                let own = list::of_kubeadm().into_iter().map(|entry| entry.path);
                let own = own.flat_map(|path| [path.with_extension("key"), path]);
                let files =
                    own.filter_map(|path| Some((path.clone(), fs::read_to_string(path).ok()?)));
                record::write(
                    Root::HOST,
                    CERTIFICATES,
                    &Saved { files: files.collect(), ..Saved::default() },
                )?;
                Ok(Outcome::default().with("path", format!("{}/{CERTIFICATES}", record::DIRECTORY)))
            }
            State::Renewed => {
                // The copies are recognised by the key that is replaced here.
                let copies =
                    copies::find(user, saved()?.get(&list::admin_conf()).map(String::as_str));
                let renewed = self.renew(context, copies)?;
                Ok(Outcome::changed(!renewed.is_empty()).with("renewed", json!(renewed)))
            }
            State::Served => {
                let seconds = self.timeout.map_or(300, |it| it.0.try_into().unwrap_or(0));
                overdue::follow(&context.progress, || restart::run(Duration::from_secs(seconds)))
            }
            State::Restored => {
                let files = saved()?;
                files
                    .iter()
                    .try_for_each(|(path, text)| write_private(path, &mut text.as_bytes()))?;
                Ok(Outcome::changed(!files.is_empty()))
            }
        }
    }
}
