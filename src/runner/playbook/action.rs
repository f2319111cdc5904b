//! The action of a task: its module and arguments.

use super::collections::Module;
use super::keyword_values::is_template;
use super::keywords::{parse_collections, parse_defaults};
use super::load::{Context, Loader};
use super::task::{is_task_keyword, task_keywords};
use super::{Statement, collections, key_value, module_groups, routing};
use crate::source::{Error, Node, Yaml, suggest};
use kup_host::boolean;
use kup_host::module_utils::{Declaration, Spec};
use kup_host::modules::ANSIBLE_MODULES;

/// Collections whose modules are known by their short names.
const COLLECTIONS: &[&str] = &[
    "ansible.builtin.",
    "ansible.legacy.",
    "ansible.posix.",
    "kubernetes.core.",
    "community.crypto.",
    "community.general.",
];

/// Namespaces of the collections in Ansible's package.
const NAMESPACES: &[&str] = &[
    "amazon",
    "ansible",
    "arista",
    "awx",
    "azure",
    "check_point",
    "cisco",
    "cloudscale_ch",
    "community",
    "containers",
    "cyberark",
    "dellemc",
    "f5networks",
    "fortinet",
    "google",
    "grafana",
    "hetzner",
    "ibm",
    "infinidat",
    "junipernetworks",
    "kubernetes",
    "lowlydba",
    "microsoft",
    "netapp",
    "netbox",
    "openstack",
    "ovirt",
    "purestorage",
    "telekom_mms",
    "theforeman",
    "vmware",
    "vultr",
    "wti",
];

/// Module and arguments of a task.
pub(crate) struct Action {
    /// Key of the task that contains the action.
    pub key: String,
    pub module: String,
    pub declaration: Declaration,
    pub written: String,
    /// Name with the collection, if the keyword `collections` has found the module.
    pub full: Option<String>,
    pub arguments: Option<Node>,
    pub free_form: Option<Node>,
    /// Template of more arguments, which those in `arguments` override.
    pub variable_arguments: Option<Node>,
    /// Entries of `module_defaults` that only the running task can merge with its arguments, lowest precedence first.
    pub default_arguments: Vec<Node>,
    /// Set for `local_action`.
    pub local: bool,
}

/// Returns the short name of a module, with `_` between words.
pub fn normalise(name: &str) -> String {
    let short = COLLECTIONS.iter().find_map(|prefix| name.strip_prefix(prefix)).unwrap_or(name);
    let name = short.replace('-', "_");
    ANSIBLE_MODULES.name_of_alias(&name).map_or(name, str::to_owned)
}

impl Loader<'_> {
    pub(crate) fn action(&self, task: &Node, context: &Context) -> Result<Action, Error> {
        let (key, value) = self.action_key(task)?;
        let name = key.as_str().unwrap_or_default();
        let mut action = match name {
            "action" | "local_action" => action_keyword(key, name, value)?,
            _ => named(name, name, value),
        };
        if let Some(node) = templated_name(key, &action.module) {
            self.names.check_template(&node)?;
            add_args(task, &mut action)?;
            split_templated(&mut action);
            return Ok(action);
        }
        action.full = self.listed_module(task, &action, context);
        if let Some(full) = &action.full {
            action.module = normalise(full);
        }
        let module = self.module(key, &action)?;
        action.declaration = module.declaration;
        add_args(task, &mut action)?;

        split_free_form(&mut action, &module)?;
        let own = task.get("module_defaults").map(parse_defaults).transpose()?.unwrap_or_default();
        add_defaults(&mut action, context.keywords.module_defaults.iter().chain(&own));
        if let Some(fed) = self.names.default_arguments(task.span.path(), &action.module) {
            action.default_arguments.insert(0, fed);
        }
        if let Some(arguments) = &mut action.arguments {
            arguments.keep_written(module.declaration.quirks.keeps_written);
        }
        self.check_arguments(task, key, &action, &module, context)?;
        Ok(action)
    }

    /// Returns the full name of a module that one of the task's `collections` has.
    fn listed_module(&self, task: &Node, action: &Action, context: &Context) -> Option<String> {
        if action.written.contains('.') || Statement::find(&action.module).is_some() {
            return None;
        }
        let own = task.get("collections").map(parse_collections);
        let listed = own.as_ref().unwrap_or(&context.keywords.collections);
        collections::candidates(&action.written, listed).find_map(|name| {
            match self.module_of_collection(name) {
                Module::Found(full) => Some(full),
                Module::Missing | Module::CollectionMissing => None,
            }
        })
    }

    fn module_of_collection(&self, name: String) -> Module {
        let mut known = self.modules.borrow_mut();
        known.entry(name).or_insert_with_key(|name| collections::module(name, self.names)).clone()
    }

    /// Returns the only key of a task that is not a keyword, and its value.
    fn action_key<'a>(&self, task: &'a Node) -> Result<(&'a Node, &'a Node), Error> {
        let mut found: Option<(&'a Node, &'a Node)> = None;
        for (key, value) in task.as_map().unwrap_or_default() {
            let Some(name) = key.as_str() else {
                return Err(key
                    .span
                    .error(format!("a keyword of a task must be a string, not {}", key.kind())));
            };
            if is_task_keyword(name) && !matches!(name, "action" | "local_action") {
                continue;
            }
            if let Some((other, _)) = found {
                return Err(self.conflict(other, key));
            }
            found = Some((key, value));
        }
        found.ok_or_else(|| {
            task.span
                .error("no module/action detected in task.")
                .with_help("add a module (command, copy, kubeadm …) with its arguments")
        })
    }

    /// Returns the error for a task with two possible modules. One of them is usually a misspelled
    /// keyword.
    fn conflict(&self, first: &Node, second: &Node) -> Error {
        let text = |key: &Node| key.as_str().unwrap_or_default().to_owned();
        let message = format!("conflicting action statements: {}, {}", text(first), text(second));
        let stranger = [second, first]
            .into_iter()
            .find(|key| self.names.module(&normalise(&text(key))).is_none());
        let Some(stranger) = stranger else {
            return second
                .span
                .error(message)
                .with_help("split this task: a task has only one module");
        };
        let name = text(stranger);
        let error = stranger.span.error(message);
        match suggest(&name, task_keywords()) {
            Some(nearest) => {
                error.with_help(format!("'{name}' is not a module; did you mean '{nearest}'?"))
            }
            None => error.with_help(format!("'{name}' is neither a module nor a keyword of tasks")),
        }
    }

    fn module(&self, key: &Node, action: &Action) -> Result<Spec, Error> {
        if let Some(module) = self.names.module(&action.module) {
            return Ok(module);
        }
        if self.names.is_rejected(&action.module) {
            return Err(self
                .unknown_module(key, action)
                .with_help("the file in PLUGIN_FILTERS_CFG rejects it"));
        }
        let external = Spec { free_form: Some("_raw_params"), ..Spec::EXTERNAL };
        let full_name = action.full.clone().or_else(|| full_name(action)).unwrap_or_default();
        let is_in_ansible = match self.module_of_collection(full_name.clone()) {
            Module::Found(_) => return Ok(external),
            Module::Missing => false,
            Module::CollectionMissing => is_of_ansible(&full_name),
        };
        let error = match is_in_ansible {
            true => unsupported_module(key, action),
            false => self.unknown_module(key, action),
        };
        self.names.missing_module(error, is_in_ansible)?;
        Ok(external)
    }

    fn unknown_module(&self, key: &Node, action: &Action) -> Error {
        let written = &action.written;
        let error = key.span.error(format!(
            "couldn't resolve module/action '{written}'. This often indicates a misspelling, \
             missing collection, or incorrect module path."
        ));
        if action.module == "include" {
            return error.with_help("use 'include_tasks' or 'import_tasks' instead of 'include'");
        }
        let names = self.names.modules();
        let candidates = names.iter().map(String::as_str).chain(task_keywords());
        match suggest(&action.module, candidates) {
            Some(nearest) => error.with_help(format!("did you mean '{nearest}'?")),
            None => error.with_help(
                "add your own modules as executables in modules/ or library/ next to the playbook",
            ),
        }
    }
}

fn unsupported_module(key: &Node, action: &Action) -> Error {
    key.span.error(format!("kup-play does not have the module '{}'", action.written)).with_help(
        "its tasks will fail: use another module, or add this one as an executable in library/",
    )
}

/// Returns the name of a module with its collection, if it has one.
fn full_name(action: &Action) -> Option<String> {
    let written = &action.written;
    let is_short = !written.contains('.')
        || ["ansible.builtin.", "ansible.legacy."].iter().any(|core| written.starts_with(core));
    if is_short { routing::full_name(&action.module) } else { Some(written.clone()) }
}

/// Returns whether a module with this full name could exist in Ansible's package. The modules of its collections are not
/// listed, so any name in them counts.
fn is_of_ansible(name: &str) -> bool {
    matches!(name.split('.').collect::<Vec<_>>()[..], [namespace, _, _] if NAMESPACES.contains(&namespace))
}

fn named(key: &str, module: &str, value: &Node) -> Action {
    let (arguments, free_form) = match &value.value {
        Yaml::Map(_) => (Some(value.clone()), None),
        Yaml::Null => (None, None),
        _ => (None, Some(value.clone())),
    };
    Action {
        key: key.to_owned(),
        module: if module.contains("{{") { module.to_owned() } else { normalise(module) },
        declaration: Declaration::EXTERNAL,
        written: module.to_owned(),
        full: None,
        arguments,
        free_form,
        variable_arguments: None,
        default_arguments: Vec::new(),
        local: key == "local_action",
    }
}

/// Parses `action: command ls` or `action: {module: command, …}`.
fn action_keyword(key: &Node, name: &str, value: &Node) -> Result<Action, Error> {
    match &value.value {
        Yaml::Unsafe(text) if first_word(text).0.contains('{') => Err(value
            .span
            .error(format!("the module in '{name}' cannot be a template with !unsafe"))),
        Yaml::Str(text) | Yaml::Unsafe(text) => {
            let (module, rest) = first_word(text);
            let rest = match rest.trim() {
                "" => Node::new(Yaml::Null, value.span.clone()),
                rest => part_of(value, rest.to_owned()),
            };
            Ok(named(name, module.trim(), &rest))
        }
        Yaml::Map(entries) => {
            let Some(module) = value.get("module").and_then(Node::as_str) else {
                return Err(key.span.error(format!("cannot read '{name}': 'module' is missing")));
            };
            let (module, line) = first_word(module);
            let rest = entries.iter().filter(|(key, _)| key.as_str() != Some("module"));
            let rest = Node::new(Yaml::Map(rest.cloned().collect()), value.span.clone());
            let mut action = named(name, module, &rest);
            if !line.trim().is_empty() {
                let line = Yaml::Str(line.trim().to_owned());
                action.free_form = Some(Node::new(line, value.span.clone()));
            }
            Ok(action)
        }
        _ => Err(value
            .span
            .error(format!("'{name}' must be a module and its arguments, not {}", value.kind()))),
    }
}

/// Returns a part of a string, which is not a template if the whole is `!unsafe`.
fn part_of(whole: &Node, text: String) -> Node {
    let value =
        if matches!(whole.value, Yaml::Unsafe(_)) { Yaml::Unsafe(text) } else { Yaml::Str(text) };
    Node::new(value, whole.span.clone())
}

/// Splits the text after the name of the module, which can be a template.
fn first_word(text: &str) -> (&str, &str) {
    let text = text.trim();
    let template = text.starts_with("{{").then(|| text.find("}}")).flatten().unwrap_or(0);
    let end = text.get(template..).and_then(|rest| rest.find(char::is_whitespace));
    end.and_then(|end| text.split_at_checked(template + end)).unwrap_or((text, ""))
}

/// Returns whether invalid arguments are only reported when the task runs, like any other failure.
/// That is the case if the playbook handles failures of the task or is already running.
pub(crate) fn defers_errors(task: &Node, context: &Context) -> bool {
    let asks = ["ignore_errors", "failed_when"].iter().any(|name| task.get(name).is_some());
    asks || context.rescued || context.included || context.keywords.ignore_errors.is_some()
}

/// Adds the arguments under `args`.
fn add_args(task: &Node, action: &mut Action) -> Result<(), Error> {
    let Some(args) = task.get("args").filter(|args| args.value != Yaml::Null) else {
        return Ok(());
    };
    match &args.value {
        Yaml::Map(more) => {
            add_missing(action, more, args);
            Ok(())
        }
        _ if is_template(args) && action.arguments.is_none() => {
            action.arguments = Some(args.clone());
            Ok(())
        }
        _ if is_template(args) => {
            action.variable_arguments = Some(args.clone());
            Ok(())
        }
        _ => Err(args.span.error(format!(
            "'args' must be a mapping of the arguments of {}, not {}",
            action.written,
            args.kind()
        ))),
    }
}

/// Adds arguments that take precedence over the existing ones, such as those after the name of the
/// module, which take precedence over `args`.
fn add_overriding(action: &mut Action, more: &[(Node, Node)], position: &Node) {
    let under = action.arguments.take();
    action.arguments = Some(Node::new(Yaml::Map(more.to_vec()), position.span.clone()));
    match under {
        Some(under) if is_template(&under) => action.variable_arguments = Some(under),
        Some(under) => add_missing(action, under.as_map().unwrap_or_default(), &under),
        None => {}
    }
}

/// Adds arguments without replacing existing ones. If the action has no arguments yet, they get the
/// position of `position`.
fn add_missing(action: &mut Action, more: &[(Node, Node)], position: &Node) {
    let own = action.arguments.as_ref().and_then(Node::as_map).unwrap_or_default();
    let mut all = own.to_vec();
    all.extend(
        more.iter()
            .filter(|(key, _)| !own.iter().any(|(other, _)| other.value == key.value))
            .cloned(),
    );
    let span = action.arguments.as_ref().map_or(&position.span, |node| &node.span).clone();
    action.arguments = Some(Node::new(Yaml::Map(all), span));
}

/// Adds arguments from `module_defaults`. The innermost defaults of a module replace all others for
/// it. The defaults of its group have a lower precedence.
fn add_defaults<'a>(action: &mut Action, defaults: impl Iterator<Item = &'a Node>) {
    let declaration = action.declaration;
    let entries: Vec<_> = defaults.flat_map(|node| node.as_map().unwrap_or_default()).collect();
    let last = |is_wanted: &dyn Fn(&str) -> bool| {
        entries.iter().rfind(|(key, _)| key.as_str().is_some_and(is_wanted))
    };
    let own = last(&|name| normalise(name) == action.module);
    let others = declaration.quirks.takes_defaults_of;
    let of_others = last(&|name| others.contains(&&*normalise(name)));
    let of_group = last(&|name| module_groups::contains(name, &declaration));
    let found: Vec<_> =
        [own, of_others, of_group].into_iter().flatten().map(|(_, it)| it).collect();
    let given = action.arguments.iter().chain(&action.variable_arguments);
    if given.chain(found.iter().copied()).any(is_template) {
        action.default_arguments = found.into_iter().rev().cloned().collect();
        return;
    }
    for arguments in found {
        add_missing(action, arguments.as_map().unwrap_or_default(), arguments);
    }
}

/// Returns the module's name as a node if it is a template, as in `action: "{{ ansible_pkg_mgr }}
/// name=x"`.
fn templated_name(key: &Node, name: &str) -> Option<Node> {
    let node = Node::new(Yaml::Str(name.to_owned()), key.span.clone());
    is_template(&node).then_some(node)
}

/// Splits the arguments of a module that is not known yet: pairs are arguments of any module, and
/// the rest is for a module with a free form.
fn split_templated(action: &mut Action) {
    let Some(node) = action.free_form.take() else { return };
    let Some(text) = node.as_str() else { return };
    let split = key_value::split_free_form(text, false);
    let string = |text: String| part_of(&node, text);
    let pairs = split.pairs.into_iter().map(|(key, text)| (string(key), string(text)));
    let pairs: Vec<_> = pairs.collect();
    if !pairs.is_empty() {
        add_overriding(action, &pairs, &node);
    }
    action.free_form = (!split.rest.is_empty()).then(|| string(split.rest));
}

/// Splits arguments on one line, as in `copy: src=a dest=b`.
fn split_free_form(action: &mut Action, module: &Spec) -> Result<(), Error> {
    let Some(node) = action.free_form.take() else {
        return Ok(());
    };
    let Some(text) = node.as_str() else {
        if module.free_form.is_some() && !matches!(node.value, Yaml::Seq(_)) {
            action.free_form = Some(node);
            return Ok(());
        }
        return Err(node.span.error(format!(
            "the arguments of {} must be a mapping, not {}",
            action.written,
            node.kind()
        )));
    };
    if module.free_form.is_none() && is_template(&node) && key_value::is_one_template(text) {
        action.arguments = Some(node);
        return Ok(());
    }
    let split = match module.free_form {
        Some(_) => key_value::split_free_form(text, module.declaration.is_command()),
        None => key_value::split(text).map_err(|error| node.span.error(error))?,
    };

    let string = |text: String| part_of(&node, text);
    if !split.pairs.is_empty() {
        let has_booleans = module.declaration.quirks.boolean_words;
        let value = |text: String| match boolean::parse(&text) {
            // Ansible converts these words because a string has no other way to express a boolean.
            Some(value) if has_booleans && text.len() > 1 => {
                Node::new(Yaml::Bool(value), node.span.clone())
            }
            _ => string(text),
        };
        let pairs: Vec<_> =
            split.pairs.into_iter().map(|(key, text)| (string(key), value(text))).collect();
        add_overriding(action, &pairs, &node);
    }
    action.free_form = (!split.rest.is_empty()).then(|| string(split.rest));
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn module_name_is_normalised_to_its_short_form() {
        assert_eq!(normalise("ansible.builtin.copy"), "copy");
        assert_eq!(normalise("apt-hold"), "apt_hold");
        assert_eq!(normalise("ansible.builtin.yum"), "dnf");
        assert_eq!(normalise("my.own.module"), "my.own.module");
    }
}
