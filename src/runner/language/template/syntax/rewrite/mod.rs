//! Rewriting of expressions for minijinja, so that they behave as in Ansible.
//!
//! - `a.b`, `a['b']`, `a[1:]` and `a.b()` become internal filters
//!   ([`access`](crate::template::python::access)): an attribute of an undefined value is
//!   undefined, and only using it is an error.
//! - `a in b` becomes an internal test, which finds a host in a group without reading the other hosts.
//! - `ansible.builtin.combine` becomes `combine`.
//! - `{% for a in b %}` also iterates over a list that is written as a string.
//! - `a | own(b)` becomes `a | __plugin('own', b)` if no such filter is built in.
//! - `'%s' % x` formats strings, and `{% do %}` accepts any expression.
//!
//! The number of lines does not change, so that the line of an error is correct.

mod comparison;
mod macros;
mod writer;

use macros::Macros;
use writer::Writer;

use super::nesting::Blocks;
use super::scan::{Delimiters, Kind, scan};
use crate::template::{TemplateError, filters, lookups, tests as tests_};

pub(crate) const ATTRIBUTE: &str = "__attribute";
pub(crate) const ITEM: &str = "__item";
pub(crate) const SLICE: &str = "__slice";
pub(crate) const METHOD: &str = "__method";
/// [`METHOD`] for the methods that change a list or dictionary.
pub(crate) const CHANGE: &str = "__change";
pub(crate) const INVOKE: &str = "__invoke";
pub(crate) const PERCENT: &str = "__percent";
pub(crate) const MUTABLE: &str = "__mutable";
pub(crate) const DIFFERENCE: &str = "__difference";
pub(crate) const ORDERED: &str = "__ordered";
pub(crate) const MEMBER: &str = "__member";
pub(crate) const ITERATED: &str = "__iterated";
/// Prefix of a named argument that its call already has. minijinja would take the last one.
pub(crate) const REPEATED: &str = "__repeated_";
/// Filter and test that runs the plugin in Python whose name is the first argument.
pub(crate) const PLUGIN: &str = "__plugin";

/// Collections whose filters and tests are known by their short names.
const COLLECTIONS: [&str; 8] = [
    "ansible.builtin.",
    "ansible.legacy.",
    "ansible.netcommon.",
    "ansible.utils.",
    "ansible.posix.",
    "community.general.",
    "community.crypto.",
    "kubernetes.core.",
];

/// Kind of a name in a template.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Role {
    Filter,
    Test,
    /// First argument of `lookup` or `query`, if it is a string literal.
    Lookup,
}

impl Role {
    /// Returns whether a filter, test or lookup is built in.
    pub(crate) fn has(self, name: &str) -> bool {
        let name = short_name(name);
        match self {
            Self::Filter => filters::NAMES.contains(name),
            Self::Test => tests_::NAMES.contains(name),
            Self::Lookup => lookups::exists(name),
        }
    }
}

impl std::fmt::Display for Role {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Filter => "filter",
            Self::Test => "test",
            Self::Lookup => "lookup",
        })
    }
}

/// A filter, test or lookup that a template uses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Use {
    pub role: Role,
    pub name: String,
    /// Offset of the name in the original text.
    pub offset: usize,
}

/// A text rewritten for minijinja, and the names that it uses.
#[derive(Debug, Default)]
pub struct Rewritten {
    pub text: String,
    pub uses: Vec<Use>,
    /// Offset at which the original text is nested too deeply.
    pub too_deep: Option<usize>,
}

impl Rewritten {
    /// Returns the rewritten text, or an error if the template is nested too deeply.
    pub fn checked(&self) -> Result<&str, TemplateError> {
        match self.too_deep {
            None => Ok(&self.text),
            Some(_) => Err(TemplateError::new("the template is nested too deeply")),
        }
    }
}

/// Filters of a collection that differ from those with the same short name.
const APART: [(&str, &str); 3] = [
    ("ansible.utils.keep_keys", "utils_keep_keys"),
    ("ansible.utils.remove_keys", "utils_remove_keys"),
    ("ansible.utils.replace_keys", "utils_replace_keys"),
];

/// Returns a name without its collection.
pub(crate) fn short_name(name: &str) -> &str {
    if let Some((_, apart)) = APART.iter().find(|(full, _)| *full == name) {
        return apart;
    }
    COLLECTIONS.iter().find_map(|prefix| name.strip_prefix(prefix)).unwrap_or(name)
}

/// Rewrites a template.
///
/// With `literal`, backslashes in the strings of `{{ }}` are kept. In a playbook, `'\1'` is a
/// backslash and a one, because YAML has already processed escapes.
pub(crate) fn rewrite_template(text: &str, delimiters: &Delimiters, literal: bool) -> Rewritten {
    let mut result = Rewritten::default();
    let mut blocks = Blocks::default();
    let mut macros = Macros::default();
    for segment in scan(text, delimiters) {
        if matches!(segment.kind, Kind::Data | Kind::Comment) {
            result.text.push_str(&text[segment.outer.clone()]);
            continue;
        }
        result.text.push_str(&text[segment.outer.start..segment.inner.start]);
        let literal = literal && segment.kind == Kind::Expression;
        let mut writer = Writer::new(text, segment.inner.clone(), literal);
        let block =
            segment.kind == Kind::Statement && blocks.enter(writer.word(0).unwrap_or_default());
        let too_deep = writer.too_deep().or(block.then_some(segment.outer.start));
        if too_deep.is_some() {
            return Rewritten { too_deep, ..Rewritten::default() };
        }
        if segment.kind == Kind::Statement
            && let Some(statement) = macros.before(&writer)
        {
            let (start, end) = &delimiters.block;
            result.text.push_str(&format!(" {statement} {end}{start}"));
        }
        let code = match segment.kind {
            Kind::Statement => writer.statement(),
            _ => writer.whole(),
        };
        result.text.push_str(&code);
        result.text.push_str(&writer.rest(segment.inner.end));
        result.text.push_str(&text[segment.inner.end..segment.outer.end]);
        result.uses.append(&mut writer.uses);
    }
    result
}

/// Rewrites a bare expression, as in `when`.
pub(crate) fn rewrite_expression(code: &str, literal: bool) -> Rewritten {
    let mut writer = Writer::new(code, 0..code.len(), literal);
    let too_deep = writer.too_deep();
    if too_deep.is_some() {
        return Rewritten { too_deep, ..Rewritten::default() };
    }
    let mut text = writer.whole();
    text.push_str(&writer.rest(code.len()));
    Rewritten { text, uses: writer.uses, too_deep }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn expression(code: &str) -> String {
        rewrite_expression(code, false).text
    }

    fn template(text: &str) -> String {
        rewrite_template(text, &Delimiters::default(), true).text
    }

    #[test]
    fn attributes_and_items_become_filters() {
        assert_eq!(expression("a.b"), "(a|__attribute('b'))");
        assert_eq!(
            expression("a['b'][0].c | default(d.e)"),
            "(a|__item('b')|__item(0)|__attribute('c')) | default((d|__attribute('e')))"
        );
        assert_eq!(expression("x.items() | list"), "(x|__method('items')) | list");
        assert_eq!(expression("x.get('a', y.z)"), "(x|__method('get', 'a', (y|__attribute('z'))))");
        assert_eq!(expression("a[1:]"), "(a|__slice(1, none))");
        assert_eq!(expression("a[::-1]"), "(a|__slice(none, none, -1))");
        assert_eq!(expression("f(x)"), "f(x)");
        assert_eq!(expression("'a.b' ~ [1, 2]"), "'a.b' ~ [1, 2]");
    }

    #[test]
    fn list_after_an_operator_is_not_a_subscript() {
        assert_eq!(expression("x in ['a']"), "x in ['a']");
        assert_eq!(expression("a if b else [c]"), "a if b else [c]");
        assert_eq!(expression("x is in [1]"), "x is in [1]");
        assert_eq!(expression("x is subset(y.z)"), "x is subset((y|__attribute('z')))");
        assert_eq!(expression("x is sameas y.z"), "x is sameas (y|__attribute('z'))");
    }

    #[test]
    fn names_with_a_collection_are_shortened_and_recorded() {
        let rewritten =
            rewrite_expression("a | ansible.builtin.combine(b) is ansible.builtin.mapping", false);
        assert_eq!(rewritten.text, "a | combine(b) is mapping");
        assert_eq!(rewritten.uses.len(), 2);
        assert_eq!(rewritten.uses.first().map(|found| found.offset), Some(4));
    }

    #[test]
    fn unknown_filters_and_tests_are_plugins() {
        assert_eq!(
            expression("a | own | my.own.f(b, c=1)"),
            "a | __plugin('own') | __plugin('my.own.f', b, c=1)"
        );
        assert_eq!(expression("a is not own() and b"), "a is not __plugin('own') and b");
    }

    #[test]
    fn no_break_spaces_are_spaces_outside_of_strings() {
        let template = "{{\u{a0}x\u{a0}}}{%\u{a0}if x\u{2003}%}a\u{a0}b{% endif\u{a0}%}";
        assert_eq!(
            crate::template::syntax::rewrite::tests::template(template),
            "{{ x }}{% if x %}a\u{a0}b{% endif %}"
        );
        assert_eq!(expression("x ==\u{a0}'a\u{a0}b'\u{a0}"), "x == 'a\u{a0}b' ");
    }

    #[test]
    fn targets_of_statements_are_not_rewritten() {
        assert_eq!(
            template("{% set ns.x = a.b %}"),
            "{% set ns.x = __mutable( (a|__attribute('b'))) %}"
        );
        assert_eq!(
            template("{% for k, v in a.items() if v.x -%}"),
            "{% for k, v in ((a|__method('items')))|__iterated if (v|__attribute('x')) -%}"
        );
        assert_eq!(template("{% for a in 'x', b if a %}"), "{% for a in ( 'x', b) if a %}");
        assert_eq!(
            template("{% do a.append(1) %}"),
            "{% set __done = ( (a|__change('append', 1))) %}"
        );
        assert_eq!(template("{{ loop.index }}"), "{{ loop.index }}");
        assert_eq!(
            template("{# a.b #}{% raw %}{{ a.b }}{% endraw %}"),
            "{# a.b #}{% raw %}{{ a.b }}{% endraw %}"
        );
    }

    #[test]
    fn values_stored_by_set_are_mutable() {
        assert_eq!(template("{% set a = [] %}"), "{% set a = __mutable( __mutable([])) %}");
        assert_eq!(template("{% set a, b = 1, 2 %}"), "{% set a, b = 1, 2 %}");
        assert_eq!(template("{% set a %}x{% endset %}"), "{% set a %}x{% endset %}");
    }

    #[test]
    fn backslashes_in_a_playbook_are_literal() {
        assert_eq!(template(r"{{ x | split('\1\'') }}"), r"{{ x | split('\\1\'') }}");
        assert_eq!(template(r"{% if x is match('\1') %}"), r"{% if x is match('\1') %}");
    }

    #[test]
    fn names_of_lookups_are_recorded_when_they_are_literals() {
        let rewritten =
            rewrite_expression("lookup('ansible.builtin.env', x) ~ q(\"file\") ~ query(y)", false);
        let names: Vec<_> =
            rewritten.uses.iter().map(|found| (found.name.as_str(), found.offset)).collect();
        assert_eq!(names, [("ansible.builtin.env", 8), ("file", 38)]);
        assert!(rewrite_expression("lookup('a' ~ b)", false).uses.is_empty());
    }

    #[test]
    fn expressions_in_call_and_filter_blocks_are_rewritten() {
        assert_eq!(
            template("{% call(u) m.dialog(a.b) %}"),
            "{% call(u) m.dialog((a|__attribute('b'))) %}"
        );
        assert_eq!(
            template("{% filter ansible.builtin.indent(a.b) | upper %}"),
            "{% filter indent((a|__attribute('b'))) | upper %}"
        );
    }

    #[test]
    fn order_comparison_becomes_a_filter() {
        assert_eq!(expression("a < 1"), "((a)|__ordered('<', 1))");
        assert_eq!(
            expression("not a.b >= c | int and d > 1 - e"),
            "not (((a|__attribute('b')))|__ordered('>=', c | int)) and ((d)|__ordered('>', 1 - e))"
        );
        assert_eq!(expression("1 < n < 10"), "1 < n < 10");
        assert_eq!(expression("a == b"), "a == b");
        assert_eq!(expression("f(x=a > b)"), "f(x=((a)|__ordered('>', b)))");
    }

    #[test]
    fn membership_becomes_a_test() {
        assert_eq!(expression("not a in b or c"), "not ((a) is __member( b)) or c");
        assert_eq!(expression("a ~ b not in c"), "((a ~ b) is not __member( c))");
        assert_eq!(expression("a in b == c"), "a in b == c");
    }

    #[test]
    fn unary_plus_is_removed() {
        assert_eq!(expression("[-2.5, +2.5, 1 + 2.5]"), "[-2.5,  2.5, 1 + 2.5]");
        assert_eq!(expression("+a if b is not none else +1"), " a if b is not none else  1");
        assert_eq!(expression("a[0] + (b) + 'c' + d"), "(a|__item(0)) + (b) + 'c' + d");
        assert_eq!(expression("a is divisibleby +2"), "a is divisibleby +2");
    }

    #[test]
    fn subtraction_of_times_becomes_a_filter() {
        assert_eq!(
            expression("((a | to_datetime) - (b|to_datetime)).days"),
            "(((a | to_datetime)|__difference((b|to_datetime)))|__attribute('days'))"
        );
        assert_eq!(expression("(a - b)"), "(a - b)");
    }

    #[test]
    fn commas_in_an_expression_create_a_tuple() {
        assert_eq!(template("{{ a, b.c }}"), "{{( a, (b|__attribute('c'))) }}");
        assert_eq!(expression("f(a, b) ~ [1, 2]"), "f(a, b) ~ [1, 2]");
    }

    #[test]
    fn percent_after_a_string_becomes_a_filter() {
        assert_eq!(
            expression("'%02d-%s' % (a, b.c) ~ 'x'"),
            "('%02d-%s' |__percent( (a, (b|__attribute('c'))))) ~ 'x'"
        );
        assert_eq!(expression("a % 2"), "a % 2");
    }
}
