//! Lists of modules in the documentation, from their declarations.

use indexmap::IndexMap;

use crate::actions::Registry;
use crate::playbook::Statement;
use kup_host::module_utils::{ClusterEffect, Declaration, Group, Locking, Repeat};

/// Width of a paragraph.
const WIDTH: usize = 110;

/// Returns the declarations of all modules that playbooks can use, sorted by name.
pub(crate) fn declarations(registry: &Registry) -> Vec<Declaration> {
    let built_in = registry.names().into_iter().filter_map(|name| registry.find(name));
    let mut all: Vec<_> = built_in.map(|spec| spec.declaration).collect();
    // Imports are resolved before the run.
    let is_run = |statement: &Statement| {
        !matches!(statement, Statement::ImportRole | Statement::ImportTasks)
    };
    all.extend(Statement::ALL.into_iter().filter(is_run).map(Statement::declaration));
    all.sort_unstable_by_key(|module| module.name);
    all
}

/// Returns the modules that change the hosts, nodes or objects of a cluster.
pub(crate) fn changing_clusters(modules: &[Declaration]) -> String {
    paragraph(modules, |module| module.cluster != ClusterEffect::None)
}

/// Returns the modules that a resumed run always runs again.
pub(crate) fn repeated(modules: &[Declaration]) -> String {
    paragraph(modules, |module| module.repeat == Repeat::InRun)
}

/// Returns a table of the modules that are unsafe to repeat, and what makes that harmless.
pub(crate) fn unsafe_to_repeat(modules: &[Declaration]) -> String {
    let is_unsafe = |module: &&Declaration| !module.repeat.is_harmless();
    let rows =
        modules.iter().filter(is_unsafe).map(|module| (module.harmless_with.to_owned(), module));
    table("Module", "Harmless with", rows)
}

/// Returns a table of the modules that lock a cluster, and when.
pub(crate) fn locking(modules: &[Declaration]) -> String {
    let rows = modules.iter().filter_map(|module| {
        let about = match (module.locking, module.cluster) {
            (Locking::None, _) => return None,
            (Locking::TakesItself | Locking::Guards, _) => {
                "the cluster of their `kubeconfig`".to_owned()
            }
            (Locking::Takes, ClusterEffect::None) => "not on hosts outside of a cluster".to_owned(),
            (Locking::Takes, _) => String::new(),
            (Locking::TakesUnless(states), _) => {
                let states: Vec<_> =
                    states.iter().map(|state| format!("`state: {state}`")).collect();
                format!("not with {}", states.join(" or "))
            }
        };
        Some((about, module))
    });
    table("Modules", "", rows)
}

/// Returns a table of the groups of `module_defaults` and their modules.
pub(crate) fn groups(modules: &[Declaration]) -> String {
    let rows = Group::ALL.into_iter().map(|group| {
        let members = names(modules, |module| module.groups.contains(&group));
        format!("| `group/{0}`, `group/kubernetes.core.{0}` | {members} |\n", group.name())
    });
    format!("| Group | Modules |\n|---|---|\n{}", rows.collect::<String>())
}

/// Returns a table with one row for all modules with the same text.
fn table<'a>(
    modules: &str,
    about: &str,
    rows: impl Iterator<Item = (String, &'a Declaration)>,
) -> String {
    let mut by_text: IndexMap<String, Vec<String>> = IndexMap::new();
    for (text, module) in rows {
        by_text.entry(text).or_default().push(format!("`{}`", module.name));
    }
    let rows = by_text.iter().map(|(text, names)| format!("| {} | {text} |\n", names.join(", ")));
    format!("| {modules} | {about} |\n|---|---|\n{}", rows.collect::<String>())
}

fn paragraph(modules: &[Declaration], is_listed: impl Fn(&Declaration) -> bool) -> String {
    format!("{}\n", textwrap::fill(&names(modules, is_listed), WIDTH))
}

fn names(modules: &[Declaration], is_listed: impl Fn(&Declaration) -> bool) -> String {
    let listed = modules.iter().filter(|module| is_listed(module));
    listed.map(|module| format!("`{}`", module.name)).collect::<Vec<_>>().join(", ")
}
