//! Output to the terminal. Escapes control characters, which could manipulate the terminal, and
//! keeps the program running when nobody reads its output. The macros shadow those of the standard
//! library in the whole crate, so that all output passes through here.

use std::borrow::Cow;
use std::io::{self, BufRead, BufReader, IsTerminal, Read, Write};
use std::os::fd::AsFd;

use rustix::process::{Signal, getpid, kill_process};
use rustix::termios::{LocalModes, OptionalActions, tcgetattr, tcsetattr};

/// Returns whether the answer to a question confirms.
pub fn is_yes(answer: &str) -> bool {
    matches!(answer.trim().to_lowercase().as_str(), "yes" | "y")
}

/// Prompts for a line without echo. The echo is off before the prompt appears, so that an immediate
/// answer is neither shown nor lost.
pub fn read_hidden(
    mut terminal: impl Read + AsFd,
    mut output: impl Write,
    prompt: &str,
) -> io::Result<String> {
    let before = tcgetattr(&terminal)?;
    let mut hidden = before.clone();
    hidden.local_modes -= LocalModes::ECHO;
    tcsetattr(&terminal, OptionalActions::Flush, &hidden)?;

    let mut line = String::new();
    let read = output
        .write_all(prompt.as_bytes())
        .and_then(|()| BufReader::new(&mut terminal).read_line(&mut line));
    tcsetattr(&terminal, OptionalActions::Flush, &before)?;
    read?;
    output.write_all(b"\n")?;
    Ok(line.trim_end_matches(['\r', '\n']).to_owned())
}

/// Escapes control characters other than tabs and line feeds. Also escapes the characters that
/// reverse the writing direction, because they can disguise the text.
pub fn escaped(text: &str) -> Cow<'_, str> {
    escape(text, |c| matches!(c, '\t' | '\n'))
}

/// Escapes all control characters, so that the text stays on one line.
pub fn on_one_line(text: &str) -> Cow<'_, str> {
    escape(text, |_| false)
}

/// End of a line that is followed by a command for a host.
pub const AS_ROOT: &str = "run this on the host, as root:";

/// Returns each line of a message, and whether it is a command. A command is never wrapped, so that
/// it can be copied.
pub fn lines_and_commands(text: &str) -> impl Iterator<Item = (&str, bool)> {
    let previous = std::iter::once("").chain(text.lines());
    text.lines().zip(previous).map(|(line, previous)| {
        let begins_with = |program| line.trim_start().starts_with(program);
        let is_announced =
            previous.ends_with(':') && (begins_with("kubectl ") || begins_with("-e "));
        (line, previous.ends_with(AS_ROOT) || begins_with("kup-play ") || is_announced)
    })
}

/// Returns whether a character can hide or forge text: a control character, or one that reverses the writing direction.
pub(crate) fn disguises(character: char) -> bool {
    character.is_control() || matches!(character, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

fn escape(text: &str, is_allowed: impl Fn(char) -> bool) -> Cow<'_, str> {
    let is_unsafe = |c: char| disguises(c) && !is_allowed(c);
    if !text.contains(is_unsafe) {
        return text.into();
    }
    let mut safe = String::with_capacity(text.len() + 8);
    for c in text.chars() {
        if is_unsafe(c) { safe.extend(c.escape_default()) } else { safe.push(c) }
    }
    safe.into()
}

/// Escapes the text if the stream is a terminal. Files and other programs get it unchanged.
pub(crate) fn shown_on<'a>(stream: &impl IsTerminal, text: &'a str) -> Cow<'a, str> {
    if stream.is_terminal() { escaped(text) } else { text.into() }
}

/// Writes text to stdout or stderr. Ignores write errors, such as a closed pipe (`| head`).
pub fn write(stream: &mut (impl IsTerminal + Write), text: &str) {
    let text = shown_on(stream, text);
    let _ = stream.write_all(text.as_bytes()).and_then(|()| stream.flush());
}

/// Writes like the standard library's `print!`, through [`write()`].
#[macro_export]
macro_rules! print {
    ($($words:tt)*) => {
        $crate::terminal::write(&mut std::io::stdout(), &format!($($words)*))
    };
}

/// Writes like the standard library's `println!`, through [`write()`].
#[macro_export]
macro_rules! println {
    ($($words:tt)*) => {
        $crate::terminal::write(&mut std::io::stdout(), &(format!($($words)*) + "\n"))
    };
}

/// Writes like the standard library's `eprint!`, through [`write()`].
#[macro_export]
macro_rules! eprint {
    ($($words:tt)*) => {
        $crate::terminal::write(&mut std::io::stderr(), &format!($($words)*))
    };
}

/// Writes like the standard library's `eprintln!`, through [`write()`].
#[macro_export]
macro_rules! eprintln {
    ($($words:tt)*) => {
        $crate::terminal::write(&mut std::io::stderr(), &(format!($($words)*) + "\n"))
    };
}

/// Prints the report of a run to stdout, unescaped. If the reader has closed the pipe, ends the run
/// with SIGHUP, like one whose terminal was closed.
pub fn report(text: &str) {
    let mut stdout = io::stdout().lock();
    let written = stdout.write_all(text.as_bytes()).and_then(|()| stdout.flush());
    if written.is_err_and(|error| error.kind() == io::ErrorKind::BrokenPipe) {
        // If the signal cannot be sent, the run continues.
        let _ = kill_process(getpid(), Signal::HUP);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_escaped() {
        let text = "a\x1b[2J\x07\r\u{9b}31m\u{7f}\tb\n\u{202e}é日";
        let safe = "a\\u{1b}[2J\\u{7}\\r\\u{9b}31m\\u{7f}\tb\n\\u{202e}é日";
        assert_eq!(escaped(text), safe);
        assert_eq!(on_one_line("a\tb\nc"), "a\\tb\\nc");
        assert!(matches!(escaped("plain\n"), Cow::Borrowed("plain\n")));
    }
}
