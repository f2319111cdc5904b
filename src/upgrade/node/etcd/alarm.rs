//! Alarms of etcd.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Separates the kind from the member in the text of an alarm.
const OF_MEMBER: &str = " of member ";

/// An active alarm. Results have it as a string, such as `NOSPACE of member 8e9e05c52164694d`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub struct Alarm {
    /// etcd's name of the alarm.
    pub(super) kind: String,
    /// ID of the member in hexadecimal.
    pub member: String,
}

impl Alarm {
    /// Returns whether the database has reached its quota.
    pub fn is_no_space(&self) -> bool {
        self.kind == "NOSPACE"
    }

    /// Returns whether the member's data differ from those of the others.
    pub fn is_corrupt(&self) -> bool {
        self.kind == "CORRUPT"
    }
}

impl fmt::Display for Alarm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{OF_MEMBER}{}", self.kind, self.member)
    }
}

impl From<String> for Alarm {
    fn from(text: String) -> Self {
        let (kind, member) = text.split_once(OF_MEMBER).unwrap_or((&text, ""));
        Self { kind: kind.to_owned(), member: member.to_owned() }
    }
}

impl From<Alarm> for String {
    fn from(alarm: Alarm) -> Self {
        alarm.to_string()
    }
}
