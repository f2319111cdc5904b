//! Scalars of manifests, as kubectl reads them.

use saphyr_parser::{Event, Parser, ScalarStyle};

/// Writes scalars without quotes so that readers of YAML 1.2 find the same value in them as kubectl, which
/// reads YAML 1.1: `yes` as `true`, `0644` as `420`, `1_000` as `1000`.
pub(super) fn for_yaml_1_2(text: &str) -> String {
    let characters: Vec<char> = text.chars().collect();
    let mut out = String::with_capacity(text.len());
    let mut next = 0;
    for event in Parser::new_from_str(text) {
        // Whoever parses the result reports the error.
        let Ok((event, span)) = event else { break };
        let Event::Scalar(scalar, ScalarStyle::Plain, _, None) = event else { continue };
        let Some(value) = value_of(&scalar) else { continue };
        let length = scalar.chars().count();
        // The position is that of an anchor if there is one.
        let start = span.end.index().saturating_sub(length);
        let end = start + length;
        let found = characters.get(start..end).unwrap_or_default().iter().copied();
        if start >= next && found.eq(scalar.chars()) {
            out.extend(characters.get(next..start).unwrap_or_default());
            out.push_str(&value);
            next = end;
        }
    }
    out.extend(characters.get(next..).unwrap_or_default());
    out
}

/// Returns the value of a scalar in the notation of YAML 1.2 if that is another one.
fn value_of(scalar: &str) -> Option<String> {
    match scalar {
        "y" | "Y" | "yes" | "Yes" | "YES" | "on" | "On" | "ON" => return Some("true".to_owned()),
        "n" | "N" | "no" | "No" | "NO" | "off" | "Off" | "OFF" => return Some("false".to_owned()),
        _ => {}
    }
    let (sign, digits) = match scalar.strip_prefix(['+', '-']) {
        Some(digits) => (if scalar.starts_with('-') { "-" } else { "" }, digits),
        None => ("", scalar),
    };
    if !digits.starts_with(|first: char| first.is_ascii_digit() || first == '.') {
        return None;
    }
    let plain = digits.replace('_', "");
    let is_octal =
        plain.len() > 1 && plain.starts_with('0') && plain.bytes().all(|b| b.is_ascii_digit());
    let number = match i64::from_str_radix(&plain, 8).ok().filter(|_| is_octal) {
        Some(number) => number.to_string(),
        None if is_octal => plain.trim_start_matches('0').to_owned(),
        None if plain.parse::<f64>().is_ok() || plain.starts_with("0x") => plain,
        None => return None,
    };
    (number != digits).then(|| format!("{sign}{number}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plain_scalars_get_the_value_that_kubectl_reads() {
        let text = "a: yes\nb: 'yes'\nc: [n, 0644, +1_000, 089, x] # no\nd: |\n  no\non: &it off\ne: *it\nf: 1:30\ng: \"ü\"\nh: 2026-01-01\ni: -0x1_F\n";
        assert_eq!(
            for_yaml_1_2(text),
            "a: true\nb: 'yes'\nc: [false, 420, 1000, 89, x] # no\nd: |\n  no\ntrue: &it false\ne: *it\nf: 1:30\ng: \"ü\"\nh: 2026-01-01\ni: -0x1F\n"
        );
        assert_eq!(for_yaml_1_2("a: yes\nb: ["), "a: true\nb: [");
    }
}
