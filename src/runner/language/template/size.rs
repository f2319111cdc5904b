//! The size of a value when it is written out.
//!
//! A list can contain another one many times without copying it. Forty lists that each contain the previous one twice take
//! no memory until something converts them, so each conversion of a whole value measures it first.

use std::collections::HashMap;
use std::ptr;

use indexmap::IndexMap;
use minijinja::value::{Tuple, ValueKind};

use super::python::{self, mutable};
use super::{NameList, TemplateError, Value};
use kup_host::limits::MAX_VALUES;

/// Number of bytes of a string that count as one value.
const BYTES_PER_VALUE: usize = 32;
/// Factor by which a value may be larger than its memory, if it has more than [`MAX_VALUES`].
const MAX_EXPANSION: usize = 16;
/// Size from which a part is measured only once. Measuring a smaller one again is faster than remembering it.
const REMEMBERED: usize = 16;

/// The size of a value, in values. Variables that are rendered on access, such as `hostvars`, count as one.
#[derive(Clone, Copy, Debug)]
pub(super) struct Size {
    /// With each part as often as it appears.
    pub written: usize,
    /// With each part once.
    pub stored: usize,
    /// Whether it has neither iterators nor undefined or invalid values.
    pub is_finished: bool,
}

/// Measures a value. Fails if it is too large to be written, because it repeats its parts.
pub(super) fn check(value: &Value) -> Result<Size, TemplateError> {
    let mut walk = Walk { known: None, stored: 0, generated: 0, is_finished: true };
    let written = walk.measure(value, 0)?;
    if written > MAX_VALUES.max(walk.stored.saturating_mul(MAX_EXPANSION)) {
        return Err(too_large());
    }
    Ok(Size { written, stored: walk.stored, is_finished: walk.is_finished })
}

fn too_large() -> TemplateError {
    let message = format!(
        "the result is too large: with its repeated parts, it exceeds the limit of {MAX_VALUES} values"
    );
    let help = "check for a list or mapping that contains another one several times, at each level";
    TemplateError::new(message).with_help(Some(help.to_owned()))
}

struct Walk {
    /// Sizes of parts by their address. Each part is kept, so that no other one gets that address.
    known: Option<HashMap<usize, (usize, Value)>>,
    stored: usize,
    /// Number of items of collections without an address, such as `[0] * 9`. Each repetition is read again.
    generated: usize,
    is_finished: bool,
}

impl Walk {
    fn measure(&mut self, value: &Value, depth: usize) -> Result<usize, TemplateError> {
        let kind = value.kind();
        if matches!(kind, ValueKind::Undefined | ValueKind::Invalid | ValueKind::Iterable) {
            self.is_finished = false;
        }
        self.stored += 1;
        let address = match kind {
            ValueKind::Seq | ValueKind::Map | ValueKind::Iterable => address(value),
            ValueKind::String => match value.as_str() {
                Some(text) if text.len() >= BYTES_PER_VALUE => Some(text.as_ptr().addr()),
                _ => return Ok(1),
            },
            _ => return Ok(1),
        };
        if let Some((size, _)) = address.and_then(|address| self.known.as_ref()?.get(&address)) {
            return Ok(*size);
        }

        let size = self.content(value, address.is_some(), depth)?.saturating_add(1);
        if let Some(address) = address.filter(|_| size >= REMEMBERED && depth > 0) {
            self.known.get_or_insert_default().insert(address, (size, value.clone()));
        }
        Ok(size)
    }

    fn content(
        &mut self,
        value: &Value,
        has_address: bool,
        depth: usize,
    ) -> Result<usize, TemplateError> {
        let names = || Some(value.downcast_object_ref::<NameList>()?.names().len());
        if let Some(size) = value.as_str().map(|text| text.len() / BYTES_PER_VALUE).or_else(names) {
            self.stored += size;
            return Ok(size);
        }
        // The conversions refuse what is nested more deeply.
        if depth > python::MAX_DEPTH {
            self.is_finished = false;
            return Ok(0);
        }
        let Some(object) = value.as_object() else { return Ok(0) };
        if !has_address {
            if value.kind() == ValueKind::Map && !object.type_name().ends_with("Namespace") {
                return Ok(0);
            }
            let length = object.enumerator_len().unwrap_or_default();
            python::check_items(length)?;
            self.generated += length;
            if self.generated > MAX_VALUES {
                return Err(too_large());
            }
        }

        let add = |size: usize, item: &Value| {
            Ok::<_, TemplateError>(size.saturating_add(self.measure(item, depth + 1)?))
        };
        if let Some(items) = value.downcast_object_ref::<Vec<Value>>() {
            return items.iter().try_fold(0, add);
        }
        if let Some(entries) = value.downcast_object_ref::<IndexMap<Value, Value>>() {
            return entries.values().try_fold(0, add);
        }
        let items: Vec<Value> = match value.kind() {
            ValueKind::Map => {
                object.try_iter_pairs().into_iter().flatten().map(|(_, item)| item).collect()
            }
            // An iterator of unknown length may be readable only once.
            _ if object.enumerator_len().is_none() => Vec::new(),
            _ => object.try_iter().into_iter().flatten().collect(),
        };
        items.iter().try_fold(0, add)
    }
}

/// Returns the address of a collection that stores its items.
fn address(value: &Value) -> Option<usize> {
    fn address_as<T: 'static>(value: &Value) -> Option<usize> {
        value.downcast_object_ref::<T>().map(|object| ptr::from_ref(object).addr())
    }

    address_as::<Vec<Value>>(value)
        .or_else(|| address_as::<IndexMap<Value, Value>>(value))
        .or_else(|| address_as::<NameList>(value))
        .or_else(|| address_as::<Tuple>(value))
        .or_else(|| mutable::address(value))
}
