//! Templates and expressions that are compiled once, and run for each host, task and item.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use minijinja::{Environment, Expression};

use super::rendering::MAIN;
use super::syntax::rewrite::Rewritten;
use super::templar::Mode;

/// Maximum number of texts of one kind in the cache. Each takes about 10 KB.
const MAX_TEXTS: usize = 1024;
/// Maximum size in bytes of a text in the cache.
const MAX_LENGTH: usize = 4096;

/// A text that has been rewritten and compiled.
pub(super) struct Compiled {
    pub rewritten: Rewritten,
    /// Whether filters and lookups may need the text as it is written.
    pub needs_origins: bool,
    mode: Mode,
    program: OnceLock<Option<Program>>,
}

/// Instructions for minijinja.
pub enum Program {
    Expression(Expression<'static, 'static>),
    /// An environment with the template [`MAIN`]: only environments can own a template.
    Template(Box<Environment<'static>>),
}

impl Compiled {
    pub(super) fn new(rewritten: Rewritten, mode: Mode, needs_origins: bool) -> Self {
        Self { rewritten, needs_origins, mode, program: OnceLock::new() }
    }

    /// Returns the instructions, or `None` if the text is invalid.
    pub(super) fn program(&self, environment: &'static Environment<'static>) -> Option<&Program> {
        let compile = || {
            let code = self.rewritten.checked().ok()?.to_owned();
            Some(match self.mode {
                Mode::Expression => {
                    Program::Expression(environment.compile_expression_owned(code).ok()?)
                }
                Mode::Template => {
                    let mut owner = environment.clone();
                    owner.add_template_owned(MAIN, code).ok()?;
                    Program::Template(Box::new(owner))
                }
            })
        };
        self.program.get_or_init(compile).as_ref()
    }
}

/// Compiled texts of one kind, by their source. Emptied when it is full.
#[derive(Default)]
pub(super) struct Cache(Mutex<HashMap<Box<str>, Arc<Compiled>>>);

impl Cache {
    /// Returns the compiled text, which `compile` creates if it is not in the cache.
    pub(super) fn get(&self, text: &str, compile: impl FnOnce() -> Compiled) -> Arc<Compiled> {
        if text.len() > MAX_LENGTH {
            return Arc::new(compile());
        }
        if let Some(known) = self.texts().get(text) {
            return known.clone();
        }
        let compiled = Arc::new(compile());
        let mut texts = self.texts();
        if texts.len() >= MAX_TEXTS {
            texts.clear();
        }
        texts.insert(text.into(), compiled.clone());
        compiled
    }

    fn texts(&self) -> MutexGuard<'_, HashMap<Box<str>, Arc<Compiled>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::template::{Layer, Layers, Scope, Settings, Templar, Value, Variable};

    fn scope(name: &str) -> Arc<dyn Scope> {
        let layer = Layer::from_iter([("name".to_owned(), Variable::Data(Value::from(name)))]);
        Arc::new(Layers(vec![Arc::new(layer)]))
    }

    #[test]
    fn compiled_text_uses_the_current_variables() {
        let templar = Templar::new(Settings::default());
        for name in ["a", "b"] {
            for text in ["{{ name ~ '!' }}", "{{ name }}!"] {
                let rendered = templar.render_text(text, None, &scope(name)).expect("render");
                assert_eq!(rendered, Value::from(format!("{name}!")));
            }
        }
    }

    #[test]
    fn backslashes_differ_between_conditions_and_templates() {
        let (templar, scope) = (Templar::new(Settings::default()), scope(""));
        assert_eq!(templar.evaluate(r"'\n'", None, &scope).expect("evaluate"), Value::from("\n"));
        let rendered = templar.render_text(r"{{'\n'}}", None, &scope).expect("render");
        assert_eq!(rendered, Value::from(r"\n"));
    }

    #[test]
    fn invalid_text_fails_each_time() {
        let (templar, scope) = (Templar::new(Settings::default()), scope(""));
        for text in ["{{ 1 + }}", "{% if %}"] {
            let message = || templar.render_text(text, None, &scope).expect_err("invalid").message;
            assert_eq!(message(), message());
        }
    }

    #[test]
    fn cache_is_bounded() {
        let cache = Cache::default();
        let empty = || Compiled::new(Rewritten::default(), Mode::Expression, false);
        for number in 0..=MAX_TEXTS {
            cache.get(&number.to_string(), empty);
        }
        cache.get(&"x".repeat(MAX_LENGTH + 1), empty);
        assert_eq!(cache.texts().len(), 1);
    }
}
