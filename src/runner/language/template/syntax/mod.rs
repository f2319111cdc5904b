//! The syntax of Jinja2, and the conversion of Ansible's expressions to those of minijinja.

pub(super) mod line_statements;
pub(super) mod nesting;
pub(super) mod position;
pub(super) mod rewrite;
pub(super) mod scan;
pub(super) mod tokens;
