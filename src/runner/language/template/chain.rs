//! The chain of variables whose templates refer to each other, and its limits.

use std::cell::RefCell;

use super::TemplateError;

/// Maximum number of variables whose templates refer to each other.
const MAX_DEPTH: usize = 1000;
/// Number of changes of the context after which a variable must not need more than [`MAX_RENDERINGS`] others. A context
/// renders each variable once, but every access to `hostvars` has a new one, so the work can double at each level.
const DEEP_HOPS: usize = 8;
const MAX_RENDERINGS: usize = 10_000;

/// A variable that is being rendered.
struct Rendering {
    context: usize,
    name: String,
    /// Number of changes of the context in the chain up to here.
    hops: usize,
    /// Number of variables that were rendered for it, if it is the first with [`DEEP_HOPS`].
    renderings: usize,
    /// Error for all other variables that it needs. A template may read on after an error, such as in a list.
    refusal: Option<TemplateError>,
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
            count_rendering(chain)?;

            let hops =
                chain.last().map_or(0, |last| last.hops + usize::from(last.context != context));
            chain.push(Rendering {
                context,
                name: name.to_owned(),
                hops,
                renderings: 0,
                refusal: None,
            });
            Ok(Self)
        })
    }
}

/// Counts a variable that the chain needs. Fails if a deep one has needed too many.
fn count_rendering(chain: &mut [Rendering]) -> Result<(), TemplateError> {
    if let Some(refusal) = chain.first().and_then(|outermost| outermost.refusal.clone()) {
        return Err(refusal);
    }
    let Some(deep) = chain.iter_mut().find(|outer| outer.hops == DEEP_HOPS) else { return Ok(()) };
    deep.renderings += 1;
    if deep.renderings <= MAX_RENDERINGS {
        return Ok(());
    }
    let message = format!(
        "cannot render '{}': it is too large, and needs more than {MAX_RENDERINGS} other variables",
        deep.name
    );
    let help =
        "check for variables that read another one from hostvars several times, at each level";
    let refusal = TemplateError::new(message).with_help(Some(help.to_owned()));
    if let Some(outermost) = chain.first_mut() {
        outermost.refusal = Some(refusal.clone());
    }
    Err(refusal)
}

impl Drop for Level {
    fn drop(&mut self) {
        CHAIN.with_borrow_mut(Vec::pop);
    }
}
