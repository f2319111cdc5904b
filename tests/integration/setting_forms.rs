//! A setting means the same as a literal, as a template, and in the `vars` of a play.

use rand::SeedableRng;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use serde_json::{Map, Value as Json, json};

use crate::support::test::Test;

const DECLARATIONS: &str = include_str!("../../playbooks/meta/argument_specs.yml");

/// Returns a text for each setting that is a flag or a time, and for one that is a list.
fn texts(seed: u64) -> Map<String, Json> {
    let mut random = StdRng::seed_from_u64(seed);
    let declarations: Json = serde_yaml::from_str(DECLARATIONS).expect("YAML");
    let sections = declarations["argument_specs"].as_object().expect("sections").values();
    let settings = sections.flat_map(|section| section["options"].as_object().expect("options"));

    let texts = settings.filter_map(|(name, setting)| {
        let spellings: &[&str] = match setting["type"].as_str()? {
            "bool" => &["no", "False", "0", "off", "yes", "true", ""],
            "seconds" => &["90", "10m", "1h30m", ""],
            _ if name == "health_ignore" => &["a/*, b/*", "['a/*']", ""],
            _ => return None,
        };
        Some((name.clone(), json!(spellings.choose(&mut random))))
    });
    texts.collect()
}

/// Returns a procedure that writes these settings to a file, as its tasks see them.
fn procedure(settings: &Map<String, Json>, inventory: &Json, of_play: &Json) -> Test {
    let test = Test::new().file("hosts", "[kube_control_plane]\ncp1 ansible_connection=local\n");
    test.args("init").run();

    let pairs: Vec<_> = settings.keys().map(|name| format!("'{name}': {name}")).collect();
    let content = format!("{{{{ {{{} }} | to_json }}}}", pairs.join(", "));
    let tasks = json!([
        {"import_tasks": "tasks/soak.yml", "when": false},
        {"copy": {"content": content, "dest": test.path("seen")}},
    ]);
    let play = json!([{"hosts": "all", "gather_facts": false, "vars": of_play, "tasks": tasks}]);
    test.file("site.yml", play.to_string())
        .file("group_vars/all.yml", inventory.to_string())
        .args("site.yml -i hosts")
}

#[test]
fn each_form_gives_the_same_value() {
    for seed in 0..3 {
        let texts = texts(seed);
        let templates =
            texts.iter().map(|(name, text)| (name.clone(), format!("{{{{ {text} }}}}")));
        let (literals, templates, none) = (json!(texts), templates.collect::<Json>(), json!({}));

        let forms =
            [(&literals, &none), (&templates, &none), (&none, &literals), (&none, &templates)];
        let seen = forms.map(|(inventory, of_play)| {
            let run = procedure(&texts, inventory, of_play);
            run.run();
            serde_json::from_str::<Map<String, Json>>(&run.read("seen")).expect("JSON")
        });

        assert!(seen[0].len() > 20 && !seen[0].values().any(Json::is_string), "{:?}", seen[0]);
        assert!(seen.iter().all(|own| *own == seen[0]), "seed {seed}: {seen:#?}");
    }
}

#[test]
fn wrong_value_is_refused_before_the_first_task_in_each_form() {
    for (value, message) in [
        ("soon", "cannot use 'drain_timeout'"),
        ("{{ 'soon' }}", "cannot use 'drain_timeout'"),
        ("{{ my_timout }}", "'my_timout' is undefined"),
        ("{{ 5 | minuts }}", "minuts"),
    ] {
        let (setting, none) = (json!({"drain_timeout": value}), json!({}));
        for (inventory, of_play) in [(&setting, &none), (&none, &setting)] {
            let run = procedure(setting.as_object().expect("a mapping"), inventory, of_play);

            let output = run.start().end();

            assert!(matches!(output.code, Some(4 | 5)) && output.contains(message), "{output}");
            assert!(!output.contains("TASK"), "{output}");
        }
    }
}

#[test]
fn template_can_read_what_the_run_defines_later() {
    let setting = json!({"drain_timeout": "{{ ansible_processor_count * later }}"});
    let run = procedure(setting.as_object().expect("a mapping"), &setting, &json!({}));
    let first = "- {hosts: all, tasks: [set_fact: {later: 60}]}\n- import_playbook: main.yml\n";

    run.file("main.yml", run.read("site.yml")).file("site.yml", first).run();

    assert!(run.read("seen").ends_with("0}"), "{}", run.read("seen"));
}

#[test]
fn variable_of_other_playbooks_keeps_its_value_if_the_run_does_not_use_the_setting() {
    let foreign = json!({"kubeadm_patches": [{"target": "etcd"}]});
    let run = procedure(&Map::new(), &foreign, &json!({}));
    let tasks = json!([
        {"import_tasks": "tasks/soak.yml", "when": false},
        {"debug": {"msg": "{{ lookup('template', 'own.j2') }}"}},
    ]);
    let play = json!([{"hosts": "all", "gather_facts": false, "tasks": tasks}]);
    let run = run.file("site.yml", play.to_string());

    run.file("own.j2", "for {{ kubeadm_patches[0].target }}").stdout_contains("for etcd").run();
}
