//! Suggestions for misspelled names ("did you mean").

/// Maximum length of a compared name, because the time grows with both lengths.
const MAX_LENGTH: usize = 100;
/// Jaro-Winkler similarity above which a name is suggested, however many mistakes it has.
const ALIKE: f64 = 0.9;

/// Returns the candidate that is most similar to `name`, if any is similar enough. Names that start
/// with `_` are internal and never suggested.
pub fn suggest<'a>(name: &str, candidates: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    // Allows one mistake in a short name and more in a longer one. Swapped neighbors are one
    // mistake.
    let length = name.chars().count();
    if length > MAX_LENGTH {
        return None;
    }
    let slips = if length < 3 { 0 } else { (length / 3).clamp(1, 3) };
    candidates
        .into_iter()
        .filter(|candidate| !candidate.starts_with('_') && *candidate != name)
        .filter(|candidate| candidate.len() <= MAX_LENGTH)
        .map(|candidate| (strsim::jaro_winkler(name, candidate), candidate))
        // The distance is slow to compute, and at least the difference of the lengths.
        .filter(|(likeness, candidate)| {
            *likeness > ALIKE || candidate.chars().count().abs_diff(length) <= slips
        })
        .map(|(likeness, candidate)| (strsim::osa_distance(name, candidate), likeness, candidate))
        .filter(|(distance, likeness, _)| *distance <= slips || *likeness > ALIKE)
        .min_by(|a, b| a.0.cmp(&b.0).then(b.1.total_cmp(&a.1)))
        .map(|(_, _, candidate)| candidate)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn similar_name_is_suggested_and_unrelated_one_is_not() {
        assert_eq!(suggest("hots", ["hosts", "tasks"]), Some("hosts"));
        assert_eq!(suggest("scr", ["backup", "src", "dest"]), Some("src"));
        assert_eq!(suggest("wen", ["when", "name"]), Some("when"));
        assert_eq!(
            suggest("ignore_error", ["ignore_errors", "ignore_unreachable"]),
            Some("ignore_errors")
        );
        assert_eq!(suggest("raw_params", ["_raw_params"]), None);
        assert_eq!(suggest("banana", ["hosts", "tasks"]), None);
        assert_eq!(suggest("b", ["a"]), None);
    }

    #[test]
    fn very_long_names_are_not_compared() {
        let (name, known) = ("x".repeat(1_000_000), "x".repeat(1_000_001));
        assert_eq!(suggest(&name, [known.as_str()]), None);
        assert_eq!(suggest("xxxx", [known.as_str()]), None);
    }
}
