//! Patterns that select objects of an export by `NAMESPACE/KIND.GROUP/NAME`.

use kup_host::module_utils::glob;

#[derive(Clone, Copy, Debug)]
pub(crate) struct ObjectPatterns<'a> {
    /// Empty for all objects.
    pub include: &'a [String],
    pub exclude: &'a [String],
    /// Patterns of objects that `include` has to name.
    pub unless_named: &'a [String],
}

impl ObjectPatterns<'_> {
    pub(crate) fn selects(&self, name: &str) -> bool {
        (self.include.is_empty() || matches(self.include, name))
            && !matches(self.exclude, name)
            && (!matches(self.unless_named, name) || names(self.include, name))
    }
}

pub(crate) fn matches(patterns: &[String], name: &str) -> bool {
    patterns.iter().any(|pattern| glob::matches(pattern, name))
}

/// Returns whether a pattern selects an object by its own name, and not only by its namespace or kind.
pub(crate) fn names(patterns: &[String], name: &str) -> bool {
    patterns.iter().any(|pattern| {
        let [own_pattern, own_name] =
            [pattern, name].map(|text| text.rsplit('/').next().unwrap_or(text));
        glob::matches(pattern, name)
            && glob::matches(own_pattern, own_name)
            && own_pattern.contains(char::is_alphanumeric)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn object_of_the_system_is_selected_only_by_its_own_name() {
        let name = "kube-system/deployments.apps/cluster-autoscaler";
        let selects = |pattern: &str| {
            let (include, unless_named) = (&[pattern.to_owned()], &["kube-system/*".to_owned()]);
            ObjectPatterns { include, exclude: &[], unless_named }.selects(name)
        };

        for pattern in [name, "*/cluster-autoscaler", "*autoscaler*", "kube-system/*/cluster-*"] {
            assert!(selects(pattern), "{pattern}");
        }
        for pattern in ["*", "kube-system/*", "kube-*", "kube-system/deployments.apps/*", "shop/*"]
        {
            assert!(!selects(pattern), "{pattern}");
        }
    }
}
