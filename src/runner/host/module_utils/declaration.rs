//! Declarations of modules: everything that the rest of the program knows about one of them, so that
//! nothing else compares names of modules.

use super::k8s::Library;
use super::{Protection, Provider};
use std::path::Path;

use serde_json::{Map, Value as Json};

/// Effect of running a task again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Repeat {
    /// Affects only the run itself, and is repeated whenever a run is resumed.
    InRun,
    /// Only reads.
    Reads,
    /// Converges to a state, so that running it again is harmless.
    Converges,
    /// Repeats its work each time, which may do harm.
    Unsafe,
    /// Runs a command of the user, whose effect is unknown.
    Command,
}

impl Repeat {
    /// Returns whether running the task again is harmless.
    pub fn is_harmless(self) -> bool {
        matches!(self, Self::InRun | Self::Reads | Self::Converges)
    }

    /// Returns `Converges` if a marker file shows that the work is done (`creates`, `removes`).
    pub fn with_markers(self, markers: [Option<&Path>; 2]) -> Self {
        let is_named = |path: &Path| !path.as_os_str().is_empty();
        match markers.into_iter().flatten().any(is_named) {
            true => Self::Converges,
            false => self,
        }
    }
}

/// Use of the cluster lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Locking {
    None,
    /// The engine acquires the lock before the task begins.
    Takes,
    /// Like `Takes`, except for these values of `state`, which only read.
    TakesUnless(&'static [&'static str]),
    /// The action acquires the lock itself, because it needs the API of the cluster.
    TakesItself,
    /// Like `TakesItself`. The task runs again when a run is resumed within the same batch.
    Guards,
}

impl Locking {
    /// Returns whether the engine acquires the lock before a task with these arguments.
    pub fn is_taken_before(self, arguments: &Map<String, Json>) -> bool {
        match self {
            Self::None | Self::TakesItself | Self::Guards => false,
            Self::Takes => true,
            Self::TakesUnless(reading) => {
                let state = arguments.get("state").and_then(Json::as_str);
                !state.is_some_and(|state| reading.contains(&state))
            }
        }
    }
}

/// Effect on clusters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClusterEffect {
    None,
    /// Changes objects, nodes or components.
    Changes,
    /// Cordons nodes; the result has the node's name in `name`.
    Cordons,
}

/// Group of `module_defaults`, such as `group/k8s`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Group {
    Helm,
    K8s,
}

impl Group {
    pub const ALL: [Self; 2] = [Self::Helm, Self::K8s];

    pub fn name(self) -> &'static str {
        match self {
            Self::Helm => "helm",
            Self::K8s => "k8s",
        }
    }
}

/// Part of an upgrade that a module takes, for reports.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Part {
    /// Chooses the versions of an upgrade.
    Upgrade,
    /// Plans a rollback.
    Rollback,
    Drain,
    Packages,
    Kubernetes,
    Backup,
    #[default]
    Other,
}

impl Part {
    pub fn is_other(&self) -> bool {
        *self == Self::Other
    }
}

/// Behaviour and wording that Ansible has only for certain modules.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Quirks {
    /// An argument, and the host's variable that sets it if it is missing or `auto`.
    pub argument_from_variable: Option<(&'static str, &'static str)>,
    /// Argument whose string may carry bytes that are not UTF-8.
    pub binary: Option<&'static str>,
    /// In `NAME=yes` after the module's name, the value is a boolean.
    pub boolean_words: bool,
    /// The error about unknown arguments calls them options.
    pub calls_arguments_options: bool,
    /// The result lists the arguments as those of `command`; true if a shell runs the command.
    pub command_arguments: Option<bool>,
    /// Argument with a list of conditions, which the module evaluates one by one.
    pub conditions: Option<&'static str>,
    /// The module is one of kubernetes.core, and also accepts the connection arguments of this library.
    pub connects_with: Option<Library>,
    /// Only displays a value: the output has nothing else, and facts in the result are not the host's.
    pub displays: bool,
    /// Argument with an expression, which may also be written as a template.
    pub expression: Option<&'static str>,
    /// Gathers the facts of a host, which are too long to be printed.
    pub gathers_facts: bool,
    /// Arguments whose numbers are passed as they are written: YAML reads both `15:00` and `900` as 900.
    pub keeps_written: &'static [&'static str],
    /// Under Ansible's names, an argument that the module does not have is not an error.
    pub ignores_unknown_arguments: bool,
    /// Returns a list of diffs even if there is only one. The diff of a file's attributes alone has no
    /// header and is not in a list.
    pub lists_diffs: bool,
    pub reads_file: Option<ReadFile>,
    /// Returns the status of a background job.
    pub reads_job: bool,
    /// Nobody can reject the module, because Ansible does not work without it.
    pub is_required: bool,
    /// Usually finds nothing to do, so the short output of an upgrade mentions it only if it changes something or fails.
    pub is_routine: bool,
    /// Conditions of the task can use the facts in the result under their own names.
    pub sets_variables: bool,
    /// Modules whose `module_defaults` apply too.
    pub takes_defaults_of: &'static [&'static str],
}

impl Quirks {
    pub const NONE: Self = Self {
        argument_from_variable: None,
        binary: None,
        boolean_words: false,
        calls_arguments_options: false,
        command_arguments: None,
        conditions: None,
        connects_with: None,
        displays: false,
        expression: None,
        gathers_facts: false,
        keeps_written: &[],
        ignores_unknown_arguments: false,
        lists_diffs: false,
        reads_file: None,
        reads_job: false,
        is_required: false,
        is_routine: false,
        sets_variables: false,
        takes_defaults_of: &[],
    };
}

/// A file of the controller that a module reads while the playbook runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReadFile {
    /// Argument with its name.
    pub argument: &'static str,
    /// Directory of a role in which it is searched.
    pub directory: &'static str,
}

/// Declaration of a module.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Declaration {
    /// Short name in Ansible, with `_` between words.
    pub name: &'static str,
    /// Other names under which playbooks use the module.
    pub aliases: &'static [&'static str],
    /// Effect of running a task again, unless its arguments determine it.
    pub repeat: Repeat,
    /// Arguments that make it harmless to run an unsafe task again, for the documentation.
    pub harmless_with: &'static str,
    pub locking: Locking,
    pub cluster: ClusterEffect,
    pub groups: &'static [Group],
    pub part: Part,
    pub provides: Option<(Protection, Provider)>,
    pub quirks: Quirks,
    /// Only other modules call the module.
    pub is_internal: bool,
    /// The module is one step of a built-in playbook, and of little use elsewhere.
    pub is_step: bool,
    /// The module only asks the host, and waits for no package manager, so the agent limits its time.
    pub is_probe: bool,
}

impl Declaration {
    /// Declaration of the user's own modules. Only the user can decide whether they may be run again.
    pub const EXTERNAL: Self = Self::new("", Repeat::Unsafe, Locking::None, ClusterEffect::None);

    pub const fn new(
        name: &'static str,
        repeat: Repeat,
        locking: Locking,
        cluster: ClusterEffect,
    ) -> Self {
        Self {
            name,
            aliases: &[],
            repeat,
            harmless_with: "",
            locking,
            cluster,
            groups: &[],
            part: Part::Other,
            provides: None,
            quirks: Quirks::NONE,
            is_internal: false,
            is_step: false,
            is_probe: false,
        }
    }

    pub const fn with_aliases(self, aliases: &'static [&'static str]) -> Self {
        Self { aliases, ..self }
    }

    pub const fn harmless_with(self, arguments: &'static str) -> Self {
        Self { harmless_with: arguments, ..self }
    }

    pub const fn with_groups(self, groups: &'static [Group]) -> Self {
        Self { groups, ..self }
    }

    pub const fn with_part(self, part: Part) -> Self {
        Self { part, ..self }
    }

    pub const fn providing(self, protection: Protection, provider: Provider) -> Self {
        Self { provides: Some((protection, provider)), ..self }
    }

    /// Returns whether the module has to declare its [`Needs`](super::Needs).
    pub const fn must_declare_needs(&self) -> bool {
        !self.is_internal
            && !matches!(self.cluster, ClusterEffect::None)
            && !matches!(self.locking, Locking::None)
    }

    pub const fn with_quirks(self, quirks: Quirks) -> Self {
        Self { quirks, ..self }
    }

    pub const fn connecting_with(self, library: Library) -> Self {
        Self { quirks: Quirks { connects_with: Some(library), ..self.quirks }, ..self }
    }

    pub const fn step(self) -> Self {
        Self { is_step: true, ..self }
    }

    pub const fn probe(self) -> Self {
        Self { is_probe: true, ..self }
    }

    pub const fn internal(self) -> Self {
        Self { is_internal: true, ..self }
    }

    /// Returns whether the module runs the user's commands.
    pub fn is_command(&self) -> bool {
        self.repeat == Repeat::Command
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn lock_depends_on_state() {
        let is_taken = |locking: Locking, arguments: Json| {
            locking.is_taken_before(arguments.as_object().expect("arguments"))
        };
        let reading = Locking::TakesUnless(&["listed"]);
        assert!(!is_taken(reading, json!({"state": "listed"})));
        assert!(is_taken(reading, json!({"state": "saved"})));
        assert!(is_taken(reading, json!({})));
        assert!(is_taken(Locking::Takes, json!({"state": "listed"})));
        assert!(!is_taken(Locking::None, json!({"state": "saved"})));
    }
}
