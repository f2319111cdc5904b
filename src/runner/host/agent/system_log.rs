//! The log of the host: systemd's journal or syslog.

use std::io;
use std::os::unix::net::UnixDatagram;
use std::path::Path;

const SOCKET: &str = "/dev/log";
/// Facility `user`, severity `notice`.
const PRIORITY: u8 = 13;
/// Maximum length of a line in characters.
const MAX_LINE: usize = 500;

/// Writes a line, with the address of the ssh client if it is known. Does nothing on a host without a log.
pub(super) fn write(text: &str) {
    let client = std::env::var("SSH_CONNECTION").unwrap_or_default();
    let line = line(text, client.split(' ').next().unwrap_or_default());
    let _ = send(&line, Path::new(SOCKET));
}

fn send(line: &str, socket: &Path) -> io::Result<()> {
    let sender = UnixDatagram::unbound()?;
    // A log that does not read must not stop the run.
    sender.set_nonblocking(true)?;
    sender.send_to(line.as_bytes(), socket).map(drop)
}

fn line(text: &str, client: &str) -> String {
    let from = if client.is_empty() { String::new() } else { format!(" from {client}") };
    let text: String = text.chars().filter(|c| !c.is_control()).take(MAX_LINE).collect();
    format!("<{PRIORITY}>kup-play[{}]: {text}{from}", std::process::id())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_reaches_the_socket_of_the_log() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("log");
        assert!(send("a line", &path).is_err());
        let log = UnixDatagram::bind(&path).expect("a socket");
        send("a line", &path).expect("sent");
        let mut buffer = [0; 20];
        let length = log.recv(&mut buffer).expect("received");
        assert_eq!(&buffer[..length], b"a line");
    }

    #[test]
    fn line_has_no_control_characters_and_ends_with_the_client() {
        let line = line("by a\n<0>b", "192.0.2.1");
        assert!(line.starts_with("<13>kup-play["), "{line}");
        assert!(line.ends_with("]: by a<0>b from 192.0.2.1"), "{line}");
    }
}
