//! Procedures: playbooks that have a command. A playbook `NAME.yml`, or a directory `playbooks/procedures/NAME`, becomes
//! the command `kup-play NAME` with an entry in [`PROCEDURES`].

/// A section of the list of commands, in the order of the help.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Section {
    /// The commands that most users need.
    Main,
    Prepare,
    Operate,
    Repair,
    Runs,
    Ansible,
    Help,
}

/// A command that runs the playbook of its name.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Procedure {
    pub name: &'static str,
    /// Name of a run in reports, such as `verification`.
    pub noun: &'static str,
    /// Summary for the help.
    pub about: &'static str,
    /// Section of the help.
    pub section: Section,
    /// Setting that `--yes` sets.
    pub confirmation: Option<&'static str>,
    /// Whether the playbook never starts without an answer. A copy without the prompt is not used.
    pub prompts: bool,
    /// Setting that `--to` sets, and the help of the option.
    pub target: Option<(&'static str, &'static str)>,
    /// Whether the playbook takes the cluster lock, so that the command has `--break-lock`.
    pub locks: bool,
    /// Whether the playbook drains nodes in batches, so that the command has `--ask-before-batch`.
    pub has_drains: bool,
    /// Whether the playbook can stop for findings, so that the command has `--ignore`.
    pub has_findings: bool,
    /// Part of `kup` that has the plan, which `--format json` prints.
    pub plan: Option<&'static str>,
}

/// The upgrade, whose command has more options.
pub(crate) const UPGRADE: Procedure = Procedure::new("upgrade", "upgrade", "")
    .with_prompt("upgrade_confirm")
    .with_target("kube_version", "");

/// The rollback, whose command has more options too.
pub(crate) const ROLLBACK: Procedure = Procedure::new("rollback", "rollback", "")
    .with_prompt("rollback_confirm")
    .with_target("rollback_version", "");

/// Repairs whose commands have files of their own.
pub(crate) const RECONFIGURE: Procedure = Procedure::new("reconfigure", "reconfiguration", "")
    .with_prompt("reconfigure_confirm")
    .with_plan("reconfiguration");
pub(crate) const DEFRAGMENT: Procedure = Procedure::new("etcd-defragment", "defragmentation", "")
    .with_prompt("etcd_defragment_confirm")
    .with_plan("etcd");
pub(crate) const REPLACE_MEMBER: Procedure =
    Procedure::new("etcd-replace-member", "member replacement", "")
        .with_prompt("etcd_replace_confirm")
        .with_plan("etcd");
pub(crate) const REMOVE_MEMBER: Procedure =
    Procedure::new("etcd-remove-member", "member removal", "")
        .with_prompt("etcd_remove_confirm")
        .with_plan("etcd");
pub(crate) const RESTORE_ETCD: Procedure = Procedure::new("restore-etcd", "restore", "")
    .with_prompt("restore_confirm")
    .with_plan("restore");
pub(crate) const RECOVER: Procedure =
    Procedure::new("recover", "recovery", "").with_prompt("recover_confirm").with_plan("recovery");

/// The blue-green switch, whose command has a file of its own too.
pub(crate) const BLUEGREEN: Procedure = Procedure::new("bluegreen", "blue-green switch", "")
    .with_prompt("bluegreen_confirm")
    .with_plan("switch");

pub(crate) const REHEARSE: Procedure = Procedure::new(
    "rehearse",
    "rehearsal",
    "Tries an upgrade on spare hosts, with the settings and objects of a backup",
)
.with_prompt("rehearse_confirm")
.with_target("kube_version", "Kubernetes version to upgrade to")
.with_plan("rehearsal")
.in_section(Section::Prepare);

/// The other procedures, in the order of the help.
pub(crate) const PROCEDURES: &[Procedure] = &[
    Procedure::new("backup", "backup", "Backs up a cluster: etcd, all objects, and the files of every host"),
    Procedure::new("verify", "verification", "Checks that a cluster is healthy and all nodes run the same version")
        .with_target("verify_version", "Kubernetes version to expect [default: the first control plane node's version]")
        .with_findings()
        .without_lock(),
    Procedure::new(
        "maintenance",
        "maintenance",
        "Updates the operating system of each node while it is drained, and reboots it if necessary",
    )
    .with_optional_prompt("maintenance_confirm").with_drains(),
    Procedure::new("stop", "stop request", "Asks the run that is changing a cluster to stop before its next batch")
        .in_section(Section::Runs)
        .without_lock(),
    Procedure::new(
        "renew-certificates",
        "certificate renewal",
        "Renews the certificates of the control plane and the kubelets, even if they have expired",
    )
    .with_prompt("renew_confirm").with_plan("renewal"),
    Procedure::new("restore-resources", "restore of objects", "Restores objects from a backup")
        .with_prompt("restore_confirm")
        .in_section(Section::Repair),
    REHEARSE,
];

impl Procedure {
    pub(crate) const fn new(name: &'static str, noun: &'static str, about: &'static str) -> Self {
        Self {
            name,
            noun,
            about,
            section: Section::Operate,
            confirmation: None,
            prompts: false,
            target: None,
            locks: true,
            has_drains: false,
            has_findings: false,
            plan: None,
        }
    }

    /// Adds `--yes`, for a playbook that prompts unless this setting is true.
    pub(crate) const fn with_prompt(self, setting: &'static str) -> Self {
        Self { prompts: true, ..self.with_optional_prompt(setting) }
    }

    /// Adds `--yes`, for a playbook that prompts on a terminal unless this setting is true, and otherwise starts.
    const fn with_optional_prompt(self, setting: &'static str) -> Self {
        Self { confirmation: Some(setting), ..self }
    }

    /// Makes this a repair, whose plan is this part of `kup`.
    pub(crate) const fn with_plan(self, part: &'static str) -> Self {
        Self { plan: Some(part), section: Section::Repair, ..self }
    }

    const fn with_drains(self) -> Self {
        Self { has_drains: true, ..self.with_findings() }
    }

    const fn with_findings(self) -> Self {
        Self { has_findings: true, ..self }
    }

    const fn in_section(self, section: Section) -> Self {
        Self { section, ..self }
    }

    const fn with_target(self, setting: &'static str, help: &'static str) -> Self {
        Self { target: Some((setting, help)), ..self }
    }

    const fn without_lock(self) -> Self {
        Self { locks: false, ..self }
    }

    /// Returns the file name of the playbook.
    pub(crate) fn playbook(&self) -> String {
        format!("{}.yml", self.name)
    }

    fn all() -> impl Iterator<Item = &'static Self> {
        let repairs =
            [&RECONFIGURE, &DEFRAGMENT, &REPLACE_MEMBER, &REMOVE_MEMBER, &RESTORE_ETCD, &RECOVER];
        PROCEDURES.iter().chain([&UPGRADE, &ROLLBACK, &BLUEGREEN]).chain(repairs)
    }

    /// Returns whether a playbook is that of a procedure which does not change the cluster, such as `verify.yml`.
    pub(crate) fn is_read_only(playbook: &str) -> bool {
        Self::all().any(|procedure| !procedure.locks && procedure.playbook() == playbook)
    }

    /// Returns what reports call a run of a playbook.
    pub(crate) fn noun_for(playbook: &str) -> Option<&'static str> {
        Some(Self::all().find(|procedure| procedure.playbook() == playbook)?.noun)
    }

    /// Returns whether `--yes` of a command sets a setting.
    pub(super) fn is_confirmation(setting: &str) -> bool {
        Self::all().any(|procedure| procedure.confirmation == Some(setting))
    }

    /// Returns the setting that answers the prompt of a playbook.
    pub(super) fn prompt_setting(playbook: &str) -> Option<&'static str> {
        let mut all = Self::all();
        all.find(|procedure| procedure.prompts && procedure.playbook() == playbook)?.confirmation
    }
}
