//! The variables that a file of a playbook defines and reads.

use std::sync::LazyLock;

use regex::Regex;

use crate::playbook::{list_of, normalise};
use crate::source::{Node, Span, Yaml};
use crate::template::Templar;

/// Keywords whose value is a list of tasks.
const SECTIONS: [&str; 7] =
    ["tasks", "pre_tasks", "post_tasks", "handlers", "block", "rescue", "always"];
/// Keywords whose value is a condition, or a list of them.
pub(super) const CONDITIONS: [&str; 5] =
    ["when", "until", "failed_when", "changed_when", "rescued_when"];
/// Keywords and modules that define variables whose names are in other files.
const INDIRECT: [&str; 4] = ["roles", "include_role", "import_role", "include_vars"];
/// Keywords whose value only describes a task.
const LABELS: [&str; 2] = ["name", "tags"];
/// Variables and functions through which a template reads a variable by its name.
const BY_NAME: [&str; 6] = ["hostvars", "kup_play_defaults", "lookup", "q", "query", "vars"];

/// A variable, with any keys after it, that a test or a filter then allows to be undefined.
pub(super) static GUARDED: LazyLock<Option<Regex>> = LazyLock::new(|| {
    // Classes of Unicode would take a tenth of the time that the playbooks need to load.
    let word = r"[[:word:][:^ascii:]]+";
    let guard = r"(?-u:\s*(?:is\s+(?:not\s+)?(?:un)?defined|\|\s*(?:default|d)\b))";
    Regex::new(&format!(r"({word})(?:\.{word}|\[[^\]]*\])*{guard}")).ok()
});

/// The variables of a file.
#[derive(Debug, Default)]
pub(crate) struct Variables {
    pub definitions: Vec<Definition>,
    pub references: Vec<Reference>,
    /// Variables that it tests with `is defined`, or gives a `default`.
    pub optional: Vec<String>,
    /// Whether it uses roles or `include_vars`, which can define any variable.
    pub has_indirect_definitions: bool,
    /// The modules and keywords of its plays and tasks.
    pub keywords: Vec<String>,
    /// Strings that can be the name of a variable: plain values, and the words in templates that look variables up by name.
    pub names: Vec<String>,
}

#[derive(Debug)]
pub(crate) struct Definition {
    pub name: String,
    /// Whether it is the result of a task: `register` or `set_fact`.
    pub is_result: bool,
    pub span: Span,
}

#[derive(Debug)]
pub(crate) struct Reference {
    /// The variable and the keys after it, such as `kup.node.needs_drain`.
    pub path: String,
    pub span: Span,
    /// The module or keyword that gets the value.
    pub keyword: String,
}

impl Reference {
    pub(crate) fn name(&self) -> &str {
        self.path.split('.').next().unwrap_or_default()
    }
}

impl Variables {
    /// Reads a file with plays, with tasks, or with variables.
    pub(crate) fn from_document(document: &Node, templar: &Templar) -> Self {
        let mut reader = Reader { found: Self::default(), templar, keyword: String::new() };
        match &document.value {
            Yaml::Map(_) => reader.definitions(document, false),
            _ => reader.entries(document),
        }
        reader.found
    }

    /// Reads the value of a variable.
    pub(crate) fn from_value(value: &Node, templar: &Templar) -> Self {
        let mut reader = Reader { found: Self::default(), templar, keyword: String::new() };
        reader.templates(value);
        reader.found
    }
}

struct Reader<'a> {
    found: Variables,
    templar: &'a Templar,
    keyword: String,
}

impl Reader<'_> {
    /// Reads a list of plays, tasks and blocks.
    fn entries(&mut self, list: &Node) {
        let entries = list.as_seq().unwrap_or_default().iter();
        for (key, value) in entries.flat_map(|entry| entry.as_map().unwrap_or_default()) {
            self.keyword(&normalise(key.as_str().unwrap_or_default()), value);
        }
    }

    fn keyword(&mut self, name: &str, value: &Node) {
        self.found.has_indirect_definitions |= INDIRECT.contains(&name);
        self.found.keywords.push(name.to_owned());
        name.clone_into(&mut self.keyword);
        match name {
            _ if SECTIONS.contains(&name) => self.entries(value),
            _ if CONDITIONS.contains(&name) => self.conditions(value),
            "vars" => self.definitions(value, false),
            "set_fact" | "add_host" => self.definitions(value, true),
            "register" => self.define(value, true),
            "vars_prompt" => {
                for name in list_of(value).iter().filter_map(|prompt| prompt.get("name")) {
                    self.define(name, false);
                }
            }
            "loop_control" => {
                for name in ["loop_var", "index_var"].iter().filter_map(|key| value.get(key)) {
                    self.define(name, false);
                }
                self.templates(value);
            }
            "assert" => {
                value.get("that").into_iter().for_each(|that| self.conditions(that));
                self.templates(value);
            }
            _ => self.templates(value),
        }
    }

    fn definitions(&mut self, mapping: &Node, is_result: bool) {
        match mapping.as_map() {
            Some(entries) => entries.iter().for_each(|(name, _)| self.define(name, is_result)),
            // Such as `set_fact: a=1 b=2`.
            None => self.found.has_indirect_definitions |= mapping.value != Yaml::Null,
        }
        self.templates(mapping);
    }

    fn define(&mut self, name: &Node, is_result: bool) {
        let Some(text) = name.as_str() else { return };
        let span = name.span.clone();
        self.found.definitions.push(Definition { name: text.to_owned(), is_result, span });
    }

    fn conditions(&mut self, conditions: &Node) {
        for condition in list_of(conditions) {
            match &condition.value {
                Yaml::Str(text) if !self.templar.is_template(text) => {
                    self.template(&format!("{{{{ {text} }}}}"), &condition.span);
                }
                _ => self.templates(&condition),
            }
        }
    }

    fn templates(&mut self, node: &Node) {
        match &node.value {
            Yaml::Str(text) if self.templar.is_template(text) => self.template(text, &node.span),
            Yaml::Str(text) if !LABELS.contains(&&*self.keyword) => {
                self.found.names.push(text.clone());
            }
            Yaml::Seq(items) => items.iter().for_each(|item| self.templates(item)),
            Yaml::Map(entries) => entries.iter().for_each(|(_, value)| self.templates(value)),
            _ => {}
        }
    }

    fn template(&mut self, text: &str, span: &Span) {
        // The loader reports errors of syntax. What only Python's Jinja can parse is not checked.
        let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_').map(str::to_owned);
        let Ok(template) = self.templar.environment().template_from_str(text) else {
            return self.found.names.extend(words);
        };
        let mut paths: Vec<_> = template.undeclared_variables(true).into_iter().collect();
        paths.sort();
        if paths
            .iter()
            .any(|path| path.split('.').next().is_some_and(|name| BY_NAME.contains(&name)))
        {
            self.found.names.extend(words);
        }
        let references = paths.into_iter().map(|path| Reference {
            path,
            span: span.clone(),
            keyword: self.keyword.clone(),
        });
        self.found.references.extend(references);

        let guarded = GUARDED.iter().flat_map(|pattern| pattern.captures_iter(text));
        self.found.optional.extend(guarded.map(|found| found[1].to_owned()));
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::path::Path;

    use super::*;
    use crate::source::load_str;
    use crate::template::Settings;
    use crate::upgrade::declarations;
    use crate::upgrade::playbooks::builtin::FILES;
    use crate::vars::{STATE, is_magic};

    fn read(text: &str) -> Variables {
        let document = load_str(text, Path::new("test.yml")).expect("valid YAML");
        Variables::from_document(&document, &Templar::new(Settings::default()))
    }

    #[test]
    fn conditions_and_templates_are_references_in_any_style() {
        let variables = read(
            "- block: [{debug: {msg: '{{ a.b | default(c) }}'}, when: [d is defined, e.f > 1], register: g}]\n\
             - upgrade_guard: {wait_for_objects: [{until: status.active}]}\n",
        );

        let paths: Vec<_> = variables.references.iter().map(|found| &*found.path).collect();
        assert_eq!(paths, ["a.b", "c", "d", "e.f"]);
        assert_eq!(variables.optional, ["a", "d"]);
        assert!(matches!(&variables.definitions[..], [only] if only.name == "g" && only.is_result));
    }

    /// A user's variable cannot steer the playbooks if they read only settings and reserved names.
    #[test]
    fn built_in_files_read_only_settings_the_state_and_reserved_names() {
        let templar = Templar::new(Settings::default());
        let files = FILES.iter().filter(|file| file.path.ends_with(".yml"));
        let files: Vec<_> = files.map(|file| (&file.path, read(&file.text))).collect();
        let definitions = || files.iter().flat_map(|(_, variables)| &variables.definitions);
        let parameters: BTreeSet<_> =
            definitions().filter(|found| !found.is_result).map(|found| &*found.name).collect();

        let mut problems = Vec::new();
        for (path, variables) in &files {
            for name in variables.references.iter().map(Reference::name) {
                let is_given = declarations::get().setting(name).is_some()
                    || is_magic(name)
                    || templar.is_global(name)
                    // The first is in the name of a task, the second in that of an import.
                    || [STATE, "item", "moment", "node_steps"].contains(&name);
                let is_own = variables.definitions.iter().any(|found| found.name == name);
                let is_of_command = name.starts_with("kup_trial_");

                if !is_given && !name.starts_with("kup_") {
                    problems.push(format!("{path} reads {name}, which a user can set"));
                } else if !is_given && !is_own && !is_of_command && !parameters.contains(name) {
                    problems.push(format!("{path} reads {name}, which is another file's result"));
                }
            }
        }
        assert!(problems.is_empty(), "{problems:#?}");
    }

    #[test]
    fn built_in_files_load_no_variables() {
        let loading = FILES.iter().filter(|file| {
            ["vars_files:", "include_vars:"].iter().any(|keyword| file.text.contains(keyword))
        });
        assert_eq!(loading.map(|file| &*file.path).collect::<Vec<_>>(), [""; 0]);
    }
}
