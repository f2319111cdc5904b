//! Options of a run that a later command for the same cluster needs too.

use serde_json::Value as Json;

/// Variable with the ID of a run of the operator, by which a pod finds the journal of earlier ones.
pub(crate) const OPERATOR_RUN: &str = "operator_run";

/// Variable that is set if a person has confirmed the plan of a fleet. Its clusters get `--yes`, but still stop for a network plugin.
pub(crate) const ATTENDED: &str = "kup_play_attended";

/// Variable with which a copy of `maintenance.yml` that has a countdown asks instead.
pub(crate) const BARE: &str = "kup_play_bare";

/// Variable that is set if only `$KUBECONFIG` names the cluster. No playbook then takes the lack of a terminal for consent.
pub(crate) const FROM_KUBECONFIG: &str = "kup_play_from_kubeconfig";

/// Variable with the findings of `--ignore`, which are added to `precheck_ignore`.
pub(crate) const IGNORED: &str = "kup_play_ignored";

/// Options with their places among the common ones.
const REPEATED: [(&str, &str); 17] = [
    ("-i", "/inventory"),
    ("-u", "/user"),
    ("--private-key", "/private_key"),
    ("-c", "/connection"),
    ("-T", "/timeout"),
    ("--ssh-common-args", "/ssh_common_args"),
    ("--ssh-extra-args", "/ssh_extra_args"),
    ("--become-method", "/become_method"),
    ("--become-user", "/become_user"),
    ("-k", "/passwords/ask_pass"),
    ("--connection-password-file", "/passwords/connection_password_file"),
    ("-K", "/passwords/ask_become_pass"),
    ("--become-password-file", "/passwords/become_password_file"),
    ("--vault-id", "/vault/vault_id"),
    ("--vault-password-file", "/vault/vault_password_file"),
    ("--ask-vault-pass", "/vault/ask_vault_password"),
    ("-e", "/extra_vars"),
];
/// Variables that tell how hosts are reached and where files are, and that are never secret.
const VARIABLES: [&str; 15] = [
    "ansible_port",
    "ansible_ssh_private_key_file",
    "ansible_user",
    "backup_root",
    "bluegreen_from",
    "bluegreen_switch",
    "bluegreen_to",
    "hooks_dir",
    "host_backup_dir",
    "kube_groups",
    "kube_package_names",
    "kube_programs",
    "kube_repository",
    "rehearse_backup",
    "rehearse_dir",
];

/// Returns the option with which kubeadm ignores its preflight checks of these names.
pub(crate) fn ignoring_checks(names: &[String]) -> String {
    format!(
        "-e {}",
        quoted(&serde_json::json!({"kubeadm_ignore_preflight_errors": names}).to_string())
    )
}

/// Returns these options for a shell, each with a space before it. `common` are the common options as JSON.
pub(crate) fn repeated_options(common: &Json) -> String {
    let mut words = Vec::new();
    for (option, place) in REPEATED {
        let value = common.pointer(place).unwrap_or(&Json::Null);
        for value in value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice) {
            let values = match value {
                Json::Bool(true) => {
                    words.push(option.to_owned());
                    continue;
                }
                Json::String(text) if option == "-e" => variables(text),
                Json::String(text) => vec![text.clone()],
                Json::Number(number) => vec![number.to_string()],
                _ => continue,
            };
            words.extend(values.iter().flat_map(|value| [option.to_owned(), quoted(value)]));
        }
    }
    words.iter().map(|word| format!(" {word}")).collect()
}

/// Returns the values of `-e` that are repeated.
fn variables(text: &str) -> Vec<String> {
    let is_repeated = |name: &str| VARIABLES.contains(&name);
    let found = match serde_json::from_str::<serde_json::Map<String, Json>>(text) {
        _ if text.starts_with('@') => vec![text.to_owned()],
        Ok(mut all) => {
            all.retain(|name, _| is_repeated(name));
            Vec::from_iter((!all.is_empty()).then(|| Json::Object(all).to_string()))
        }
        Err(_) => {
            let pairs = shlex::split(text).unwrap_or_default().into_iter();
            let pairs = pairs.filter_map(|pair| {
                let (name, value) = pair.split_once('=').filter(|(name, _)| is_repeated(name))?;
                Some(format!("{name}={}", quoted(value)))
            });
            pairs.collect()
        }
    };
    found.into_iter().filter(|text| kup_host::credentials::hide(text) == *text).collect()
}

/// Quotes a word for a shell, unless it needs no quotes.
pub(crate) fn quoted(word: &str) -> String {
    let is_plain =
        !word.is_empty() && word.chars().all(|c| c.is_alphanumeric() || "/.,:=@_-+".contains(c));
    shlex::try_quote(word).ok().filter(|_| !is_plain).map_or_else(|| word.to_owned(), Into::into)
}

/// Tags of the phases that install a version.
pub(crate) const CONTROL_PLANE_TAG: &str = "upgrade-cp";
pub(crate) const WORKERS_TAG: &str = "upgrade-worker";

/// Returns whether `--tags` and `--skip-tags` let an upgrade install its version.
pub(crate) fn selects_installation(tags: &[String], skipped: &[String]) -> bool {
    [CONTROL_PLANE_TAG, WORKERS_TAG].iter().any(|phase| selects(phase, tags, skipped))
}

/// Returns whether `--tags` and `--skip-tags` let a phase of an upgrade run.
pub(crate) fn selects(phase: &str, tags: &[String], skipped: &[String]) -> bool {
    let has = |all: &[String], tag: &str| all.iter().any(|own| own == tag);
    let is_whole = tags.is_empty() || has(tags, "all") || has(tags, "tagged");
    (is_whole || has(tags, phase)) && !has(skipped, phase)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn options_for_ssh_and_the_vault_are_quoted_without_secrets() {
        let common = json!({"inventory": ["my hosts.yml"], "user": "ops", "ssh_common_args": "-J jump", "check": true,
            "passwords": {"ask_pass": false, "ask_become_pass": true}, "vault": {"vault_id": ["prod@prompt"]},
            "extra_vars": ["@site.yml", "backup_root=/b ansible_password=x", r#"{"kube_version":"1.34"}"#,
                "kube_repository=https://me:word@example.com/"]});
        let expected = " -i 'my hosts.yml' -u ops --ssh-common-args '-J jump' -K --vault-id prod@prompt -e @site.yml \
                        -e backup_root=/b";
        assert_eq!(repeated_options(&common), expected);
    }
}
