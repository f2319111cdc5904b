//! Numbers and booleans as they are written in their file.

use super::{Node, Yaml, scalar};

impl Node {
    /// Returns the text of a number or a boolean: `1.30` is the number 1.3 and `22:00` is 1320, which nobody means.
    /// Returns `None` for other values, and for those that are not from a file.
    pub fn written(&self) -> Option<String> {
        if !matches!(self.value, Yaml::Bool(_) | Yaml::Int(_) | Yaml::Float(_)) {
            return None;
        }
        let line = self.span.file.line(self.span.line)?;
        let rest = line.chars().skip(self.span.column.saturating_sub(1));
        let token: String = rest.take_while(|c| !" \t,]}".contains(*c)).collect();
        (scalar::resolve(&token) == self.value).then_some(token)
    }

    /// Replaces the numbers under these keys of a mapping with their text.
    pub fn keep_written(&mut self, keys: &[&str]) {
        let Yaml::Map(entries) = &mut self.value else { return };
        for (key, value) in entries {
            if key.as_str().is_some_and(|key| keys.contains(&key))
                && let Some(text) = value.written()
            {
                value.value = Yaml::Str(text);
            }
        }
    }
}
