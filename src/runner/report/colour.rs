//! Colours of the output: Ansible's defaults and the settings that change them.

use crate::terminal;

/// Kind of output that has its own colour.
#[derive(Clone, Copy)]
pub enum Colour {
    Ok,
    Changed,
    Skipped,
    Included,
    Error,
    Unreachable,
    Warning,
    Debug,
    DiffAdd,
    DiffRemove,
    DiffLines,
    Plain,
}

/// Settings for the colours, in the order of [`Colour`].
const SETTINGS: [&str; 11] = [
    "COLOR_OK",
    "COLOR_CHANGED",
    "COLOR_SKIP",
    "COLOR_INCLUDED",
    "COLOR_ERROR",
    "COLOR_UNREACHABLE",
    "COLOR_WARN",
    "COLOR_DEBUG",
    "COLOR_DIFF_ADD",
    "COLOR_DIFF_REMOVE",
    "COLOR_DIFF_LINES",
];

/// Ansible's colour names and their terminal codes.
const NAMES: [(&str, &str); 19] = [
    ("black", "0;30"),
    ("bright gray", "0;37"),
    ("blue", "0;34"),
    ("white", "1;37"),
    ("green", "0;32"),
    ("bright blue", "1;34"),
    ("cyan", "0;36"),
    ("bright green", "1;32"),
    ("red", "0;31"),
    ("bright cyan", "1;36"),
    ("purple", "0;35"),
    ("bright red", "1;31"),
    ("yellow", "0;33"),
    ("bright purple", "1;35"),
    ("dark gray", "1;30"),
    ("bright yellow", "1;33"),
    ("magenta", "0;35"),
    ("bright magenta", "1;35"),
    ("normal", "0"),
];

/// Terminal codes of the configured colours.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Colours([String; SETTINGS.len()]);

impl Colours {
    /// Reads the colours from the settings: a colour name, or on terminals with 256 colours
    /// `colorN` (0 to 255), `rgbRGB` (three digits from 0 to 5) or `grayN` (0 to 23).
    ///
    /// # Errors
    /// A setting has an unknown colour.
    pub(crate) fn from_settings(setting: impl Fn(&str) -> Option<String>) -> Result<Self, String> {
        let mut codes: [String; SETTINGS.len()] = Default::default();
        for (code, name) in codes.iter_mut().zip(SETTINGS) {
            let colour = setting(name).unwrap_or_default();
            *code = code_of(&colour).ok_or_else(|| {
                let known = NAMES.map(|(name, _)| name).join(", ");
                format!(
                    "invalid colour '{colour}' for {name}: expected {known}, color0 to color255, \
                     rgb000 to rgb555 or gray0 to gray23"
                )
            })?;
        }
        Ok(Self(codes))
    }
}

fn code_of(colour: &str) -> Option<String> {
    if let Some((_, code)) = NAMES.iter().find(|(name, _)| *name == colour) {
        return Some((*code).to_owned());
    }
    let number = |digits: &str, most: u8| digits.parse().ok().filter(|number| *number <= most);
    let number = if let Some(digits) = colour.strip_prefix("color") {
        number(digits, 255)?
    } else if let Some(digits) = colour.strip_prefix("gray") {
        232 + number(digits, 23)?
    } else if let [b'r', b'g', b'b', rgb @ ..] = colour.as_bytes() {
        let [red, green, blue]: [u8; 3] = rgb.try_into().ok()?;
        let part = |digit: u8| digit.checked_sub(b'0').filter(|part| *part <= 5);
        16 + 36 * part(red)? + 6 * part(green)? + part(blue)?
    } else {
        return None;
    };
    Some(format!("38;5;{number}"))
}

/// Prepares text for stdout: adds colours if they are enabled, and escapes control characters if
/// stdout is a terminal.
#[derive(Clone, Debug)]
pub(crate) struct Palette {
    pub colours: Option<Colours>,
    pub is_terminal: bool,
}

impl Palette {
    /// Colours each line separately, so that a pager shows every line correctly.
    pub(super) fn paint(&self, colour: Colour, text: &str) -> String {
        let text = if self.is_terminal { terminal::escaped(text) } else { text.into() };
        match self.colours.as_ref().and_then(|colours| colours.0.get(colour as usize)) {
            Some(code) => {
                let lines: Vec<_> =
                    text.split('\n').map(|line| format!("\x1b[{code}m{line}\x1b[0m")).collect();
                lines.join("\n")
            }
            None => text.into_owned(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a palette that is green except for these settings.
    fn palette(settings: &[(&str, &str)]) -> Result<Palette, String> {
        let value = |name: &str| settings.iter().find(|(key, _)| *key == name);
        let setting = |name: &str| Some(value(name).map_or("green", |(_, it)| it).to_owned());
        Colours::from_settings(setting)
            .map(|colours| Palette { colours: Some(colours), is_terminal: false })
    }

    #[test]
    fn every_line_is_coloured() {
        let palette = palette(&[]).expect("colours");
        assert_eq!(palette.paint(Colour::Ok, "a\nb"), "\x1b[0;32ma\x1b[0m\n\x1b[0;32mb\x1b[0m");
        assert_eq!(palette.paint(Colour::Plain, "a"), "a");
    }

    #[test]
    fn text_is_plain_when_colours_are_disabled() {
        let plain = Palette { colours: None, is_terminal: false };
        assert_eq!(plain.paint(Colour::Error, "a\x1b[2J"), "a\x1b[2J");
    }

    #[test]
    fn control_sequences_are_escaped_on_terminal() {
        let palette = Palette { is_terminal: true, ..palette(&[]).expect("colours") };
        assert_eq!(palette.paint(Colour::Ok, "a\x1b[2J"), "\x1b[0;32ma\\u{1b}[2J\x1b[0m");
    }

    #[test]
    fn settings_accept_256_colours() {
        for (name, code) in [
            ("bright red", "1;31"),
            ("color208", "38;5;208"),
            ("rgb125", "38;5;69"),
            ("rgb555", "38;5;231"),
            ("gray23", "38;5;255"),
        ] {
            let palette = palette(&[("COLOR_DIFF_LINES", name)]).expect("colours");
            let painted = palette.paint(Colour::DiffLines, "a");
            assert_eq!(painted, format!("\x1b[{code}ma\x1b[0m"), "{name}");
        }
    }

    #[test]
    fn unknown_colour_is_an_error() {
        for name in ["", "reddish", "color256", "gray24", "rgb666", "rgb12", "rgb1\u{e9}"] {
            let error = palette(&[("COLOR_WARN", name)]).expect_err("no colour");
            assert!(
                error.starts_with(&format!("invalid colour '{name}' for COLOR_WARN")),
                "{error}"
            );
        }
    }
}
