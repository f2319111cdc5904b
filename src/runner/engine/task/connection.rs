//! Connection settings of a host, from its `ansible_*` variables, the keywords of the task and the
//! options of the command line.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use rustix::process::geteuid;

use super::keywords::{BECOME, non_empty_string, render_keyword, to_boolean};
use crate::actions::{Failure, Remote};
use crate::engine::settings::Settings;
use crate::playbook::Keywords;
use crate::secret::Secret;
use crate::template::{Scope, Templar, Value, Variable};
use crate::transport::{Become, ConnectionKind, Endpoint, Pool};
use kup_host::boolean;
use kup_host::module_utils::users::{Database, name_of};
use kup_host::paths::expand_home;

/// Supported become methods.
const METHODS: &[&str] = &["sudo", "su"];

/// Variables that modules need, with the settings that they override.
const SETTINGS: [(&str, &str); 2] =
    [("ansible_async_dir", "ASYNC_DIR"), ("ansible_python_interpreter", "INTERPRETER_PYTHON")];

/// Reads the connection settings of a host.
pub(in crate::engine) struct Resolver<'a> {
    pub settings: &'a Settings,
    pub templar: &'a Templar,
    /// Variables of the host that is connected to.
    pub scope: &'a Arc<dyn Scope>,
    /// Variables for templates in the task's keywords.
    pub task_scope: &'a Arc<dyn Scope>,
    /// Keywords of the task; None if the host is used outside of a task.
    pub keywords: Option<&'a Keywords>,
    /// Working directory on this machine; None for the current one.
    pub directory: Option<&'a Path>,
    /// Privilege escalation of a task on another host, for a host that asks for none. Its own
    /// variables, such as its password, override those of the task.
    pub inherited: Option<&'a Become>,
}

impl Resolver<'_> {
    /// Returns the connection to a host. Variables override keywords, and keywords override
    /// options.
    pub(in crate::engine) fn remote(
        &self,
        host: &str,
        pool: &Arc<Pool>,
    ) -> Result<Remote, Failure> {
        let endpoint = self.endpoint(host)?;
        let become_ = self.become_()?.filter(|become_| !self.is_same_user(&endpoint, become_));
        let environment = self.environment()?;
        Ok(Remote { host: host.to_owned(), endpoint, become_, environment, pool: pool.clone() })
    }

    /// Returns the variables with the host's own values of [`Settings::host_settings`], unless they are empty.
    fn environment(&self) -> Result<BTreeMap<String, String>, Failure> {
        let mut environment = BTreeMap::new();
        let used =
            self.settings.host_settings.iter().filter(|_| self.settings.used_settings.is_some());
        for (setting, variable) in used {
            if let Some(value) = self.variable(&[setting])?.filter(Value::is_true) {
                environment
                    .insert((*variable).to_owned(), crate::template::to_json(&value)?.to_string());
            }
        }
        Ok(environment)
    }

    fn endpoint(&self, host: &str) -> Result<Endpoint, Failure> {
        let name = self
            .text(&["ansible_connection"])?
            .or(self.keyword(|k| k.connection.as_ref())?)
            .or_else(|| self.settings.connection.clone());
        let connection = match name.as_deref() {
            None | Some("ssh" | "smart" | "ansible.builtin.ssh" | "paramiko") => {
                ConnectionKind::Ssh
            }
            Some("local" | "ansible.builtin.local") => ConnectionKind::Local,
            Some("winrm" | "ansible.builtin.winrm") => ConnectionKind::Missing("winrm"),
            Some("psrp" | "ansible.builtin.psrp") => ConnectionKind::Missing("psrp"),
            Some(other) => {
                return Err(Failure::new(format!(
                    "{host}: the connection plugin '{other}' was not found; supported are ssh and local"
                )));
            }
        };
        let port = match self.variable(&["ansible_port", "ansible_ssh_port"])? {
            Some(value) => Some(port(host, &value)?),
            None => match self.keyword(|k| k.port.as_ref())? {
                Some(text) => Some(port(host, &Value::from(text))?),
                None => self.settings.port,
            },
        };
        let settings = self.settings;
        let mut ssh_args = Vec::new();
        for (name, setting) in [
            ("ansible_ssh_args", &settings.ssh_args),
            ("ansible_ssh_common_args", &settings.ssh_common_args),
            ("ansible_ssh_extra_args", &settings.ssh_extra_args),
        ] {
            if let Some(text) = self.text(&[name])?.or_else(|| setting.clone()) {
                let words = shlex::split(&text).ok_or_else(|| {
                    Failure::new(format!("{host}: a quote in {name} is not closed: {text}"))
                })?;
                ssh_args.extend(words);
            }
        }
        let timeout = match self.variable(&["ansible_timeout", "ansible_ssh_timeout"])? {
            Some(value) => number(host, "ansible_timeout", &value)?,
            None => settings.timeout,
        };
        let retries = match self.variable(&["ansible_ssh_retries"])? {
            Some(value) => number(host, "ansible_ssh_retries", &value)?,
            None => settings.ssh_retries,
        };
        Ok(Endpoint {
            connection,
            address: self
                .text(&["ansible_host", "ansible_ssh_host"])?
                .unwrap_or_else(|| host.to_owned()),
            port,
            user: self
                .text(&["ansible_user", "ansible_ssh_user"])?
                .or(self.keyword(|k| k.remote_user.as_ref())?)
                .or_else(|| self.settings.user.clone()),
            private_key: self
                .text(&["ansible_private_key_file", "ansible_ssh_private_key_file"])?
                .map(|path| expand_home(&path))
                .or_else(|| settings.private_key.clone()),
            password: self
                .text(&["ansible_password", "ansible_ssh_pass", "ansible_ssh_password"])?
                .map(Secret::new)
                .or_else(|| settings.password.clone()),
            ssh: self
                .text(&["ansible_ssh_executable"])?
                .or_else(|| settings.ssh_executable.clone())
                .map_or_else(|| PathBuf::from("ssh"), |path| expand_home(&path)),
            ssh_args,
            timeout: Duration::from_secs(timeout),
            retries: u32::try_from(retries).unwrap_or(u32::MAX),
            host_key_checking: self.host_key_checking()?,
            directory: self
                .directory
                .filter(|_| connection == ConnectionKind::Local)
                .map(PathBuf::from),
        })
    }

    fn host_key_checking(&self) -> Result<bool, Failure> {
        let names = ["ansible_host_key_checking", "ansible_ssh_host_key_checking"];
        if let Some(value) = self.variable(&names)? {
            return Ok(parse_boolean(&value));
        }
        Ok(self.settings.host_key_checking)
    }

    fn become_(&self) -> Result<Option<Become>, Failure> {
        let wanted = match self.variable(&["ansible_become"])? {
            Some(value) => to_boolean("ansible_become", &value)?,
            None => match self.keywords {
                Some(keywords) => BECOME.value(self.templar, keywords, self.task_scope)?,
                None => None,
            },
        };
        let is_wanted = wanted.unwrap_or(self.settings.become_);
        let inherited = self.inherited.filter(|_| !is_wanted);
        if !is_wanted && inherited.is_none() {
            return Ok(None);
        }
        let settings = self.settings;
        let method = self
            .text(&["ansible_become_method"])?
            .or(self.keyword(|k| k.become_method.as_ref())?)
            .or_else(|| Some(inherited?.method.clone()))
            .or_else(|| settings.become_method.clone())
            .unwrap_or_else(|| "sudo".to_owned());
        let method = method.strip_prefix("ansible.builtin.").unwrap_or(&method).to_owned();
        if !METHODS.contains(&method.as_str()) {
            return Err(Failure::new(format!(
                "Invalid become method specified, could not find matching plugin: '{method}'. \
                 There are {}.",
                METHODS.join(" and ")
            )));
        }
        // Each method has its own variables, which override the common ones.
        let variable = |common: &[&str], own: &str| {
            let own = format!("ansible_{method}_{own}");
            self.text(&[common, &[own.as_str()]].concat())
        };
        let setting = |option: &str| {
            let own = format!("{}_BECOME_{option}", method.to_uppercase());
            let common = match option {
                "PASS" => "BECOME_PASS".to_owned(),
                option => format!("DEFAULT_BECOME_{option}"),
            };
            [own, common].iter().find_map(|name| settings.config.text(name))
        };
        Ok(Some(Become {
            user: variable(&["ansible_become_user"], "user")?
                .or(self.keyword(|k| k.become_user.as_ref())?)
                .or_else(|| Some(inherited?.user.clone()))
                .or_else(|| settings.become_user.clone())
                .or_else(|| setting("USER"))
                .unwrap_or_else(|| "root".to_owned()),
            password: variable(&["ansible_become_password", "ansible_become_pass"], "pass")?
                .map(Secret::new)
                .or_else(|| inherited?.password.clone())
                .or_else(|| settings.become_password.clone())
                .or_else(|| setting("PASS").map(Secret::new)),
            flags: self
                .defined(&["ansible_become_flags", &format!("ansible_{method}_flags")])?
                .map(|flags| flags.to_string())
                .or(self.keyword(|k| k.become_flags.as_ref())?)
                .or_else(|| inherited?.flags.clone())
                .or_else(|| setting("FLAGS")),
            exe: variable(&["ansible_become_exe"], "exe")?
                .or(self.keyword(|k| k.become_exe.as_ref())?)
                .or_else(|| inherited?.exe.clone())
                .or_else(|| setting("EXE")),
            method,
        }))
    }

    /// Returns true if the connecting user is already the become user. The become method is not
    /// used then, because a host where every user is root may not have sudo.
    fn is_same_user(&self, endpoint: &Endpoint, become_: &Become) -> bool {
        let connects = match endpoint.connection {
            ConnectionKind::Local => name_of(Database::Users, geteuid().as_raw()),
            _ => endpoint.user.clone(),
        };
        !self.settings.config.flag("BECOME_ALLOW_SAME_USER")
            && connects.as_ref() == Some(&become_.user)
    }

    fn keyword(
        &self,
        field: impl Fn(&Keywords) -> Option<&crate::source::Node>,
    ) -> Result<Option<String>, Failure> {
        let Some(keywords) = self.keywords else { return Ok(None) };
        let value = render_keyword(self.templar, keywords, field, self.task_scope)?;
        Ok(value.as_ref().and_then(non_empty_string))
    }

    fn text(&self, names: &[&str]) -> Result<Option<String>, Failure> {
        text_variable(self.templar, self.scope, names)
    }

    fn variable(&self, names: &[&str]) -> Result<Option<Value>, Failure> {
        variable(self.templar, self.scope, names)
    }

    fn defined(&self, names: &[&str]) -> Result<Option<Value>, Failure> {
        defined_variable(self.templar, self.scope, names)
    }
}

/// Returns a variable as a string, or else the setting with the same meaning.
pub(super) fn variable_or_setting(
    settings: &Settings,
    templar: &Templar,
    scope: &Arc<dyn Scope>,
    name: &str,
) -> Result<Option<String>, Failure> {
    let setting = SETTINGS.iter().find(|(variable, _)| *variable == name);
    Ok(text_variable(templar, scope, &[name])?.or_else(|| settings.config.text(setting?.1)))
}

/// Returns the last of these variables that is set, as a string.
pub(super) fn text_variable(
    templar: &Templar,
    scope: &Arc<dyn Scope>,
    names: &[&str],
) -> Result<Option<String>, Failure> {
    Ok(variable(templar, scope, names)?.map(|value| value.to_string()))
}

/// Like [`defined_variable`], but ignores empty strings.
fn variable(
    templar: &Templar,
    scope: &Arc<dyn Scope>,
    names: &[&str],
) -> Result<Option<Value>, Failure> {
    Ok(defined_variable(templar, scope, names)?.filter(|value| value.as_str() != Some("")))
}

/// Returns the last of these variables that is set, as in Ansible; null counts as not set.
fn defined_variable(
    templar: &Templar,
    scope: &Arc<dyn Scope>,
    names: &[&str],
) -> Result<Option<Value>, Failure> {
    for name in names.iter().rev() {
        let value = match scope.lookup(name) {
            None => continue,
            Some(Variable::Data(value)) => value,
            Some(Variable::Source(node)) => {
                templar.render(&node, scope).map_err(|error| Failure::new(error.to_string()))?
            }
        };
        let unset = value.is_none() || value.is_undefined() || crate::template::is_omit(&value);
        if !unset {
            return Ok(Some(value));
        }
    }
    Ok(None)
}

fn port(host: &str, value: &Value) -> Result<u16, Failure> {
    value.to_string().parse().map_err(|_| Failure::new(format!("{host}: invalid port '{value}'")))
}

fn number(host: &str, name: &str, value: &Value) -> Result<u64, Failure> {
    value.to_string().parse().map_err(|_| {
        Failure::new(format!("{host}: {name} must be a whole number of seconds, not '{value}'"))
    })
}

/// Converts a value to a boolean like Ansible's configuration.
fn parse_boolean(value: &Value) -> bool {
    match value.as_str() {
        Some(text) => boolean::parse(text) == Some(true),
        None => value.is_true(),
    }
}
