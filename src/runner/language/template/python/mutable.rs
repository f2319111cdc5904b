//! Mutable lists and dictionaries for templates such as `{% set _ = list.append(1) %}`.
//!
//! Values of minijinja are immutable. Therefore, values stored by `{% set %}` are wrapped in
//! mutable objects with Python's methods. A template that calls one of these methods also gets mutable copies of its
//! variables.

use std::collections::HashMap;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use indexmap::IndexMap;
use minijinja::State;
use minijinja::value::{Enumerator, Object, ObjectRepr, ValueKind};

use super::call::Call;
use super::methods;
use crate::template::python;
use crate::template::{NameList, TemplateError, Value, size};

/// Returns a mutable copy of a list or dictionary. Returns other values (tuples, lazy maps,
/// undefined values) unchanged.
pub(crate) fn mutable(call: &mut Call) -> Result<Value, TemplateError> {
    let value = call.value()?;
    let copy = match value.kind() {
        _ if value.downcast_object_ref::<List>().is_some() => value.clone(),
        _ if is_stored(value) && is_changing(call) => deep_copy(value)?,
        ValueKind::Iterable if is_changing(call) => deep_copy(&Value::from(python::items(value)?))?,
        ValueKind::Seq if is_stored(value) => List::value(python::items(value)?),
        // The sum of two lists.
        ValueKind::Iterable => List::value(python::items(value)?),
        ValueKind::Map if value.downcast_object_ref::<IndexMap<Value, Value>>().is_some() => {
            let entries = python::entries(value)?.into_iter().collect();
            Dictionary::value(entries)
        }
        _ => value.clone(),
    };
    // A loop that wraps a value again and again would overflow the stack when the value is dropped.
    match depth(&copy) {
        0..=python::MAX_DEPTH => Ok(copy),
        _ => Err(TemplateError::new("the value is nested too deeply")),
    }
}

/// Returns the value of a loop, with mutable items if the template changes lists or dictionaries.
pub(super) fn for_loop(call: &Call, value: Value) -> Result<Value, TemplateError> {
    match value.kind() {
        ValueKind::Seq | ValueKind::Iterable if address(&value).is_none() && is_changing(call) => {
            deep_copy(&Value::from(python::items(&value)?))
        }
        _ => Ok(value),
    }
}

fn is_changing(call: &Call) -> bool {
    call.state.lookup(IS_CHANGING).is_some()
}

/// Name that only [`Variables`] define.
pub(crate) const IS_CHANGING: &str = "__is_changing";

/// The variables of a template that changes lists or dictionaries. Its changes last until it ends.
#[derive(Debug)]
pub(crate) struct Variables {
    originals: Value,
    copies: Mutex<HashMap<String, Value>>,
}

impl Variables {
    pub(crate) fn value(originals: Value) -> Value {
        Value::from_object(Self { originals, copies: Mutex::default() })
    }
}

impl Object for Variables {
    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        let name = key.as_str()?;
        if name == IS_CHANGING {
            return Some(Value::from(true));
        }
        if let Some(copy) = locked(&self.copies).get(name) {
            return Some(copy.clone());
        }
        let original = self.originals.as_object()?.get_value(key)?;
        if !is_stored(&original) {
            return Some(original);
        }
        let copy =
            deep_copy(&original).unwrap_or_else(|error| minijinja::Error::from(error).into());
        locked(&self.copies).insert(name.to_owned(), copy.clone());
        Some(copy)
    }
}

/// Returns true for an immutable list or dictionary that is not lazy.
fn is_stored(value: &Value) -> bool {
    value.downcast_object_ref::<Vec<Value>>().is_some()
        || value.downcast_object_ref::<NameList>().is_some()
        || value.downcast_object_ref::<IndexMap<Value, Value>>().is_some()
}

/// Returns a copy whose nested lists and dictionaries are mutable too.
fn deep_copy(value: &Value) -> Result<Value, TemplateError> {
    size::check(value)?;
    nested_copy(value, 0)
}

fn nested_copy(value: &Value, depth: usize) -> Result<Value, TemplateError> {
    if !is_stored(value) || depth > MAX_DEPTH {
        return Ok(value.clone());
    }
    if value.kind() == ValueKind::Seq {
        let items = python::items(value)?.into_iter().map(|item| nested_copy(&item, depth + 1));
        return items.collect::<Result<_, _>>().map(List::value);
    }
    let entries = python::entries(value)?.into_iter();
    let entries = entries.map(|(key, item)| Ok((key, nested_copy(&item, depth + 1)?)));
    entries.collect::<Result<_, _>>().map(Dictionary::value)
}

/// Returns the address of a mutable list or dictionary.
pub(crate) fn address(value: &Value) -> Option<usize> {
    let list = value.downcast_object_ref::<List>().map(|list| std::ptr::from_ref(list).addr());
    list.or_else(|| Some(std::ptr::from_ref(value.downcast_object_ref::<Dictionary>()?).addr()))
}

/// Prints a collection for minijinja's operator `~`, unless it is too large.
fn render(collection: Value, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    match python::readable(size::check(&collection).map(|_| true)) {
        true => fmt::Display::fmt(&collection, f),
        false => Ok(()),
    }
}

/// Number of items whose immutable collections count for the depth of a list or dictionary.
const FOLLOWED: usize = 4;

/// Returns the depth that a mutable collection had when it was created.
fn known_depth(value: &Value) -> Option<usize> {
    let list = value.downcast_object_ref::<List>().map(|list| list.1);
    list.or_else(|| value.downcast_object_ref::<Dictionary>().map(|dictionary| dictionary.1))
}

/// Returns the depth of a value, or less. Follows only one path through immutable collections, so that an assignment
/// in a loop does not visit everything that the loop has collected.
fn depth(value: &Value) -> usize {
    let mut value = value.clone();
    for levels in 0..=python::MAX_DEPTH {
        if let Some(known) = known_depth(&value) {
            return levels + known;
        }
        match first_collection(&value) {
            Some(inner) => value = inner,
            None => return levels,
        }
    }
    python::MAX_DEPTH + 1
}

/// Returns the first collection among the first items of another one. Lazy maps are not read.
fn first_collection(value: &Value) -> Option<Value> {
    let is_collection = |item: &Value| matches!(item.kind(), ValueKind::Seq | ValueKind::Map);
    let object = value.as_object()?;
    if value.kind() == ValueKind::Seq {
        return object.try_iter()?.take(FOLLOWED).find(is_collection);
    }
    let is_stored = value.downcast_object_ref::<IndexMap<Value, Value>>().is_some()
        || object.type_name().ends_with("Namespace");
    let pairs = is_stored.then(|| object.try_iter_pairs())??;
    pairs.take(FOLLOWED).map(|(_, item)| item).find(is_collection)
}

/// Returns the depth of a collection with these items.
fn depth_around<'a>(items: impl Iterator<Item = &'a Value>) -> usize {
    let depths = items.enumerate().map(|(index, item)| match index < FOLLOWED {
        true => depth(item),
        false => known_depth(item).unwrap_or_default(),
    });
    1 + depths.max().unwrap_or_default()
}

// A panic elsewhere cannot leave inconsistent data, because every change is a single call.
fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn unknown() -> minijinja::Error {
    minijinja::Error::from(minijinja::ErrorKind::UnknownMethod)
}

/// Items, and their [`known_depth`].
#[derive(Debug)]
struct List(Mutex<Vec<Value>>, usize);

impl List {
    fn value(items: Vec<Value>) -> Value {
        let depth = depth_around(items.iter());
        Value::from_object(Self(Mutex::new(items), depth))
    }
}

impl Object for List {
    fn repr(self: &Arc<Self>) -> ObjectRepr {
        ObjectRepr::Seq
    }

    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        let items = locked(&self.0);
        place(key, items.len()).and_then(|index| items.get(index).cloned())
    }

    fn enumerate(self: &Arc<Self>) -> Enumerator {
        Enumerator::Values(locked(&self.0).clone())
    }

    fn render(self: &Arc<Self>, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let items = locked(&self.0).clone();
        render(Value::from(items), f)
    }

    fn call_method(
        self: &Arc<Self>,
        _: &mut State<'_, '_>,
        method: &str,
        arguments: &[Value],
    ) -> Result<Value, minijinja::Error> {
        // Reads the new items before locking the list, because they can be its own.
        let more = match (method, arguments) {
            ("extend", [more]) => python::items(more)?,
            _ => Vec::new(),
        };
        let place_of = Arc::as_ptr(self).addr();
        refuse_circle(place_of, if method == "extend" { &more } else { arguments })?;
        let mut items = locked(&self.0);
        match (method, arguments) {
            ("append", [item]) => items.push(item.clone()),
            ("extend", [_]) => {
                python::check_items(items.len() + more.len())?;
                items.extend(more);
            }
            ("insert", [index, item]) => {
                let index = place(index, items.len() + 1).unwrap_or(items.len());
                items.insert(index, item.clone());
            }
            ("pop", arguments @ ([] | [_])) => {
                let last = Value::from(-1);
                let index = place(arguments.first().unwrap_or(&last), items.len())
                    .ok_or_else(|| TemplateError::new("pop index out of range"))?;
                return Ok(items.remove(index));
            }
            ("remove", [item]) => {
                let index = items.iter().position(|found| found == item);
                items.remove(
                    index.ok_or_else(|| TemplateError::new("list.remove(x): x not in list"))?,
                );
            }
            ("clear", []) => items.clear(),
            ("reverse", []) => items.reverse(),
            ("sort", []) => {
                let mut keyed: Vec<(Value, Value)> =
                    items.iter().map(|item| (item.clone(), item.clone())).collect();
                python::sort_by_key(&mut keyed, false)?;
                *items = keyed.into_iter().map(|(_, item)| item).collect();
            }
            ("__setitem__", [index, item]) => {
                let index = place(index, items.len())
                    .ok_or_else(|| TemplateError::new("list assignment index out of range"))?;
                if let Some(place) = items.get_mut(index) {
                    *place = item.clone();
                }
            }
            ("copy", []) => return Ok(Value::from_object(Self(Mutex::new(items.clone()), self.1))),
            _ => return Err(unknown()),
        }
        Ok(Value::from(()))
    }
}

/// Rejects values that contain the collection itself, because iterating over it would not end.
fn refuse_circle(place: usize, new: &[Value]) -> Result<(), TemplateError> {
    new.iter().try_for_each(|value| size::check(value).map(drop))?;
    match new.iter().any(|value| contains(value, place, 0)) {
        true => Err(TemplateError::new("a list or dictionary cannot contain itself")),
        false => Ok(()),
    }
}

/// Returns whether a value contains the collection at this address. Values that are nested too
/// deeply count as cyclic.
fn contains(value: &Value, place: usize, depth: usize) -> bool {
    let own = address(value);
    if own == Some(place) || depth > MAX_DEPTH {
        return true;
    }
    let inner = match value.kind() {
        ValueKind::Seq => python::items(value).unwrap_or_default(),
        ValueKind::Map
            if own.is_some() || value.downcast_object_ref::<IndexMap<Value, Value>>().is_some() =>
        {
            let entries = python::entries(value).unwrap_or_default();
            entries.into_iter().map(|(_, item)| item).collect()
        }
        _ => Vec::new(),
    };
    inner.iter().any(|item| contains(item, place, depth + 1))
}

const MAX_DEPTH: usize = 100;

/// Converts a Python index, which counts from the end if it is negative.
fn place(index: &Value, length: usize) -> Option<usize> {
    let index = index.as_i64()?;
    let index = if index < 0 { index + length as i64 } else { index };
    usize::try_from(index).ok().filter(|index| *index < length)
}

/// Entries, and their [`known_depth`].
#[derive(Debug)]
struct Dictionary(Mutex<IndexMap<Value, Value>>, usize);

impl Dictionary {
    fn value(entries: IndexMap<Value, Value>) -> Value {
        let depth = depth_around(entries.values());
        Value::from_object(Self(Mutex::new(entries), depth))
    }
}

impl Object for Dictionary {
    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        locked(&self.0).get(key).cloned()
    }

    fn enumerate(self: &Arc<Self>) -> Enumerator {
        Enumerator::Values(locked(&self.0).keys().cloned().collect())
    }

    fn render(self: &Arc<Self>, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let entries = locked(&self.0).clone();
        render(Value::from_pairs(entries), f)
    }

    fn call_method(
        self: &Arc<Self>,
        _: &mut State<'_, '_>,
        method: &str,
        arguments: &[Value],
    ) -> Result<Value, minijinja::Error> {
        let more = match method {
            "update" => methods::update_entries(arguments)?,
            _ => Vec::new(),
        };
        let new: Vec<Value> = more.iter().map(|(_, value)| value.clone()).collect();
        let place_of = Arc::as_ptr(self).addr();
        refuse_circle(place_of, if method == "update" { &new } else { arguments })?;
        let mut entries = locked(&self.0);
        match (method, arguments) {
            ("update", _) => entries.extend(more),
            ("__setitem__", [key, value]) => drop(entries.insert(key.clone(), value.clone())),
            ("setdefault", [key, rest @ ..]) => {
                let default = rest.first().cloned().unwrap_or(Value::from(()));
                return Ok(entries.entry(key.clone()).or_insert(default).clone());
            }
            ("pop", [key, rest @ ..]) => {
                let found = entries.shift_remove(key).or_else(|| rest.first().cloned());
                return Ok(found.ok_or_else(|| TemplateError::new(python::repr(key)))?);
            }
            ("clear", []) => entries.clear(),
            ("copy", []) => {
                return Ok(Value::from_object(Self(Mutex::new(entries.clone()), self.1)));
            }
            _ => return Err(unknown()),
        }
        Ok(Value::from(()))
    }
}
