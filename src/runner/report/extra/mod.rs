//! Additional callbacks from the setting CALLBACKS_ENABLED.

mod junit;
mod profile;
mod timer;

use super::{Reporter, Settings};
use junit::{JunitOptions, JunitReporter};
use kup_host::boolean;
use profile::{Order, ProfileOptions, ProfileReporter};
use timer::TimerReporter;

/// A callback that adds to the output.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Extra {
    Timer,
    Profile(ProfileOptions),
    Junit(JunitOptions),
}

/// Enabled callbacks without duplicates, and warnings for unknown ones.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ExtraCallbacks {
    pub(crate) extras: Vec<Extra>,
    pub warnings: Vec<String>,
}

impl ExtraCallbacks {
    /// Reads the enabled callbacks and their settings.
    ///
    /// # Errors
    /// A setting has an invalid value.
    pub fn read(
        names: &[String],
        setting: &impl Fn(&str) -> Option<String>,
    ) -> Result<Self, String> {
        let mut enabled = Self::default();
        for name in names {
            let extra = match name.strip_prefix("ansible.posix.").unwrap_or(name) {
                "timer" => Extra::Timer,
                "profile_tasks" => Extra::Profile(tasks(setting)?),
                "profile_roles" => Extra::Profile(roles(setting)),
                "junit" | "ansible.builtin.junit" => Extra::Junit(junit(setting)),
                // Only `stdout_callback` chooses among these.
                _ if super::Callback::from_name(name).is_ok() => continue,
                _ => {
                    let text = format!("Skipping callback plugin '{name}', unable to load");
                    enabled.warnings.push(text);
                    continue;
                }
            };
            if !enabled.extras.contains(&extra) {
                enabled.extras.push(extra);
            }
        }
        Ok(enabled)
    }

    /// Starts the reporters.
    pub fn start(&self, settings: &Settings) -> Vec<Box<dyn Reporter>> {
        let start = |extra: &Extra| -> Box<dyn Reporter> {
            match extra {
                Extra::Timer => Box::new(TimerReporter::start(settings)),
                Extra::Profile(shown) => Box::new(ProfileReporter::start(settings, shown.clone())),
                Extra::Junit(options) => Box::new(JunitReporter::start(options.clone())),
            }
        };
        self.extras.iter().map(start).collect()
    }
}

fn tasks(setting: &impl Fn(&str) -> Option<String>) -> Result<ProfileOptions, String> {
    let order = match setting("PROFILE_TASKS_SORT_ORDER").as_deref() {
        None | Some("descending") => Order::Descending,
        Some("ascending") => Order::Ascending,
        Some("none") => Order::None,
        Some(other) => {
            return Err(format!(
                "invalid sort_order '{other}' of profile_tasks: expected descending, ascending or none"
            ));
        }
    };
    let limit = match setting("PROFILE_TASKS_TASK_OUTPUT_LIMIT").as_deref() {
        None | Some("all") => None,
        Some(text) => Some(text.trim().parse().map_err(|_| {
            format!("invalid output_limit '{text}' of profile_tasks: expected a number or all")
        })?),
    };
    let summary_only = flag(setting, "PROFILE_TASKS_SUMMARY_ONLY");
    Ok(ProfileOptions { by_role: false, summary_only, order, limit })
}

fn roles(setting: &impl Fn(&str) -> Option<String>) -> ProfileOptions {
    let summary_only = flag(setting, "PROFILE_ROLES_SUMMARY_ONLY");
    ProfileOptions { by_role: true, summary_only, order: Order::Descending, limit: None }
}

fn junit(setting: &impl Fn(&str) -> Option<String>) -> JunitOptions {
    let text = |name: &str| setting(name).unwrap_or_default();
    JunitOptions {
        directory: kup_host::paths::expand_home(&text("JUNIT_OUTPUT_DIR")),
        fail_on_change: flag(setting, "JUNIT_FAIL_ON_CHANGE"),
        fail_on_ignore: flag(setting, "JUNIT_FAIL_ON_IGNORE"),
        class_per_file: flag(setting, "JUNIT_TASK_CLASS"),
        without_setup: !flag(setting, "JUNIT_INCLUDE_SETUP_TASKS_IN_REPORT"),
        prefix: text("JUNIT_TEST_CASE_PREFIX"),
    }
}

fn flag(setting: &impl Fn(&str) -> Option<String>, name: &str) -> bool {
    setting(name).and_then(|text| boolean::parse(&text)).unwrap_or(false)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(names: &[&str], pairs: &[(&str, &str)]) -> Result<ExtraCallbacks, String> {
        let names: Vec<String> = names.iter().map(|name| (*name).to_owned()).collect();
        ExtraCallbacks::read(&names, &|name: &str| {
            let given = pairs.iter().find(|(key, _)| *key == name);
            given.map(|(_, value)| (*value).to_owned())
        })
    }

    #[test]
    fn callback_is_enabled_once_when_named_twice() {
        let enabled = read(&["timer", "ansible.posix.timer"], &[]).expect("callbacks");
        assert_eq!(enabled.extras, [Extra::Timer]);
    }

    #[test]
    fn stdout_callback_is_ignored() {
        assert_eq!(
            read(&["default", "ansible.builtin.minimal"], &[]),
            Ok(ExtraCallbacks::default())
        );
    }

    #[test]
    fn unknown_callback_is_a_warning() {
        let enabled = read(&["foo.bar.timer"], &[]).expect("callbacks");
        assert_eq!(enabled.warnings, ["Skipping callback plugin 'foo.bar.timer', unable to load"]);
    }

    #[test]
    fn invalid_output_limit_is_an_error() {
        let error = read(&["profile_tasks"], &[("PROFILE_TASKS_TASK_OUTPUT_LIMIT", "few")]);
        assert!(error.is_err_and(|text| text.contains("'few'")));
    }
}
