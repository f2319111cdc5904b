//! Limits on the nesting depth of expressions and templates, checked before they are parsed.
//!
//! Parsing, compiling and dropping an expression recurse as deeply as it is nested, and a chain of
//! operators is as deep as it is long. Without a limit, the stack would overflow.

use super::tokens::{Token, TokenKind};

/// Maximum number of operators and brackets around any position.
const MAX_DEPTH: usize = 400;

/// Maximum depth of nested statements.
const MAX_BLOCKS: usize = 100;

/// Maximum number of `elif` in the open statements. The parser nests each one in the previous one.
const MAX_BRANCHES: usize = 1000;

/// Returns the offset at which an expression is nested too deeply.
pub(crate) fn too_deep(text: &str, tokens: &[Token]) -> Option<usize> {
    let mut outer: Vec<usize> = Vec::new();
    // Consecutive operators at this position, and the total around it.
    let (mut row, mut total) = (0usize, 0usize);
    for token in tokens {
        let word = text.get(token.range.clone()).unwrap_or_default();
        match (token.kind, word) {
            (TokenKind::Symbol, "(" | "[" | "{") => {
                outer.push(row);
                row = 0;
                total += 1;
            }
            (TokenKind::Symbol, ")" | "]" | "}") => {
                total = total.saturating_sub(row);
                // The result of brackets can be used further: `a[b](c)`.
                row = outer.pop().unwrap_or_default() + 1;
            }
            (TokenKind::Symbol, "," | ":" | "=") => {
                total = total.saturating_sub(row);
                row = 0;
            }
            (TokenKind::Symbol, _)
            | (TokenKind::Name, "and" | "or" | "not" | "if" | "else" | "in" | "is") => {
                row += 1;
                total += 1;
            }
            _ => {}
        }
        if total > MAX_DEPTH {
            return Some(token.range.start);
        }
    }
    None
}

/// Open statements, each with the number of its `elif`.
#[derive(Default)]
pub(crate) struct Blocks(Vec<usize>);

impl Blocks {
    /// Counts a statement, given its first word. Returns whether there are too many.
    pub(crate) fn enter(&mut self, word: &str) -> bool {
        match word {
            "if" | "for" | "macro" | "call" | "filter" | "block" | "with" | "autoescape" => {
                self.0.push(0);
            }
            "elif" => self.0.last_mut().into_iter().for_each(|branches| *branches += 1),
            _ if word.starts_with("end") && word != "endset" => drop(self.0.pop()),
            _ => {}
        }
        self.0.len() > MAX_BLOCKS || self.0.iter().sum::<usize>() > MAX_BRANCHES
    }
}

#[cfg(test)]
mod tests {
    use super::super::tokens::tokenize;
    use super::*;

    fn deep(text: &str) -> bool {
        too_deep(text, &tokenize(text)).is_some()
    }

    #[test]
    fn only_nesting_and_operator_chains_count_as_depth() {
        assert!(!deep(&format!("[{}]", "{'a': [1, 2]}, ".repeat(10_000))));
        assert!(!deep(&format!("f({})", "a.b | c, ".repeat(10_000))));
        assert!(!deep(&"a ~ ".repeat(300)));
        for piece in ["(", "not ", "- ", ".a", "[0]", "()", "|a", " + 1", " if 1 else 1"] {
            assert!(deep(&format!("a{}", piece.repeat(1000))), "{piece}");
        }
    }
}
