//! Settings and variables of ansible-core that have no effect here. Those that would change what a run does cause a warning.
//!
//! A name is an environment variable (`ANSIBLE_NOCOWS`), a section and key of ansible.cfg (`defaults.nocows`), or a variable
//! (`ansible_pipelining`).

/// Settings that cannot change what a run does.
pub struct Harmless {
    pub reason: &'static str,
    /// Names, separated by spaces. `*` at the end stands for any text.
    pub names: &'static str,
}

/// A setting that would change what a run does.
pub struct Ignored {
    /// Names, separated by spaces.
    pub names: &'static str,
    /// Values or items of a list, in lowercase and separated by spaces, that ask for what kup-play does anyway.
    pub usual: &'static str,
    /// Behaviour of kup-play.
    pub instead: &'static str,
}

const TRUE: &str = "true yes on 1";
const FALSE: &str = "false no off 0";
const NO_PLUGINS: &str = "only the built-in plugins of this kind are used";
const USES_SSH: &str = "connections use the program ssh and its settings";

pub static HARMLESS: &[Harmless] = &[
    Harmless {
        reason: "They change only how messages look, or which ones are printed",
        names: "ANSIBLE_COW_* ANSIBLE_NOCOWS defaults.cow* defaults.nocows ANSIBLE_COLOR_CONSOLE_PROMPT colors.console_prompt \
            ANSIBLE_COLOR_DEPRECATE colors.deprecate ANSIBLE_COLOR_HIGHLIGHT colors.highlight ANSIBLE_COLOR_VERBOSE colors.verbose \
            ANSIBLE_ACTION_WARNINGS defaults.action_warnings ANSIBLE_DEPRECATION_WARNINGS defaults.deprecation_warnings \
            ANSIBLE_DEVEL_WARNING defaults.devel_warning ANSIBLE_SYSTEM_WARNINGS defaults.system_warnings \
            ANSIBLE_VALIDATE_ACTION_GROUP_METADATA defaults.validate_action_group_metadata ANSIBLE_DEBUG defaults.debug \
            ANSIBLE_LOG_FILTER defaults.log_filter ANSIBLE_VERBOSE_TO_STDERR defaults.verbose_to_stderr defaults.docsite_root_url \
            ANSIBLE_INVENTORY_PLUGIN_SCRIPT_STDERR inventory_plugin_script.always_show_stderr JUNIT_HIDE_TASK_ARGUMENTS",
    },
    Harmless {
        reason: "They concern the transfer of modules and their temporary files, which the agent replaces",
        names: "ANSIBLE_PIPELINING ANSIBLE_SSH_PIPELINING defaults.pipelining connection.pipelining ssh_connection.pipelining \
            ansible_pipelining ansible_ssh_pipelining ANSIBLE_SCP_* ssh_connection.scp_* ansible_scp_* ANSIBLE_SFTP_* \
            ssh_connection.sftp_* ansible_sftp_* ANSIBLE_SSH_TRANSFER_METHOD ssh_connection.transfer_method \
            ansible_ssh_transfer_method defaults.module_compression ansible_module_compression ANSIBLE_REMOTE_TEMP \
            ANSIBLE_REMOTE_TMP defaults.remote_tmp ansible_remote_tmp ANSIBLE_SYSTEM_TMPDIRS defaults.system_tmpdirs \
            ansible_system_tmpdirs ANSIBLE_COMMON_REMOTE_GROUP defaults.common_remote_group ansible_common_remote_group \
            ANSIBLE_ADMIN_USERS defaults.admin_users ansible_admin_users ANSIBLE_SHELL_ALLOW_WORLD_READABLE_TEMP \
            defaults.allow_world_readable_tmpfiles ansible_shell_allow_world_readable_temp",
    },
    Harmless {
        reason: "They tune connections, which stay open for the whole run and recognise prompts in any language",
        names: "ANSIBLE_SSH_CONTROL_PATH* ssh_connection.control_path* ansible_control_path* ANSIBLE_SSH_USETTY \
            ssh_connection.usetty ansible_ssh_use_tty ANSIBLE_USE_PERSISTENT_CONNECTIONS defaults.use_persistent_connections \
            ANSIBLE_PERSISTENT_* persistent_connection.* ANSIBLE_CONNECTION_PATH ANSIBLE_SU_PROMPT_L10N \
            su_become_plugin.localized_prompts ansible_su_prompt_l10n ANSIBLE_PARAMIKO_PTY paramiko_connection.pty \
            ANSIBLE_PARAMIKO_BANNER_TIMEOUT paramiko_connection.banner_timeout",
    },
    Harmless {
        reason: "They concern Ansible's own processes and tests",
        names: "_ANSIBLE_* _ansible_* defaults._* ANSIBLE_TEST_ENTRY* testing.* ANSIBLE_WORKER_SHUTDOWN_* \
            defaults.internal_poll_interval ANSIBLE_OLD_PLUGIN_CACHE_CLEAR defaults.old_plugin_cache_clear ANSIBLE_SU defaults.su",
    },
    Harmless {
        reason: "They keep inventories between runs; the built-in sources are always read",
        names: "ANSIBLE_INVENTORY_CACHE* inventory.cache*",
    },
    Harmless {
        reason: "They belong to other commands than those that run tasks",
        names: "ANSIBLE_GALAXY_* galaxy.* ANSIBLE_COLOR_DOC_* colors.doc_* ANSIBLE_DOC_FRAGMENT_PLUGINS \
            defaults.doc_fragment_plugins ANSIBLE_PAGER PAGER defaults.pager ANSIBLE_EDITOR EDITOR defaults.editor",
    },
    Harmless {
        reason: "They belong to connections and callbacks whose use is an error or a warning",
        names: "ANSIBLE_CLICONF_PLUGINS defaults.cliconf_plugins ANSIBLE_HTTPAPI_PLUGINS defaults.httpapi_plugins \
            ANSIBLE_NETCONF_* defaults.netconf_plugins netconf_connection.* ANSIBLE_TERMINAL_PLUGINS defaults.terminal_plugins \
            ANSIBLE_NETWORK_GROUP_MODULES defaults.network_group_modules ANSIBLE_LIBVIRT_LXC_NOSECLABEL \
            selinux.libvirt_lxc_noseclabel ANSIBLE_WIN_ASYNC_STARTUP_TIMEOUT defaults.win_async_startup_timeout \
            ansible_win_async_startup_timeout ANSIBLE_CALLBACK_TREE_DIR callback_tree.directory",
    },
];

pub static IGNORED: &[Ignored] = &[
    ignored(
        "ANSIBLE_ERROR_ON_UNDEFINED_VARS defaults.error_on_undefined_vars",
        TRUE,
        "an undefined variable is an error",
    ),
    ignored(
        "ANSIBLE_JINJA2_EXTENSIONS defaults.jinja2_extensions",
        "jinja2.ext.do jinja2.ext.loopcontrols",
        "templates have only the extensions do and loopcontrols",
    ),
    ignored(
        "ANSIBLE_ALLOW_BROKEN_CONDITIONALS defaults.allow_broken_conditionals",
        TRUE,
        "the result of a condition can have any type",
    ),
    ignored("defaults.allow_unsafe_lookups", FALSE, "the result of a lookup is not rendered"),
    ignored(
        "ANSIBLE_NULL_REPRESENTATION defaults.null_representation",
        "",
        "a variable that is null stays null",
    ),
    ignored(
        "ANSIBLE_STRING_TYPE_FILTERS jinja2.dont_type_filters",
        "",
        "only the results of string, to_json, to_yaml and their nice forms always stay strings",
    ),
    ignored(
        "ANSIBLE_STRING_CONVERSION_ACTION defaults.string_conversion_action",
        "warn ignore",
        "arguments are converted to strings",
    ),
    ignored(
        "ANSIBLE_INVALID_TASK_ATTRIBUTE_FAILED defaults.invalid_task_attribute_failed",
        TRUE,
        "an unknown keyword is an error",
    ),
    ignored(
        "ANSIBLE_PLAYBOOK_VARS_ROOT defaults.playbook_vars_root",
        "top",
        "group_vars and host_vars are read next to the first playbook",
    ),
    ignored(
        "ANSIBLE_RUN_VARS_PLUGINS defaults.run_vars_plugins ANSIBLE_VARS_PLUGIN_STAGE vars_host_group_vars.stage",
        "demand all",
        "group_vars and host_vars keep their usual precedence",
    ),
    ignored(
        "ANSIBLE_VARS_ENABLED defaults.vars_plugins_enabled",
        "host_group_vars ansible.builtin.host_group_vars",
        "only group_vars and host_vars are read",
    ),
    ignored(
        "ANSIBLE_YAML_FILENAME_EXT defaults.yaml_valid_extensions ANSIBLE_INVENTORY_PLUGIN_EXTS \
         inventory_plugin_yaml.yaml_valid_extensions",
        "",
        "files of variables and YAML inventories end with .yml, .yaml or .json, or have no extension",
    ),
    ignored(
        "ANSIBLE_ACTION_PLUGINS defaults.action_plugins",
        "",
        "actions are searched in action_plugins/ next to the playbook and in roles",
    ),
    ignored("ANSIBLE_BECOME_PLUGINS defaults.become_plugins", "", NO_PLUGINS),
    ignored("ANSIBLE_CACHE_PLUGINS defaults.cache_plugins", "", NO_PLUGINS),
    ignored("ANSIBLE_CALLBACK_PLUGINS defaults.callback_plugins", "", NO_PLUGINS),
    ignored("ANSIBLE_CONNECTION_PLUGINS defaults.connection_plugins", "", NO_PLUGINS),
    ignored("ANSIBLE_INVENTORY_PLUGINS defaults.inventory_plugins", "", NO_PLUGINS),
    ignored("ANSIBLE_STRATEGY_PLUGINS defaults.strategy_plugins", "", NO_PLUGINS),
    ignored("ANSIBLE_VARS_PLUGINS defaults.vars_plugins", "", NO_PLUGINS),
    ignored(
        "ANSIBLE_COLLECTIONS_SCAN_SYS_PATH defaults.collections_scan_sys_path",
        TRUE,
        "the collections of the package ansible are searched too",
    ),
    ignored(
        "ANSIBLE_COLLECTIONS_ON_ANSIBLE_VERSION_MISMATCH defaults.collections_on_ansible_version_mismatch",
        "warning ignore",
        "roles of collections run whatever version they ask for",
    ),
    ignored(
        "ANSIBLE_MODULE_IGNORE_EXTS defaults.module_ignore_exts",
        "",
        "only the usual extensions are left out of directories with modules",
    ),
    ignored(
        "ANSIBLE_MODULE_STRICT_UTF8_RESPONSE defaults.module_strict_utf8_response",
        TRUE,
        "results of modules are read as UTF-8",
    ),
    ignored(
        "ANSIBLE_KEEP_REMOTE_FILES defaults.keep_remote_files",
        FALSE,
        "temporary files on hosts are deleted",
    ),
    ignored(
        "ANSIBLE_SELINUX_SPECIAL_FS selinux.special_context_filesystems",
        "",
        "no other file systems are exempt from SELinux contexts",
    ),
    ignored(
        "ANSIBLE_SYSLOG_FACILITY defaults.syslog_facility ansible_syslog_facility ANSIBLE_TARGET_LOG_INFO \
         defaults.target_log_info ansible_target_log_info ansible_no_target_syslog",
        "log_user",
        "each host logs one line about the run, unless the setting no_target_syslog is on",
    ),
    ignored(
        "ansible_interpreter_python_fallback",
        "",
        "modules in Python use ansible_python_interpreter, or python3",
    ),
    ignored(
        "ANSIBLE_PYTHON_MODULE_RLIMIT_NOFILE defaults.python_module_rlimit_nofile ansible_python_module_rlimit_nofile",
        "0",
        "modules have the limits of the login",
    ),
    ignored("ansible_shell_type", "", "hosts need a POSIX shell"),
    ignored(
        "ANSIBLE_SSHPASS_PROMPT ssh_connection.sshpass_prompt ansible_sshpass_prompt",
        "",
        "the password answers only ssh's prompt for a password",
    ),
    ignored(
        "ANSIBLE_PKCS11_PROVIDER ssh_connection.pkcs11_provider ansible_ssh_pkcs11_provider",
        "",
        "ssh takes PKCS11Provider from its own configuration and from ssh_common_args",
    ),
    ignored(
        "ANSIBLE_PARAMIKO_PROXY_COMMAND paramiko_connection.proxy_command ansible_paramiko_proxy_command \
         ansible_paramiko_host ANSIBLE_REMOTE_PARAMIKO_PORT paramiko_connection.remote_port ansible_paramiko_port \
         ANSIBLE_PARAMIKO_REMOTE_USER paramiko_connection.remote_user ansible_paramiko_user ansible_paramiko_pass \
         ansible_paramiko_password ANSIBLE_PARAMIKO_PRIVATE_KEY_FILE paramiko_connection.private_key_file \
         ansible_paramiko_private_key_file ANSIBLE_PARAMIKO_TIMEOUT paramiko_connection.timeout ansible_paramiko_timeout \
         ANSIBLE_PARAMIKO_HOST_KEY_CHECKING paramiko_connection.host_key_checking ansible_paramiko_host_key_checking \
         ANSIBLE_PARAMIKO_HOST_KEY_AUTO_ADD paramiko_connection.host_key_auto_add ANSIBLE_PARAMIKO_RECORD_HOST_KEYS \
         paramiko_connection.record_host_keys ANSIBLE_PARAMIKO_LOOK_FOR_KEYS paramiko_connection.look_for_keys \
         ANSIBLE_PARAMIKO_USE_RSA_SHA2_ALGORITHMS paramiko_connection.use_rsa_sha2_algorithms \
         ansible_paramiko_use_rsa_sha2_algorithms",
        "",
        USES_SSH,
    ),
    ignored(
        "JUNIT_TASK_RELATIVE_PATH JUNIT_REPLACE_OUT_OF_TREE_PATH",
        "",
        "the report has the whole paths of tasks",
    ),
    ignored(
        "ANSIBLE_PRECEDENCE defaults.precedence",
        "",
        "variables of groups keep their usual precedence",
    ),
];

const fn ignored(names: &'static str, usual: &'static str, instead: &'static str) -> Ignored {
    Ignored { names, usual, instead }
}

impl Harmless {
    pub fn has(&self, name: &str) -> bool {
        self.names.split(' ').any(|known| match known.strip_suffix('*') {
            Some(start) => name.starts_with(start),
            None => known == name,
        })
    }
}

impl Ignored {
    pub fn names(&self) -> impl Iterator<Item = &'static str> {
        self.names.split(' ')
    }

    /// Returns whether the items of a value ask for what kup-play does anyway.
    pub(super) fn is_usual(&self, items: &[String]) -> bool {
        items.iter().all(|item| self.usual.split(' ').any(|usual| item.eq_ignore_ascii_case(usual)))
    }
}

/// Returns the warning about a variable that would change what a run does in Ansible.
pub fn variable_warning(name: &str) -> Option<String> {
    if !name.starts_with("ansible_") {
        return None;
    }
    let ignored = IGNORED.iter().find(|ignored| ignored.names().any(|known| known == name))?;
    Some(format!("the variable {name} has no effect: {}", ignored.instead))
}
