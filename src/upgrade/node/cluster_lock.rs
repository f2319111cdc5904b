//! `cluster_lock`: a lock file for the cluster, used while its API is unavailable. Each control
//! plane node has one, and all times in it are from that host's clock. The record of the last changes is next to it.

use std::fs;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

use rustix::fs::FlockOperation;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::last_changes::LastChanges;
use kup_host::format::Format;
use kup_host::module_utils::files::{cannot, write_private};
use kup_host::module_utils::{
    Call, ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat,
};

/// Seconds after which a holder whose heartbeat has stopped is considered dead.
pub const DURATION: u64 = 30;

/// Acquires, renews or releases the cluster lock.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ClusterLock {
    /// Action: `taken` acquires the lock, `renewed` updates its heartbeat, and `released` removes
    /// it.
    state: State,
    /// Identity of the caller.
    identity: String,
    /// Identity of another holder from which the lock may be taken over.
    from: Option<String>,
    /// New record of the last changes, which only the holder can store with `renewed`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<serde_json::Value>")]
    changes: Option<LastChanges>,
    /// Path of the lock file. Default: `/var/lib/kup-play/cluster-lock.json`.
    #[serde(default = "path")]
    path: PathBuf,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    #[serde(rename = "taken")]
    Acquired,
    /// The lock is only renewed if the caller holds it.
    Renewed,
    Released,
}

fn path() -> PathBuf {
    PathBuf::from("/var/lib/kup-play/cluster-lock.json")
}

/// Format version of the lock file.
const FORMAT: Format = Format(1);
/// Key of a failure result: the lock file was written by a later version of kup-play.
pub const NEWER: &str = "newer_format";

/// Contents of the lock file.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Lock {
    #[serde(default)]
    format: Format,
    holder: String,
    /// Time at which the lock was acquired, in RFC 3339 format.
    since: String,
    /// Time of the last heartbeat, in seconds since the Unix epoch.
    heartbeat: u64,
}

/// Contents of the file with the last changes.
#[derive(Debug, Serialize, Deserialize)]
struct ChangesFile {
    format: Format,
    changes: LastChanges,
}

/// The state of the lock after a call.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Status {
    /// Whether the caller holds it.
    pub held: bool,
    /// The holder; when the lock is acquired, only another one.
    pub holder: Option<Holder>,
    /// The host's record of the last changes; only after a renewal.
    #[serde(default)]
    pub changes: LastChanges,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Holder {
    pub identity: String,
    pub since: String,
    /// Whether its heartbeat has not expired, by the clock of this host.
    pub alive: bool,
    /// Time of the last heartbeat, in seconds since the Unix epoch.
    pub heartbeat: u64,
}

impl Lock {
    fn describe(&self, now: u64) -> Holder {
        let alive = now.saturating_sub(self.heartbeat) < DURATION;
        Holder {
            identity: self.holder.clone(),
            since: self.since.clone(),
            alive,
            heartbeat: self.heartbeat,
        }
    }
}

impl Module for ClusterLock {
    const DECLARATION: Declaration =
        Declaration::new("cluster_lock", Repeat::Converges, Locking::None, ClusterEffect::None)
            .internal();

    fn run(self, _: &Context) -> Result<Outcome, Failure> {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |time| time.as_secs());
        self.at(now)
    }
}

impl ClusterLock {
    /// Acquires the lock if it is free, or held by `from`.
    pub fn take(identity: &str, from: Option<String>) -> Call<Status> {
        Call::new(&Self { from, ..Self::new(State::Acquired, identity) })
    }

    pub fn renew(identity: &str) -> Call<Status> {
        Call::new(&Self::new(State::Renewed, identity))
    }

    /// Renews the lock, and stores the record of the last changes.
    pub fn store(identity: &str, changes: LastChanges) -> Call<Status> {
        Call::new(&Self { changes: Some(changes), ..Self::new(State::Renewed, identity) })
    }

    /// Releases the lock. The outcome is changed if the caller has held it.
    pub fn release(identity: &str) -> Call<Status> {
        Call::new(&Self::new(State::Released, identity))
    }

    fn new(state: State, identity: &str) -> Self {
        Self { state, identity: identity.to_owned(), from: None, changes: None, path: path() }
    }

    fn at(&self, now: u64) -> Result<Outcome, Failure> {
        let _one_at_a_time = self.exclusive()?;
        let lock = match (self.state, FORMAT.read_whole::<Lock>(&self.path)) {
            (_, Ok(lock)) => lock,
            (State::Acquired, Err(newer)) => {
                return Err(Failure::new(newer.to_string()).with(NEWER, true));
            }
            // A file that this version cannot read was not written by this run.
            (State::Renewed | State::Released, Err(_)) => None,
        };
        let is_mine = lock.as_ref().is_some_and(|lock| lock.holder == self.identity);
        match self.state {
            State::Acquired => self.acquire(lock, now),
            State::Renewed => {
                let holder = lock.as_ref().map(|lock| lock.describe(now));
                if let Some(lock) = lock.filter(|_| is_mine) {
                    write(&self.path, &Lock { heartbeat: now, ..lock })?;
                }
                let changes = self.update_changes(is_mine)?;
                Ok(Outcome::from_output(&Status { held: is_mine, holder, changes }))
            }
            State::Released => {
                if is_mine {
                    let removed = fs::remove_file(&self.path);
                    removed.map_err(|error| cannot("remove", &self.path, &error))?;
                }
                Ok(Outcome::changed(is_mine).with_output(&Status::default()))
            }
        }
    }

    fn acquire(&self, lock: Option<Lock>, now: u64) -> Result<Outcome, Failure> {
        let other = lock.as_ref().filter(|lock| lock.holder != self.identity);
        if let Some(other) = other.filter(|other| self.from.as_ref() != Some(&other.holder)) {
            return Ok(Outcome::from_output(&Status {
                holder: Some(other.describe(now)),
                ..Status::default()
            }));
        }
        let since = lock.filter(|lock| lock.holder == self.identity).map(|lock| lock.since);
        let lock = Lock {
            format: FORMAT,
            holder: self.identity.clone(),
            since: since.unwrap_or_else(|| jiff::Timestamp::now().to_string()),
            heartbeat: now,
        };
        write(&self.path, &lock)?;
        Ok(Outcome::changed(true).with_output(&Status { held: true, ..Status::default() }))
    }

    /// Returns the record of the last changes, after the holder has replaced it.
    fn update_changes(&self, is_holder: bool) -> Result<LastChanges, Failure> {
        let path = self.path.with_extension("changes.json");
        let stored = FORMAT.read_whole::<ChangesFile>(&path);
        match (stored, self.changes.clone().filter(|_| is_holder)) {
            (Ok(_), Some(changes)) => {
                let file = ChangesFile { format: FORMAT, changes };
                write(&path, &file).map(|()| file.changes)
            }
            (Ok(Some(file)), None) => Ok(file.changes),
            // A record in a later format stays as it is, and must not fail the heartbeat.
            (Ok(None), None) | (Err(_), _) => Ok(LastChanges::default()),
        }
    }

    /// Takes a file lock, so that only one process at a time reads and writes the file.
    fn exclusive(&self) -> Result<fs::File, Failure> {
        let guard = self.path.with_extension("guard");
        let dir = guard.parent().unwrap_or(Path::new("/"));
        let file = fs::create_dir_all(dir).and_then(|()| {
            fs::OpenOptions::new().create(true).truncate(true).write(true).mode(0o600).open(&guard)
        });
        let file = file.map_err(|error| cannot("write", &guard, &error))?;
        rustix::fs::flock(&file, FlockOperation::LockExclusive)
            .map_err(|error| cannot("lock", &guard, &error.into()))?;
        Ok(file)
    }
}

fn write(path: &Path, contents: &impl Serialize) -> Result<(), Failure> {
    let text = serde_json::to_vec(contents).map_err(|error| Failure::new(error.to_string()))?;
    write_private(path, &mut text.as_slice())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    struct LockDir(tempfile::TempDir);

    impl LockDir {
        fn run(&self, state: State, identity: &str, from: Option<&str>, now: u64) -> Outcome {
            let path = self.0.path().join("lock.json");
            let (identity, from) = (identity.to_owned(), from.map(str::to_owned));
            ClusterLock { state, identity, from, changes: None, path }.at(now).expect("response")
        }
    }

    #[test]
    fn second_caller_learns_the_holder_and_its_state() {
        let dir = LockDir(tempfile::tempdir().expect("create temporary directory"));
        assert_eq!(dir.run(State::Acquired, "a", None, 100).result["held"], true);
        let status = dir.run(State::Acquired, "b", None, 100 + DURATION - 1);
        assert_eq!(
            (&status.result["held"], &status.result["holder"]["alive"]),
            (&json!(false), &json!(true))
        );
        dir.run(State::Renewed, "a", None, 200);
        assert_eq!(dir.run(State::Acquired, "b", None, 201).result["holder"]["alive"], true);
        assert_eq!(
            dir.run(State::Acquired, "b", None, 200 + DURATION).result["holder"]["alive"],
            false
        );
    }

    #[test]
    fn lock_is_untouched_when_its_format_is_newer() {
        let dir = LockDir(tempfile::tempdir().expect("create temporary directory"));
        let path = dir.0.path().join("lock.json");
        let text = r#"{"format": 2, "owner": "a"}"#;
        fs::write(&path, text).expect("write file");
        let acquired =
            ClusterLock { path: path.clone(), ..ClusterLock::new(State::Acquired, "a") }.at(100);
        let failure = acquired.expect_err("later format");
        assert!(failure.msg.contains("format 2 is newer"), "{}", failure.msg);
        assert_eq!(dir.run(State::Renewed, "a", None, 101).result["held"], false);
        assert!(!dir.run(State::Released, "a", None, 102).changed);
        assert_eq!(fs::read_to_string(&path).expect("must exist"), text);
    }

    #[test]
    fn record_of_the_holder_outlives_its_lock() {
        let dir = LockDir(tempfile::tempdir().expect("create temporary directory"));
        let record = |run: &str| json!({"cluster": {"run": run, "operator": "", "procedure": "", "at": "2026-01-01T00:00:00Z"}});
        dir.run(State::Acquired, "a", None, 100);

        for identity in ["a", "b"] {
            let changes = Some(serde_json::from_value(record(identity)).expect("a record"));
            let path = dir.0.path().join("lock.json");
            let call = ClusterLock { changes, path, ..ClusterLock::new(State::Renewed, identity) };
            call.at(101).expect("response");
        }
        dir.run(State::Released, "a", None, 102);

        assert_eq!(dir.run(State::Renewed, "c", None, 103).result["changes"], record("a"));
    }

    #[test]
    fn lock_is_taken_over_only_from_the_given_holder() {
        let dir = LockDir(tempfile::tempdir().expect("create temporary directory"));
        dir.run(State::Acquired, "a", None, 100);
        assert_eq!(dir.run(State::Acquired, "b", Some("c"), 200).result["held"], false);
        assert_eq!(dir.run(State::Acquired, "b", Some("a"), 200).result["held"], true);
        // A caller that has lost the lock neither renews nor releases it.
        assert_eq!(dir.run(State::Renewed, "a", None, 201).result["held"], false);
        assert!(!dir.run(State::Released, "a", None, 201).changed);
        assert!(dir.run(State::Released, "b", None, 201).changed);
        assert_eq!(dir.run(State::Acquired, "a", None, 202).result["held"], true);
    }
}
