//! `user`: accounts of the host, managed with useradd, usermod and userdel.

mod account;
mod create;
mod home;
mod key;
mod modify;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value as Json};

use crate::module_utils::args::{Flag, HostPath, Number, Text, TextList};
use crate::module_utils::process::{Output, Process};
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat, commands,
};
use account::Account;

/// Creates, changes or removes an account. The hash of a password goes to chpasswd, not to an argument.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct User {
    /// Name of the account.
    #[serde(alias = "user")]
    name: Text,
    /// Desired state: `present` creates or updates the account, `absent` removes it. Default:
    /// `present`.
    #[serde(default)]
    state: State,
    /// ID of the user. Default: the next free one.
    uid: Option<Number>,
    /// Allow an ID that another account has. Requires `uid`. Default: `false`.
    #[serde(default)]
    non_unique: Flag,
    /// Name or ID of the primary group.
    group: Option<Text>,
    /// Names of the supplementary groups. The account is removed from all others, unless `append`
    /// is set.
    groups: Option<TextList>,
    /// Only add the account to `groups`, and do not remove it from others. Default: `false`.
    #[serde(default)]
    append: Flag,
    /// Comment of the account, usually the full name.
    comment: Option<Text>,
    /// Path of the home directory.
    home: Option<HostPath>,
    /// Path of the login shell.
    shell: Option<HostPath>,
    /// Hash of the password, as returned by the `password_hash` filter.
    #[schemars(with = "Option<Text>")]
    password: Option<Text>,
    /// When to set the password: `always` if it differs, or only `on_create`. Default: `always`.
    #[serde(default)]
    update_password: UpdatePassword,
    /// Lock the password, or unlock it with `false`.
    password_lock: Option<Flag>,
    /// Maximum number of days between password changes.
    password_expire_max: Option<Number>,
    /// Minimum number of days between password changes.
    password_expire_min: Option<Number>,
    /// Number of days before the password expires on which the user is warned.
    password_expire_warn: Option<Number>,
    /// Number of days after the password has expired until the account is disabled.
    password_expire_account_disable: Option<Number>,
    /// Expiration date of the account in seconds since the Unix epoch; a negative value for never.
    expires: Option<f64>,
    /// Create the home directory if it does not exist. Default: `true`.
    #[serde(default = "Flag::yes", alias = "createhome")]
    create_home: Flag,
    /// Move the contents of the old home directory if `home` changes. Default: `false`.
    #[serde(default)]
    move_home: Flag,
    /// Directory whose contents are copied to a new home directory. Default: `/etc/skel`.
    skeleton: Option<Text>,
    /// Umask for a new home directory, as a quoted octal number.
    umask: Option<Text>,
    /// Create a system account, whose ID is taken from a separate range. Default: `false`.
    #[serde(default)]
    system: Flag,
    /// Remove an account even if the user is logged in; replace an existing SSH key. Default:
    /// `false`.
    #[serde(default)]
    force: Flag,
    /// Remove the home directory together with the account. Default: `false`.
    #[serde(default)]
    remove: Flag,
    /// Change only the local files, with libuser's programs, on a host with central user
    /// management. Default: `false`.
    #[serde(default)]
    local: Flag,
    /// Generate an SSH key for the account if it has none. Default: `false`.
    #[serde(default)]
    generate_ssh_key: Flag,
    /// Number of bits of the SSH key. Default: that of ssh-keygen.
    #[serde(default)]
    ssh_key_bits: Number,
    /// Type of the SSH key. Default: `rsa`.
    #[serde(default = "rsa")]
    ssh_key_type: Text,
    /// Path of the SSH key, relative to the home directory. Default: `.ssh/id_TYPE`.
    ssh_key_file: Option<HostPath>,
    /// Comment of the SSH key. Default: `ansible-generated on HOSTNAME`.
    ssh_key_comment: Option<Text>,
    /// Passphrase of the SSH key. Default: none.
    ssh_key_passphrase: Option<Text>,
    /// Minimum ID of a new account, instead of `UID_MIN` in `/etc/login.defs`.
    uid_min: Option<Number>,
    /// Maximum ID of a new account, instead of `UID_MAX` in `/etc/login.defs`.
    uid_max: Option<Number>,
    /// SELinux user of the account.
    seuser: Option<Text>,
    // Arguments for operating systems other than Linux, accepted for compatibility.
    #[serde(rename = "login_class")]
    _login_class: Option<Text>,
    #[serde(rename = "hidden")]
    _hidden: Option<Flag>,
    #[serde(rename = "profile")]
    _profile: Option<Text>,
    #[serde(rename = "authorization")]
    _authorization: Option<Text>,
    #[serde(rename = "role")]
    _role: Option<Text>,
}

fn rsa() -> Text {
    Text("rsa".to_owned())
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    #[default]
    Present,
    Absent,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
enum UpdatePassword {
    #[default]
    Always,
    OnCreate,
}

impl Module for User {
    const DECLARATION: Declaration =
        Declaration::new("user", Repeat::Converges, Locking::None, ClusterEffect::None);
    const SECRETS: &'static [&'static str] = &["password", "ssh_key_passphrase"];

    fn removed_user(arguments: &Map<String, Json>) -> Option<&str> {
        let text = |name: &str| arguments.get(name).and_then(Json::as_str);
        text("name").or_else(|| text("user")).filter(|_| text("state") == Some("absent"))
    }

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        self.validate()?;
        let outcome = match self.state {
            State::Absent => self.absent(context),
            State::Present => self.present(context),
        }?;
        Ok(match self.suspect_password() {
            Some(warning) => outcome.with("warnings", serde_json::json!([warning])),
            None => outcome,
        })
    }
}

impl User {
    fn validate(&self) -> Result<(), Failure> {
        let forbidden = [
            ("umask", self.umask.is_some()),
            ("uid_min", self.uid_min.is_some()),
            ("uid_max", self.uid_max.is_some()),
        ];
        match forbidden.iter().find(|(_, given)| *given && self.local.0) {
            Some((name, _)) => Err(Failure::new(format!("'{name}' can not be used with 'local'"))),
            None => Ok(()),
        }
    }

    fn account(&self) -> Option<Account> {
        Account::read(&self.name.0, self.local.0)
    }

    fn absent(&self, context: &Context) -> Result<Outcome, Failure> {
        let result =
            |outcome: Outcome| outcome.with("name", self.name.0.clone()).with("state", "absent");
        if self.account().is_none() {
            return Ok(result(Outcome::default()));
        }
        if context.check {
            return Ok(Outcome::changed(true));
        }
        let mut command = self.command(context, "userdel")?;
        if self.force.0 && !self.local.0 {
            command = command.arg("-f");
        }
        if self.remove.0 {
            command = command.arg("-r");
        }
        let output = self.must(command.arg(&self.name.0))?;
        let outcome = result(Outcome::changed(true))
            .with("force", self.force.0)
            .with("remove", self.remove.0);
        Ok(with_output(outcome, &output))
    }

    fn present(&self, context: &Context) -> Result<Outcome, Failure> {
        let existed = self.account().is_some();
        if !existed && context.check {
            return Ok(Outcome::changed(true));
        }
        let outcome = Outcome::default().with("name", self.name.0.clone()).with("state", "present");
        let mut outcome = if existed {
            let done = self.modify(context)?;
            let outcome = outcome.with("append", self.append.0).with("move_home", self.move_home.0);
            self.with_result(outcome, done.as_ref())
        } else {
            let done = self.create(context)?;
            let outcome =
                outcome.with("system", self.system.0).with("create_home", self.create_home.0);
            self.with_result(outcome, Some(&done))
        };
        let Some(account) = self.account() else {
            let msg = format!("failed to look up user name: {}", self.name.0);
            return Err(Failure { changed: outcome.changed, ..Failure::new(msg) });
        };
        outcome = account.describe(outcome);
        if let Some(groups) = &self.groups {
            outcome = outcome.with("groups", groups.0.join(","));
        }
        outcome.changed |= self.ensure_home(&account, context)?;
        if self.generate_ssh_key.0 {
            outcome = self.ssh_key(&account, outcome, context)?;
        }
        outcome.changed |= self.password_ages(context)?;
        Ok(outcome)
    }

    fn with_result(&self, mut outcome: Outcome, done: Option<&Output>) -> Outcome {
        if self.password.is_some() {
            outcome = outcome.with("password", "NOT_LOGGING_PASSWORD");
        }
        match done {
            Some(output) => {
                outcome.changed = true;
                with_output(outcome, output)
            }
            None => outcome,
        }
    }

    fn command(&self, context: &Context, name: &str) -> Result<Process, Failure> {
        let name = if self.local.0 { format!("l{name}") } else { name.to_owned() };
        commands::command(context, &name)
    }

    /// Runs the command; a failure has the name of the account and the command's error output.
    fn must(&self, command: Process) -> Result<Output, Failure> {
        let output = command.run()?;
        if output.success() {
            return Ok(output);
        }
        Err(Failure::new(output.stderr).with("name", self.name.0.clone()).with("rc", output.rc))
    }

    /// Returns a warning if the password does not appear to be hashed.
    fn suspect_password(&self) -> Option<&'static str> {
        let password = &self.password.as_ref()?.0;
        let known = password.is_empty() || ["*", "!", "*************"].contains(&password.as_str());
        (!known && !is_hash(password)).then_some(
            "The input password appears not to have been hashed. The 'password' argument must be \
             encrypted for this module to work properly.",
        )
    }
}

/// Returns whether a string has the form of a password hash.
fn is_hash(text: &str) -> bool {
    let fields: Vec<_> = text.split('$').collect();
    let (Some(method), Some(hash)) = (fields.get(1), fields.last()) else { return false };
    let length = match *method {
        "1" => Some(22),
        "5" | "y" => Some(43),
        "6" => Some(86),
        _ => None,
    };
    fields.len() >= 3
        && !text.contains([':', '*', '!'])
        && hash.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '.' | '/'))
        && length.is_none_or(|length| hash.len() == length)
}

/// Adds the output of a command to the result.
fn with_output(outcome: Outcome, output: &Output) -> Outcome {
    [("stdout", &output.stdout), ("stderr", &output.stderr)]
        .into_iter()
        .filter(|(_, text)| !text.is_empty())
        .fold(outcome, |outcome, (key, text)| outcome.with(key, text.clone()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn user(arguments: serde_json::Value) -> Result<Outcome, Failure> {
        let context = Context { check: true, ..Context::default() };
        serde_json::from_value::<User>(arguments).expect("arguments").run(&context)
    }

    #[test]
    fn removed_user_is_that_of_an_absent_account() {
        let removed = |arguments: serde_json::Value| {
            let arguments = arguments.as_object().expect("arguments").clone();
            User::removed_user(&arguments).map(str::to_owned)
        };
        assert_eq!(removed(json!({"user": "ops", "state": "absent"})).as_deref(), Some("ops"));
        assert_eq!(removed(json!({"name": "ops", "state": "present"})), None);
        assert_eq!(removed(json!({"name": "ops"})), None);
    }

    #[test]
    fn account_is_unchanged_when_it_matches() {
        let root = user(json!({"name": "root", "home": "/root", "uid": 0})).expect("must exist");
        assert!(!root.changed, "{root:?}");
        assert_eq!(root.result["uid"], 0);
        assert!(
            user(json!({"name": "root", "comment": "someone else"}))
                .expect("run in check mode")
                .changed
        );
        assert!(
            !user(json!({"name": "nosuchuser", "state": "absent"})).expect("must be gone").changed
        );
        assert!(user(json!({"name": "nosuchuser"})).expect("run in check mode").changed);
    }

    #[test]
    fn failure_names_an_unknown_group() {
        let failure =
            user(json!({"name": "root", "groups": "nosuchgroup"})).expect_err("must be rejected");
        assert_eq!(failure.msg, "Group nosuchgroup does not exist");
    }

    #[test]
    fn plain_password_is_hidden_with_a_warning() {
        let root = user(json!({"name": "root", "password": "secret"})).expect("must exist");
        assert!(root.result["warnings"][0].as_str().is_some_and(|text| text.contains("hashed")));
        assert_eq!(root.result["password"], "NOT_LOGGING_PASSWORD");
        assert!(is_hash(&format!("$6$salt${}", "a".repeat(86))));
        assert!(!is_hash("$6$salt$short"));
    }
}
