//! Values of settings that have the right type, but cannot be used.

use serde::Deserialize;
use serde_json::Value as Json;

use super::{Settings, UserSetting};
use crate::inventory::{CONTROL_PLANES, WORKERS};
use crate::kubernetes::operators::Operators;
use crate::playbook::serial;
use crate::source::{Error, Node, suggest};
use crate::upgrade::guard::maintenance_window::window::Window;
use crate::upgrade::path::TargetVersion;
use crate::upgrade::precheck::Ignore;
use crate::vars::{Declarations, error_at};
use kup_host::module_utils::args::TextList;

/// Size of a batch with all workers, for people who want that.
const ALL: &str = "100%";

impl Settings<'_> {
    /// Checks the type of a value, and what the type does not tell. Templates that cannot be rendered yet are
    /// checked when they are used.
    pub(super) fn check(&self, user_setting: &UserSetting) -> Result<(), Error> {
        let Some(setting) = Declarations::get().setting(user_setting.name) else { return Ok(()) };
        setting.convert(user_setting.name, &user_setting.value)?;
        let Some(value) = self.rendered(&user_setting.value, &user_setting.host) else {
            return Ok(());
        };
        let value = setting.convert(user_setting.name, &value)?.unwrap_or(value);
        let failed = |reason: String| {
            error_at(
                &user_setting.value.span,
                format!("cannot use '{}': {reason}", user_setting.name),
            )
        };
        match user_setting.name {
            "maintenance_window" => check_window(&value).map_err(failed),
            "worker_canary" => self.check_canary(&value).map_err(|(reason, help)| {
                let error = failed(reason);
                if help.is_empty() { error } else { error.with_help(help) }
            }),
            "worker_serial" => self.check_serial(&value).map_err(|(reason, help)| {
                let error = failed(reason);
                if help.is_empty() { error } else { error.with_help(help) }
            }),
            "kube_version" => match value.as_str().map(str::trim) {
                Some(text) if !text.is_empty() && TargetVersion::parse(text).is_none() => {
                    Err(failed(format!(
                        "expected a version such as 1.34.9 or 1.34, or patch or minor, not '{text}'"
                    )))
                }
                _ => Ok(()),
            },
            "precheck_ignore" => {
                let ids = value.as_seq().unwrap_or_default().iter().filter_map(Node::as_str);
                let unknown = ids.into_iter().find(|id| Ignore::from_name(id).is_none());
                unknown.map_or(Ok(()), |id| Err(failed(format!("unknown finding '{id}'"))))
            }
            "wait_for_objects" => self.check_expressions(&user_setting.value),
            "stateful_operators" => {
                Operators::deserialize(value.to_json())
                    .map_err(|error| failed(error.to_string()))?;
                self.check_expressions(&user_setting.value)
            }
            _ => Ok(()),
        }
    }

    /// Checks the syntax of the conditions on objects within a value.
    fn check_expressions(&self, value: &Node) -> Result<(), Error> {
        let waits = value.get("wait_for").and_then(Node::as_seq).unwrap_or_default();
        if let Some(endless) = waits.iter().find(|it| it.get("until").is_none()) {
            let text = "cannot use a condition of wait_for without 'until': it would never hold";
            return Err(error_at(&endless.span, text.to_owned()));
        }
        let expressions = ["when", "until", "progress", "checked_at", "by", "is"];
        let of_condition = expressions.iter().filter(|_| value.get("kind").is_some());
        of_condition
            .filter_map(|key| value.get(key))
            .try_for_each(|it| self.templar.check_condition(it))?;
        let fields = value.as_map().unwrap_or_default().iter().map(|(_, field)| field);
        fields
            .chain(value.as_seq().unwrap_or_default())
            .try_for_each(|it| self.check_expressions(it))
    }

    /// Returns the workers without those that are control planes too.
    fn workers(&self) -> Vec<String> {
        let inventory = self.prepared.manager.inventory();
        let control_planes = inventory.group_hosts(CONTROL_PLANES);
        let mut workers = inventory.group_hosts(WORKERS);
        workers.retain(|host| !control_planes.contains(host));
        workers
    }

    /// Checks that the canary is a worker.
    fn check_canary(&self, value: &Node) -> Result<(), (String, String)> {
        let (canary, workers) = (text(&value.to_json()), self.workers());
        if canary.trim().is_empty() || workers.contains(&canary) {
            return Ok(());
        }
        let help = suggest(&canary, workers.iter().map(String::as_str));
        let help = help.map(|name| format!("did you mean '{name}'?")).unwrap_or_default();
        Err((format!("there is no worker '{canary}'"), help))
    }

    /// Checks that no batch takes all workers at once, as nothing would be left for their pods.
    fn check_serial(&self, value: &Node) -> Result<(), (String, String)> {
        let mut workers = self.workers();
        let count = workers.len();
        // Within --limit.
        workers.retain(|host| self.hosts.contains(host));
        let sizes = match value.to_json() {
            Json::Array(items) => items,
            Json::Null => return Ok(()),
            value => vec![value],
        };
        let sizes: Vec<_> = sizes.iter().map(text).collect();
        let mut numbers = Vec::new();
        for size in &sizes {
            let number = serial::size(size, workers.len()).ok_or_else(|| {
                let reason = format!("expected a number of workers or a percentage, not '{size}'");
                (reason, String::new())
            })?;
            numbers.push(number);
        }
        // A single worker has to be drained in any case.
        let takes_all =
            serial::batches(&workers, &numbers).iter().any(|batch| batch.len() == count);
        if count < 2 || !takes_all || sizes.iter().any(|size| size.trim() == ALL) {
            return Ok(());
        }
        let help = match sizes.as_slice() {
            [size] if size.parse::<u8>().is_ok_and(|size| (2..100).contains(&size)) => {
                format!(
                    "write \"{size}%\" for a share of the workers, or \"{ALL}\" for all of them"
                )
            }
            _ => format!("write 1 to take one after another, or \"{ALL}\" for all at once"),
        };
        Err((format!("it takes all {count} workers out of service at once"), help))
    }
}

fn text(value: &Json) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

fn check_window(value: &Node) -> Result<(), String> {
    if value.as_map().is_none_or(<[_]>::is_empty) {
        return Ok(());
    }
    let key = |name: &str| value.get(name).map(|node| text(&node.to_json())).unwrap_or_default();
    let days = value.get("days").map(Node::to_json).unwrap_or_default();
    let days: TextList = serde_json::from_value(days).unwrap_or_default();
    let zone = value.get("timezone").and_then(Node::as_str);
    Window::new(&days.0, &key("start"), &key("end"), zone).map(drop)
}
