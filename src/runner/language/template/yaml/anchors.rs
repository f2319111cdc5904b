//! Values that appear several times in a document, and ciphertexts.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use indexmap::IndexMap;
use minijinja::value::{Object, ObjectRepr};

use super::{TemplateError, Value, ValueKind, entries};
use crate::template::python;

/// An encrypted string, written as `!vault`.
#[derive(Debug)]
pub struct Ciphertext(pub String);

impl Object for Ciphertext {
    fn repr(self: &Arc<Self>) -> ObjectRepr {
        ObjectRepr::Plain
    }
}

/// Mark of a value that appears several times.
pub(super) enum Mark {
    /// Written before the value at its first appearance.
    Anchor(String),
    /// Written instead of the value.
    Alias(String),
}

/// Values that appear more than once, by the address of their data.
#[derive(Default)]
pub(super) struct Shared {
    met: HashSet<usize>,
    names: HashMap<usize, String>,
    written: HashSet<usize>,
}

impl Shared {
    /// Collects the values of a document in the order in which it is written.
    pub(super) fn new(document: &Value, sorted: bool) -> Result<Self, TemplateError> {
        let mut shared = Self::default();
        shared.meet(document, sorted)?;
        Ok(shared)
    }

    fn meet(&mut self, value: &Value, sorted: bool) -> Result<(), TemplateError> {
        if let Some(address) = address(value)
            && !self.met.insert(address)
        {
            let next = self.names.len() + 1;
            self.names.entry(address).or_insert_with(|| format!("id{next:03}"));
            return Ok(());
        }
        match value.kind() {
            ValueKind::Map => {
                entries(value, sorted)?.iter().try_for_each(|(_, item)| self.meet(item, sorted))
            }
            ValueKind::Seq => {
                python::items(value)?.iter().try_for_each(|item| self.meet(item, sorted))
            }
            _ => Ok(()),
        }
    }

    pub(super) fn is_marked(&self, value: &Value) -> bool {
        !self.names.is_empty() && address(value).is_some_and(|at| self.names.contains_key(&at))
    }

    /// Returns the mark for the value that is being written.
    pub(super) fn mark(&mut self, value: &Value) -> Option<Mark> {
        if self.names.is_empty() {
            return None;
        }
        let address = address(value)?;
        let name = self.names.get(&address)?.clone();
        Some(match self.written.insert(address) {
            true => Mark::Anchor(name),
            false => Mark::Alias(name),
        })
    }
}

/// Returns the address of a value's data if its copies share it.
fn address(value: &Value) -> Option<usize> {
    fn object_address<T>(object: &T) -> usize {
        std::ptr::from_ref(object) as usize
    }
    let list = value.downcast_object_ref::<Vec<Value>>().map(object_address);
    let map = || value.downcast_object_ref::<IndexMap<Value, Value>>().map(object_address);
    list.or_else(map).or_else(|| value.downcast_object_ref::<Ciphertext>().map(object_address))
}
