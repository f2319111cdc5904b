//! Lists of names that many templates share, such as the hosts of a group.

use std::collections::HashMap;
use std::sync::{Arc, OnceLock};

use minijinja::value::{Enumerator, Object, ObjectRepr};

use super::Value;

/// A list of strings that can find an item without reading the others.
#[derive(Debug, Default)]
pub struct NameList {
    names: Vec<Arc<str>>,
    /// First position of each name. Built by the first search.
    positions: OnceLock<HashMap<Arc<str>, usize>>,
}

impl NameList {
    pub fn names(&self) -> &[Arc<str>] {
        &self.names
    }

    pub fn position(&self, name: &str) -> Option<usize> {
        let positions = || self.names.iter().cloned().zip(0..self.names.len()).rev().collect();
        self.positions.get_or_init(positions).get(name).copied()
    }
}

impl<T: Into<Arc<str>>> FromIterator<T> for NameList {
    fn from_iter<I: IntoIterator<Item = T>>(names: I) -> Self {
        Self { names: names.into_iter().map(Into::into).collect(), positions: OnceLock::new() }
    }
}

impl Object for NameList {
    fn repr(self: &Arc<Self>) -> ObjectRepr {
        ObjectRepr::Seq
    }

    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        self.names.get(key.as_usize()?).cloned().map(Value::from)
    }

    fn enumerate(self: &Arc<Self>) -> Enumerator {
        Enumerator::Seq(self.names.len())
    }
}
