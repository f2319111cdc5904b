//! Lists of hosts for the magic variables of a play.

use std::fmt;
use std::sync::{Arc, LazyLock};

use crate::template::{NameList, Value};

type Names = LazyLock<Arc<NameList>, Box<dyn FnOnce() -> Arc<NameList> + Send>>;

/// Names of hosts, in order. Cheap to clone, and computed only if something reads them, so that a task in a small batch does
/// not pay for all hosts of its play.
#[derive(Clone)]
pub struct HostList(Arc<Names>);

impl HostList {
    pub fn new(hosts: &[String]) -> Self {
        let names: NameList = hosts.iter().map(String::as_str).collect();
        Self::from_function(|| names)
    }

    fn from_function(names: impl FnOnce() -> NameList + Send + 'static) -> Self {
        Self(Arc::new(LazyLock::new(Box::new(|| Arc::new(names())))))
    }

    /// Returns the hosts that match. The predicate is called when the result is first read.
    pub fn filtered(&self, matches: impl Fn(&str) -> bool + Send + 'static) -> Self {
        let all = self.clone();
        Self::from_function(move || {
            all.0.names().iter().filter(|host| matches(host)).cloned().collect()
        })
    }

    /// Returns whether one list is a clone of the other.
    pub fn is_same(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.names().iter().map(|host| &**host)
    }

    pub fn last(&self) -> Option<&str> {
        self.0.names().last().map(|host| &**host)
    }

    pub fn contains(&self, host: &str) -> bool {
        self.0.position(host).is_some()
    }

    pub fn to_vec(&self) -> Vec<String> {
        self.names().map(str::to_owned).collect()
    }

    pub(super) fn value(&self) -> Value {
        Value::from_dyn_object(Arc::<NameList>::clone(&self.0))
    }
}

impl Default for HostList {
    fn default() -> Self {
        Self::new(&[])
    }
}

impl fmt::Debug for HostList {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.names()).finish()
    }
}
