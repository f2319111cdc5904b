//! Compares the libraries that stand in for Python's with Python itself, on generated expressions.
//!
//! `PROPTEST_RNG_SEED` chooses other expressions, and `PROPTEST_CASES` their number.

use std::sync::Arc;

use kup_play::template::{Scope, Settings, Templar, Variable, from_json, python_text};
use serde::Deserialize;
use serde_json::{Map, Value as Json};

use crate::support::test::Test;

#[derive(Deserialize)]
struct Row {
    expression: String,
    variables: Map<String, Json>,
    /// As JSON; None if Python fails.
    result: Option<String>,
}

#[derive(Debug)]
struct Variables(Map<String, Json>);

impl Scope for Variables {
    fn lookup(&self, name: &str) -> Option<Variable> {
        self.0.get(name).map(|value| Variable::Data(from_json(value)))
    }

    fn names(&self) -> Vec<String> {
        self.0.keys().cloned().collect()
    }
}

/// With `is_strict`, what fails in Python has to fail too.
fn compare(kind: &str, is_strict: bool) {
    let setting = |name: &str, default: &str| std::env::var(name).unwrap_or(default.to_owned());
    let python = Test::new().with_ansible().program("python3");
    let generator = python.file("generate.py", include_str!("generated_expressions.py"));
    let arguments = format!(
        "{kind} {} {}",
        setting("PROPTEST_RNG_SEED", "1"),
        setting("PROPTEST_CASES", "600")
    );
    let rows: Vec<Row> =
        serde_json::from_str(&generator.arg("generate.py").args(&arguments).run().stdout)
            .expect("rows");
    assert!(rows.iter().filter(|row| row.result.is_some()).count() > rows.len() / 3);

    let templar = Templar::new(Settings::default());
    let differences = rows.into_iter().filter_map(|Row { expression, variables, result }| {
        let scope: Arc<dyn Scope> = Arc::new(Variables(variables.clone()));
        let found =
            templar.render_text(&format!("{{{{ ({expression}) | to_json }}}}"), None, &scope);
        let found = found.map(|text| python_text(&text)).map_err(|error| error.message);

        let is_equal = found.as_ref().ok() == result.as_ref() || result.is_none() && !is_strict;
        (!is_equal).then(|| {
            format!(
                "{expression} with {}\n    gives {found:?}, not {result:?}",
                Json::from(variables)
            )
        })
    });
    let differences: Vec<_> = differences.collect();
    assert!(
        differences.is_empty(),
        "{} differences:\n{}",
        differences.len(),
        differences.join("\n")
    );
}

#[test]
fn percent_formats_equal_python() {
    compare("percent", true);
}

#[test]
fn brace_formats_equal_python() {
    compare("braces", false);
}

#[test]
fn regular_expressions_equal_python() {
    compare("regex", false);
}

#[test]
fn json_queries_equal_python() {
    compare("json_query", false);
}
