//! Results of `etcd_snapshot`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use kup_host::module_utils::{SchemaOf, schema_of};

pub(super) const ALL: &[SchemaOf] = &[
    schema_of::<Snapshot>,
    schema_of::<Saved>,
    schema_of::<Preview>,
    schema_of::<Checked>,
    schema_of::<RestoredMember>,
    schema_of::<Advanced>,
];

/// A snapshot that has been verified.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct Snapshot {
    /// Path of the snapshot on the host.
    pub path: String,
    /// SHA-256 of the file.
    pub sha256: String,
    /// The hash that `etcdutl snapshot status` prints.
    pub hash: u32,
    /// Revision of the snapshot; for `advanced`, of the store.
    pub revision: i64,
    /// Number of keys.
    pub total_keys: u64,
    /// Size of the file in bytes.
    pub size: u64,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct Saved {
    /// Older snapshots that were deleted because of `keep`.
    pub removed: Vec<String>,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct Preview {
    /// In check mode, the size of the database in bytes.
    pub database_size: u64,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct Checked {
    /// For `checked`: whether the restore tool of this host can raise the revision.
    pub bumps: bool,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct RestoredMember<'a> {
    /// Path of the snapshot.
    pub path: String,
    /// For `restored`: the data directory of the member.
    pub data_dir: String,
    /// For `restored`: the name of the member.
    pub member: &'a str,
    /// SHA-256 of the snapshot.
    pub sha256: &'a str,
    /// Revision of the snapshot.
    pub revision: i64,
    /// For `restored`: the revision of the previous data, if they were readable.
    pub revision_before: Option<i64>,
    /// For `restored`: the number of revisions after the snapshot.
    pub lost_revisions: Option<i64>,
    /// For `restored`: whether the tool has raised the revision. If not, use `advanced`.
    pub bumped: bool,
    /// For `restored`: the program that has restored the data.
    pub tool: &'a str,
    /// For `restored`: the location of the previous data.
    pub kept: Option<String>,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct Advanced {
    /// Revision of the store.
    pub revision: i64,
    /// For `advanced`: the number of writes that were necessary.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub writes: Option<i64>,
}
