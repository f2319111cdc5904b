//! The template engine of a run.

use std::collections::HashSet;
use std::fmt;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock, Mutex, OnceLock, PoisonError};

use minijinja::{AutoEscape, Environment, UndefinedBehavior};
use regex::Regex;
use serde_json::Value as Json;

use super::cancellation::Rendering;
use super::compiled::{Cache, Compiled};
use super::context::{Context, LazyMap};
use super::file::with_trailing_lines;
use super::growth::Growth;
use super::output::format_value;
use super::python::{access, methods};
use super::rendering::Piece;
use super::syntax::rewrite::{Rewritten, Role, rewrite_expression, rewrite_template};
use super::syntax::scan::{Delimiters, Kind, Segment, scan};
use super::versions::comparison::{self, Counterparts};
use super::versions::origins::{self, Written};
use super::versions::{Dialect, Version};
use super::{Plugins, Scope, TemplateError, Value, filters, globals, legacy, lookups, omit, tests};
use crate::secret::Secret;
use crate::source::{Node, Span, Yaml};

/// Function that returns the value and origin of a setting, if it exists.
pub(super) type ConfigValue = Arc<dyn Fn(&str) -> Option<(Json, String)> + Send + Sync>;
/// Function that returns the hosts of a pattern, in the order of the inventory.
pub type HostPattern = Arc<dyn Fn(&str) -> Result<Vec<String>, String> + Send + Sync>;

/// Function that decrypts the ciphertext of a `!vault` value.
pub type Decrypt = Arc<dyn Fn(&str) -> Result<Secret, String> + Send + Sync>;

/// Options of the template engine.
#[derive(Clone, Default)]
pub struct Settings {
    /// Directory of the playbook, which is searched for templates and by lookups.
    pub playbook_dir: PathBuf,
    /// Lookups use that directory in all plays, not the one of the play's own file.
    pub has_one_directory: bool,
    /// If `None`, vault values are an error.
    pub decrypt: Option<Decrypt>,
    /// Used by the lookup `inventory_hostnames`.
    pub hosts: Option<HostPattern>,
    /// Used by the lookup `config`.
    pub config: Option<ConfigValue>,
    /// Filters, tests and lookups in Python.
    pub plugins: Arc<Plugins>,
    /// Makes lookups an error.
    pub no_lookups: bool,
    /// Set when the playbooks have been loaded, because they can ask for a version.
    pub dialect: Arc<OnceLock<Dialect>>,
}

impl Settings {
    pub fn dialect(&self) -> Dialect {
        self.dialect.get().copied().unwrap_or_default()
    }

    /// Returns whether results have the types of ansible-core 2.18.
    pub fn is_before_2_19(&self) -> bool {
        let Dialect { version, is_native, .. } = self.dialect();
        version == Version::V2_18 && !is_native || comparison::is_trial()
    }

    /// Returns whether results are compared with those of ansible-core 2.18.
    pub(super) fn compares_versions(&self) -> bool {
        let Dialect { version, is_native, .. } = self.dialect();
        version == Version::Unchosen && !is_native && !comparison::is_trial()
    }
}

/// Maximum cost of a rendering in minijinja's unit: an instruction, or 64 bytes. Stops nested loops
/// and growing strings before the memory is full: a template can collect at most 512 MB.
const FUEL: u64 = 8_000_000;

/// The template engine. Created once per run, cheap to clone, and shared by all hosts.
#[derive(Clone)]
pub struct Templar(Arc<Inner>);

/// The environment of minijinja and the names of its functions, which do not depend on settings.
struct Language {
    environment: Environment<'static>,
    globals: HashSet<String>,
}

static LANGUAGE: LazyLock<Language> = LazyLock::new(|| {
    let mut environment = Environment::new();
    environment.set_undefined_behavior(UndefinedBehavior::Strict);
    environment.set_auto_escape_callback(|_| AutoEscape::None);
    environment.set_debug(false);
    environment.set_fuel(Some(FUEL));
    environment.set_syntax(syntax());
    environment.set_formatter(format_value);
    environment.set_unknown_method_callback(methods::call);
    access::register(&mut environment);
    filters::register(&mut environment);
    tests::register(&mut environment);
    let globals = globals::register(&mut environment);
    Language { environment, globals }
});

struct Inner {
    delimiters: Delimiters,
    settings: Settings,
    templates: Cache,
    /// Expressions in `{{ }}`, whose strings keep their backslashes.
    tags: Cache,
    /// Bare expressions.
    expressions: Cache,
    warnings: Mutex<Warnings>,
    counterparts: Counterparts,
    growth: Growth,
    /// Set when a template that may have another one in a quoted string has been rendered.
    has_seen_quoted: AtomicBool,
}

/// Warnings for the user. Each is printed only once per run.
#[derive(Default)]
struct Warnings {
    seen: HashSet<String>,
    new: Vec<String>,
}

impl fmt::Debug for Templar {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Templar").field("playbook_dir", &self.0.settings.playbook_dir).finish()
    }
}

/// Interpretation of a text.
#[derive(Clone, Copy, PartialEq)]
pub enum Mode {
    Template,
    Expression,
}

impl Templar {
    pub fn new(settings: Settings) -> Self {
        Self(Arc::new(Inner {
            delimiters: Delimiters::default(),
            settings,
            templates: Cache::default(),
            tags: Cache::default(),
            expressions: Cache::default(),
            warnings: Mutex::default(),
            counterparts: Counterparts::default(),
            growth: Growth::default(),
            has_seen_quoted: AtomicBool::default(),
        }))
    }

    pub(super) fn counterparts(&self) -> &Counterparts {
        &self.0.counterparts
    }

    /// Returns the sizes of the variables that tasks have set.
    pub fn growth(&self) -> &Growth {
        &self.0.growth
    }

    pub(super) fn has_seen_quoted(&self) -> bool {
        self.0.has_seen_quoted.load(Ordering::Relaxed)
    }

    pub fn warn(&self, text: String) {
        if comparison::is_trial() {
            return;
        }
        let mut warnings = self.0.warnings.lock().unwrap_or_else(PoisonError::into_inner);
        if warnings.seen.insert(text.clone()) {
            warnings.new.push(text);
        }
    }

    /// Returns the warnings since the last call.
    pub fn take_warnings(&self) -> Vec<String> {
        let mut warnings = self.0.warnings.lock().unwrap_or_else(PoisonError::into_inner);
        std::mem::take(&mut warnings.new)
    }

    /// Returns a copy in which lookups are an error.
    pub fn without_lookups(&self) -> Self {
        Self::new(Settings { no_lookups: true, ..self.settings().clone() })
    }

    pub fn settings(&self) -> &Settings {
        &self.0.settings
    }

    /// Returns the value of the variable `omit`.
    pub fn omit() -> Value {
        omit::omit()
    }

    /// Returns the variables of a scope as a map that renders them on access, for
    /// `hostvars['other']` and `vars`.
    pub fn lazy(&self, scope: &Arc<dyn Scope>) -> Value {
        self.lazy_hiding(scope, |_| false)
    }

    /// Returns the variables like [`lazy`](Self::lazy), without those that only other variables of
    /// the scope can use.
    pub fn lazy_hiding(&self, scope: &Arc<dyn Scope>, hides: fn(&str) -> bool) -> Value {
        Value::from_object(LazyMap { context: Context::new(self.clone(), scope.clone()), hides })
    }

    /// Renders everything in a node. A string that consists of a single `{{ expression }}` keeps
    /// the expression's type. Omitted values are kept as [`Templar::omit`].
    pub fn render(&self, node: &Node, scope: &Arc<dyn Scope>) -> Result<Value, TemplateError> {
        self.render_in(node, &Context::new(self.clone(), scope.clone()))
    }

    /// Renders the arguments of a module like [`render`](Self::render), and removes all map entries
    /// and list items whose value is `omit`.
    pub fn render_arguments(
        &self,
        node: &Node,
        scope: &Arc<dyn Scope>,
    ) -> Result<Value, TemplateError> {
        self.render(node, scope).map(omit::without_omitted)
    }

    /// Renders text that starts at `span`. Returns text without tags unchanged.
    pub fn render_text(
        &self,
        text: &str,
        span: Option<&Span>,
        scope: &Arc<dyn Scope>,
    ) -> Result<Value, TemplateError> {
        self.text_in(text, span, &Context::new(self.clone(), scope.clone()))
    }

    /// Evaluates a bare expression, as in `when`, `until` and `debug: var`.
    pub fn evaluate(
        &self,
        expression: &str,
        span: Option<&Span>,
        scope: &Arc<dyn Scope>,
    ) -> Result<Value, TemplateError> {
        self.expression_in(expression, span, &Context::new(self.clone(), scope.clone()))
    }

    /// Runs a lookup like `lookup('NAME', terms…, options…)`. Always returns a list.
    pub fn lookup(
        &self,
        name: &str,
        terms: Vec<Value>,
        options: Vec<(String, Value)>,
        scope: &Arc<dyn Scope>,
    ) -> Result<Vec<Value>, TemplateError> {
        let _rendering = Rendering::begin();
        lookups::run(name, &Context::new(self.clone(), scope.clone()), terms, options)
    }

    /// Returns the items of a loop `with_NAME: value`. `directory` is the subdirectory for files of
    /// its task's kind.
    pub fn loop_items(
        &self,
        name: &str,
        value: Value,
        directory: &str,
        scope: &Arc<dyn Scope>,
    ) -> Result<Vec<Value>, TemplateError> {
        let options = match name {
            "first_found" => {
                vec![(lookups::files::SUBDIRECTORY.to_owned(), Value::from(directory))]
            }
            _ => Vec::new(),
        };
        self.lookup(name, lookups::listed(value)?, options, scope)
    }

    /// Returns whether a loop `with_NAME` exists.
    pub fn has_lookup(&self, name: &str) -> bool {
        lookups::exists(name) || self.settings().plugins.may_have(Role::Lookup, name)
    }

    /// Evaluates a condition. All items of a list must be true. A string is an expression, or a
    /// template that renders to one.
    pub fn condition(&self, node: &Node, scope: &Arc<dyn Scope>) -> Result<bool, TemplateError> {
        let context = || Context::new(self.clone(), scope.clone());
        match &node.value {
            Yaml::Null => Ok(true),
            Yaml::Bool(value) => Ok(*value),
            Yaml::Seq(items) => {
                for item in items {
                    if !self.condition(item, scope)? {
                        return Ok(false);
                    }
                }
                Ok(true)
            }
            Yaml::Str(text) if text.is_empty() => Ok(true),
            Yaml::Str(text) => self.compared_condition(&node.span, || self.condition_in(text, node, &context())).map_err(|error| {
                let message = format!(
                    "The conditional check '{text}' failed. The error was: error while evaluating conditional ({text}): {}",
                    error.message
                );
                TemplateError { message, ..error }.at(Some(&node.span))
            }),
            Yaml::Map(_) => {
                let message = format!("a condition must be an expression, not {}", node.kind());
                Err(TemplateError::new(message).at(Some(&node.span)))
            }
            _ => Ok(self.render_in(node, &context())?.is_true()),
        }
    }

    fn condition_in(
        &self,
        text: &str,
        node: &Node,
        context: &Arc<Context>,
    ) -> Result<bool, TemplateError> {
        if !self.0.delimiters.found_in(text) {
            return self.truth(text, Some(&node.span), context);
        }
        self.warn(format!(
            "conditional statements should not include jinja2 templating delimiters such as \
             {{{{ }}}} or {{% %}}. Found: {text}"
        ));
        let rendered = self.text_in(text, Some(&node.span), context)?;
        match rendered.as_str() {
            None => Ok(rendered.is_true()),
            Some(result) if result.trim().is_empty() => Ok(false),
            // The template may have inserted output of a host.
            Some(result) if count_lookup_calls(result) > count_lookup_calls(text) => {
                Err(TemplateError::new(
                    "Conditional is marked as unsafe, and cannot be evaluated.".to_owned(),
                ))
            }
            Some(result) => self.truth(result, None, context),
        }
    }

    /// Evaluates an expression as a condition. Only ansible-core 2.18 accepts a string as its result, so the
    /// variables have the values that they have there.
    fn truth(
        &self,
        expression: &str,
        span: Option<&Span>,
        context: &Arc<Context>,
    ) -> Result<bool, TemplateError> {
        let result = self.expression_in(expression, span, context)?;
        match context.with_booleans().filter(|_| result.as_str().is_some()) {
            Some(context) => Ok(self.expression_in(expression, span, &context)?.is_true()),
            None => Ok(result.is_true()),
        }
    }

    /// Returns the names of all filters, tests or lookups.
    pub fn names(&self, role: Role) -> Vec<&str> {
        match role {
            Role::Filter => filters::NAMES.iter().copied().collect(),
            Role::Test => tests::NAMES.iter().copied().collect(),
            Role::Lookup => lookups::names().collect(),
        }
    }

    pub fn environment(&self) -> &Environment<'static> {
        &LANGUAGE.environment
    }

    pub fn is_global(&self, name: &str) -> bool {
        LANGUAGE.globals.contains(name)
    }

    /// Returns whether the text contains tags.
    pub fn is_template(&self, text: &str) -> bool {
        self.0.delimiters.found_in(text)
    }

    pub fn render_in(&self, node: &Node, context: &Arc<Context>) -> Result<Value, TemplateError> {
        Ok(match &node.value {
            Yaml::Null => Value::from(()),
            Yaml::Bool(value) => Value::from(*value),
            Yaml::Int(value) => Value::from(*value),
            Yaml::Float(value) => Value::from(*value),
            Yaml::Str(text) => self.text_in(text, Some(&node.span), context)?,
            Yaml::Unsafe(text) => Value::from(text.as_str()),
            Yaml::Vault(ciphertext) => self.decrypted(ciphertext, &node.span)?,
            Yaml::Seq(items) => Value::from(
                items
                    .iter()
                    .map(|item| self.render_in(item, context))
                    .collect::<Result<Vec<_>, _>>()?,
            ),
            Yaml::Map(entries) => {
                let entries = entries.iter().map(|(key, value)| {
                    // Keys are not rendered, as in Ansible.
                    let key = match &key.value {
                        Yaml::Str(text) => Value::from(text.as_str()),
                        _ => self.render_in(key, context)?,
                    };
                    Ok((key, self.render_in(value, context)?))
                });
                Value::from_pairs(entries.collect::<Result<Vec<_>, TemplateError>>()?)
            }
        })
    }

    fn decrypted(&self, ciphertext: &str, span: &Span) -> Result<Value, TemplateError> {
        let error = |message: String| TemplateError::new(message).at(Some(span));
        let Some(decrypt) = &self.0.settings.decrypt else {
            return Err(error("Attempting to decrypt but no vault secrets found".to_owned()));
        };
        decrypt(ciphertext).map(|secret| Value::from(secret.expose())).map_err(error)
    }

    pub fn text_in(
        &self,
        text: &str,
        span: Option<&Span>,
        context: &Arc<Context>,
    ) -> Result<Value, TemplateError> {
        if !self.0.delimiters.found_in(text) {
            return Ok(Value::from(text));
        }
        let render = || self.template_in(text, span, context);
        self.compared_template(text, span, render, || {
            self.template_in(text, span, &context.renewed())
        })
    }

    /// Renders a text with tags.
    fn template_in(
        &self,
        text: &str,
        span: Option<&Span>,
        context: &Arc<Context>,
    ) -> Result<Value, TemplateError> {
        let is_legacy = self.0.settings.is_before_2_19();
        let segments = scan(text, &self.0.delimiters);
        if let Some(code) = only_expression(text, &segments) {
            let code = &text[code];
            let compiled = self.compiled(code, Mode::Expression, true);
            let mut value = self.run(&compiled, text, span, context, Mode::Expression)?;
            if is_legacy && !legacy::is_plain_variable(code, context) {
                value = legacy::converted(value);
            }
            // As in Ansible, line endings after the tag are only kept if the result is a string.
            return Ok(match text.len() - text.trim_end_matches('\n').len() {
                0 => value,
                ends => legacy::map_text(value, |result| result + &"\n".repeat(ends)),
            });
        }
        let compiled = self.compiled(text, Mode::Template, true);
        let rendered = self.run(&compiled, text, span, context, Mode::Template)?;
        let rendered = if is_legacy { legacy::converted(rendered) } else { rendered };
        Ok(legacy::map_text(rendered, |result| with_trailing_lines(result, text, "\n")))
    }

    /// Renders a template or expression from a playbook.
    fn run(
        &self,
        compiled: &Compiled,
        text: &str,
        span: Option<&Span>,
        context: &Arc<Context>,
        mode: Mode,
    ) -> Result<Value, TemplateError> {
        if compiled.needs_origins {
            self.0.has_seen_quoted.store(true, Ordering::Relaxed);
            // An expression may be the only tag of the text.
            let is_bare = mode == Mode::Expression && !text.trim_start().starts_with("{{");
            let mode = if is_bare { Mode::Expression } else { Mode::Template };
            context.add_written(Written { text: text.to_owned(), mode, span: span.cloned() });
        }
        let piece = Piece {
            environment: &LANGUAGE.environment,
            code: compiled.rewritten.checked().map_err(|error| error.at(span))?,
            program: compiled.program(&LANGUAGE.environment),
            text,
            delimiters: &self.0.delimiters,
            span,
            mode,
            included: None,
        };
        self.run_piece(&piece, context)
    }

    pub fn expression_in(
        &self,
        expression: &str,
        span: Option<&Span>,
        context: &Arc<Context>,
    ) -> Result<Value, TemplateError> {
        let compiled = self.compiled(expression, Mode::Expression, false);
        self.run(&compiled, expression, span, context, Mode::Expression)
    }

    /// Returns the text, rewritten like [`Self::rewrite`]. May ask Python which filters and tests it overrides.
    fn compiled(&self, text: &str, mode: Mode, literal: bool) -> Arc<Compiled> {
        let cache = match (mode, literal) {
            (Mode::Template, _) => &self.0.templates,
            (Mode::Expression, true) => &self.0.tags,
            (Mode::Expression, false) => &self.0.expressions,
        };
        let rewrite = |text: &str| self.rewrite(text, mode, literal);
        let compile = |rewritten| Compiled::new(rewritten, mode, origins::are_needed(text, mode));
        let compiled = cache.get(text, || compile(rewrite(text)));
        // Not cached, because a role that is included later may override a filter.
        let plugins = &self.settings().plugins;
        if compiled.rewritten.uses.iter().any(|used| plugins.overrides(used.role, &used.name)) {
            return Arc::new(compile(plugins.with_overrides(text, rewrite)));
        }
        compiled
    }

    /// Rewrites the text for minijinja. With `literal`, backslashes in the strings of `{{ }}` are
    /// kept.
    pub fn rewrite(&self, text: &str, mode: Mode, literal: bool) -> Rewritten {
        match mode {
            Mode::Expression => rewrite_expression(text, literal),
            Mode::Template => rewrite_template(text, &self.0.delimiters, literal),
        }
    }
}

/// Returns the syntax of templates in playbooks.
fn syntax() -> minijinja::syntax::SyntaxConfig {
    let mut builder = minijinja::syntax::SyntaxConfig::builder();
    builder.trim_blocks(true);
    builder.build().unwrap_or_default()
}

/// Returns the expression of a text that only consists of `{{ expression }}` and trailing line
/// endings.
fn only_expression(text: &str, segments: &[Segment]) -> Option<std::ops::Range<usize>> {
    let [expression, rest @ ..] = segments else { return None };
    let nothing = |segment: &Segment| match segment.kind {
        Kind::Comment => true,
        _ => {
            segment.kind == Kind::Data && text[segment.outer.clone()].trim_matches('\n').is_empty()
        }
    };
    (expression.kind == Kind::Expression && rest.iter().all(nothing))
        .then(|| expression.inner.clone())
}

/// Counts the calls of functions that can run code on this machine.
fn count_lookup_calls(text: &str) -> usize {
    static CALL: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"\b(lookup|query|q)\s*\(").expect("a constant pattern"));
    CALL.find_iter(text).count()
}
