//! Schemas of playbooks and files of tasks.

use serde_json::{Map, Value as Json, json};

use super::DIALECT;
use super::values::{accepted, boolean, integer, list, number, or_template, text};
use crate::playbook::{Statement, play_keywords, task_keywords};
use crate::upgrade::MODULES;
use kup_host::module_utils::Spec;

const COLLECTION: &str = "ansible.builtin";

pub(super) fn playbook() -> Json {
    let mut properties: Map<_, _> =
        play_keywords().map(|name| (name.to_owned(), keyword(name))).collect();
    for section in ["pre_tasks", "tasks", "post_tasks", "handlers"] {
        properties.insert(section.to_owned(), json!({"$ref": "#/$defs/tasks"}));
    }
    for import in ["import_playbook", "ansible.builtin.import_playbook"] {
        properties.insert(import.to_owned(), json!({"type": "string"}));
    }
    // An import can have a condition, a play cannot.
    properties.insert("when".to_owned(), keyword("when"));
    let play = json!({"type": "object", "properties": properties, "additionalProperties": false});
    with_definitions(json!({"type": "array", "items": play}))
}

pub(super) fn tasks() -> Json {
    with_definitions(json!({"$ref": "#/$defs/tasks"}))
}

/// Adds the definitions of tasks and of all modules.
fn with_definitions(mut schema: Json) -> Json {
    let mut definitions = Map::new();
    let mut properties: Map<_, _> =
        task_keywords().map(|name| (name.to_owned(), keyword(name))).collect();
    for section in ["block", "rescue", "always"] {
        properties.insert(section.to_owned(), json!({"$ref": "#/$defs/tasks"}));
    }
    properties.insert("rescued_when".to_owned(), keyword("when"));
    let mut modules = Vec::new();
    let mut add = |spec: &Spec| {
        let name = spec.declaration.name;
        definitions.insert(name.to_owned(), arguments(spec));
        // The modules of clusters are in a collection of their own.
        let collection = match spec.declaration.groups {
            [] => COLLECTION,
            _ => "kubernetes.core",
        };
        for written in [name.to_owned(), format!("{collection}.{name}")] {
            properties.insert(written.clone(), json!({"$ref": format!("#/$defs/{name}")}));
            modules.push(written);
        }
    };
    for statement in Statement::ALL {
        add(&statement.spec().run_by(()));
    }
    let registry = MODULES;
    for spec in registry.names().into_iter().filter_map(|name| registry.find(name)) {
        if !spec.declaration.is_internal {
            add(&spec.run_by(()));
        }
    }
    // Any other name can be that of a custom module, but a task has only one module.
    let known: Map<_, _> = properties.keys().map(|name| (name.clone(), json!(true))).collect();
    let has_module: Vec<_> = modules.iter().map(|name| json!({"required": [name]})).collect();
    let task = json!({
        "type": "object",
        "properties": properties,
        "if": {"anyOf": has_module},
        "then": {
            "properties": known,
            "patternProperties": {"^with_": true},
            "additionalProperties": false,
        },
    });
    definitions.insert("tasks".to_owned(), json!({"type": ["array", "null"], "items": task}));
    schema["$schema"] = json!(DIALECT);
    schema["$defs"] = Json::Object(definitions);
    schema
}

/// Returns the schema of a module's arguments.
fn arguments(spec: &Spec) -> Json {
    let module = (spec.schema)().to_value();
    let types = module["properties"].as_object();
    let types = types.into_iter().flatten().filter(|(name, _)| !name.starts_with('_'));
    let mut properties: Map<_, _> =
        types.map(|(name, schema)| (name.clone(), accepted(schema, &module["$defs"]))).collect();
    let names = (spec.arguments)();
    // Aliases have no type of their own.
    for name in names {
        properties.entry((*name).to_owned()).or_insert_with(|| json!({}));
    }
    let mut schema = json!({"type": ["object", "string", "null"], "properties": properties});
    if spec.free_form.is_some() {
        schema["type"] = json!(["object", "string", "number", "boolean", "array", "null"]);
    }
    if !names.is_empty() {
        schema["additionalProperties"] = json!(false);
    }
    if let Some(about) = module["description"].as_str() {
        schema["description"] = json!(about.replace('\n', " "));
    }
    schema
}

/// Returns the schema of a keyword's value, which may always be a template.
fn keyword(name: &str) -> Json {
    match name {
        "become" | "any_errors_fatal" | "ignore_errors" | "ignore_unreachable" | "no_log"
        | "run_once" | "check_mode" | "diff" | "delegate_facts" | "gather_facts"
        | "force_handlers" => boolean(),
        "port" | "throttle" | "timeout" | "retries" | "async" | "poll" | "gather_timeout" => {
            integer()
        }
        "delay" => number(),
        "order" => or_template(json!({
            "enum": ["inventory", "sorted", "reverse_sorted", "reverse_inventory", "shuffle", null],
        })),
        "name"
        | "connection"
        | "remote_user"
        | "become_user"
        | "become_method"
        | "become_exe"
        | "become_flags"
        | "delegate_to"
        | "user"
        | "register"
        | "strategy"
        | "debugger"
        | "max_fail_percentage" => text(),
        "when" | "until" | "changed_when" | "failed_when" | "break_when" | "serial" | "tags"
        | "notify" | "listen" | "hosts" | "stand_ins" | "collections" => list(text()),
        "vars_files" => list(list(text())),
        "vars" | "loop_control" => or_template(json!({"type": ["object", "null"]})),
        "args" | "environment" | "module_defaults" => {
            or_template(json!({"type": ["object", "array", "null"]}))
        }
        "roles" | "vars_prompt" => json!({"type": ["array", "null"]}),
        _ => json!({}),
    }
}
