//! `locale_gen`: locales of Debian and Ubuntu.

use std::path::Path;

use regex::Regex;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::module_utils::args::TextList;
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Diff, Failure, Locking, Module, Outcome, Repeat, commands,
    files,
};

const FILE: &str = "/etc/locale.gen";
const SUPPORTED: &str = "/usr/share/i18n/SUPPORTED";

/// Generates or removes locales. Needs `/etc/locale.gen`, to which a missing locale is added. Unlike in Ansible,
/// `--check` reports a change.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct LocaleGen {
    /// Names of the locales with their encoding, such as `de_CH.UTF-8`.
    name: TextList,
    /// State of the locales: `present` or `absent`. Default: `present`.
    #[serde(default)]
    state: State,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    #[default]
    Present,
    Absent,
}

impl Module for LocaleGen {
    const DECLARATION: Declaration =
        Declaration::new("locale_gen", Repeat::Converges, Locking::None, ClusterEffect::None);

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        self.set(Path::new(FILE), Path::new(SUPPORTED), context)
    }
}

impl LocaleGen {
    fn set(&self, file: &Path, supported: &Path, context: &Context) -> Result<Outcome, Failure> {
        if !file.exists() {
            return Err(Failure::new(format!(
                "/var/lib/locales/supported.d and {} are missing. Is the package \"locales\" installed?",
                file.display()
            )));
        }
        let names = &self.name.0;
        let missing = self.missing(context)?;
        let supported = files::read_text_or_empty(supported)?;
        let is_supported =
            |name: &str| supported.lines().any(|line| line.split(' ').next() == Some(name));
        let unknown = missing.iter().copied().filter(|name| !is_supported(name));
        let unknown: Vec<&str> = unknown.collect();
        if !unknown.is_empty() {
            return Err(Failure::new(format!(
                "The following locales you have entered are not available on your system: {}",
                unknown.join(", ")
            )));
        }
        let is_wanted = |missing: &[&str]| missing.is_empty() == (self.state == State::Present);
        let mut changed = !is_wanted(&missing);
        let before = files::read_text_or_empty(file)?;
        let after = self.edited(&before, &supported)?;
        if changed && !context.check {
            files::write(file, &mut after.as_bytes(), None, context.unsafe_writes)?;
            // It removes all locales first.
            let output = commands::command(context, "locale-gen")?.uninterrupted().run()?;
            if !output.success() {
                return Err(Failure::new("locale-gen failed").with_output(&output));
            }
            // Some locales, such as C.UTF-8, cannot be removed.
            changed = is_wanted(&self.missing(context)?) || after != before;
        }
        Ok(Outcome::changed(changed)
            .with("name", names.clone())
            .with("mechanism", "glibc")
            .with("ubuntu_mode", false)
            .with_shown_diff(context, || Diff::of(file.display().to_string(), before, after)))
    }

    /// Returns the names of the locales that are not generated.
    fn missing(&self, context: &Context) -> Result<Vec<&str>, Failure> {
        let generated = commands::must(context, "locale", ["-a"])?;
        let generated: Vec<String> = generated.lines().map(uniform).collect();
        let missing = self.name.0.iter().filter(|name| !generated.contains(&uniform(name)));
        Ok(missing.map(String::as_str).collect())
    }

    /// Returns the file with the lines of the locales enabled or commented out.
    fn edited(&self, text: &str, supported: &str) -> Result<String, Failure> {
        let mut text = text.to_owned();
        for name in &self.name.0 {
            let pattern = format!(r"(?m)^#?[ \t]*{} (.+)$", regex::escape(name));
            let pattern = Regex::new(&pattern).map_err(|error| Failure::new(error.to_string()))?;
            // locale-gen only generates what the file names.
            if let Some(line) = pattern.find(supported)
                && self.state == State::Present
                && !pattern.is_match(&text)
            {
                let end = if text.is_empty() || text.ends_with('\n') { "" } else { "\n" };
                text = format!("{text}{end}{}\n", line.as_str());
            }
            let mark = if self.state == State::Present { "" } else { "# " };
            text = pattern.replace_all(&text, format!("{mark}{name} ${{1}}")).into_owned();
        }
        Ok(text)
    }
}

/// Returns a name in the form in which it can be compared: `locale -a` writes `de_CH.utf8`.
fn uniform(name: &str) -> String {
    let (language, encoding) = name.trim().split_once('.').unwrap_or((name, ""));
    format!("{language}.{}", encoding.to_lowercase().replace('-', ""))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::module_utils::testing::FakeHost;

    const BEFORE: &str = "# de_CH.UTF-8 UTF-8\nen_US.UTF-8 UTF-8\n";

    #[test]
    fn locale_is_enabled_and_generated_once() {
        let host =
            FakeHost::new().program("locale", "echo C; echo en_US.utf8").program("locale-gen", "");
        let file = host.path("locale.gen");
        let set = |name: &str, state: &str| {
            std::fs::write(&file, BEFORE).expect("write file");
            let arguments = json!({"name": name, "state": state});
            let module: LocaleGen = serde_json::from_value(arguments).expect("arguments");
            let outcome = module.set(&file, &file, &host.context);
            (outcome, std::fs::read_to_string(&file).expect("read"))
        };
        let (outcome, text) = set("en_US.UTF-8", "present");
        assert!(!outcome.expect("run").changed && text == BEFORE);
        let (outcome, text) = set("en_US.UTF-8", "absent");
        assert!(outcome.expect("run").changed);
        assert_eq!(text, BEFORE.replace("en_US", "# en_US"));
        let (outcome, _) = set("xx_XX.UTF-8", "present");
        assert!(outcome.expect_err("must fail").msg.ends_with("on your system: xx_XX.UTF-8"));
        assert_eq!(host.log().iter().filter(|line| *line == "locale-gen").count(), 1);
    }

    #[test]
    fn locale_is_added_when_the_file_lacks_it() {
        let module: LocaleGen =
            serde_json::from_value(json!({"name": "fr_FR"})).expect("arguments");
        let text = module.edited("en_US.UTF-8 UTF-8", "fr_FR.UTF-8 UTF-8\nfr_FR ISO-8859-1\n");
        assert_eq!(text.expect("edit"), "en_US.UTF-8 UTF-8\nfr_FR ISO-8859-1\n");
    }
}
