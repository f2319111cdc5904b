//! Settings of Ansible's callback plugins, which select the reporter and its format.

use super::Callback;
use super::colour::Colours;
use super::extra::{Extra, ExtraCallbacks};
use crate::settings::Config;
use kup_host::boolean;

/// Serialization format of results.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Format {
    #[default]
    Json,
    Yaml,
}

/// Selection and format of the output.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OutputOptions {
    pub callback: Callback,
    /// Reason why the configured callback is replaced by the default one.
    pub callback_warning: Option<String>,
    /// Additional callbacks.
    pub enabled: ExtraCallbacks,
    pub format: Format,
    /// True for results on several lines; by default only results that are always shown, and all
    /// results with `-vvv`.
    pub pretty: Option<bool>,
    pub ok_hosts: bool,
    pub skipped_hosts: bool,
    /// Print failures to stderr.
    pub failed_to_stderr: bool,
    pub per_host_start: bool,
    /// Print the statistics of `set_stats` after the recap.
    pub custom_stats: bool,
    pub check_mode_markers: bool,
    pub task_path_on_failure: bool,
    pub colours: Colours,
    /// Number of context lines around each change in a diff.
    pub diff_context: usize,
}

impl OutputOptions {
    /// Reads the settings.
    ///
    /// # Errors
    /// A setting has an unknown format or colour.
    pub fn from_config(config: &Config) -> Result<Self, String> {
        Self::read(&config.list("CALLBACKS_ENABLED"), |name| config.text(name))
    }

    /// Leaves the output to a reporter of the program, which lists no tasks that could be profiled.
    pub fn use_own_reporter(&mut self) {
        (self.callback, self.callback_warning) = (Callback::Own, None);
        self.enabled.extras.retain(|extra| !matches!(extra, Extra::Profile(_)));
    }

    /// Returns the warnings about callbacks that are not built in.
    pub fn warnings(&self) -> impl Iterator<Item = String> {
        self.callback_warning.iter().chain(&self.enabled.warnings).cloned()
    }

    fn read(enabled: &[String], setting: impl Fn(&str) -> Option<String>) -> Result<Self, String> {
        let flag = |name: &str| setting(name).and_then(|text| boolean::parse(&text));
        let name = setting("DEFAULT_STDOUT_CALLBACK").filter(|name| !name.is_empty());
        let callback = name.as_deref().map_or(Ok(Callback::Default), Callback::from_name);
        let format = match setting("CALLBACK_RESULT_FORMAT").as_deref() {
            None | Some("" | "json") => Format::Json,
            Some("yaml") => Format::Yaml,
            Some(other) => {
                return Err(format!("invalid result format '{other}': expected json or yaml"));
            }
        };
        Ok(Self {
            callback: callback.clone().unwrap_or_default(),
            callback_warning: callback.err(),
            enabled: ExtraCallbacks::read(enabled, &setting)?,
            format,
            pretty: flag("CALLBACK_FORMAT_PRETTY"),
            ok_hosts: flag("DISPLAY_OK_HOSTS").unwrap_or(true),
            skipped_hosts: flag("DISPLAY_SKIPPED_HOSTS").unwrap_or(true),
            failed_to_stderr: flag("DISPLAY_FAILED_STDERR").unwrap_or(false),
            custom_stats: flag("SHOW_CUSTOM_STATS").unwrap_or(false),
            per_host_start: flag("SHOW_PER_HOST_START").unwrap_or(false),
            check_mode_markers: flag("CHECK_MODE_MARKERS").unwrap_or(false),
            task_path_on_failure: flag("SHOW_TASK_PATH_ON_FAILURE").unwrap_or(false),
            colours: Colours::from_settings(&setting)?,
            diff_context: {
                let lines = setting("DIFF_CONTEXT").unwrap_or_default();
                lines.parse().map_err(|_| {
                    format!("invalid value '{lines}' for DIFF_CONTEXT: expected a number of lines")
                })?
            },
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn output(pairs: &[(&str, &str)]) -> Result<OutputOptions, String> {
        OutputOptions::read(&[], |name| {
            let given = pairs.iter().find(|(key, _)| *key == name);
            given.map(|(_, value)| (*value).to_owned()).or_else(|| Config::default().text(name))
        })
    }

    #[test]
    fn defaults_apply_when_nothing_is_set() {
        let output = output(&[]).expect("a look");
        assert_eq!((output.callback, output.format), (Callback::Default, Format::Json));
        assert!(output.ok_hosts && output.skipped_hosts && !output.failed_to_stderr);
        assert_eq!(output.diff_context, 3);
    }

    #[test]
    fn callback_is_found_by_full_name() {
        let output = output(&[("DEFAULT_STDOUT_CALLBACK", "community.general.yaml")]);
        assert_eq!(output.map(|output| output.callback), Ok(Callback::Yaml));
    }

    #[test]
    fn unknown_callback_is_replaced_with_a_warning() {
        let output = output(&[("DEFAULT_STDOUT_CALLBACK", "dense")]).expect("options");
        assert_eq!(output.callback, Callback::Default);
        assert!(output.warnings().any(|text| text.contains("'dense'")));
    }

    #[test]
    fn flags_are_parsed_like_ansible() {
        let output = output(&[("DISPLAY_SKIPPED_HOSTS", "No")]);
        assert_eq!(output.map(|output| output.skipped_hosts), Ok(false));
    }
}
