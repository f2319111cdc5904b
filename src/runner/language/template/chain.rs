//! The chain of variables whose templates refer to each other, and its limits.

use std::cell::RefCell;

use super::TemplateError;

/// Maximum number of variables whose templates refer to each other.
const MAX_DEPTH: usize = 1000;

/// A variable that is being rendered.
struct Rendering {
    context: usize,
    name: String,
}

thread_local! {
    /// Variables that are being rendered on this thread, outermost first. They can belong to
    /// several contexts, because the variables of hosts can refer to each other in a cycle.
    static CHAIN: RefCell<Vec<Rendering>> = const { RefCell::new(Vec::new()) };
}

/// Guard for the last entry of the chain.
pub(super) struct Level;

impl Level {
    /// Adds a variable of the context with this address.
    pub(super) fn enter(context: usize, name: &str) -> Result<Self, TemplateError> {
        CHAIN.with_borrow_mut(|chain| {
            let is_itself = |outer: &Rendering| outer.context == context && outer.name == name;
            let mut start = chain.iter().position(is_itself);
            let is_deep = chain.len() >= MAX_DEPTH;
            if is_deep && start.is_none() {
                start = chain.iter().rposition(|outer| outer.name == name);
            }
            if let Some(cycle) = start.and_then(|start| chain.get(start..)) {
                let names = cycle.iter().map(|outer| outer.name.as_str()).chain([name]);
                return Err(TemplateError::new(format!(
                    "recursive loop detected in template: {}",
                    names.collect::<Vec<_>>().join(" -> ")
                )));
            }
            if is_deep {
                return Err(TemplateError::new(format!(
                    "variables refer to each other more than {MAX_DEPTH} levels deep"
                )));
            }
            chain.push(Rendering { context, name: name.to_owned() });
            Ok(Self)
        })
    }
}

impl Drop for Level {
    fn drop(&mut self) {
        CHAIN.with_borrow_mut(Vec::pop);
    }
}
