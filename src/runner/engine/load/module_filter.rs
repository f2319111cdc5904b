//! Modules that playbooks must not use, from the file in the setting `plugin_filters_cfg`.

use std::collections::BTreeSet;
use std::path::Path;

use super::LoadError;
use crate::actions::Registry;
use crate::playbook::normalise;
use crate::settings::Config;
use crate::source;

/// Path of the file if it is not configured.
const DEFAULT: &str = "/etc/ansible/plugin_filters.yml";

/// Returns the names in `module_rejectlist`. Only version 1.0 of the file format is supported.
pub(in crate::engine) fn modules(
    config: &Config,
    built_in: &Registry,
) -> Result<BTreeSet<String>, LoadError> {
    let path = config.path("PLUGIN_FILTERS_CFG").unwrap_or_else(|| Path::new(DEFAULT).into());
    if !path.exists() {
        return Ok(BTreeSet::new());
    }
    let document = source::load(&path)?;
    let version = document.get("filter_version").map(|node| node.to_json().to_string());
    if version.as_deref().map(|text| text.trim_matches('"')) != Some("1.0") {
        return Err(LoadError::from_settings(
            document.span.error("unsupported filter_version: expected 1.0"),
        ));
    }
    let names = document.get("module_rejectlist").and_then(|node| node.as_seq());
    let names = names.unwrap_or_default().iter();
    let mut rejected = BTreeSet::new();
    for node in names {
        let Some(name) = node.as_str() else {
            let problem = node.span.error("module_rejectlist must be a list of module names");
            return Err(LoadError::from_settings(problem));
        };
        if built_in.declaration(name).quirks.is_required {
            let problem = node.span.error(format!(
                "The {name} module was specified in the module reject list file, {}, but Ansible \
                 will not function without the {name} module.  Please remove {name} from the reject \
                 list.",
                path.display()
            ));
            return Err(problem.refused().into());
        }
        rejected.insert(normalise(name));
    }
    Ok(rejected)
}
