//! Inventory sources of all formats, and patterns that select hosts.

use std::path::PathBuf;

use kup_play::inventory::{Inventory, Pattern, Reading};
use kup_play::settings::Config;
use kup_play::source::Error;
use kup_play::template::{Layer, Variable};

use crate::support::test::Test;

/// Loads sources with default settings.
fn load_sources(
    sources: &[String],
    playbook_dir: Option<PathBuf>,
) -> Result<(Inventory, Vec<String>), Error> {
    let mut reading = Reading::from_config(&Config::default())?;
    reading.cluster_source = kup_play::engine_settings().cluster_source;
    reading.playbook_dir = playbook_dir;
    Inventory::load(sources, &reading)
}

fn source(test: &Test, name: &str) -> String {
    test.path(name).display().to_string()
}

fn load(test: &Test, name: &str) -> Inventory {
    let (inventory, warnings) =
        load_sources(&[source(test, name)], None).unwrap_or_else(|error| panic!("{error}"));
    assert_eq!(warnings, Vec::<String>::new());
    inventory
}

/// The error, with relative paths.
fn load_error(test: &Test, name: &str) -> String {
    let error = load_sources(&[source(test, name)], None).expect_err("the inventory is valid");
    error.to_string().replace(&format!("{}/", test.directory().display()), "")
}

fn inventory(name: &str, text: &str) -> Inventory {
    load(&Test::new().file(name, text), name)
}

fn error(name: &str, text: &str) -> String {
    load_error(&Test::new().file(name, text), name)
}

/// The value of a variable by precedence, as JSON.
fn variable(inventory: &Inventory, host: &str, name: &str) -> String {
    let mut merged = Layer::new();
    for (_, layer) in inventory.layers(host) {
        merged.extend(layer.iter().map(|(name, value)| (name.clone(), value.clone())));
    }
    match merged.get(name) {
        Some(Variable::Source(node)) => node.to_json().to_string(),
        Some(Variable::Data(value)) => value.to_string(),
        None => "undefined".to_owned(),
    }
}

fn pattern(text: &str) -> Pattern {
    Pattern::new(text).expect("an empty pattern")
}

fn select(inventory: &Inventory, pattern: &str) -> String {
    inventory.select(&self::pattern(pattern)).unwrap_or_else(|error| panic!("{error}")).0.join(" ")
}

const CLUSTER: &str = "\
all:
  vars:
    cluster: lab
  children:
    kube_control_plane:
      hosts:
        cp1: {ansible_host: 10.0.0.1}
        cp2:
    kube_node:
      hosts:
        w[1:3]:
      vars:
        zone: a
    k8s:
      children:
        kube_control_plane:
        kube_node:
";

#[test]
fn yaml_inventory_has_groups_hosts_and_variables() {
    let inventory = inventory("hosts.yml", CLUSTER);
    assert_eq!(inventory.host_names(), ["cp1", "cp2", "w1", "w2", "w3"]);
    assert_eq!(inventory.group_hosts("k8s"), ["cp1", "cp2", "w1", "w2", "w3"]);
    assert_eq!(inventory.group_names("w2"), ["k8s", "kube_node"]);
    assert_eq!(variable(&inventory, "cp1", "ansible_host"), "\"10.0.0.1\"");
    assert_eq!(variable(&inventory, "w3", "zone"), "\"a\"");
    assert_eq!(variable(&inventory, "w3", "cluster"), "\"lab\"");
    let groups: Vec<String> = inventory.groups().into_iter().map(|(name, _)| name).collect();
    assert_eq!(groups, ["all", "ungrouped", "kube_control_plane", "kube_node", "k8s"]);
}

#[test]
fn ini_inventory_reads_values_as_python_literals() {
    let inventory = inventory(
        "hosts",
        "lonely\n\
         [kube_node]\n\
         w1 ansible_host=10.0.0.2 n=1 list='[1, 2]' text=\"a b\" flag=True other=true # comment\n\
         w[2:3]:2222\n\
         [kube_node:vars]\n\
         zone = a\n\
         mode = 0644\n\
         dict = {'a': 1}\n\
         [k8s:children]\n\
         kube_node\n",
    );
    assert_eq!(inventory.group_hosts("all"), ["lonely", "w1", "w2", "w3"]);
    assert_eq!(inventory.group_names("lonely"), ["ungrouped"]);
    for (name, value) in [
        ("n", "1"),
        ("list", "[1,2]"),
        ("text", "\"a b\""),
        ("flag", "true"),
        ("other", "\"true\""),
        ("zone", "\"a\""),
        ("mode", "\"0644\""),
        ("dict", "{\"a\":1}"),
        ("ansible_host", "\"10.0.0.2\""),
    ] {
        assert_eq!(variable(&inventory, "w1", name), value, "{name}");
    }
    assert_eq!(variable(&inventory, "w3", "ansible_port"), "2222");
}

#[test]
fn host_list_needs_no_file() {
    let sources = ["cp1,w[1:2],10.0.0.9:22,".to_owned()];
    let (inventory, _) = load_sources(&sources, None).expect("an inventory");
    assert_eq!(inventory.host_names(), ["cp1", "w1", "w2", "10.0.0.9"]);
    assert_eq!(variable(&inventory, "10.0.0.9", "ansible_port"), "22");
    assert_eq!(inventory.source_file("cp1"), None);
}

#[test]
fn variables_have_precedence_of_ansible() {
    let test = Test::new()
        .file(
            "inv/hosts.yml",
            "all: {vars: {v: 1, a: 1}, hosts: {h: {v: 8, e: 8}}, children: {g: {hosts: {h: }, vars: {v: 3, b: 3}}}}",
        )
        .file("inv/group_vars/all.yml", "v: 4\na: 4\nb: 4\n")
        .file("play/group_vars/all/x.yml", "v: 5\nb: 5\n")
        .file("play/group_vars/all/y.yaml", "v: 5\n")
        .file("play/group_vars/all/ignored.txt", "v: wrong\n")
        .file("inv/group_vars/g.yaml", "v: 6\nc: 6\nd: 6\n")
        .file("play/group_vars/g", "v: 7\nd: 7\n")
        .file("inv/host_vars/h.json", "{\"v\": 9, \"e\": 9}")
        .file("play/host_vars/h.yml", "v: 10\n");
    let (inventory, warnings) =
        load_sources(&[source(&test, "inv/hosts.yml")], Some(test.path("play")))
            .unwrap_or_else(|error| panic!("{error}"));
    assert_eq!(warnings, Vec::<String>::new());
    for (name, value) in [("v", "10"), ("a", "4"), ("b", "5"), ("c", "6"), ("d", "7"), ("e", "9")] {
        assert_eq!(variable(&inventory, "h", name), value, "{name}");
    }
    let levels: Vec<_> = inventory.layers("h").into_iter().map(|(level, _)| level).collect();
    assert!(levels.is_sorted(), "{levels:?}");
}

#[test]
fn group_variables_win_by_depth_then_priority() {
    let inventory = inventory(
        "hosts.yml",
        "
all:
  children:
    zz: {hosts: {h: }, vars: {depth: outer, name: zz, prio: zz}}
    aa: {hosts: {h: }, vars: {name: aa, prio: aa, ansible_group_priority: 10}}
    outer: {children: {inner: {hosts: {h: }, vars: {depth: inner}}}}
",
    );
    assert_eq!(variable(&inventory, "h", "depth"), "\"inner\"");
    assert_eq!(variable(&inventory, "h", "prio"), "\"aa\"");
}

#[test]
fn variable_precedence_changes_when_tasks_add_groups() {
    let mut inventory = inventory(
        "hosts",
        "[a]
h
[b]
h
[a:vars]
x=a
[b:vars]
x=b
[top]
[top:vars]
x=top
top=1
",
    );
    assert_eq!(variable(&inventory, "h", "x"), "\"b\"");
    assert_eq!(variable(&inventory, "h", "top"), "undefined");
    // Group a is now deeper than b, and its parent has variables.
    inventory.add_to_group("other", "a", &["top".to_owned()]).expect("cannot add the host");
    assert_eq!(variable(&inventory, "h", "x"), "\"a\"");
    assert_eq!(variable(&inventory, "h", "top"), "1");
    assert_eq!(inventory.group_names("h"), ["a", "b", "top"]);
}

#[test]
fn group_variables_win_by_depth_in_diamond() {
    let inventory = inventory(
        "hosts.yml",
        "
all:
  children:
    top: {vars: {x: top, top: 1}, children: {left: , right: }}
    left: {vars: {x: left, left: 1}, children: {bottom: }}
    right: {vars: {x: right}, children: {middle: }}
    middle: {vars: {x: middle}, children: {bottom: }}
    bottom: {hosts: {h: }}
",
    );
    let expected = [("x", "\"middle\""), ("top", "1"), ("left", "1")];
    for (name, value) in expected {
        assert_eq!(variable(&inventory, "h", name), value, "{name}");
    }
    assert_eq!(inventory.group_names("h"), ["bottom", "left", "middle", "right", "top"]);
}

#[test]
fn wildcard_selects_each_host_once_in_group_order() {
    let inventory = inventory("hosts", "[b]\nb1\n[a]\na1\nb1\n[b:children]\na\nc\n[c]\nc1\na1\n");
    let pattern = Pattern::new("~[bc]$").expect("a pattern");
    assert_eq!(inventory.select(&pattern).expect("hosts").0, ["b1", "a1", "c1"]);
}

#[test]
fn inventory_directory_merges_its_sources() {
    let test = Test::new()
        .file("inv/01-hosts.yml", "all: {hosts: {a: {x: 1}}}")
        .file("inv/02-more", "b\n[g]\na x=2\n")
        .file("inv/notes.md", "no inventory")
        .file("inv/old.bak", "no inventory")
        .file("inv/group_vars/g.yml", "y: 3\n");
    let inventory = load(&test, "inv");
    assert_eq!(inventory.host_names(), ["a", "b"]);
    assert_eq!(variable(&inventory, "a", "x"), "2");
    assert_eq!(variable(&inventory, "a", "y"), "3");
    assert_eq!(inventory.source_file("b"), Some(source(&test, "inv/02-more")));
    assert_eq!(inventory.source_dir("b"), Some(source(&test, "inv")));
}

#[test]
fn inventory_script_answers_list_and_host() {
    let script = "#!/bin/sh\n\
        if [ $1 = --list ]; then echo '{\"g\": {\"hosts\": [\"a\"], \"vars\": {\"x\": 1}, \"children\": [\"h\"]}, \"h\": [\"b\"]}'\n\
        else echo \"{\\\"me\\\": \\\"$2\\\"}\"; fi\n";
    let test = Test::new().executable("inv.sh", script);
    let inventory = load(&test, "inv.sh");
    assert_eq!(inventory.group_hosts("g"), ["a", "b"]);
    assert_eq!(variable(&inventory, "b", "me"), "\"b\"");
    assert_eq!(variable(&inventory, "b", "x"), "1");
}

#[test]
fn inventory_error_shows_stderr_when_script_fails() {
    let test = Test::new().executable("inv.sh", "#!/bin/sh\necho no cloud >&2; exit 3\n");
    assert!(load_error(&test, "inv.sh").contains("had an execution error: no cloud"));
}

#[test]
fn pattern_selects_hosts_in_its_own_order() {
    let inventory = inventory("hosts.yml", CLUSTER);
    for (pattern, hosts) in [
        ("all", "cp1 cp2 w1 w2 w3"),
        ("*", "cp1 cp2 w1 w2 w3"),
        ("kube_node:cp1", "w1 w2 w3 cp1"),
        ("kube_node,cp1", "w1 w2 w3 cp1"),
        ("kube_node:!w2", "w1 w3"),
        ("!w2", "cp1 cp2 w1 w3"),
        ("k8s:&kube_node:!w1", "w2 w3"),
        ("!w1:k8s:&kube_node", "w2 w3"),
        ("w*", "w1 w2 w3"),
        ("w?,cp*", "w1 w2 w3 cp1 cp2"),
        ("w[12]", ""),
        ("w[!1-2]", "w3"),
        ("~w[12]$", "w1 w2"),
        ("~(cp|w)2", "cp2 w2"),
        ("kube_node[0]", "w1"),
        ("kube_node[-1]", "w3"),
        ("kube_node[1:]", "w2 w3"),
        ("kube_node[0:1]", "w1 w2"),
        ("kube_node[5:]", ""),
        ("w2", "w2"),
        ("localhost", "localhost"),
        ("kube_node:kube_node", "w1 w2 w3"),
    ] {
        assert_eq!(select(&inventory, pattern), hosts, "{pattern}");
    }
}

#[test]
fn unmatched_pattern_warns_with_nearest_name() {
    let inventory = inventory("hosts.yml", CLUSTER);
    let (hosts, warnings) = inventory.select(&pattern("kube_nodes:cp1")).expect("hosts");
    assert_eq!(hosts, ["cp1"]);
    assert_eq!(
        warnings,
        ["Could not match supplied host pattern, ignoring: kube_nodes (did you mean 'kube_node'?)"]
    );
}

#[test]
fn pattern_fails_when_invalid() {
    let inventory = inventory("hosts.yml", CLUSTER);
    let error =
        |pattern: &str| inventory.select(&self::pattern(pattern)).expect_err(pattern).to_string();
    assert!(error("~w(").starts_with("Invalid host list pattern: ~w("));
    assert!(error("kube_node[9]").contains("No hosts matched the subscripted pattern"));
}

#[test]
fn limit_keeps_order_and_reads_files() {
    let test = Test::new().file("hosts.yml", CLUSTER).file("up.retry", "w3\n\ncp1\n");
    let inventory = load(&test, "hosts.yml");
    let limited = |limit: &str| {
        inventory
            .limit(inventory.group_hosts("all"), &Pattern::limit(limit)?)
            .map(|hosts| hosts.join(" "))
    };
    assert_eq!(limited("w3:cp1"), Ok("cp1 w3".to_owned()));
    assert_eq!(limited(&format!("@{}", source(&test, "up.retry"))), Ok("cp1 w3".to_owned()));
    assert_eq!(limited("!kube_node"), Ok("cp1 cp2".to_owned()));
    assert!(
        limited("@/no/such").is_err_and(|e| e.to_string().contains("Unable to find limit file"))
    );
    assert!(
        inventory.check_limit(&pattern("nosuch")).is_err_and(|error| {
            error.to_string().contains("leaves us with no hosts to target")
        })
    );
}

#[test]
fn localhost_is_implicit_and_not_in_all() {
    let inventory = inventory("hosts.yml", CLUSTER);
    assert!(inventory.contains_host("localhost"));
    assert!(!inventory.group_hosts("all").contains(&"localhost".to_owned()));
    assert_eq!(variable(&inventory, "localhost", "ansible_connection"), "local");
    assert_eq!(variable(&inventory, "localhost", "cluster"), "\"lab\"");
}

#[test]
fn tasks_add_hosts_and_groups() {
    let test = Test::new().file("hosts.yml", CLUSTER).file("group_vars/late.yml", "late: 1\n");
    let mut inventory = load(&test, "hosts.yml");
    inventory
        .add_host("new:2222", &["kube_node".to_owned(), "late".to_owned()], [])
        .expect("cannot add the host");
    assert_eq!(inventory.group_hosts("kube_node"), ["w1", "w2", "w3", "new"]);
    assert_eq!(variable(&inventory, "new", "ansible_port"), "2222");
    assert_eq!(variable(&inventory, "new", "late"), "1");
    inventory.add_to_group("w1", "os_debian", &["os".to_owned()]).expect("cannot add the host");
    assert_eq!(inventory.group_names("w1"), ["k8s", "kube_node", "os", "os_debian"]);
}

#[test]
fn blank_names_are_refused_when_tasks_add_them() {
    let mut inventory = inventory("hosts.yml", CLUSTER);
    let groups = inventory.groups();
    let blank = [" ".to_owned()];
    assert!(inventory.add_host(" ", &[], []).is_err());
    assert!(inventory.add_host("new", &blank, []).is_err());
    assert!(inventory.add_to_group("w1", "", &[]).is_err());
    assert!(inventory.add_to_group("w1", "os", &blank).is_err());
    assert_eq!(inventory.groups(), groups);
}

#[test]
fn deep_group_chain_loads_in_any_order() {
    let count = 20_000;
    let section = |n: usize| format!("[g{n}]\nw{n}\n[g{n}:children]\ng{}\n", n + 1);
    let last = format!("[g{count}]\nlast depth=own\n[g7:vars]\ndepth=7\nseven=7\n");
    for sections in [
        (0..count).map(section).collect::<String>(),
        (0..count).rev().map(section).collect::<String>(),
    ] {
        let inventory = inventory("hosts", &format!("{sections}{last}"));
        assert_eq!(inventory.group_names("last").len(), count + 1);
        assert_eq!(inventory.group_hosts("g0").len(), count + 1);
        assert_eq!(variable(&inventory, "last", "depth"), "\"own\"");
        assert_eq!(variable(&inventory, "w8", "depth"), "7");
        assert_eq!(variable(&inventory, "w6", "seven"), "undefined");
    }
    let circle = format!(
        "{}[g{count}:children]\ng0\n[g{count}]\n",
        (0..count).map(section).collect::<String>()
    );
    assert!(error("hosts", &circle).contains("creates a recursive dependency loop"));
}

#[test]
fn missing_inventory_source_is_a_warning() {
    let (inventory, warnings) =
        load_sources(&["/no/such/hosts".to_owned()], None).expect("an inventory");
    assert_eq!(
        warnings,
        [
            "Unable to parse /no/such/hosts as an inventory source",
            "No inventory was parsed, only implicit localhost is available",
        ]
    );
    assert!(inventory.host_names().is_empty());
}

#[test]
fn inventory_format_is_detected_without_extension() {
    let test = Test::new();
    for text in
        ["all:\n  hosts:\n    cp1:\n", "{\"all\": {\"hosts\": {\"cp1\": null}}}", "[all]\ncp1\n"]
    {
        let inventory = load(&test.file("hosts", text), "hosts");
        assert_eq!(inventory.host_names(), ["cp1"], "{text}");
    }
}

#[test]
fn yaml_inventory_errors_name_their_place() {
    assert_eq!(
        error("hosts.yml", "all:\n  host:\n    cp1:\n"),
        "unexpected key (host) in group (all), only \"vars\", \"children\" and \"hosts\" are valid
  --> hosts.yml:2:3
   |
 2 |   host:
   |   ^
  = help: did you mean 'hosts'?"
    );
    let list = error("hosts.yml", "all:\n  hosts:\n    - cp1\n");
    assert!(list.contains("hosts.yml:3:5") && list.contains("requires a dictionary"), "{list}");
    assert!(error("hosts.yml", "- cp1\n").contains("it should be a dictionary, got: a list"));
    assert!(error("hosts.yml", "all: {hosts: {'w[3:1]': }}").contains("begin <= end"));
    let circle = "a: {children: {b: {children: {a: }}}}";
    assert!(error("hosts.yml", circle).contains("recursive dependency loop"));
}

#[test]
fn ini_inventory_errors_name_their_place() {
    assert_eq!(
        error("hosts", "[kube_node]\nw1 ansible_host 10.0.0.1\n"),
        "Expected key=value host variable assignment, got: ansible_host
  --> hosts:2:4
   |
 2 | w1 ansible_host 10.0.0.1
   |    ^
  = help: put quotes around a value that contains spaces"
    );
    for (text, place, message) in [
        ("[a b]\n", "hosts:1:1", "Invalid section entry"),
        ("[a:childs]\n", "hosts:1:1", "has unknown type: childs"),
        ("[a:vars]\nx\n[a]\n", "hosts:2:1", "Expected key=value, got: x"),
        ("[a:children]\nb\n", "hosts:2:1", "Section [a:children] includes undefined group: b"),
        ("[a:vars]\nx=1\n", "hosts:1:1", "Section [a:vars] not valid for undefined group: a"),
        ("w1 x='a\n", "hosts:1:6", "No closing quotation"),
        ("  w[1]\n", "hosts:1:3", "begin:end"),
        ("[a]\nh\n[b]\n[a:children]\nb\n[b:children]\na\n", "hosts:7:1", "recursive"),
    ] {
        let error = error("hosts", text);
        assert!(error.contains(place) && error.contains(message), "{error}");
    }
}

/// Loads several sources with these settings in ansible.cfg.
fn several(
    test: &Test,
    sources: &[&str],
    settings: &str,
) -> Result<(Inventory, Vec<String>), Error> {
    std::fs::write(test.path("ansible.cfg"), settings).expect("written");
    let reading = Reading::from_config(&Config::from_file(&test.path("ansible.cfg"))?)?;
    let sources: Vec<String> = sources.iter().map(|name| source(test, name)).collect();
    Inventory::load(&sources, &reading)
}

#[test]
fn constructed_uses_variables_of_earlier_sources() {
    let test = Test::new()
        .file("1.yml", CLUSTER)
        .file(
            "2.yml",
            "plugin: constructed\ncompose: {label: \"inventory_hostname ~ '/' ~ zone\"}\ngroups: {labelled: label is defined}\nkeyed_groups: [{key: zone, prefix: zone, parent_group: zones}]\n",
        )
        .file("group_vars/zone_a.yml", "zone_variable: 1\n");
    let (inventory, warnings) = several(&test, &["1.yml", "2.yml"], "").expect("an inventory");
    assert_eq!(warnings, Vec::<String>::new());
    assert_eq!(inventory.group_hosts("zones"), ["w1", "w2", "w3"]);
    assert_eq!(inventory.group_hosts("labelled"), ["w1", "w2", "w3"]);
    assert_eq!(variable(&inventory, "w2", "label"), "w2/a");
    assert_eq!(variable(&inventory, "w2", "zone_variable"), "1");
    assert_eq!(variable(&inventory, "cp1", "label"), "undefined");
}

#[test]
fn constructed_warns_of_errors_but_not_undefined_variables() {
    let text = "plugin: constructed\ncompose:\n  a: zone § 1\n  b: no_such\n  c: \"'x' | int / 0\"\ngroups: {g: 1 +}\n";
    let test = Test::new().file("1.yml", CLUSTER).file("2.yml", text);
    let (inventory, warnings) = several(&test, &["1.yml", "2.yml"], "").expect("an inventory");
    let assert_warned = |place: &str, message: &str| {
        let matches = |text: &&String| text.contains(place) && text.contains(message);
        assert_eq!(warnings.iter().filter(matches).count(), 1, "{place}: {warnings:?}");
    };
    assert_warned("2.yml:3:", "Could not set a for host cp1: ");
    assert_warned("2.yml:5:", "Could not set c for host cp1: ");
    assert_warned("2.yml:6:", "Could not add host cp1 to group g: ");
    assert_eq!(warnings.len(), 3, "{warnings:?}");
    assert_eq!(variable(&inventory, "w1", "b"), "undefined");
}

#[test]
fn constructed_errors_name_their_place() {
    for (text, place, message) in [
        (
            "strict: true\ncompose: {a: zoen}\n",
            "2.yml:3:14",
            "Could not set a for host cp1: 'zoen' is undefined",
        ),
        ("strict: true\ngroups: {g: \"1 +\"}\n", "2.yml:3:", "Could not add host cp1 to group g"),
        (
            "strict: true\nkeyed_groups: [{key: \"''\"}]\n",
            "2.yml:3:22",
            "No key or key resulted empty",
        ),
        (
            "keyed_groups: [{key: true}]\n",
            "2.yml:2:22",
            "Invalid group name format, expected a string or a list of them or dictionary, got: bool",
        ),
        (
            "keyed_groups: [{prefix: a}]\n",
            "2.yml:2:16",
            "cannot create a keyed group: 'key' is missing",
        ),
        (
            "keyed_groups: [{key: a, default_value: b, trailing_separator: false}]\n",
            "2.yml:2:63",
            "mutually exclusive",
        ),
        ("keyed_groups: {key: a}\n", "2.yml:2:15", "'keyed_groups' must be a list, not a mapping"),
        ("compose: [a]\n", "2.yml:2:10", "'compose' must be a mapping, not a list"),
        ("strict: perhaps\n", "2.yml:2:9", "'strict' must be a boolean, not a string"),
    ] {
        let text = format!("plugin: constructed\n{text}");
        let test = Test::new().file("1.yml", CLUSTER).file("2.yml", &text);
        let error = several(&test, &["1.yml", "2.yml"], "").expect_err(&text).to_string();
        assert!(error.contains(place) && error.contains(message), "{error}");
    }
}

#[test]
fn plugin_warns_of_unknown_option() {
    let test =
        Test::new().file("1.yml", CLUSTER).file("2.yml", "plugin: constructed\nkeyed_group: []\n");
    let (_, warnings) = several(&test, &["1.yml", "2.yml"], "").expect("an inventory");
    let [warning] = warnings.as_slice() else { panic!("{warnings:?}") };
    assert!(
        warning.ends_with("2.yml:2:1: unknown option 'keyed_group', did you mean 'keyed_groups'?"),
        "{warning}"
    );
}

#[test]
fn unknown_inventory_plugin_is_an_error() {
    let error = error("cloud.yml", "plugin: amazon.aws.aws_ec2\nregions: [eu-west-1]\n");
    assert!(error.starts_with("inventory config"), "{error}");
    assert!(error.contains("specifies unknown plugin 'amazon.aws.aws_ec2'"), "{error}");
    assert!(error.contains("cloud.yml:1:9") && error.contains("--list"), "{error}");
}

#[test]
fn generator_creates_host_for_each_combination() {
    let inventory = inventory(
        "gen.yml",
        "plugin: generator\n\
         layers: {app: [web, db], stage: [prod, test]}\n\
         hosts:\n  name: \"{{ app }}-{{ stage }}\"\n  parents:\n    - name: \"{{ app }}\"\n      parents: [{name: apps, vars: {kind: \"{{ app }}\"}}]\n",
    );
    assert_eq!(inventory.host_names(), ["web-prod", "web-test", "db-prod", "db-test"]);
    assert_eq!(inventory.group_hosts("apps"), inventory.host_names());
    assert_eq!(inventory.group_hosts("db"), ["db-prod", "db-test"]);
    let layer = (0..40).map(|at| format!("l{at}: [a, b]")).collect::<Vec<_>>().join(", ");
    let endless = format!("plugin: generator\nhosts: {{name: x}}\nlayers: {{{layer}}}\n");
    assert!(error("gen.yml", &endless).contains("the limit is 500000"));
}

#[test]
fn toml_inventory_loads_and_errors_name_their_place() {
    let inventory = inventory(
        "hosts.toml",
        "[web]\nchildren = ['front']\nvars = { n = 0x1F, f = 1_0.5, on = true, t = '{{ n }}' }\n\
         [web.hosts]\n'w[1:2]' = { list = [1, {a = 'b'}] }\n[front.hosts.f1]\n",
    );
    assert_eq!(inventory.group_hosts("web"), ["w1", "w2", "f1"]);
    for (name, value) in [
        ("n", "31"),
        ("f", "10.5"),
        ("on", "true"),
        ("t", "\"{{ n }}\""),
        ("list", "[1,{\"a\":\"b\"}]"),
    ] {
        assert_eq!(variable(&inventory, "w2", name), value, "{name}");
    }
    for (text, place, message) in [
        ("[web\n", "hosts.toml:1:5", "is invalid"),
        ("[web]\nhosts = 'é'\nhost = 1\n", "hosts.toml:3:1", "unexpected key (host)"),
        ("[web]\nchildren = 'front'\n", "hosts.toml:2:12", "requires a list, found a string"),
        ("web = 5\n", "hosts.toml:1:7", "must be a dictionary"),
        ("", "hosts.toml:1:1", "Parsed empty TOML file"),
    ] {
        let error = error("hosts.toml", text);
        assert!(error.contains(place) && error.contains(message), "{error}");
    }
}

#[test]
fn unreadable_source_is_warning_only_in_directory() {
    let test = Test::new().file("inv/hosts", "a\n").file("inv/notes.yml", "- no\n- hosts\n");
    let (inventory, warnings) = several(&test, &["inv"], "").expect("an inventory");
    assert_eq!(inventory.host_names(), ["a"]);
    assert!(
        warnings
            .iter()
            .any(|text| text.contains("Failed to parse") && text.contains("notes.yml:1:1")),
        "{warnings:?}"
    );
    let strict = several(&test, &["inv/notes.yml"], "").expect_err("an error");
    assert!(strict.to_string().contains("notes.yml:1:1"), "{strict}");
    let lenient = several(&test, &["inv/notes.yml"], "[inventory]\nany_unparsed_is_failed = no\n");
    assert_eq!(lenient.expect("an inventory").0.host_names(), Vec::<String>::new());
    let settings = "[inventory]\nany_unparsed_is_failed = yes\n";
    let error = several(&test, &["inv"], settings).expect_err("an error").to_string();
    assert!(error.starts_with("Completely failed to parse inventory source"), "{error}");
    let settings = "[inventory]\nunparsed_is_failed = yes\n";
    let nothing = several(&test, &["nowhere"], settings).expect_err("an error").to_string();
    assert!(nothing.starts_with("No inventory was parsed"), "{nothing}");
}

#[test]
fn invalid_setting_suggests_nearest_choice() {
    let test = Test::new().file("hosts", "a\n");
    let settings = "[defaults]\nforce_valid_group_names = allways\n";
    let error = several(&test, &["hosts"], settings).expect_err("an error").to_string();
    assert_eq!(
        error,
        "Invalid value 'allways' for TRANSFORM_INVALID_GROUP_CHARS\n  = help: did you mean 'always'?"
    );
}

#[test]
fn group_names_from_tasks_are_replaced() {
    let test = Test::new().file("hosts", "[a-b]\nh\n[a-b:vars]\nx=1\n");
    let settings = "[defaults]\nforce_valid_group_names = silently\n";
    let (mut inventory, _) = several(&test, &["hosts"], settings).expect("an inventory");
    assert_eq!(inventory.group_names("h"), ["a_b"]);
    inventory.add_to_group("h", "os-1.2", &["top-level".to_owned()]).expect("cannot add the host");
    assert_eq!(inventory.group_names("h"), ["a_b", "os_1_2", "top_level"]);
    inventory.add_host("new", &["a-b".to_owned()], []).expect("cannot add the host");
    assert_eq!(variable(&inventory, "new", "x"), "1");
}

#[test]
fn cluster_inventory_error_shows_syntax_of_source() {
    let test = Test::new()
        .file(
            "kubeconfig",
            "apiVersion: v1\nkind: Config\ncontexts:\n- {name: a, context: {cluster: c, user: u}}\ntoken: [s3cret\n",
        );
    for (source, message) in [
        (
            "cluster:/no/such/file".to_owned(),
            "cannot read the kubeconfig /no/such/file: No such file",
        ),
        (format!("cluster:{}", source(&test, "kubeconfig")), "invalid kubeconfig"),
        ("cluster:/x?ctx=a".to_owned(), "invalid cluster option '?ctx=a'"),
    ] {
        let error = load_sources(&[source], None).expect_err(message).to_string();
        assert!(error.contains(message) && error.contains("cluster:KUBECONFIG"), "{error}");
        assert!(!error.contains("s3cret"), "{error}");
    }
    std::fs::write(
        test.path("kubeconfig"),
        "apiVersion: v1\nkind: Config\ncontexts:\n- {name: a, context: {cluster: c, user: u}}\n",
    )
    .expect("written");
    let source = format!("cluster:{}?context=b", source(&test, "kubeconfig"));
    let error = load_sources(&[source], None).expect_err("an error").to_string();
    assert!(error.contains("the kubeconfig has no context 'b'; available contexts: a"), "{error}");
}

#[test]
fn variable_file_errors_name_their_place() {
    let test = Test::new().file("hosts.yml", CLUSTER).file("group_vars/k8s.yml", "- a\n");
    let error = load_error(&test, "hosts.yml");
    assert!(
        error.contains("group_vars/k8s.yml:1:1") && error.contains("must be a mapping"),
        "{error}"
    );
}

proptest::proptest! {
    /// Any text loads or fails, and any pattern selects hosts or fails, without panic.
    #[test]
    fn any_text_loads_as_inventory_or_fails(text in "[-a-c0-2:={}\\[\\],'\"#;!~*?& \n\\\\]{0,60}", pattern in "[-a-c0-2:{}()\\[\\],!~*?&^$.]{0,12}") {
        let test = Test::new().file("hosts", &text);
        if let Ok((inventory, _)) = load_sources(&[source(&test, "hosts")], None) {
            for host in inventory.host_names() {
                proptest::prop_assert!(inventory.contains_host(&host));
                inventory.layers(&host);
            }
            let _ = Pattern::new(&pattern).map(|pattern| inventory.select(&pattern));
        }
    }
}
