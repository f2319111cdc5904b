//! Vault files of any size, encrypted and decrypted in constant memory.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom, Write};
use std::path::Path;

use hmac::{Hmac, Mac};
use sha2::Sha256;

use super::envelope::{BLOCK, Cipher, Keys, WIDTH, header, parse_header};
use super::{Error, Vault};
use crate::secret::Secret;

/// Number of bytes that are encrypted or decrypted at once.
const CHUNK: usize = 64 * 1024;
/// Digits of an HMAC.
const MAC_DIGITS: usize = 64;

/// Encrypts what is written to it. The file is complete after [`Sealer::finish`].
pub struct Sealer<W: Write + Seek> {
    lines: Lines<W>,
    /// Position of the first line after the header.
    start: u64,
    salt: Vec<u8>,
    cipher: Cipher,
    mac: Hmac<Sha256>,
    length: usize,
}

impl<W: Write + Seek> Sealer<W> {
    pub fn new(mut output: W, password: &Secret, id: Option<&str>) -> io::Result<Self> {
        let salt = rand::random::<[u8; 32]>().to_vec();
        let keys = Keys::derive(password, &salt);
        output.write_all(header(id).as_bytes())?;
        let start = output.stream_position()?;
        let mut lines = Lines { output, column: 0 };
        // The HMAC precedes the content, but is known only at the end.
        lines.head(&salt, &[0; MAC_DIGITS / 2])?;
        Ok(Self { lines, start, salt, cipher: keys.cipher(), mac: keys.mac(&[]), length: 0 })
    }

    /// Writes the end and the HMAC; returns the output.
    pub fn finish(mut self) -> io::Result<W> {
        let padding = BLOCK - self.length % BLOCK;
        self.write_all(&vec![padding as u8; padding])?;
        if self.lines.column > 0 {
            self.lines.output.write_all(b"\n")?;
        }
        self.lines.output.seek(SeekFrom::Start(self.start))?;
        let mut lines = Lines { output: self.lines.output, column: 0 };
        lines.head(&self.salt, &self.mac.finalize().into_bytes())?;
        lines.output.flush()?;
        Ok(lines.output)
    }
}

impl<W: Write + Seek> Write for Sealer<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        for part in bytes.chunks(CHUNK) {
            let mut part = part.to_vec();
            self.cipher.apply(&mut part);
            self.mac.update(&part);
            self.lines.content(&part)?;
        }
        self.length += bytes.len();
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.lines.output.flush()
    }
}

/// Writes digits of digits, in lines of equal length.
struct Lines<W> {
    output: W,
    column: usize,
}

impl<W: Write> Lines<W> {
    fn head(&mut self, salt: &[u8], mac: &[u8]) -> io::Result<()> {
        for part in [salt, mac] {
            self.content(part)?;
            self.digits(b"0a")?;
        }
        Ok(())
    }

    fn content(&mut self, bytes: &[u8]) -> io::Result<()> {
        // The digits 0 to 9 are 30 to 39 in ASCII, and a to f are 61 to 66.
        let digits = |half: u8| match half {
            0..10 => [b'3', b'0' + half],
            _ => [b'6', b'1' + half - 10],
        };
        let text: Vec<u8> = bytes
            .iter()
            .flat_map(|byte| [digits(byte >> 4), digits(byte & 15)])
            .flatten()
            .collect();
        self.digits(&text)
    }

    fn digits(&mut self, mut text: &[u8]) -> io::Result<()> {
        while !text.is_empty() {
            let (line, rest) = text.split_at(text.len().min(WIDTH - self.column));
            self.output.write_all(line)?;
            self.column += line.len();
            text = rest;
            if self.column == WIDTH {
                self.output.write_all(b"\n")?;
                self.column = 0;
            }
        }
        Ok(())
    }
}

/// Reads the content of a vault file.
pub struct Opener {
    content: Digits<Digits<BufReader<File>>>,
    cipher: Cipher,
    /// Decrypted bytes that were not returned yet. The last ones are padding.
    ready: Vec<u8>,
    at_end: bool,
}

impl Vault {
    /// Opens a vault file, after checking that one of the passwords fits and the file is intact.
    pub fn open_file(&self, path: &Path) -> Result<Opener, Error> {
        let failed = |error: io::Error| Error::Format(error.to_string());
        let (id, ..) = parts(path).map_err(failed)??;
        for (_, password) in self.candidates(id.as_ref())? {
            let (_, salt, expected, mut content) = parts(path).map_err(failed)??;
            let keys = Keys::derive(password, &salt);
            let mut mac = keys.mac(&[]);
            let mut part = vec![0; CHUNK];
            loop {
                let length = content.read(&mut part).map_err(failed)?;
                if length == 0 {
                    break;
                }
                mac.update(part.get(..length).unwrap_or_default());
            }
            if mac.verify_slice(&expected).is_ok() {
                let (.., content) = parts(path).map_err(failed)??;
                let cipher = keys.cipher();
                return Ok(Opener { content, cipher, ready: Vec::new(), at_end: false });
            }
        }
        Err(Error::NoneFits)
    }
}

type Parts = (Option<String>, Vec<u8>, Vec<u8>, Digits<Digits<BufReader<File>>>);

/// Returns the vault ID, the salt, the HMAC and the encrypted content.
fn parts(path: &Path) -> io::Result<Result<Parts, Error>> {
    let mut file = BufReader::with_capacity(CHUNK, File::open(path)?);
    let mut first = Vec::new();
    file.by_ref().take(1024).read_until(b'\n', &mut first)?;
    let id = match parse_header(&String::from_utf8_lossy(&first)) {
        Ok(id) => id,
        Err(error) => return Ok(Err(error)),
    };
    let mut text = Digits { text: file };
    let mut part = || {
        let mut digits = Vec::new();
        let mut byte = [0];
        while text.read(&mut byte)? == 1 && byte != *b"\n" {
            digits.extend(byte);
        }
        let mut bytes = Vec::new();
        Digits { text: digits.as_slice() }.read_to_end(&mut bytes)?;
        io::Result::Ok(bytes)
    };
    let (salt, mac) = (part()?, part()?);
    Ok(Ok((id, salt, mac, Digits { text })))
}

impl Read for Opener {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while !self.at_end && self.ready.len() <= BLOCK {
            let mut part = vec![0; CHUNK];
            let length = self.content.read(&mut part)?;
            part.truncate(length);
            self.cipher.apply(&mut part);
            self.ready.extend(part);
            if length == 0 {
                self.at_end = true;
                let padding = self.ready.last().copied().map(usize::from).unwrap_or_default();
                self.ready.truncate(self.ready.len().saturating_sub(padding));
            }
        }
        let held_back = if self.at_end { 0 } else { BLOCK };
        let length = buffer.len().min(self.ready.len() - held_back);
        for (place, byte) in buffer.iter_mut().zip(self.ready.drain(..length)) {
            *place = byte;
        }
        Ok(length)
    }
}

/// Decodes hex digits, and ignores whitespace between them.
struct Digits<R> {
    text: R,
}

impl<R: Read> Read for Digits<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let mut high = None;
        let mut length = 0;
        let mut part = vec![0; buffer.len()];
        // Two digits give one byte, so this fills at most half of the buffer.
        while length == 0 || high.is_some() {
            let wanted = if high.is_some() { 1 } else { part.len() };
            let Some(place) = part.get_mut(..wanted) else { break };
            let read = self.text.read(place)?;
            if read == 0 {
                break;
            }
            for byte in place.iter().take(read).filter(|byte| !byte.is_ascii_whitespace()) {
                let digit = char::from(*byte).to_digit(16).ok_or_else(not_hex)? as u8;
                match high.take() {
                    None => high = Some(digit),
                    Some(high) => {
                        if let Some(place) = buffer.get_mut(length) {
                            *place = high * 16 + digit;
                        }
                        length += 1;
                    }
                }
            }
        }
        if high.is_some() { Err(not_hex()) } else { Ok(length) }
    }
}

fn not_hex() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "the file is damaged: expected pairs of hex digits")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::vault::Envelope;

    fn vault() -> Vault {
        Vault::new(vec![
            ("other".to_owned(), Secret::new("wrong")),
            ("default".to_owned(), Secret::new("right")),
        ])
    }

    fn sealed(text: &[u8], id: Option<&str>) -> tempfile::NamedTempFile {
        let file = tempfile::NamedTempFile::new().expect("a file");
        let output = file.reopen().expect("opened");
        let mut sealer = Sealer::new(output, &Secret::new("right"), id).expect("a header");
        // In parts of different sizes, as an archive is written.
        text.chunks(7).for_each(|part| sealer.write_all(part).expect("written"));
        sealer.finish().expect("finished");
        file
    }

    #[test]
    fn streamed_file_is_an_ordinary_vault_file() {
        for length in [0, 1, 15, 16, 17, 20, 1000, CHUNK + 3] {
            let text: Vec<u8> = (0..length).map(|number| number as u8).collect();
            let file = sealed(&text, Some("prod"));
            let written = std::fs::read_to_string(file.path()).expect("read");
            assert_eq!(vault().decrypt(&written).as_deref(), Ok(text.as_slice()), "{length}");
            let envelope = Envelope::parse(&written).expect("an envelope");
            assert_eq!(envelope.to_string(), written, "{length}");
            let mut read = Vec::new();
            let mut opener = vault().open_file(file.path()).expect("opened");
            opener.read_to_end(&mut read).expect("read");
            assert!(read == text, "{length}");
        }
    }

    #[test]
    fn damaged_file_is_rejected_before_it_is_read() {
        let file = sealed(b"some text", None);
        let written = std::fs::read_to_string(file.path()).expect("read");
        let (start, last) = written.trim_end().split_at(written.trim_end().len() - 1);
        let other = if last == "1" { "2" } else { "1" };
        std::fs::write(file.path(), format!("{start}{other}\n")).expect("written");
        assert!(vault().open_file(file.path()).is_err());
        std::fs::write(file.path(), "text").expect("written");
        assert_eq!(vault().open_file(file.path()).err(), Some(Error::NotVault));
        assert_eq!(
            Vault::default().open_file(sealed(b"", None).path()).err(),
            Some(Error::NoSecrets)
        );
    }
}
