//! Keyboard input for tasks that wait for the user.

use std::io::{self, Write};
use std::os::fd::OwnedFd;

use rustix::event::{PollFd, PollFlags, poll};
use rustix::stdio::stdin;
use rustix::termios::{
    LocalModes, OptionalActions, SpecialCodeIndex, Termios, isatty, tcgetattr, tcgetpgrp, tcsetattr,
};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::sync::{Mutex, MutexGuard};

/// Held by the task that uses the keyboard, as several tasks may wait at the same time.
static TAKEN: Mutex<()> = Mutex::const_new(());

/// The terminal on stdin in a mode that returns each key immediately, including Ctrl-C, without
/// echo. The previous mode is restored on drop.
pub struct Keyboard {
    bytes: UnboundedReceiver<u8>,
    before: Termios,
    /// Closing this stops the reader thread.
    _reading: OwnedFd,
    _taken: MutexGuard<'static, ()>,
}

/// Meaning of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Key {
    Enter,
    Erase,
    CtrlC,
    /// A byte of a character.
    Byte(u8),
    /// The terminal was closed.
    End,
}

impl Keyboard {
    /// Takes the keyboard; returns None if stdin is not a terminal, or another job of the shell
    /// uses it.
    pub async fn acquire() -> io::Result<Option<Self>> {
        let foreground = || tcgetpgrp(stdin()).is_ok_and(|it| it == rustix::process::getpgrp());
        if !isatty(stdin()) || !foreground() {
            return Ok(None);
        }
        let taken = TAKEN.lock().await;
        let before = tcgetattr(stdin())?;
        let mut now = before.clone();
        now.local_modes -= LocalModes::ICANON | LocalModes::ECHO | LocalModes::ISIG;
        now.special_codes[SpecialCodeIndex::VMIN] = 1;
        now.special_codes[SpecialCodeIndex::VTIME] = 0;
        let (stopped, reading) = rustix::pipe::pipe()?;
        let (sender, bytes) = unbounded_channel();
        tcsetattr(stdin(), OptionalActions::Drain, &now)?;
        let keyboard = Self { bytes, before, _reading: reading, _taken: taken };
        std::thread::Builder::new().name("keyboard".to_owned()).spawn(move || {
            // A closed channel signals that the terminal is gone.
            let _ = send_keys(&stopped, &sender);
        })?;
        Ok(Some(keyboard))
    }

    /// Returns the next key. Safe to cancel.
    pub async fn key(&mut self) -> Key {
        match self.bytes.recv().await {
            Some(byte) => self.decode(byte),
            None => Key::End,
        }
    }

    fn decode(&self, byte: u8) -> Key {
        match byte {
            b'\r' | b'\n' => Key::Enter,
            3 => Key::CtrlC,
            8 | 127 => Key::Erase,
            byte if byte == self.before.special_codes[SpecialCodeIndex::VERASE] => Key::Erase,
            byte => Key::Byte(byte),
        }
    }

    /// Reads a line, with echo if `echo` is set; returns true with it if Ctrl-C ended the input.
    pub async fn line(&mut self, echo: bool) -> io::Result<(String, bool)> {
        let mut line = Vec::new();
        let mut interrupted = false;
        let show = |text: &[u8]| if echo { show(text) } else { Ok(()) };
        loop {
            match self.key().await {
                Key::Enter | Key::End => break,
                Key::CtrlC => {
                    show(b"^C")?;
                    interrupted = true;
                    break;
                }
                Key::Erase => {
                    // Remove all bytes of the last character; only its first byte is not a
                    // continuation byte.
                    while line.pop().is_some_and(|byte: u8| byte & 0xc0 == 0x80) {}
                    show(b"\x08 \x08")?;
                }
                Key::Byte(byte) => {
                    line.push(byte);
                    show(&[byte])?;
                }
            }
        }
        show(b"\n")?;
        Ok((String::from_utf8_lossy(&line).into_owned(), interrupted))
    }
}

impl Drop for Keyboard {
    fn drop(&mut self) {
        // Errors do not matter, because a closed terminal needs no restoration.
        let _ = tcsetattr(stdin(), OptionalActions::Now, &self.before);
    }
}

/// Sends the input until the other end of `stopped` is closed.
fn send_keys(stopped: &OwnedFd, keys: &UnboundedSender<u8>) -> io::Result<()> {
    loop {
        let (stdin, stopped) = (stdin(), stopped);
        let mut waited =
            [PollFd::new(&stdin, PollFlags::IN), PollFd::new(stopped, PollFlags::empty())];
        poll(&mut waited, None)?;
        if !waited[1].revents().is_empty() {
            return Ok(());
        }
        let mut byte = [0];
        if rustix::io::read(stdin, &mut byte)? == 0 || keys.send(byte[0]).is_err() {
            return Ok(());
        }
    }
}

fn show(text: &[u8]) -> io::Result<()> {
    let mut terminal = io::stderr();
    terminal.write_all(text)?;
    terminal.flush()
}
