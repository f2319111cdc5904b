//! Looks up users and groups without the C library, because a static program cannot load the host's
//! name services. Uses `getent` instead.

use super::Failure;
use super::process::{Output, Process};

/// A database of the name services.
#[derive(Clone, Copy)]
pub enum Database {
    Users,
    Groups,
}

impl Database {
    fn name(self) -> &'static str {
        match self {
            Self::Users => "passwd",
            Self::Groups => "group",
        }
    }
}

/// Returns the ID of a user or group given by name or ID.
pub fn lookup_id(database: Database, name: &str) -> Result<u32, Failure> {
    if let Ok(number) = name.parse() {
        return Ok(number);
    }
    find(database, |fields| fields.first().copied() == Some(name))
        .or_else(|| ask(database, name))
        .and_then(|line| line.split(':').nth(2)?.parse().ok())
        .ok_or_else(|| {
            let what = match database {
                Database::Users => "user",
                Database::Groups => "group",
            };
            Failure::new(format!("chown failed: failed to look up {what} {name}"))
        })
}

/// Returns the name of a user or group, if it has one.
pub fn name_of(database: Database, id: u32) -> Option<String> {
    entry_by_id(database, id)?.split(':').next().map(str::to_owned)
}

/// Returns the entry of a user or group by ID, with fields separated by `:`.
pub fn entry_by_id(database: Database, id: u32) -> Option<String> {
    let number = id.to_string();
    find(database, |fields| fields.get(2).copied() == Some(number.as_str()))
        .or_else(|| ask(database, &number))
}

/// Returns the entry of a user or group by name, from any name service.
pub fn named(database: Database, name: &str) -> Option<String> {
    // `getent` would take a number for an ID.
    local(database, name)
        .or_else(|| ask(database, name))
        .filter(|line| line.split(':').next() == Some(name))
}

/// Returns the entry of a user or group by name from the host's own file.
pub fn local(database: Database, name: &str) -> Option<String> {
    find(database, |fields| fields.first().copied() == Some(name))
}

/// Returns all entries that the name services enumerate.
pub fn all(database: Database) -> Vec<String> {
    let output = Process::new("getent").arg(database.name()).run().ok();
    output.filter(Output::success).map_or_else(
        || {
            let file = std::fs::read_to_string(format!("/etc/{}", database.name()));
            file.unwrap_or_default().lines().map(str::to_owned).collect()
        },
        |output| output.stdout.lines().map(str::to_owned).collect(),
    )
}

fn find(database: Database, matches: impl Fn(&[&str]) -> bool) -> Option<String> {
    let text = std::fs::read_to_string(format!("/etc/{}", database.name())).ok()?;
    text.lines().find(|line| matches(&line.split(':').collect::<Vec<_>>())).map(str::to_owned)
}

fn ask(database: Database, key: &str) -> Option<String> {
    let output = Process::new("getent").args([database.name(), key]).run().ok()?;
    let line = output.stdout.lines().next()?.to_owned();
    output.success().then_some(line)
}
