//! Variables of the playbooks in a spec.

use std::path::Path;

use super::resource::ClusterUpgradeSpec;
use crate::source;
use crate::upgrade::declarations;
use crate::upgrade::settings;
/// Checks the values of settings. Returns a warning for each name that seems to be misspelt, and for keys without effect.
pub(super) fn check(spec: &ClusterUpgradeSpec) -> Result<Vec<String>, String> {
    let mut warnings = Vec::new();
    for (name, value) in &spec.variables {
        if declarations::get().setting(name).is_none() {
            warnings.extend(unknown(spec, name));
            continue;
        }
        // The run reads the values as YAML, and JSON is YAML too.
        let value = source::load_str(&value.to_string(), Path::new("spec"));
        let checked = value.and_then(|value| settings::check_value(name, &value));
        let found = checked.map_err(|error| {
            let help = error.help.map(|help| format!("; {help}")).unwrap_or_default();
            format!("spec.variables: {}{help}", error.message)
        })?;
        warnings.extend(found.into_iter().map(|warning| warning.message));
    }
    Ok(warnings)
}

fn unknown(spec: &ClusterUpgradeSpec, name: &str) -> Option<String> {
    let declarations = declarations::get();
    if let Some(known) = declarations.similar(name) {
        return Some(format!("unknown variable {name}: did you mean {known}?"));
    }
    // Own tasks, inventories and other variables may use any name.
    let is_used = spec.hooks.is_some()
        || spec.inventory.is_some()
        || name.starts_with("ansible_")
        || name == "cluster_name"
        || declarations.defaults.contains_key(name)
        || spec.variables.values().any(|value| value.to_string().contains(name));
    (!is_used).then(|| format!("unknown variable {name}: nothing uses it"))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value as Json, json};

    use super::*;

    fn checked(variables: Json, hooks: Option<&str>) -> Result<Vec<String>, String> {
        let spec = json!({"ssh": {"secret": "ssh"}, "storage": "claim", "hooks": hooks,
            "variables": variables});
        check(&serde_json::from_value(spec).expect("a spec"))
    }

    #[test]
    fn values_are_checked_by_their_readers() {
        assert_eq!(
            checked(json!({"drain_order": [{"labels": {"tier": 1}}]}), None),
            Ok(Vec::new())
        );
        for variables in [
            json!({"drain_order": [{}]}),
            json!({"drain_wait_for": [{"labels": {"app": ["a"]}}]}),
            json!({"maintenance_window": {"start": "900", "end": "1100"}}),
        ] {
            assert!(checked(variables.clone(), None).is_err(), "{variables}");
        }
        let idle = json!({"app_checks": [{"command": "true", "contains": "ok"}]});
        assert!(checked(idle, None).expect("valid")[0].contains("has no effect"));
    }

    #[test]
    fn values_have_the_type_of_the_setting() {
        let good = json!({"drain_timeout": "600", "drain_force": "yes", "soak_seconds": 5,
            "ready_timeout": "{{ 2 * 300 }}", "worker_serial": 1});
        assert_eq!(checked(good, None), Ok(Vec::new()));
        let expected = "spec.variables: cannot use 'drain_timeout': expected a whole number of seconds, \
                        or a duration such as 10m or 1h30m, not 'soon'";
        assert_eq!(checked(json!({"drain_timeout": "soon"}), None), Err(expected.to_owned()));
        let window = json!({"maintenance_window": {"start": "22:00", "end": "04:00", "tz": "UTC"}});
        let error = checked(window, None).expect_err("an error");
        assert!(error.ends_with("unknown key 'tz'; did you mean 'timezone'?"), "{error}");
    }

    #[test]
    fn unknown_names_are_warnings_unless_own_tasks_may_use_them() {
        let warnings = |variables, hooks| checked(variables, hooks).expect("no error");
        assert_eq!(
            warnings(json!({"drain_timout": 5}), Some("hooks")),
            ["unknown variable drain_timout: did you mean drain_timeout?"]
        );
        let other = json!({"page_team": "sre"});
        assert_eq!(warnings(other.clone(), None), ["unknown variable page_team: nothing uses it"]);
        assert!(warnings(other, Some("hooks")).is_empty());
        assert!(warnings(json!({"ansible_port": 2222}), None).is_empty());
    }
}
