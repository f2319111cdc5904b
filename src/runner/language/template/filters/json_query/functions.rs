//! The functions and operators whose results differ between the crate and Python's library.
//!
//! The crate sorts the keys of objects. Their real order is therefore kept next to them, for the time of a query.

use std::cell::RefCell;
use std::collections::HashMap;
use std::rc::Rc;

use indexmap::IndexMap;
use jmespath::ast::{Ast, Comparator};
use jmespath::functions::{ArgumentType, CustomFunction, Signature};
use jmespath::{Context, Rcvar, Runtime, Variable};

use crate::template::filters::numbers::parse_float;

/// Functions that replace comparisons, because the crate orders only numbers, and Python's library also strings.
const ORDERINGS: [(Comparator, &str); 4] = [
    (Comparator::LessThan, "<"),
    (Comparator::LessThanEqual, "<="),
    (Comparator::GreaterThan, ">"),
    (Comparator::GreaterThanEqual, ">="),
];
/// Functions that replace the projection `*`, and that give `{a: …, b: …}` the order in which it is written.
const VALUES: &str = "*";
const AS_WRITTEN: &str = "{}";

pub(super) type Entries = IndexMap<String, Rcvar>;

thread_local! {
    pub(super) static RUNTIME: Runtime = runtime();
    /// Entries of the objects by their addresses. Each object is kept, so that no other one gets its address.
    static ORDERS: RefCell<HashMap<*const Variable, (Rcvar, Entries)>> = RefCell::default();
}

/// The time of a query, in which its objects keep their order. A lazy value in its input can have a query of its own.
pub(super) struct Orders(HashMap<*const Variable, (Rcvar, Entries)>);

impl Default for Orders {
    fn default() -> Self {
        Self(ORDERS.take())
    }
}

impl Drop for Orders {
    fn drop(&mut self) {
        ORDERS.set(std::mem::take(&mut self.0));
    }
}

/// Creates an object that keeps the order of its entries.
pub(super) fn object(entries: Entries) -> Rcvar {
    let object = Rc::new(Variable::Object(entries.clone().into_iter().collect()));
    ORDERS.with_borrow_mut(|orders| orders.insert(Rc::as_ptr(&object), (object.clone(), entries)));
    object
}

/// Returns the entries of an object in their order.
pub(super) fn entries(object: &Rcvar) -> Option<Entries> {
    let known = ORDERS.with_borrow(|orders| Some(orders.get(&Rc::as_ptr(object))?.1.clone()));
    known.or_else(|| Some(object.as_object()?.clone().into_iter().collect()))
}

/// Replaces a part of a query by one of these functions, if it has one.
pub(super) fn substitute(part: &mut Ast) {
    let (name, args) = match &*part {
        Ast::Comparison { comparator, lhs, rhs, .. } => {
            let Some((_, name)) = ORDERINGS.iter().find(|(known, _)| known == comparator) else {
                return;
            };
            (*name, vec![(**lhs).clone(), (**rhs).clone()])
        }
        Ast::ObjectValues { node, .. } => (VALUES, vec![(**node).clone()]),
        Ast::MultiHash { elements, .. } => {
            let keys = elements.iter().map(|pair| Rc::new(Variable::String(pair.key.clone())));
            let keys = Ast::Literal { offset: 0, value: Rc::new(Variable::Array(keys.collect())) };
            (AS_WRITTEN, vec![part.clone(), keys])
        }
        _ => return,
    };
    *part = Ast::Function { offset: 0, name: name.to_owned(), args };
}

fn runtime() -> Runtime {
    use ArgumentType::{Any, Object};

    let mut runtime = Runtime::new();
    runtime.register_builtin_functions();
    for (comparator, name) in ORDERINGS {
        add(&mut runtime, name, Signature::new(vec![Any, Any], None), move |sides| {
            compare(&comparator, sides).map(|result| Rc::new(Variable::Bool(result)))
        });
    }

    let one = |kind| Signature::new(vec![kind], None);
    add(&mut runtime, VALUES, one(Any), values);
    add(&mut runtime, "values", one(Object), values);
    add(&mut runtime, "keys", one(Object), keys);
    add(&mut runtime, "to_number", one(Any), to_number);
    add(&mut runtime, "to_string", one(Any), to_string);
    add(&mut runtime, AS_WRITTEN, Signature::new(vec![Any, Any], None), as_written);
    add(&mut runtime, "merge", Signature::new(vec![Object], Some(Object)), |objects| {
        Some(object(objects.iter().filter_map(entries).flatten().collect()))
    });
    runtime
}

/// Adds a function, whose result is null for `None`.
fn add(
    runtime: &mut Runtime,
    name: &str,
    signature: Signature,
    function: impl Fn(&[Rcvar]) -> Option<Rcvar> + Send + Sync + 'static,
) {
    let call = move |arguments: &[Rcvar], _: &mut Context<'_>| {
        Ok(function(arguments).unwrap_or_else(|| Rc::new(Variable::Null)))
    };
    runtime.register_function(name, Box::new(CustomFunction::new(signature, Box::new(call))));
}

fn values(arguments: &[Rcvar]) -> Option<Rcvar> {
    Some(Rc::new(Variable::Array(entries(arguments.first()?)?.into_values().collect())))
}

fn keys(arguments: &[Rcvar]) -> Option<Rcvar> {
    let keys = entries(arguments.first()?)?.into_keys().map(|key| Rc::new(Variable::String(key)));
    Some(Rc::new(Variable::Array(keys.collect())))
}

fn as_written(arguments: &[Rcvar]) -> Option<Rcvar> {
    let [selected, keys] = arguments else { return None };
    let (selected, keys) = (selected.as_object()?, keys.as_array()?);
    let keys = keys.iter().filter_map(|key| key.as_string());
    Some(object(keys.filter_map(|key| Some((key.clone(), selected.get(key)?.clone()))).collect()))
}

fn to_number(arguments: &[Rcvar]) -> Option<Rcvar> {
    let value = arguments.first()?;
    let Some(text) = value.as_string() else { return value.is_number().then(|| value.clone()) };
    let number = match text.trim().parse::<i64>() {
        Ok(whole) => whole.into(),
        Err(_) => serde_json::Number::from_f64(parse_float(text)?)?,
    };
    Some(Rc::new(Variable::Number(number)))
}

fn to_string(arguments: &[Rcvar]) -> Option<Rcvar> {
    fn json(value: &Rcvar) -> serde_json::Value {
        match (value.as_array(), entries(value)) {
            (Some(items), _) => items.iter().map(json).collect(),
            (_, Some(entries)) => {
                entries.iter().map(|(key, item)| (key.clone(), json(item))).collect()
            }
            _ => serde_json::json!(**value),
        }
    }

    let value = arguments.first()?;
    Some(if value.is_string() {
        value.clone()
    } else {
        Rc::new(Variable::String(json(value).to_string()))
    })
}

/// Orders two numbers or two strings. Other values have no order.
fn compare(comparator: &Comparator, sides: &[Rcvar]) -> Option<bool> {
    let [left, right] = sides else { return None };
    let order = match (left.as_string(), right.as_string()) {
        (Some(left), Some(right)) => left.cmp(right),
        _ => left.as_number()?.partial_cmp(&right.as_number()?)?,
    };
    Some(match comparator {
        Comparator::LessThan => order.is_lt(),
        Comparator::LessThanEqual => order.is_le(),
        Comparator::GreaterThan => order.is_gt(),
        Comparator::GreaterThanEqual => order.is_ge(),
        Comparator::Equal => order.is_eq(),
        Comparator::NotEqual => order.is_ne(),
    })
}
