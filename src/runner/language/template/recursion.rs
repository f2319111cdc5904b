//! Limit on templates that look up other templates.

use std::cell::Cell;

use super::TemplateError;
use super::context::with_enough_stack;

/// Maximum number of template files that are rendered within each other.
const MAX_DEPTH: usize = 100;

thread_local! {
    /// Number of template files that lookups are rendering on this thread.
    static DEPTH: Cell<usize> = const { Cell::new(0) };
}

/// Renders a template within the current one.
pub(super) fn nested<T>(
    render: impl FnOnce() -> Result<T, TemplateError>,
) -> Result<T, TemplateError> {
    let depth = DEPTH.get();
    if depth >= MAX_DEPTH {
        return Err(TemplateError::new(format!(
            "recursion limit exceeded: templates look each other up more than {MAX_DEPTH} levels deep"
        )));
    }
    DEPTH.set(depth + 1);
    let _level = Level(depth);
    with_enough_stack(render)
}

/// Restores the previous depth, also when the rendering is abandoned.
struct Level(usize);

impl Drop for Level {
    fn drop(&mut self) {
        DEPTH.set(self.0);
    }
}
