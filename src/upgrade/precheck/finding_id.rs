//! Ids of findings. `findings.yml` describes each one.

use std::collections::HashMap;
use std::fmt;
use std::sync::LazyLock;

use clap::ValueEnum;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

/// Ids of findings. They are stable, because scripts and `precheck_ignore` refer to them.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, ValueEnum, Serialize, Deserialize,
)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Id {
    TargetOlder,
    MinorSkipped,
    KubeletTooOld,
    KubeletAhead,
    ApiserversDiffer,
    ComponentsDiffer,
    ControlPlaneLeftOut,
    NothingToDo,
    TargetUnknown,
    TargetDefect,
    EmulationActive,
    EmulationUnsupported,
    KubeletTooNew,
    ClusterUnreachable,
    NotKubeadm,
    RunUnderWay,
    NodeMissing,
    NodeNotInInventory,
    NodeInOtherGroup,
    NodeWindows,
    NodeNotReady,
    NodeCordoned,
    NodePressure,
    ControlPlaneUnstable,
    PodStartFails,
    RestartFails,
    DnsResolver,
    ApiserverNotReady,
    MirrorPodMissing,
    NodeManager,
    SingleControlPlane,
    KubeletThroughBalancer,
    KubeletSingleServer,
    BudgetBlocksDrain,
    BudgetsOverlap,
    BarePod,
    PodStuck,
    PodCannotReturn,
    JobEnded,
    PodEmptyDir,
    PodLocalVolume,
    PodLeavesData,
    DatabaseLastPod,
    HostPortMoves,
    PodLosesNeighbour,
    PodNoPlace,
    PodNoRoom,
    WebhookBlocksPods,
    EvictionRefused,
    OperatorBudget,
    OperatorBlocksDrain,
    OperatorRisk,
    DataDegraded,
    ConditionDoubtful,
    RemovedApiObject,
    RemovedApiRequested,
    RemovedApiHelm,
    StillBroken,
    WorkloadFailing,
    ApiNotRead,
    NotChecked,
    SettingRemoved,
    RuntimeUnsupported,
    RuntimeStepUnsupported,
    RuntimeKept,
    RuntimeMajorVersion,
    RuntimeBreaksMirrors,
    HostUpdatesUnknown,
    PackagesExcluded,
    AppCheckFails,
    BackupPasswordMissing,
    OwnHostReboot,
    OwnNodeOnly,
    BootSwap,
    BootUnit,
    BootKernelSetting,
    BootMount,
    BootKernel,
    CgroupV1,
    CgroupDriverChanges,
    NodeLabelRemoved,
    NodeTaintAdded,
    VolumePluginRemoved,
    FeatureChanged,
    FeatureDeprecated,
    AlertFiring,
    AddonUnsupported,
    ReleaseUnsupported,
    AddonUnknown,
    EtcdUnreachable,
    EtcdSplit,
    EtcdMemberUnhealthy,
    EtcdQuorumAtRisk,
    EtcdEvenMembers,
    EtcdLearner,
    EtcdMemberUnknown,
    EtcdMemberMissing,
    EtcdExternal,
    EtcdNotLocal,
    EtcdAlarm,
    EtcdDatabaseLarge,
    EtcdDiskSlow,
    EtcdVersionGate,
    RestoreProgramMissing,
    HostUnreachable,
    CertificateExpired,
    CertificateExpiresSoon,
    CertificateNotYetValid,
    CertificateUnreadable,
    KubeletIdentity,
    CertificateNotRenewable,
    DiskSpace,
    KubeadmTmpElsewhere,
    PathReadOnly,
    SwapActive,
    KubeletCheckpoint,
    KubeletChangePending,
    ClockSkew,
    ForeignManifest,
    ManifestMissing,
    PackageMissing,
    ProgramHidden,
    PackageNotHeld,
    PackagesNotChecked,
    ToolsHeld,
    PackageManagerBroken,
    PackageManagerBusy,
    TargetRepositoryMissing,
    PackageVersionMissing,
    PackageNotInstallable,
    RollbackPackageMissing,
    RollbackStateMissing,
    ImageMissing,
    ImageNotPullable,
    ImageNameShort,
    CrictlMissing,
    RepositoryKey,
    ConfigurationMissing,
    ConfigurationStale,
    ConfigurationPending,
    ConfigurationManaged,
    ManifestEdited,
    KubeletEdited,
    AddonEdited,
    AddonLeftAlone,
    PatchesFound,
    EditLost,
    EditsUnknown,
    HostProxy,
    KubeadmRefuses,
    KubeadmUnchecked,
    ComponentRefuses,
    ObjectUnreadable,
    ManifestRefused,
    TrialSkipped,
    RollbackRefused,
    RollbackRestoresEtcd,
    RollbackConflict,
    RollbackKindLost,
    RollbackFieldLost,
    SnapshotOtherVersion,
}

static DESCRIPTIONS: LazyLock<HashMap<Id, Description>> = LazyLock::new(|| {
    serde_yaml::from_str(include_str!("findings.yml")).expect("valid built-in file")
});

/// The description of a finding, in Markdown.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Description {
    pub severity: String,
    pub loss: Loss,
    /// Sentences about what the precheck has seen, why that matters, and what to do.
    pub seen: String,
    pub why: String,
    pub fix: String,
}

/// Whether a finding can predict that something is destroyed for good, and what a run with default settings then does.
#[derive(Clone, Copy, Debug, PartialEq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Loss {
    None,
    /// The finding is an error, so the run does not start.
    Refused,
    /// The run waits until the step loses nothing, and stops at its time limit.
    Awaited,
}

impl Id {
    pub(crate) fn description(self) -> &'static Description {
        &DESCRIPTIONS[&self]
    }

    /// Returns the id as printed, such as `node-not-ready`.
    pub(crate) fn name(self) -> String {
        match serde_json::to_value(self) {
            Ok(Json::String(name)) => name,
            _ => format!("{self:?}"),
        }
    }

    /// Returns the id with this name.
    pub(crate) fn from_name(name: &str) -> Option<Self> {
        serde_json::from_value(Json::String(name.to_owned())).ok()
    }
}

impl fmt::Display for Id {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn descriptions_have_the_versions_of_the_tables() {
        use kup_node::releases::{COMPLETE_TO, DEFECTS};

        let unknown = &Id::TargetUnknown.description().seen;
        assert!(unknown.contains(&format!("complete up to 1.{COMPLETE_TO}")), "{unknown}");

        let defects = &Id::TargetDefect.description().why;
        for defect in DEFECTS {
            assert!(defects.contains(&defect.last.to_string()), "{} in {defects}", defect.last);
        }
    }

    #[test]
    fn each_finding_is_described_in_whole_sentences() {
        for id in Id::value_variants() {
            let Description { seen, why, fix, .. } = id.description();
            assert!(
                [seen, why, fix].iter().all(|text| text.ends_with('.') && text.contains(' ')),
                "{id}"
            );
        }
    }

    #[test]
    fn id_is_parsed_from_its_name() {
        assert_eq!(Id::from_name("node-not-ready"), Some(Id::NodeNotReady));
        assert_eq!(
            Id::from_name(crate::kubernetes::recreation::FINDING),
            Some(Id::PodCannotReturn)
        );
        assert_eq!(Id::from_name("nonsense"), None);
    }
}
