//! Values of settings that have the right type, but cannot be used.

use serde::Deserialize;
use serde_json::Value as Json;

use super::{Settings, UserSetting, readers};
use crate::inventory::Pattern;
use crate::playbook::serial;
use crate::source::{Error, Node, suggest};
use crate::upgrade::cluster::Roles;
use crate::upgrade::declarations;
use crate::upgrade::inventory::{CONTROL_PLANES, WORKERS};
use crate::upgrade::precheck::{self, PoolSetting};
use crate::vars::{error_at, node_of};

/// Size of a batch with all workers, for people who want that.
const ALL: &str = "100%";

impl Settings<'_> {
    /// Checks the type of a value, and what the type does not tell; returns warnings. Templates that cannot be rendered
    /// yet are checked when they are used.
    pub(super) fn check(&self, user_setting: &UserSetting) -> Result<Vec<Error>, Error> {
        let UserSetting { name, host, value: given } = user_setting;
        let Some(setting) = declarations::get().setting(name) else { return Ok(Vec::new()) };
        let converted = setting.convert(name, given)?;
        self.templar.check(given)?;
        if let Some(value) = self.rendered(given, host) {
            let value = setting.convert(name, &value)?.unwrap_or(value);
            let checked = match *name {
                "kube_package_version" if !super::is_template(given) => {
                    self.check_package(&value, host)
                }
                "worker_canary" => self.check_canary(&value),
                "worker_pools" => self.check_pools(&value),
                "worker_serial" => self.check_serial(&value),
                _ => Ok(()),
            };
            checked.map_err(|(reason, help)| {
                let error = error_at(&given.span, format!("cannot use '{name}': {reason}"));
                if help.is_empty() { error } else { error.with_help(help) }
            })?;
        }
        let render = |value: &Node| self.rendered(value, host);
        let whole = given.as_str().and_then(|_| render(given));
        let whole = whole.map(|value| setting.convert(name, &value)).transpose()?.flatten();
        let passed = whole.as_ref().or(converted.as_ref()).unwrap_or(given);
        let mut warnings = readers::check(name, passed, &render)?;
        if matches!(*name, "wait_for_objects" | "stateful_operators") {
            self.check_expressions(given)?;
        }
        let doubts = self.rendered(given, host).map(|value| self.doubts(name, &value.to_json()));
        warnings.extend(doubts.into_iter().flatten().map(|text| error_at(&given.span, text)));
        if let Some(reason) = self.idle(user_setting) {
            warnings.push(error_at(&given.span, format!("'{name}' has no effect: {reason}")));
        }
        Ok(warnings)
    }

    /// Returns the reason why nothing uses a setting.
    fn idle(&self, UserSetting { name, host, value }: &UserSetting) -> Option<String> {
        if super::is_template(value)
            || declarations::get().setting(name)?.default == value.to_json()
        {
            return None;
        }
        match *name {
            "hooks_dir" => {
                let directory = self.path(name, host)?;
                let exists = kup_host::paths::expand_home(&directory).is_dir()
                    || self.play.directory().join(&directory).is_dir();
                (!exists).then(|| format!("{directory} is not a directory"))
            }
            "prometheus_query" => {
                let url = node_of(&self.scope(host).lookup("prometheus_url")?)?;
                (url.as_str() == Some("")).then(|| "prometheus_url is not set".to_owned())
            }
            _ => None,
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
        Roles::new(inventory.group_hosts(CONTROL_PLANES), inventory.group_hosts(WORKERS)).workers
    }

    /// Returns warnings about values that are valid, but probably not meant.
    fn doubts(&self, name: &str, value: &Json) -> Vec<String> {
        let forgotten_sign = |size: &String, workers: usize| {
            if size.strip_suffix('%').and_then(|share| share.parse::<u32>().ok()) > Some(100) {
                return Some(format!("a batch of {size} is more than all workers"));
            }
            let is_share = size
                .parse::<usize>()
                .is_ok_and(|size| (10..100).contains(&size) && size > workers && workers > 2);
            is_share.then(|| format!("a batch of {size} is more than the {workers} workers: did you mean \"{size}%\"?"))
        };
        match name {
            "kubeadm_ignore_preflight_errors" => {
                let names = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
                let warning = "'all' switches off all of kubeadm's checks before the upgrade too; \
                               -e '{\"kubeadm_ignore_preflight_errors\":[]}' keeps them";
                let is_all = names.iter().any(|name| text(name).eq_ignore_ascii_case("all"));
                is_all.then(|| warning.to_owned()).into_iter().collect()
            }
            "worker_serial" => {
                let workers = self.workers().len();
                value
                    .as_array()
                    .into_iter()
                    .flatten()
                    .filter_map(|size| forgotten_sign(&text(size), workers))
                    .collect()
            }
            "worker_pools" => {
                let (inventory, mut left, mut doubts) =
                    (self.prepared.manager.inventory(), self.workers(), Vec::new());
                for pool in Vec::<PoolSetting>::deserialize(value).unwrap_or_default() {
                    let selected = Pattern::new(pool.pattern())
                        .and_then(|pattern| inventory.select(&pattern).ok());
                    let (hosts, _) = selected.unwrap_or_default();
                    let own = left.extract_if(.., |worker| hosts.contains(worker)).count();
                    let reason = "each belongs to the first pool that has it";
                    doubts.extend(
                        (own == 0).then(|| {
                            format!("the pool {} gets no worker: {reason}", pool.pattern())
                        }),
                    );
                    doubts
                        .extend(pool.serial().iter().filter_map(|size| forgotten_sign(size, own)));
                }
                doubts
            }
            _ => Vec::new(),
        }
    }

    /// Checks that the packages are those of the target. Other installers have the installed version in this variable.
    fn check_package(&self, value: &Node, host: &str) -> Result<(), (String, String)> {
        let used = self.prepared.settings.used_settings.as_ref();
        let is_upgrade = used.is_some_and(|used| used.contains("upgrade_step"));
        let target = self.path("kube_version", host).filter(|_| is_upgrade).unwrap_or_default();
        let package = text(&value.to_json());
        if !precheck::contradicts(&package, &target) {
            return Ok(());
        }
        let help = format!("remove it, or override it with {}", precheck::ANY_PACKAGE);
        Err((format!("{package} is not a package of {target}"), help))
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

    /// Checks that the inventory knows the names in the patterns. The workers of a misspelt pool would come last.
    fn check_pools(&self, value: &Node) -> Result<(), (String, String)> {
        let inventory = self.prepared.manager.inventory();
        // The reader of the setting reports an invalid form.
        for pool in Vec::<PoolSetting>::deserialize(value.to_json()).unwrap_or_default() {
            let text = pool.pattern();
            let pattern = Pattern::new(text)
                .ok_or_else(|| ("a pattern is empty".to_owned(), String::new()))?;
            let (_, unmatched) =
                inventory.select(&pattern).map_err(|error| (error.message, String::new()))?;
            if !unmatched.is_empty() {
                let groups: Vec<_> = inventory.groups().into_iter().map(|(name, _)| name).collect();
                let help = suggest(text, groups.iter().map(String::as_str));
                let help = help.map(|name| format!("did you mean '{name}'?")).unwrap_or_default();
                return Err((format!("'{text}' names neither a group nor a host"), help));
            }
        }
        Ok(())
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
