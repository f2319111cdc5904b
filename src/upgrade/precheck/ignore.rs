//! Findings that the user ignores.

use std::fmt;

use serde::{Serialize, Serializer};

use super::finding::Id;
use kup_host::module_utils::glob;

/// All findings with an id, or those about some objects: `ID` or `ID:PATTERN`.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Ignore {
    pub id: Id,
    pub object: Option<String>,
}

impl Ignore {
    pub(crate) fn from_name(name: &str) -> Option<Self> {
        let (id, object) =
            name.split_once(':').map_or((name, None), |(id, it)| (id, Some(it.trim())));
        // An empty variable must not turn one object into all.
        let id = Id::from_name(id.trim()).filter(|_| object != Some(""))?;
        Some(Self { id, object: object.map(str::to_owned) })
    }

    /// Reads the value of a setting.
    pub(crate) fn from_names(names: &[String]) -> Result<Vec<Self>, String> {
        let ignore = |name: &String| {
            Self::from_name(name).ok_or_else(|| {
                format!("cannot ignore '{name}': unknown finding; the precheck prints the id of each one")
            })
        };
        names.iter().map(ignore).collect()
    }

    /// Returns the patterns of the objects for which a finding is ignored.
    pub(crate) fn patterns(all: &[Self], id: Id) -> Vec<String> {
        let own = all.iter().filter(|ignore| ignore.id == id);
        own.map(|ignore| ignore.object.clone().unwrap_or_else(|| "*".to_owned())).collect()
    }

    pub(crate) fn covers(&self, id: Id, object: &str) -> bool {
        self.id == id
            && self.object.as_ref().is_none_or(|it| it == object || glob::matches(it, object))
    }
}

impl From<Id> for Ignore {
    fn from(id: Id) -> Self {
        Self { id, object: None }
    }
}

impl fmt::Display for Ignore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.object {
            Some(object) => write!(f, "{}:{object}", self.id),
            None => write!(f, "{}", self.id),
        }
    }
}

impl Serialize for Ignore {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

/// Databases and volumes that may lack copies.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tolerated {
    pub findings: Vec<Ignore>,
    /// Patterns of objects whose health does not matter.
    pub objects: Vec<String>,
}

impl Tolerated {
    pub(crate) fn has(&self, object: &str) -> bool {
        self.findings.contains(&Id::DataDegraded.into()) || self.names(object)
    }

    /// Returns whether a name or a pattern selects the object; the id of the finding alone does not.
    pub(crate) fn names(&self, object: &str) -> bool {
        let mut with_object = self.findings.iter().filter(|ignore| ignore.object.is_some());
        with_object.any(|ignore| ignore.covers(Id::DataDegraded, object))
            || self.objects.iter().any(|pattern| glob::matches(pattern, object))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finding_is_ignored_for_all_objects_or_for_some() {
        let covers = |name: &str, object: &str| {
            Ignore::from_name(name).map(|ignore| ignore.covers(Id::BudgetBlocksDrain, object))
        };
        assert_eq!(covers("budget-blocks-drain", "db/a"), Some(true));
        assert_eq!(covers("budget-blocks-drain:db/*", "db/a"), Some(true));
        assert_eq!(covers("budget-blocks-drain:db/a", "db/ab"), Some(false));
        assert_eq!(covers("bare-pod:db/a", "db/a"), Some(false));
        assert_eq!(
            [covers("budget-blocks-drain:", "db/a"), covers("budget:db/a", "db/a")],
            [None; 2]
        );
    }
}
