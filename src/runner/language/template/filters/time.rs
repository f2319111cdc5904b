//! Filters for dates and times.

use std::cmp::Ordering;
use std::fmt;
use std::sync::Arc;

use jiff::civil::DateTime;
use jiff::fmt::strtime::{BrokenDownTime, Config, PosixCustom};
use jiff::tz::{Offset, TimeZone};
use jiff::{SignedDuration, Timestamp, ZonedDateTime};
use minijinja::State;
use minijinja::value::{DynObject, Kwargs, Object, ObjectRepr, from_args};

use crate::template::python::call::{Call, Plugin};
use crate::template::syntax::rewrite;
use crate::template::{TemplateError, Value, python};

pub(crate) const FILTERS: &[Plugin] = &[
    Plugin::new("to_datetime", &["string", "format"], to_datetime),
    Plugin::new("strftime", &["string_format", "second", "utc"], strftime),
    Plugin::new(rewrite::DIFFERENCE, &["a", "b"], difference),
];

/// A duration in microseconds, like Python's `datetime.timedelta`.
#[derive(Debug)]
struct Span(i64);

const SECOND: i64 = 1_000_000;
const DAY: i64 = 86_400 * SECOND;

impl Object for Span {
    fn repr(self: &Arc<Self>) -> ObjectRepr {
        ObjectRepr::Plain
    }

    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        Some(match key.as_str()? {
            "days" => Value::from(self.0.div_euclid(DAY)),
            "seconds" => Value::from(self.0.rem_euclid(DAY) / SECOND),
            "microseconds" => Value::from(self.0.rem_euclid(SECOND)),
            _ => return None,
        })
    }

    fn call_method(
        self: &Arc<Self>,
        _: &mut State<'_, '_>,
        method: &str,
        _: &[Value],
    ) -> Result<Value, minijinja::Error> {
        match method {
            "total_seconds" => Ok(Value::from(self.0 as f64 / SECOND as f64)),
            _ => Err(minijinja::Error::from(minijinja::ErrorKind::UnknownMethod)),
        }
    }

    fn custom_cmp(self: &Arc<Self>, other: &DynObject) -> Option<Ordering> {
        other.downcast_ref::<Self>().map(|other| self.0.cmp(&other.0))
    }

    fn render(self: &Arc<Self>, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (days, rest) = (self.0.div_euclid(DAY), self.0.rem_euclid(DAY));
        if days != 0 {
            write!(f, "{days} day{}, ", if days.abs() == 1 { "" } else { "s" })?;
        }
        let seconds = rest / SECOND;
        write!(f, "{}:{:02}:{:02}", seconds / 3600, seconds / 60 % 60, seconds % 60)?;
        match rest % SECOND {
            0 => Ok(()),
            micro => write!(f, ".{micro:06}"),
        }
    }
}

/// Subtracts two times.
fn difference(call: &mut Call) -> Result<Value, TemplateError> {
    let (a, b) = (call.value()?, call.need("b")?);
    let moment = |value: &Value| value.downcast_object_ref::<Moment>().copied();
    let is_pair = |(a, b): &(Moment, Moment)| a.part == b.part && a.part != Part::Time;
    let Some((later, earlier)) = moment(a).zip(moment(b)).filter(is_pair) else {
        return Err(TemplateError::new(format!(
            "unsupported operand type(s) for -: '{}' and '{}'",
            python::type_name(a),
            python::type_name(b)
        )));
    };
    let span = later.since(earlier).as_micros();
    i64::try_from(span)
        .map(|span| Value::from_object(Span(span)))
        .map_err(|_| TemplateError::new("the times are too far apart"))
}

/// The part of a [`Moment`] that counts: Python's `datetime`, `date` or `time`.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Part {
    Whole,
    Date,
    Time,
}

/// A date and time, or one of them.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Moment {
    time: DateTime,
    offset: Option<Offset>,
    part: Part,
}

impl Moment {
    pub(crate) fn without_zone(time: DateTime) -> Self {
        Self { time, offset: None, part: Part::Whole }
    }

    fn date(self) -> Self {
        Self { time: self.time.date().at(0, 0, 0, 0), offset: None, part: Part::Date }
    }

    /// Python gives a time the first day of 1900.
    fn time(self) -> Self {
        Self {
            time: jiff::civil::date(1900, 1, 1).to_datetime(self.time.time()),
            offset: None,
            part: Part::Time,
        }
    }

    /// Returns the time since another moment. The zones count if both have one.
    fn since(self, earlier: Self) -> SignedDuration {
        let zones = self.offset.zip(earlier.offset).map(|(own, other)| own.duration_since(other));
        self.time.duration_since(earlier.time) - zones.unwrap_or_default()
    }

    /// Returns the moment in its own zone, or else in the host's.
    fn zoned(self) -> Result<ZonedDateTime, TemplateError> {
        let zone = self.offset.map_or_else(TimeZone::system, TimeZone::fixed);
        self.time.to_zoned_datetime(zone).map_err(failed)
    }

    /// Formats it like Python's `isoformat`, with microseconds only if they are not zero.
    fn iso(self, separator: char) -> String {
        let format = match self.part {
            Part::Whole => format!("%Y-%m-%d{separator}%H:%M:%S"),
            Part::Date => "%Y-%m-%d".to_owned(),
            Part::Time => "%H:%M:%S".to_owned(),
        };
        let mut text = self.time.strftime(&format).to_string();
        let micro = self.time.subsec_nanosecond() / 1000;
        if micro != 0 {
            text += &format!(".{micro:06}");
        }
        text + &self.offset.map(written_offset).unwrap_or_default()
    }

    fn strftime(self, format: &str) -> Result<String, TemplateError> {
        let Some(offset) = self.offset else { return written(format, self.time) };
        let zone = if offset == Offset::UTC { String::new() } else { written_offset(offset) };
        let name = format!("UTC{zone}");
        formatted(&format_with(format, |code| (code == 'Z').then_some(&name)), &self.zoned()?)
    }

    /// The method `replace`. Of the zones, it takes only `tzinfo=None`.
    fn replace(self, parts: &Kwargs) -> Result<Self, minijinja::Error> {
        let time = self.time;
        let micro = parts.get::<Option<i32>>("microsecond")?;
        let time = DateTime::new(
            parts.get::<Option<_>>("year")?.unwrap_or(time.year()),
            parts.get::<Option<_>>("month")?.unwrap_or(time.month()),
            parts.get::<Option<_>>("day")?.unwrap_or(time.day()),
            parts.get::<Option<_>>("hour")?.unwrap_or(time.hour()),
            parts.get::<Option<_>>("minute")?.unwrap_or(time.minute()),
            parts.get::<Option<_>>("second")?.unwrap_or(time.second()),
            micro.map_or(time.subsec_nanosecond(), |micro| micro.saturating_mul(1000)),
        );
        let offset = match parts.has("tzinfo") {
            true if parts.get::<Value>("tzinfo")?.is_none() => None,
            true => return Err(TemplateError::new("tzinfo must be None").into()),
            false => self.offset,
        };
        parts.assert_all_used()?;
        Ok(Self { time: time.map_err(failed)?, offset, ..self })
    }
}

impl Object for Moment {
    fn repr(self: &Arc<Self>) -> ObjectRepr {
        ObjectRepr::Plain
    }

    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        Some(match key.as_str()? {
            python::AS_JSON => Value::from(self.iso('T')),
            "year" | "month" | "day" if self.part == Part::Time => return None,
            "hour" | "minute" | "second" | "microsecond" if self.part == Part::Date => return None,
            "year" => Value::from(self.time.year()),
            "month" => Value::from(self.time.month()),
            "day" => Value::from(self.time.day()),
            "hour" => Value::from(self.time.hour()),
            "minute" => Value::from(self.time.minute()),
            "second" => Value::from(self.time.second()),
            "microsecond" => Value::from(self.time.subsec_nanosecond() / 1000),
            _ => return None,
        })
    }

    fn call_method(
        self: &Arc<Self>,
        _: &mut State<'_, '_>,
        method: &str,
        arguments: &[Value],
    ) -> Result<Value, minijinja::Error> {
        Ok(Value::from(match (method, arguments) {
            ("strftime", [format]) => self.strftime(&python::text(format))?,
            ("isoformat", []) => self.iso('T'),
            ("date", []) if self.part == Part::Whole => return Ok(Value::from_object(self.date())),
            ("time", []) if self.part == Part::Whole => return Ok(Value::from_object(self.time())),
            ("weekday", []) => return Ok(Value::from(self.time.weekday().to_monday_zero_offset())),
            ("isoweekday", []) => {
                return Ok(Value::from(self.time.weekday().to_monday_one_offset()));
            }
            ("timestamp", []) => {
                return Ok(Value::from(self.zoned()?.timestamp().as_microsecond() as f64 / 1e6));
            }
            ("astimezone", []) => {
                let local = self.zoned()?.with_time_zone(TimeZone::system());
                let offset = Some(local.offset());
                return Ok(Value::from_object(Self { time: local.datetime(), offset, ..**self }));
            }
            ("replace", _) => {
                let (parts,) = from_args(arguments)?;
                return self.replace(&parts).map(Value::from_object);
            }
            _ => return Err(minijinja::Error::from(minijinja::ErrorKind::UnknownMethod)),
        }))
    }

    fn custom_cmp(self: &Arc<Self>, other: &DynObject) -> Option<Ordering> {
        let other = other.downcast_ref::<Self>().filter(|other| other.part == self.part)?;
        Some(self.since(*other).cmp(&SignedDuration::ZERO))
    }

    fn render(self: &Arc<Self>, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.iso(' '))
    }
}

fn failed(error: jiff::Error) -> TemplateError {
    TemplateError::new(error.to_string())
}

/// Formats an offset as `+02:00`.
fn written_offset(offset: Offset) -> String {
    let (sign, minutes) =
        (if offset.is_negative() { '-' } else { '+' }, offset.seconds().abs() / 60);
    format!("{sign}{:02}:{:02}", minutes / 60, minutes % 60)
}

/// Formats a time without a time zone like Python's `strftime`.
pub(crate) fn written(format: &str, moment: DateTime) -> Result<String, TemplateError> {
    let zoned = moment.to_zoned_datetime(TimeZone::system()).map_err(failed)?;
    formatted(&format_with(format, |code| matches!(code, 'Z' | 'z').then_some("")), &zoned)
}

/// Formats a time like C's `strftime` in the C locale. Keeps unknown codes, even if jiff supports
/// them.
fn formatted(format: &str, moment: &ZonedDateTime) -> Result<String, TemplateError> {
    let format = format_with(format, |code| match code {
        'q' => Some("%%q"),
        'Q' => Some("%%Q"),
        _ => None,
    });
    let config = Config::new().custom(PosixCustom::new()).lenient(true);
    BrokenDownTime::from(moment).to_string_with_config(&config, format).map_err(failed)
}

/// Replaces some of the codes in a format.
fn format_with<'a>(format: &str, word: impl Fn(char) -> Option<&'a str>) -> String {
    let mut out = String::with_capacity(format.len());
    let mut characters = format.chars();
    while let Some(character) = characters.next() {
        let code = if character == '%' { characters.next() } else { None };
        match (code, code.and_then(&word)) {
            (_, Some(word)) => out.push_str(word),
            (code, None) => out.extend([Some(character), code].into_iter().flatten()),
        }
    }
    out
}

/// Parses a time like Python's `datetime.strptime`.
fn to_datetime(call: &mut Call) -> Result<Value, TemplateError> {
    let text = python::text(call.value()?);
    let format = call.text_or("format", "%Y-%m-%d %H:%M:%S");
    // The name of a time zone is parsed but ignored.
    let zones = ["UTC", "GMT", "utc", "gmt"].into_iter();
    let mut spellings = zones.flat_map(|zone| ["%z", "%:z", "Z"].map(|offset| (zone, offset)));
    let found = spellings.find_map(|(zone, offset)| {
        let is_utc = offset == "Z" && format.contains("%z");
        let format = format_with(&format, |code| match code {
            'c' => Some("%a %b %e %H:%M:%S %Y"),
            'x' => Some("%m/%d/%y"),
            'X' => Some("%H:%M:%S"),
            'Z' => Some(zone),
            'z' => Some(offset),
            _ => None,
        });
        let parsed = BrokenDownTime::parse(&format, &text).ok()?;
        let offset = parsed.offset().or(is_utc.then_some(Offset::UTC));
        Some(Moment { time: time_of(parsed)?, offset, part: Part::Whole })
    });
    found.map(Value::from_object).ok_or_else(|| {
        TemplateError::new(format!(
            "time data {} does not match format {}",
            python::quoted(&text),
            python::quoted(&format)
        ))
    })
}

/// Converts a parsed time. Missing parts are those of January 1, 1900. Rejects seconds since 1970,
/// and ignores the weekday if there is a date.
fn time_of(mut parsed: BrokenDownTime) -> Option<DateTime> {
    if parsed.timestamp().is_some() {
        return None;
    }
    if parsed.year().is_none() && parsed.iso_week_year().is_none() {
        parsed.set_year(Some(1900)).ok()?;
    }
    let date = parsed.to_date().ok().or_else(|| {
        parsed.set_weekday(None);
        parsed.set_month(parsed.month().or(Some(1))).ok()?;
        parsed.set_day(parsed.day().or(Some(1))).ok()?;
        parsed.to_date().ok()
    })?;
    if parsed.hour().is_none() {
        parsed.set_hour(Some(0)).ok()?;
    }
    if parsed.minute().is_none() {
        parsed.set_minute(Some(0)).ok()?;
    }
    if parsed.second().is_none() {
        parsed.set_second(Some(0)).ok()?;
    }
    Some(date.to_datetime(parsed.to_time().ok()?))
}

fn strftime(call: &mut Call) -> Result<Value, TemplateError> {
    let format = python::text(call.value()?);
    let utc = call.truth("utc", false);
    let zone = if utc { TimeZone::UTC } else { TimeZone::system() };
    let moment = match call.some("second") {
        None => Timestamp::now(),
        Some(second) => {
            let seconds = match second.as_str() {
                Some(text) => super::numbers::parse_float(text),
                None => f64::try_from(second.clone()).ok(),
            };
            seconds
                .and_then(|seconds| Timestamp::from_microsecond((seconds * 1e6) as i64).ok())
                .ok_or_else(|| {
                    TemplateError::new(format!(
                        "Invalid value for epoch value ({})",
                        python::text(second)
                    ))
                })?
        }
    };
    // The C library uses the name GMT for UTC unless it is the host's own time zone.
    let format = format_with(&format, |code| (utc && code == 'Z').then_some("GMT"));
    formatted(&format, &moment.to_zoned_datetime(zone)).map(Value::from)
}
