//! Settings, checked by the modules and types that read them during a run, so that both cannot disagree.

use indexmap::IndexMap;
use serde::Deserialize;
use serde_json::{Value as Json, json};

use super::app_checks;
use crate::kubernetes::drain::order::PodGroup;
use crate::kubernetes::drain::policy::BudgetAction;
use crate::playbook::serial;
use crate::source::{Error, Node, Yaml};
use crate::upgrade::MODULES;
use crate::upgrade::cluster::k8s::drain_arguments::NamespacePolicy;
use crate::upgrade::declarations;
use crate::upgrade::guard::gate;
use crate::upgrade::guard::maintenance_window::MaintenanceWindow;
use crate::upgrade::path::TargetVersion;
use crate::upgrade::plan::containerd;
use crate::upgrade::precheck::{self, Addons, Ignore, PoolSetting};
use crate::upgrade::report::Target;
use crate::vars::{Kind, error_at};
use kup_host::module_utils::args::{Text, TextList};
use kup_host::version::Version;
use kup_node::containerd_archive::Source;

/// Reasons why a value has no effect, or the reason why it cannot be used.
pub(super) type Verdict = Result<Vec<String>, String>;

/// Number of workers with which a percentage is checked.
const WORKERS: usize = 100;

/// Returns the function that passes a setting to its reader.
fn reader(name: &str) -> Option<fn(&Json) -> Verdict> {
    Some(match name {
        "app_checks" | "bluegreen_checks" => app_checks::check,
        "bluegreen_exclude" | "bluegreen_include" | "health_ignore" | "rehearse_exclude"
        | "rehearse_real" | "restore_exclude" | "restore_include" | "rollback_objects" => {
            object_patterns
        }
        "containerd_programs" => containerd_programs,
        "containerd_version" => containerd_version,
        "drain_budget_policies" => budget_policies,
        "drain_order" => |value| pod_groups("order", value),
        "drain_wait_for" => |value| pod_groups("wait_for", value),
        "drop_edits" | "rehearse_drop_edits" => edit_patterns,
        "etcd_programs" => etcd_programs,
        "kube_package_names" => package_names,
        "kube_programs" => {
            |value| accepts("precheck", json!({"version": "1.0.0", "programs": value}))
        }
        "kube_version" => target,
        "maintenance_exclude" => package_patterns,
        "maintenance_reboot_timeout" => |value| match text(value).parse().ok().or(value.as_i64()) {
            Some(..=0) => Err("expected 1 second or more".to_owned()),
            _ => Ok(Vec::new()),
        },
        "maintenance_window" => window,
        "notifications" | "rehearse_notifications" => notifications,
        "precheck_addons" => addons,
        "precheck_ignore" => ignored_findings,
        "prometheus_url" => |value| match text(value) {
            "" => Ok(Vec::new()),
            url => app_checks::check_url(url).map(|()| Vec::new()),
        },
        "rollback_case" => |value| match text(value) {
            "" => Ok(Vec::new()),
            case => accepts("rollback_plan", json!({"backups": "", "case": case})),
        },
        "rollback_on" => |value| accepts("rollback_decision", json!({"conditions": value})),
        "stateful_operators" => |value| accepts("upgrade_guard", json!({"operators": value})),
        "wait_for_objects" => |value| accepts("upgrade_guard", json!({"wait_for_objects": value})),
        "worker_max_unavailable" => max_unavailable,
        "worker_pools" => worker_pools,
        _ => return None,
    })
}

/// Checks a setting as its reader gets it; returns warnings about parts without effect. `render` returns `None` for a
/// template that cannot be rendered yet.
pub(crate) fn check(
    name: &str,
    value: &Node,
    render: &dyn Fn(&Node) -> Option<Node>,
) -> Result<Vec<Error>, Error> {
    let Some(read) = reader(name) else { return Ok(Vec::new()) };
    let whole = value.as_str().and_then(|_| render(value));
    let mut warnings = Vec::new();
    for (name, part) in parts(name, whole.as_ref().unwrap_or(value)) {
        let Some(rendered) = render(&part) else { continue };
        let reasons = read(&rendered.to_json())
            .map_err(|reason| error_at(&part.span, format!("cannot use '{name}': {reason}")))?;
        let warning =
            |reason| error_at(&part.span, format!("'{name}' has no effect as written: {reason}"));
        warnings.extend(reasons.into_iter().map(warning));
    }
    Ok(warnings)
}

/// Splits a collection of mappings into collections with one each, so that errors have their name and their place.
fn parts(name: &str, value: &Node) -> Vec<(String, Node)> {
    let elements = declarations::get().setting(name).and_then(|setting| setting.elements);
    match (&value.value, elements) {
        (Yaml::Seq(items), Some(Kind::Dict)) => {
            let part = |(index, item): (usize, &Node)| {
                let list = Node::new(Yaml::Seq(vec![item.clone()]), item.span.clone());
                (format!("{name}[{index}]"), list)
            };
            items.iter().enumerate().map(part).collect()
        }
        (Yaml::Map(entries), Some(Kind::Dict)) => {
            let part = |entry @ (key, _): &(Node, Node)| {
                let mapping = Node::new(Yaml::Map(vec![entry.clone()]), key.span.clone());
                (format!("{name}.{}", key.as_str().unwrap_or_default()), mapping)
            };
            entries.iter().map(part).collect()
        }
        _ => vec![(name.to_owned(), value.clone())],
    }
}

/// Passes arguments to the check of a module.
fn accepts(module: &str, arguments: Json) -> Verdict {
    let spec = MODULES.find(module).ok_or_else(|| format!("module {module} is missing"))?;
    (spec.validate)(arguments).map(|()| Vec::new())
}

fn text(value: &Json) -> &str {
    value.as_str().unwrap_or_default().trim()
}

fn containerd_programs(value: &Json) -> Verdict {
    let source = Source::deserialize(value).map_err(|error| error.to_string())?;
    source.validate().map(|()| Vec::new()).map_err(|error| error.to_string())
}

fn etcd_programs(value: &Json) -> Verdict {
    #[derive(Deserialize)]
    struct Release {
        version: Text,
    }

    if value.as_object().is_none_or(serde_json::Map::is_empty) {
        return Ok(Vec::new());
    }
    let Release { version: Text(version) } =
        Release::deserialize(value).map_err(|error| error.to_string())?;
    match Version::parse(&version) {
        Some(_) => Ok(Vec::new()),
        None => Err(format!("expected a version such as 3.5.26, not '{version}'")),
    }
}

fn containerd_version(value: &Json) -> Verdict {
    let is_pattern = !text(value).is_empty() && containerd::wanted(text(value)).is_none();
    let reason = "it is not a version such as 2.1.4 or 2.1, so containerd is left alone, as with -e containerd_version=";
    Ok(is_pattern.then(|| reason.to_owned()).into_iter().collect())
}

fn target(value: &Json) -> Verdict {
    match text(value) {
        text if text.is_empty() || TargetVersion::parse(text).is_some() => Ok(Vec::new()),
        text => Err(format!(
            "expected a version such as 1.34.9 or 1.34, or patch or minor, not '{text}'"
        )),
    }
}

fn ignored_findings(value: &Json) -> Verdict {
    let mut ids = value.as_array().into_iter().flatten().filter_map(Json::as_str);
    let unknown = ids.find(|id| Ignore::from_name(id).is_none());
    unknown.map_or(Ok(Vec::new()), |id| Err(format!("unknown finding '{id}'")))
}

fn max_unavailable(value: &Json) -> Verdict {
    let text = value.as_number().map_or_else(|| text(value).to_owned(), ToString::to_string);
    match gate::max_unavailable(&text, WORKERS)? {
        Some(0) => Err("no worker could be drained: expected 1 or more".to_owned()),
        _ => Ok(Vec::new()),
    }
}

fn worker_pools(value: &Json) -> Verdict {
    let pools = Vec::<PoolSetting>::deserialize(value).map_err(|error| error.to_string())?;
    let mut sizes = pools.iter().flat_map(PoolSetting::serial);
    match sizes.find(|size| serial::size(size, WORKERS).is_none_or(|number| number == 0)) {
        Some(size) => Err(format!("expected a number of workers or a percentage, not '{size}'")),
        None => Ok(Vec::new()),
    }
}

fn package_names(value: &Json) -> Verdict {
    // apt reads a dash at either end as an instruction.
    let is_name = |text: &str| {
        let name = text.replace("{minor}", "1");
        let is_plain = name.chars().all(|c| c.is_ascii_alphanumeric() || "-_.+".contains(c));
        is_plain && !name.is_empty() && name.trim_matches('-') == name
    };
    let mut names = value.as_object().into_iter().flatten().filter_map(|(_, name)| name.as_str());
    match names.find(|name| !is_name(name)) {
        Some(name) => Err(format!("expected the name of a package, not '{name}'")),
        None => Ok(Vec::new()),
    }
}

fn package_patterns(value: &Json) -> Verdict {
    let is_pattern = |text: &&str| {
        !text.is_empty() && text.chars().all(|c| c.is_ascii_alphanumeric() || "-_.+*?".contains(c))
    };
    let names = TextList::deserialize(value).map_err(|error| error.to_string())?.0;
    match names.iter().map(String::as_str).find(|text| !is_pattern(text)) {
        Some(text) => {
            Err(format!("expected the name of a package, with * as a wildcard, not '{text}'"))
        }
        None => Ok(Vec::new()),
    }
}

/// Finds the patterns that the name of no object can match.
fn object_patterns(value: &Json) -> Verdict {
    let is_impossible = |pattern: &&String| {
        let parts: Vec<_> = pattern.split('/').collect();
        let has_capitals =
            parts[..parts.len() - 1].iter().any(|part| part.contains(char::is_uppercase));
        has_capitals || parts.len() > 3 || parts.len() < 3 && !pattern.contains(['*', '?'])
    };
    let patterns = TextList::deserialize(value).map_err(|error| error.to_string())?.0;
    let reason = |pattern| {
        format!(
            "no object matches '{pattern}': expected NAMESPACE/KIND.GROUP/NAME, such as shop/deployments.apps/web or shop/*"
        )
    };
    Ok(patterns.iter().filter(is_impossible).map(reason).collect())
}

/// Finds the patterns that no edit can match.
fn edit_patterns(value: &Json) -> Verdict {
    let patterns = TextList::deserialize(value).map_err(|error| error.to_string())?.0;
    let impossible = patterns.iter().filter(|pattern| !pattern.contains([':', '*', '?']));
    Ok(impossible
        .map(|pattern| {
            format!("no edit matches '{pattern}': expected COMPONENT:NAME, such as kubelet:*")
        })
        .collect())
}

fn window(value: &Json) -> Verdict {
    if value.as_object().is_none_or(serde_json::Map::is_empty) {
        return Ok(Vec::new());
    }
    let arguments = MaintenanceWindow::deserialize(value).map_err(|error| error.to_string())?;
    arguments.window().map(|_| Vec::new())
}

fn notifications(value: &Json) -> Verdict {
    let targets = Target::read(value.clone())?;
    Ok(targets.iter().filter_map(Target::ineffective).map(str::to_owned).collect())
}

fn addons(value: &Json) -> Verdict {
    let addons = Addons::deserialize(value).map_err(|error| error.to_string())?;
    Ok(precheck::unmatched_addons(&addons))
}

/// Returns whether Kubernetes allows the characters of a name or of the value of a label.
fn is_literal(text: &str) -> bool {
    text.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c))
}

fn pod_groups(argument: &str, value: &Json) -> Verdict {
    accepts("kubectl_drain", json!({"state": "drained", argument: value}))?;
    let groups = Vec::<PodGroup>::deserialize(value).unwrap_or_default();
    let values = groups.iter().flat_map(|group| group.labels.values().chain(&group.namespace));
    let patterns = values.filter(|text| !is_literal(text));
    Ok(patterns
        .map(|text| format!("no pod can have '{text}', which is compared literally"))
        .collect())
}

fn budget_policies(value: &Json) -> Verdict {
    accepts("kubectl_drain", json!({"state": "drained", "budget_policies": value}))?;
    let reason = |(name, own): (String, NamespacePolicy)| {
        if !name.splitn(2, '/').all(is_literal) {
            return Some("its name is compared literally with NAMESPACE and NAMESPACE/NAME");
        }
        let is_idle = own.policy == BudgetAction::Wait && own.timeout.is_some();
        is_idle.then_some("'timeout' does not apply to the policy wait")
    };
    let policies = IndexMap::deserialize(value).unwrap_or_else(|_| IndexMap::new());
    Ok(policies.into_iter().filter_map(reason).map(str::to_owned).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_setting_with_keys_has_a_reader() {
        for (name, setting) in declarations::get().settings() {
            let has_keys = setting.kind == Kind::Dict || setting.elements == Some(Kind::Dict);
            // The inventory reads `kube_groups` before the settings are checked.
            assert!(!has_keys || reader(name).is_some() || name == "kube_groups", "{name}");
        }
    }

    #[test]
    fn readers_accept_the_defaults() {
        for (name, setting) in declarations::get().settings() {
            let verdict = reader(name).map_or(Ok(Vec::new()), |read| read(&setting.default));
            assert_eq!(verdict, Ok(Vec::new()), "{name}");
        }
    }
}
