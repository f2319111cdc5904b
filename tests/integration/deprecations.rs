//! `kup-play deprecations`.

use crate::support::test::Test;

const OLD: &str = "# Runs at night
apiVersion: batch/v1beta1 # until 1.25
kind: CronJob
metadata:
  name: import
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: settings
---
apiVersion: policy/v1beta1
kind: PodSecurityPolicy
metadata:
  name: strict
";

#[test]
fn removed_versions_are_listed_and_converted() {
    let test = Test::new().file("shop/all.yaml", OLD).file(".git/old.yaml", OLD);
    let listed = "shop/all.yaml:2: CronJob in batch/v1beta1 was removed in 1.25; use batch/v1\n\
                  shop/all.yaml:12: PodSecurityPolicy in policy/v1beta1 was removed in 1.25; the kind no longer exists\n\
                  1 file, 2 objects to change\n";
    test.args("deprecations shop --to 1.25").code(2).stdout(listed).run();
    test.args("deprecations . --to 1.24").stdout("1 file, 0 objects to change\n").run();
    assert_eq!(test.read("shop/all.yaml"), OLD);
    test.args("deprecations shop --fix").code(2).stdout_contains("converted to batch/v1\n").run();
    assert_eq!(test.read("shop/all.yaml"), OLD.replace("batch/v1beta1", "batch/v1"));
}

#[test]
fn directory_without_manifests_is_an_error() {
    let test = Test::new().file("notes.txt", "");
    test.args("deprecations").code(1).stderr_contains("no YAML or JSON file").run();
    test.args("deprecations missing.yaml")
        .code(1)
        .stderr_contains("cannot read missing.yaml")
        .run();
}

const JOB: &str = "apiVersion: batch/v1beta1\nkind: CronJob\nmetadata:\n  name: a\n";
const JSON_JOB: &str =
    r#"{"apiVersion": "batch/v1beta1", "kind": "CronJob", "metadata": {"name": "\ud83d\ude80"}}"#;

#[test]
fn object_is_found_in_each_form() {
    let indented = textwrap::indent(JOB, "  ");
    let item = format!("-{}", &indented[1..]);
    for (text, lines) in [
        (format!("{{{{- if .Values.on }}}}\n{JOB}{{{{- end }}}}\n"), &[2][..]),
        (format!("{{{{/* a\nnote */}}}}\n{{{{- range .Values.all }}}}\n---\n{JOB}{{{{- end }}}}\n"), &[5]),
        (format!("{{% if on %}}\n{indented}{{% endif %}}\n"), &[2]),
        (format!("{{{{- if .Values.on }}}}{JOB}{{{{- end }}}}\n"), &[1]),
        ("{{ if old }}\napiVersion: batch/v1beta1\n{{ else }}\napiVersion: batch/v1\n{{ end }}\nkind: CronJob\n".to_owned(), &[2]),
        (format!("{{{{ if a }}}}\n{JOB}{{{{ else }}}}\napiVersion: v1\nkind: Pod\n{{{{ end }}}}\n"), &[2]),
        (format!("apiVersion: v1\nkind: List\nitems:\n{{{{ range .all }}}}\n{item}{{{{ end }}}}\n"), &[5]),
        (indented.clone(), &[1]),
        (format!("extraObjects:\n{item}"), &[2]),
        (format!("apiVersion: v1\nkind: List\nitems:\n{item}{item}"), &[4, 8]),
        ("\"kind\": 'CronJob'\n'apiVersion' : batch/v1beta1\n".to_owned(), &[2]),
        ("--- {apiVersion: batch/v1beta1, kind: CronJob}\n".to_owned(), &[1]),
        (format!("%YAML 1.1\n---\n{JOB}...\n---\n{JOB}"), &[3, 9]),
        (JSON_JOB.to_owned(), &[1]),
        (format!("{JSON_JOB}\n{JSON_JOB}{JSON_JOB}\n"), &[1, 2, 2]),
        (format!("{JSON_JOB}\n---\n{JOB}"), &[1, 3]),
        (format!("[\n{JSON_JOB}]"), &[2]),
        ("{\"apiVersion\": \"batch/v1beta1\", \"kind\": \"CronJobList\", \"items\": [\n{},\n{}]}".to_owned(), &[2, 3]),
    ] {
        let test = Test::new().file("a.yaml", &text).args("deprecations a.yaml --format json");
        let output = test.start().end();
        let result: serde_json::Value = serde_json::from_str(&output.stdout).expect("JSON");
        let found = result["findings"].as_array().expect("findings").iter();
        let found: Vec<_> = found.filter_map(|finding| finding["line"].as_u64()).collect();
        assert_eq!((&*found, output.code, &*output.stderr), (lines, Some(2), ""), "{text}");
    }
}

#[test]
fn reference_to_an_object_is_not_a_finding() {
    let scaler = "apiVersion: autoscaling/v2\nkind: HorizontalPodAutoscaler\nmetadata:\n  name: NAME\nspec:\n  \
                  scaleTargetRef:\n    apiVersion: apps/v1beta1\n    kind: Deployment\n";
    let test =
        Test::new().file("a.yaml", scaler).file("b.yaml", scaler.replace("NAME", "{{ .name }}"));
    let test = test.file("tsconfig.json", "{/* not YAML */ \"a\": [}");
    let check = test.args("deprecations").stdout("3 files, 0 objects to change\n");
    check.stderr_contains("a.yaml:7").run();
}

#[test]
fn unreadable_manifest_is_an_error_and_others_are_checked() {
    let utf16: Vec<u8> = JOB.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for content in [
        &b"apiVersion: v1\nkind: [Pod\n"[..],
        &JSON_JOB.as_bytes()[..50],
        b"# M\xfcller\napiVersion: v1\nkind: Pod\n",
        b"$ANSIBLE_VAULT;1.1;AES256\n3132\n",
        &utf16,
    ] {
        let test = Test::new().file("a.yaml", content).args("deprecations");
        let named = test.stderr_contains("cannot read ./a.yaml");
        named.code(1).stdout("1 file, 0 objects to change, 1 not checked\n").run();
        named.file("b.yaml", JOB).code(2).stdout_contains("b.yaml:1: CronJob").run();
    }
}

#[test]
fn places_that_may_hide_an_object_are_named() {
    let test = Test::new()
        .file("chart/templates/a.yaml", "apiVersion: {{ include \"version\" . }}\nkind: Ingress\n")
        .file("chart/templates/b.yaml", "apiVersion: apps/v1beta1\nkind: {{ .Values.kind }}\n")
        .file("chart/templates/c.yaml", "apiVersion: ${VERSION}\nkind: CronJob\n")
        .file("chart/charts/db.tgz", "")
        .file("chart/.hidden/d.yaml", JOB)
        .file("chart/e.yaml.j2", JOB)
        .file("chart/README.md", "")
        .file("elsewhere/f.yaml", JOB);
    std::os::unix::fs::symlink("../elsewhere", test.path("chart/link")).expect("a link");
    std::os::unix::fs::symlink("gone", test.path("chart/g.yaml")).expect("a link");
    let output = test
        .args("deprecations chart")
        .stdout("3 files, 0 objects to change, 8 not checked\n")
        .run();
    for place in
        ["a.yaml:1", "b.yaml:1", "c.yaml:1", "db.tgz", "d.yaml", "e.yaml.j2", "link", "g.yaml"]
    {
        assert!(output.stderr.contains(&format!("{place} is not checked: ")), "{place}: {output}");
    }
}

#[test]
fn fix_keeps_line_ends_and_encoding() {
    let encodings: [fn(&str) -> Vec<u8>; 4] = [
        |text| text.into(),
        |text| format!("\u{feff}{text}").into(),
        |text| format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect(),
        |text| format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_be_bytes).collect(),
    ];
    let ingress =
        "# é\napiVersion: extensions/v1beta1\nkind: Ingress\nspec:\n  backend:\n    resource: a";
    let old = format!("{}---\n{ingress}", textwrap::indent(JOB, "  "));
    let convert = |text: &str| {
        let text = text.replace("batch/v1beta1", "batch/v1").replace("backend", "defaultBackend");
        text.replace("extensions/v1beta1", "networking.k8s.io/v1")
    };
    let mixed = old.replacen('\n', "\r\n", 2);
    let texts = [format!("{old}\n"), old.replace('\n', "\r\n"), old.replace('\n', "\r"), mixed];
    let test = Test::new();
    let each = || texts.iter().flat_map(|text| encodings.map(|encode| (text, encode))).enumerate();
    for (index, (text, encode)) in each() {
        test.file(&format!("{index}.yaml"), encode(text));
    }
    test.args("deprecations --fix").stdout_contains("32 converted\n").run();
    for (index, (text, encode)) in each() {
        let fixed = std::fs::read(test.path(&format!("{index}.yaml"))).expect("a file");
        assert_eq!(fixed, encode(&convert(text)), "{index}: {}", String::from_utf8_lossy(&fixed));
    }
}

const INGRESS: &str = "apiVersion: networking.k8s.io/v1beta1
kind: Ingress
metadata:
  name: a # keep
spec:
  rules:
  - http:
      paths:
      # api
      - path: /a
        backend:
          serviceName: s
          servicePort: 80 # of the Service
";

#[test]
fn fix_keeps_comments_within_a_rewritten_object() {
    let test = Test::new().file("ingress.yaml", INGRESS);

    test.args("deprecations --fix .").run();

    let converted = test.read("ingress.yaml");
    for part in [
        "  name: a # keep\n",
        "      # api\n      - path: /a\n",
        "# of the Service\n",
        "number: 80",
    ] {
        assert!(converted.contains(part), "{converted}");
    }
}

#[test]
fn fix_leaves_placeholders_to_the_user() {
    for (old, new) in [(": 80", ": ${PORT}"), ("name: a", "name: '${NAME}'")] {
        let manifest = INGRESS.replace(old, new);
        let test = Test::new().file("ingress.yaml", &manifest);

        test.args("deprecations --fix .").code(2).stdout_contains("by hand").run();

        assert_eq!(test.read("ingress.yaml"), manifest);
    }
}

#[test]
fn patches_for_removed_versions_are_findings() {
    let kustomization = "patches:
- target: {group: batch, version: v1beta1, kind: CronJob, name: report}
- target: {group: batch, version: v1, kind: CronJob}
- patch: |
    apiVersion: batch/v1beta1
    kind: CronJob
";
    let test = Test::new().file("kustomization.yaml", kustomization);

    let output = test.args("deprecations --fix .").code(2).run();

    let found: Vec<_> =
        output.stdout.lines().filter(|line| line.contains("this patch selects")).collect();
    assert!(found.len() == 2 && found[0].contains("kustomization.yaml:2: CronJob"), "{output}");
}

#[test]
fn references_to_removed_versions_are_warnings() {
    let autoscaler = "apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: a}
spec:
  scaleTargetRef: {apiVersion: extensions/v1beta1, kind: Deployment, name: a}
";
    let test = Test::new().file("autoscaler.yaml", autoscaler).args("deprecations .");

    test.stderr_contains("autoscaler.yaml:5 refers to a Deployment in extensions/v1beta1").run();
}
