//! Includes in macros. minijinja gives a macro only those names of its file that it uses, but a file that the macro
//! includes can use all of them.

use indexmap::IndexSet;

use super::writer::Writer;

/// The macros of a template, and the names that it has defined outside of them.
#[derive(Default)]
pub(super) struct Macros<'a> {
    depth: usize,
    names: IndexSet<&'a str>,
}

impl<'a> Macros<'a> {
    /// Reads a statement. For an include in a macro, returns a statement without effect that uses all names.
    pub(super) fn before(&mut self, statement: &Writer<'a>) -> Option<String> {
        let words = || (1..).map_while(|index| statement.word(index));
        let after = |word: &'static str| words().skip_while(move |other| *other != word).skip(1);
        let keyword = statement.word(0)?;
        let defined: Vec<_> = match keyword {
            _ if self.depth > 0 => Vec::new(),
            "set" => words().take_while(|word| !matches!(*word, "=" | "|" | ".")).collect(),
            "macro" => words().take(1).collect(),
            "import" => after("as").take(1).collect(),
            "from" => {
                after("import").take_while(|word| !matches!(*word, "with" | "without")).collect()
            }
            _ => Vec::new(),
        };
        self.names
            .extend(defined.into_iter().filter(|word| !matches!(*word, "," | "(" | ")" | "as")));
        match keyword {
            "macro" => self.depth += 1,
            "endmacro" => self.depth = self.depth.saturating_sub(1),
            "include" if self.depth > 0 => {
                let names = self.names.iter().copied().collect::<Vec<_>>().join(", ");
                return Some(format!("set __names = [{names}] if false else none"));
            }
            _ => {}
        }
        None
    }
}
