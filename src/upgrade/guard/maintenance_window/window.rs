//! Weekly times at which a cluster may be changed.

use jiff::civil::{Time, Weekday};
use jiff::tz::TimeZone;
use jiff::{ToSpan, ZonedDateTime};

/// A window that opens on some days of the week.
#[derive(Clone, Debug)]
pub(crate) struct Window {
    days: Vec<Weekday>,
    start: Time,
    /// On the next day if it is not later than the start.
    end: Time,
    zone: TimeZone,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum State {
    Open { until: ZonedDateTime },
    Closed { until: ZonedDateTime },
}

impl Window {
    /// Creates a window; without days, it opens every day.
    pub(crate) fn new(
        days: &[String],
        start: &str,
        end: &str,
        zone: Option<&str>,
    ) -> Result<Self, String> {
        let (start, end) = (minutes("start", start)?, minutes("end", end)?);
        let is_whole_day = (start, end) == (0, DAY);
        if start % DAY == end % DAY && !is_whole_day {
            return Err("the window never opens: start and end are equal".to_owned());
        }
        let (start, end) = (time(start), time(end));
        let zone = match zone.filter(|name| !name.trim().is_empty()) {
            None => TimeZone::system(),
            Some(name) => TimeZone::get(name.trim()).map_err(|_| {
                format!("unknown timezone '{name}': expected a name such as Europe/Berlin or UTC")
            })?,
        };
        let days = days.iter().map(|name| day(name)).collect::<Result<_, _>>()?;
        Ok(Self { days, start, end, zone })
    }

    pub(crate) fn at(&self, now: &ZonedDateTime) -> Result<State, jiff::Error> {
        let now = now.with_time_zone(self.zone.clone());
        // A window that opened yesterday may still be open.
        let mut date = now.date().yesterday()?;
        loop {
            if self.days.is_empty() || self.days.contains(&date.weekday()) {
                let opens = date.to_datetime(self.start).to_zoned_datetime(self.zone.clone())?;
                let last = if self.end > self.start { date } else { date.tomorrow()? };
                let closes = last.to_datetime(self.end).to_zoned_datetime(self.zone.clone())?;
                if now < opens {
                    return Ok(State::Closed { until: opens });
                }
                if now < closes {
                    return Ok(State::Open { until: closes });
                }
            }
            date = date.checked_add(1.day())?;
        }
    }
}

/// Number of minutes in a day.
const DAY: u32 = 24 * 60;

/// Returns the minutes since midnight of a time such as `22:00`, or `22`. Longer numbers are ambiguous: `900` can mean
/// 09:00, and is what YAML 1.1 makes of `15:00` without quotes.
fn minutes(name: &str, text: &str) -> Result<u32, String> {
    let text = text.trim();
    let number = |part: &str| Some(part.trim()).filter(|part| part.len() <= 2)?.parse().ok();
    let numbers: Option<Vec<u32>> = text.split(':').map(number).collect();
    let minutes = match numbers.as_deref() {
        Some([hours @ 0..=24]) => Some(hours * 60),
        Some([hours @ 0..=24, minutes @ 0..60] | [hours @ 0..=24, minutes @ 0..60, 0]) => {
            Some(hours * 60 + minutes)
        }
        _ => None,
    };
    minutes.filter(|minutes| *minutes <= DAY).ok_or_else(|| {
        let form = if text.parse::<u32>().is_ok() { ", with its colon and in quotes" } else { "" };
        format!(
            "invalid {name} of the maintenance window '{text}': expected a time such as 22:00{form}"
        )
    })
}

/// Returns the time of day. The end of a day is the start of the next one.
fn time(minutes: u32) -> Time {
    let (hours, minutes) = (minutes / 60 % 24, minutes % 60);
    Time::midnight() + (i64::from(hours).hours().minutes(i64::from(minutes)))
}

fn day(name: &str) -> Result<Weekday, String> {
    const DAYS: [(&str, Weekday); 7] = [
        ("monday", Weekday::Monday),
        ("tuesday", Weekday::Tuesday),
        ("wednesday", Weekday::Wednesday),
        ("thursday", Weekday::Thursday),
        ("friday", Weekday::Friday),
        ("saturday", Weekday::Saturday),
        ("sunday", Weekday::Sunday),
    ];
    let wanted = name.trim().to_lowercase();
    let found = DAYS.iter().find(|(day, _)| wanted.len() >= 3 && day.starts_with(&wanted));
    found.map(|(_, day)| *day).ok_or_else(|| {
        format!(
            "invalid day of the maintenance window '{name}': expected a day such as sat or saturday"
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn state(days: &[&str], start: &str, end: &str, now: &str) -> String {
        let days: Vec<_> = days.iter().map(|day| (*day).to_owned()).collect();
        let window = Window::new(&days, start, end, Some("Europe/Berlin")).expect("a window");
        let now: ZonedDateTime = now.parse().expect("a time");
        match window.at(&now).expect("a state") {
            State::Open { until } => format!("open until {}", until.strftime("%a %H:%M")),
            State::Closed { until } => format!("closed until {}", until.strftime("%a %F %H:%M %Z")),
        }
    }

    #[test]
    fn window_past_midnight_belongs_to_the_day_on_which_it_opens() {
        let at = |now: &str| state(&["Sat"], "22:00", "04:00", now);
        // 2026-12-19 is a Saturday.
        assert_eq!(at("2026-12-19T21:59[Europe/Berlin]"), "closed until Sat 2026-12-19 22:00 CET");
        assert_eq!(at("2026-12-19T21:30[UTC]"), "open until Sun 04:00");
        assert_eq!(at("2026-12-20T03:59[Europe/Berlin]"), "open until Sun 04:00");
        assert_eq!(at("2026-12-20T04:00[Europe/Berlin]"), "closed until Sat 2026-12-26 22:00 CET");
    }

    #[test]
    fn window_without_days_opens_daily_even_when_clocks_change() {
        // 02:30 does not exist on 2027-03-28 in Berlin.
        let at = |now: &str| state(&[], "2:30", "05:00", now);
        assert_eq!(at("2027-03-28T01:00[Europe/Berlin]"), "closed until Sun 2027-03-28 03:30 CEST");
        assert_eq!(at("2027-03-28T06:00[Europe/Berlin]"), "closed until Mon 2027-03-29 02:30 CEST");
        assert_eq!(
            state(&["sat"], "0:00", "24:00", "2026-12-19T23:00[Europe/Berlin]"),
            "open until Sun 00:00"
        );
        assert_eq!(
            state(&[], "20:00", "24:00", "2027-01-01T23:00[Europe/Berlin]"),
            "open until Sat 00:00"
        );
    }

    #[test]
    fn time_is_read_only_when_it_has_one_meaning() {
        for (text, expected) in [
            ("22", Some(22 * 60)),
            ("0", Some(0)),
            ("24", Some(DAY)),
            ("22:00", Some(22 * 60)),
            ("1320", None),
            ("900", None),
            ("0100", None),
            ("0010", None),
            ("64", None),
            ("22:00:00", Some(22 * 60)),
            ("79200", None),
            ("0:30", Some(30)),
            ("25", None),
            ("2200", None),
            ("24:30", None),
            ("22.00", None),
            ("-1", None),
            ("22:60", None),
            ("", None),
        ] {
            assert_eq!(minutes("start", text).ok(), expected, "{text}");
        }
    }

    #[test]
    fn invalid_windows_are_rejected_with_the_wrong_value() {
        let error = |days: &[&str], start: &str, zone: &str| {
            let days: Vec<_> = days.iter().map(|day| (*day).to_owned()).collect();
            Window::new(&days, start, "04:00", Some(zone)).expect_err("an error")
        };
        assert!(error(&["someday"], "22:00", "UTC").contains("'someday'"));
        assert!(error(&[], "25:00", "UTC").contains("start of the maintenance window '25:00'"));
        assert!(error(&[], "04:00", "UTC").contains("never opens"));
        assert!(error(&[], "22:00", "Berlin").contains("'Berlin'"));
    }
}
