//! The files that flags of the control plane name, without their keys and their webhooks.

use std::path::{Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value as Json, json};

use super::LeftOut;
use super::flags::{OF_HOSTS, OF_JOIN, OUTSIDE};
use super::original::OriginalNode;
use kup_node::Manifest;
use kup_node::layout;

/// Stands for the key with which a rehearsal encrypts, until the files are written.
const KEY: &str = "KEY-OF-THE-REHEARSAL";

/// A file for a control plane node.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct File {
    pub path: PathBuf,
    pub text: String,
}

impl File {
    pub(super) fn with_key(&self, key: &[u8; 32]) -> String {
        self.text.replace(KEY, &STANDARD.encode(key))
    }
}

/// The files of one static pod.
pub(super) struct Files<'a> {
    pub component: &'a str,
    pub manifest: &'a Manifest,
    pub node: &'a OriginalNode,
}

impl Files<'_> {
    /// Returns the file of a flag, unless the rehearsal must not have it. Notes the parts that it removes.
    pub(super) fn copy(&self, flag: &str, value: &str, left_out: &mut LeftOut) -> Option<File> {
        let path = self.manifest.locate(Path::new(value));
        if flag == "oidc-ca-file" {
            let text = self.node.text(&path).filter(|text| !text.contains("PRIVATE KEY"))?;
            return Some(File { path, text });
        }

        let mut document = self.node.document(&path)?;
        let mut note = |reason, part: &str| {
            left_out.add(reason, format!("{part} in {}:--{flag}", self.component));
        };
        match flag {
            "audit-policy-file" => {}
            "admission-control-config-file" => {
                self.admission(Path::new(value), &mut document, &mut note);
            }
            "authentication-config" => remove(&mut document, "anonymous", OF_JOIN, &mut note),
            "authorization-config" => {
                let authorizers = document.get_mut("authorizers")?.as_array_mut()?;
                for webhook in
                    authorizers.extract_if(.., |authorizer| authorizer["type"] == "Webhook")
                {
                    note(
                        OUTSIDE,
                        &format!("the webhook {}", webhook["name"].as_str().unwrap_or_default()),
                    );
                }
            }
            "config" if self.component == "kube-scheduler" => {
                remove(&mut document, "extenders", OUTSIDE, &mut note);
                document["clientConnection"]["kubeconfig"] = layout::file("scheduler.conf").into();
            }
            "encryption-provider-config" => replace_keys(&mut document, &mut note)?,
            _ => return None,
        }
        Some(File { path, text: kup_host::yaml::to_string(&document).ok()? })
    }

    /// Embeds the settings of each plugin, and removes the plugins that have a kubeconfig.
    fn admission(
        &self,
        path: &Path,
        document: &mut Json,
        note: &mut impl FnMut(&'static str, &str),
    ) {
        let Some(plugins) = document.get_mut("plugins").and_then(Json::as_array_mut) else {
            return;
        };
        plugins.retain_mut(|plugin| {
            let name = format!("the plugin {}", plugin["name"].as_str().unwrap_or_default());
            let file = plugin.as_object_mut().and_then(|fields| fields.shift_remove("path"));
            if let Some(file) = file.as_ref().and_then(Json::as_str).filter(|file| !file.is_empty())
            {
                let Some(settings) =
                    self.node.document(self.manifest.locate(&path.with_file_name("").join(file)))
                else {
                    note(OF_HOSTS, &name);
                    return false;
                };
                plugin["configuration"] = settings;
            }

            let has_kubeconfig = plugin.to_string().to_ascii_lowercase().contains("kubeconfigfile");
            if has_kubeconfig {
                note(OUTSIDE, &name);
            }
            !has_kubeconfig
        });
    }
}

fn remove(
    document: &mut Json,
    key: &str,
    reason: &'static str,
    note: &mut impl FnMut(&'static str, &str),
) {
    if document.as_object_mut().and_then(|fields| fields.shift_remove(key)).is_some() {
        note(reason, key);
    }
}

/// Gives each provider a new key. A local one takes the place of a KMS plugin.
fn replace_keys(document: &mut Json, note: &mut impl FnMut(&'static str, &str)) -> Option<()> {
    for entry in document.get_mut("resources")?.as_array_mut()? {
        let kinds = entry["providers"]
            .as_array()?
            .iter()
            .filter_map(Json::as_object)
            .flat_map(|provider| provider.keys());
        // kubeadm stores Secrets before a manual edit brings the encryption.
        let mut kinds: indexmap::IndexSet<_> =
            kinds.cloned().chain(["identity".to_owned()]).collect();
        if let Some(position) = kinds.get_index_of("kms") {
            note(OUTSIDE, "the KMS plugin");
            kinds.shift_remove("kms");
            kinds.shift_insert(position.min(kinds.len() - 1), "secretbox".to_owned());
        }

        let provider = |kind: &String| match kind.as_str() {
            "identity" => json!({kind: {}}),
            _ => json!({kind: {"keys": [{"name": "rehearsal", "secret": KEY}]}}),
        };
        entry["providers"] = kinds.iter().map(provider).collect();
    }
    Some(())
}
