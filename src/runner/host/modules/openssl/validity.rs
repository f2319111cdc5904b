//! Times in the arguments of certificates.

use jiff::civil::DateTime;
use jiff::fmt::strtime;
use jiff::tz::Offset;
use jiff::{SignedDuration, Timestamp};

use crate::module_utils::Failure;

const UNITS: [(char, i64); 5] = [('w', 604_800), ('d', 86_400), ('h', 3600), ('m', 60), ('s', 1)];

/// Parses a time such as `+52w`, `-1d12h` or `20300101000000Z`, and returns it in UTC.
pub(super) fn time(argument: &str, text: &str, now: Timestamp) -> Result<DateTime, Failure> {
    let now = Offset::UTC.to_datetime(now).with().subsec_nanosecond(0).build().ok();
    let after = |seconds: i64| now?.checked_add(SignedDuration::from_secs(seconds)).ok();
    let time = match text.split_at_checked(1) {
        Some(("+", rest)) => seconds(rest).and_then(after),
        Some(("-", rest)) => seconds(rest).and_then(|seconds| after(-seconds)),
        _ => absolute(text),
    };
    time.ok_or_else(|| Failure::new(format!("The time spec \"{text}\" for {argument} is invalid")))
}

/// Parses numbers with their units, the largest first. The last one can be seconds without a unit.
fn seconds(text: &str) -> Option<i64> {
    let mut units = UNITS.iter();
    let mut parts = text.split_inclusive(|c: char| !c.is_ascii_digit()).peekable();
    parts.peek()?;
    parts.try_fold(0_i64, |sum, part| {
        let number = part.trim_end_matches(|c: char| !c.is_ascii_digit());
        let unit = part.chars().nth(number.len()).unwrap_or('s').to_ascii_lowercase();
        let (_, factor) = units.find(|(known, _)| *known == unit)?;
        sum.checked_add(number.parse::<i64>().ok()?.checked_mul(*factor)?)
    })
}

fn absolute(text: &str) -> Option<DateTime> {
    let format = match text.len() {
        13 => "%Y%m%d%H%MZ",
        15 => "%Y%m%d%H%M%SZ",
        17 => "%Y%m%d%H%M%z",
        19 => "%Y%m%d%H%M%S%z",
        _ => return None,
    };
    let parsed = strtime::parse(format, text).ok()?;
    let offset = parsed.offset().unwrap_or(Offset::UTC).seconds();
    parsed.to_datetime().ok()?.checked_sub(SignedDuration::from_secs(offset.into())).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_is_relative_or_absolute() {
        let now = "2030-01-10T00:00:00.5Z".parse().expect("a time");
        let read = |text| time("not_after", text, now).map(|time| time.to_string()).ok();
        for (text, expected) in [
            ("+0s", "2030-01-10T00:00:00"),
            ("+1w1D2h3m4", "2030-01-18T02:03:04"),
            ("-1d", "2030-01-09T00:00:00"),
            ("203101020304Z", "2031-01-02T03:04:00"),
            ("20310102030405+0130", "2031-01-02T01:34:05"),
            ("99991231235959Z", "9999-12-31T23:59:59"),
        ] {
            assert_eq!(read(text).as_deref(), Some(expected), "{text}");
        }
        for text in
            ["", "+", "90d", "+1y", "+1d1w", "+d", "+1ä", "+9999999999999999w", "2031-01-02"]
        {
            assert_eq!(read(text), None, "{text}");
        }
    }
}
