//! `--list` and `--host`: the inventory as a JSON, YAML or TOML document.

use std::collections::HashSet;

use indexmap::IndexSet;
use minijinja::value::ValueKind;

use super::variables::{Form, Variables};
use crate::engine::LoadError;
use crate::source::Error;
use crate::template::yaml::{self, Style};
use crate::template::{JsonStyle, TemplateError, Value, write_json};

/// Maximum nesting depth of groups; a YAML parser cannot read deeper documents.
const MAX_DEPTH: usize = 1000;

/// Returns the whole inventory, reduced to these hosts, in the structure of the output format.
pub(super) fn list(variables: &Variables, hosts: IndexSet<String>) -> Result<Value, LoadError> {
    let mut lister =
        Lister { variables, hosts, written_hosts: HashSet::new(), written_groups: HashSet::new() };
    match variables.form() {
        Form::Yaml => Ok(map(lister.nested("all", 0)?.map(|all| ("all".to_owned(), all)))),
        Form::Toml => lister.tables(),
        Form::Json | Form::Text => lister.flat(),
    }
}

/// Serializes the document.
pub(super) fn write(
    document: &Value,
    form: Form,
    warnings: &mut Vec<String>,
) -> Result<String, LoadError> {
    let failed = |error: TemplateError| LoadError::from(Error::new(error.message));
    match form {
        Form::Yaml => {
            let style = Style { flow_leaves: false, anchors: true, ..Style::default() };
            yaml::dump(document, &style).map_err(failed)
        }
        Form::Toml if is_empty(document) => {
            // Ansible exits with the same code but prints no message.
            Err(Error::new("cannot show the inventory as TOML: the document would be empty").into())
        }
        Form::Toml => Ok(toml::to_string(&table(document)?)
            .map_err(|error| unrepresentable(&error.to_string()))?),
        Form::Json | Form::Text => {
            let style = JsonStyle { indent: Some(4), sorted: true, ascii: false, separators: None };
            write_json(document, &style).or_else(|error| {
                let notice = "Could not sort JSON output due to issues while sorting keys";
                warnings.push(format!("{notice}: {}", error.message));
                write_json(document, &JsonStyle { sorted: false, ..style }).map_err(failed)
            })
        }
    }
}

fn map<K: Into<Value>>(entries: impl IntoIterator<Item = (K, Value)>) -> Value {
    Value::from_pairs(entries.into_iter().map(|(key, value)| (key.into(), value)))
}

fn is_empty(value: &Value) -> bool {
    value.len() == Some(0)
}

struct Lister<'a> {
    variables: &'a Variables,
    /// Hosts to show.
    hosts: IndexSet<String>,
    /// Hosts whose variables have already been written.
    written_hosts: HashSet<String>,
    /// Groups that have already been written.
    written_groups: HashSet<String>,
}

impl Lister<'_> {
    /// Returns the group's own hosts; those of `all` are listed in its child groups.
    fn hosts_of(&self, group: &str) -> Vec<String> {
        let inventory = self.variables.inventory();
        let hosts = inventory.own_hosts(group).filter(|_| group != "all");
        hosts.filter(|host| self.hosts.contains(*host)).map(str::to_owned).collect()
    }

    fn children_of(&self, group: &str) -> Vec<String> {
        self.variables.inventory().children(group).map(str::to_owned).collect()
    }

    /// Returns the group's variables if they are exported separately from those of hosts.
    fn exported(&self, group: &str) -> Result<Value, LoadError> {
        if self.variables.export {
            self.variables.for_group(group)
        } else {
            Ok(map([] as [(&str, Value); 0]))
        }
    }

    /// Returns the group and all its descendants, parents first.
    fn groups_from(&mut self, group: &str) -> Vec<String> {
        let mut groups = vec![group.to_owned()];
        let mut open = vec![self.children_of(group).into_iter()];
        while let Some(children) = open.last_mut() {
            match children.next() {
                Some(child) if self.written_groups.insert(child.clone()) => {
                    open.push(self.children_of(&child).into_iter());
                    groups.push(child);
                }
                Some(_) => {}
                None => drop(open.pop()),
            }
        }
        groups
    }

    /// Returns the format of an inventory script: all groups at the top level, and the hosts'
    /// variables in `_meta`.
    fn flat(&mut self) -> Result<Value, LoadError> {
        let mut all = Vec::new();
        for group in self.groups_from("all") {
            let texts = |texts: Vec<String>| texts.into_iter().map(Value::from).collect::<Value>();
            let parts = [
                ("hosts", texts(self.hosts_of(&group))),
                ("children", texts(self.children_of(&group))),
                ("vars", self.exported(&group)?),
            ];
            let parts = map(parts.into_iter().filter(|(_, part)| !is_empty(part)));
            if !is_empty(&parts) {
                all.push((group, parts));
            }
        }
        let mut variables = Vec::new();
        for host in &self.hosts {
            let values = self.variables.for_host(host)?;
            if !is_empty(&values) {
                variables.push((host.as_str(), values));
            }
        }
        all.push(("_meta".to_owned(), map([("hostvars", map(variables))])));
        Ok(map(all))
    }

    /// Returns the format of a YAML inventory: groups nested in groups. A group that has already
    /// been written is only named.
    fn nested(&mut self, group: &str, depth: usize) -> Result<Option<Value>, LoadError> {
        if depth > MAX_DEPTH {
            return Err(
                Error::new("cannot show the groups as YAML: they are nested too deeply").into()
            );
        }
        let nothing = || map([] as [(&str, Value); 0]);
        let mut children = Vec::new();
        for child in self.children_of(group) {
            if self.written_groups.contains(&child) {
                children.push((child, nothing()));
            } else {
                children.extend(
                    self.nested(&child, depth + 1)?.map(|content| (child.clone(), content)),
                );
                self.written_groups.insert(child);
            }
        }
        let hosts = self.hosts_with_variables(group)?;
        let parts =
            [("children", map(children)), ("hosts", hosts), ("vars", self.exported(group)?)];
        let parts = map(parts.into_iter().filter(|(_, part)| !is_empty(part)));
        Ok((!is_empty(&parts)).then_some(parts))
    }

    fn hosts_with_variables(&mut self, group: &str) -> Result<Value, LoadError> {
        let mut hosts = Vec::new();
        for host in self.hosts_of(group) {
            let values = match self.written_hosts.insert(host.clone()) {
                true => self.variables.for_host(&host)?,
                false => map([] as [(&str, Value); 0]),
            };
            hosts.push((host, values));
        }
        Ok(map(hosts))
    }

    /// Returns the format of a TOML inventory: a table for each group, with `children` by name.
    fn tables(&mut self) -> Result<Value, LoadError> {
        let mut all = Vec::new();
        for group in self.groups_from("all") {
            let children = self.children_of(&group).into_iter().filter(|_| group != "all");
            let children: Value = children.map(Value::from).collect();
            let hosts = self.hosts_with_variables(&group)?;
            let parts =
                [("children", children), ("hosts", hosts), ("vars", self.exported(&group)?)];
            let parts = map(parts.into_iter().filter(|(_, part)| !is_empty(part)));
            if !is_empty(&parts) {
                all.push((group, parts));
            }
        }
        Ok(map(all))
    }
}

fn unrepresentable(what: &str) -> Error {
    Error::new(format!(
        "The source inventory contains a value that cannot be represented in TOML: {what}"
    ))
}

fn table(value: &Value) -> Result<toml::Value, Error> {
    let items = || value.try_iter().into_iter().flatten();
    Ok(match value.kind() {
        ValueKind::Bool => toml::Value::Boolean(value.is_true()),
        ValueKind::Number => match i64::try_from(value.clone()) {
            Ok(number) if value.is_integer() => toml::Value::Integer(number),
            _ => toml::Value::Float(f64::try_from(value.clone()).unwrap_or_default()),
        },
        ValueKind::String => toml::Value::String(value.as_str().unwrap_or_default().to_owned()),
        ValueKind::Seq => {
            toml::Value::Array(items().map(|item| table(&item)).collect::<Result<_, _>>()?)
        }
        ValueKind::Map => {
            let entries = items().map(|key| {
                let name = key.as_str().ok_or_else(|| {
                    Error::new(format!(
                        "The source inventory contains a non-string key ({key}) which cannot be \
                         represented in TOML. The specified key will need to be converted to a \
                         string."
                    ))
                    .with_help(
                        "quote the key where it is defined; playbooks that look it up as a \
                         number must then use a string",
                    )
                })?;
                Ok((name.to_owned(), table(&value.get_item(&key).unwrap_or_default())?))
            });
            toml::Value::Table(entries.collect::<Result<_, Error>>()?)
        }
        ValueKind::None => return Err(unrepresentable("null")),
        _ => return Err(unrepresentable(&value.to_string())),
    })
}
