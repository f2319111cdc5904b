//! Messages between the controller and an agent.
//!
//! A frame is `[u32 length, big endian][u8 kind][payload]`; the length covers the payload only. The
//! agent first prints [`GREETING`] on a line of its own, which separates the frames from anything
//! that a login shell prints before.

use std::collections::BTreeMap;
use std::io::{self, Read, Write};
use std::path::PathBuf;
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};

pub use crate::limits::MAX_DATA;
use crate::module_utils::Reply;

/// Protocol version, raised whenever a frame changes its meaning. Both ends are the same program,
/// so a mismatch is an error and is not negotiated.
pub const VERSION: u32 = 6;
/// Line after which the frames begin.
pub const GREETING: &str = "KUP-PLAY agent";
/// Size of the pieces in which files are sent, in bytes.
pub const CHUNK: usize = 128 * 1024;
/// Interval at which the controller sends a `Ping`.
pub const KEEPALIVE: Duration = Duration::from_secs(15);
/// Silence after which an agent considers the controller gone.
pub const PATIENCE: Duration = Duration::from_secs(300);

/// A task for the agent. Several may run concurrently; the response carries the same ID.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Request {
    /// Assigned by the connection when the request is sent.
    pub id: u64,
    /// Short name of a host module, or `external` for an executable that is sent along (arguments
    /// `executable`, a file, and `arguments`, passed to the executable).
    pub module: String,
    pub arguments: Map<String, Json>,
    pub check: bool,
    pub diff: bool,
    pub environment: BTreeMap<String, String>,
    /// Seconds after which the agent terminates the processes of the module; `None` for no limit.
    pub timeout: Option<u64>,
    /// Arguments whose value is a file that follows in blob frames, in this order. The agent stores
    /// each file in its scratch directory and replaces the value with its path.
    pub files: Vec<String>,
    /// Runs the module in the background and responds at once.
    pub job: Option<Job>,
    /// Runs the module after the earlier requests of this sequence; `None` to run it at once.
    pub sequence: Option<Sequence>,
}

/// Position of a request in a sequence, whose requests run one after the other in the order of
/// arrival. Each gets a response when it is done, or an empty result if it was skipped because the
/// sequence was stopped ([`Kind::Stop`]).
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Sequence {
    pub id: u64,
    /// Marks the last request of the sequence.
    pub last: bool,
}

/// A task that outlives the connection.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Job {
    /// Time limit in seconds.
    pub limit: u64,
    /// Directory for the results of jobs; `None` for `~/.ansible_async`.
    pub directory: Option<String>,
}

/// The result of a request.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Response {
    pub id: u64,
    /// `None` if the request was stopped before it began.
    pub reply: Option<Reply>,
}

/// Identity of the agent and of its host.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Hello {
    pub version: u32,
    pub user: String,
    pub hostname: String,
    /// Kernel name, as in `uname -s`.
    pub os: String,
    /// Machine architecture, as in `uname -m`.
    pub arch: String,
    /// Private directory of this user, removed when the agent exits.
    pub scratch: PathBuf,
}

/// A request of the controller for a file of the host.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Download {
    pub id: u64,
    pub path: PathBuf,
}

/// A request of the controller for a TCP connection from the host.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Connect {
    pub id: u64,
    pub host: String,
    pub port: u16,
}

/// Type of a frame, which determines its payload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Kind {
    /// From the agent: [`Hello`], its first frame.
    Hello = 1,
    /// From the controller: [`Request`].
    Request = 2,
    /// From the controller: a request ID and the next bytes of its current file; an empty piece
    /// ends the file.
    Blob = 3,
    /// From the agent: [`Response`], also at the end of a download.
    Response = 4,
    /// From the controller: the ID of a request to cancel.
    Cancel = 5,
    /// From the controller: keepalive.
    Ping = 6,
    /// From the agent: reply to a `Ping`.
    Pong = 7,
    /// From the controller: [`Download`].
    Download = 8,
    /// From the agent: a download ID and its next bytes.
    Chunk = 9,
    /// From the controller: the ID of a sequence whose remaining requests are not to be started.
    Stop = 10,
    /// From the controller: a line for the log of the host.
    Log = 11,
    /// From the controller: starts the debug log. From the agent: a line of it.
    Debug = 12,
    /// From the controller: [`Connect`].
    Connect = 13,
    /// From either side: the ID of a connection and its next bytes; an empty piece ends this direction.
    Stream = 14,
    /// From the agent: a request ID and what its module waits for.
    Progress = 15,
}

impl TryFrom<u8> for Kind {
    type Error = io::Error;

    fn try_from(byte: u8) -> io::Result<Self> {
        Ok(match byte {
            1 => Self::Hello,
            2 => Self::Request,
            3 => Self::Blob,
            4 => Self::Response,
            5 => Self::Cancel,
            6 => Self::Ping,
            7 => Self::Pong,
            8 => Self::Download,
            9 => Self::Chunk,
            10 => Self::Stop,
            11 => Self::Log,
            12 => Self::Debug,
            13 => Self::Connect,
            14 => Self::Stream,
            15 => Self::Progress,
            other => return Err(malformed(format!("unknown frame kind {other}"))),
        })
    }
}

/// Parses and validates the five bytes before a payload.
pub fn parse_header(header: [u8; 5]) -> io::Result<(Kind, usize)> {
    let [a, b, c, d, kind] = header;
    let length = u32::from_be_bytes([a, b, c, d]) as usize;
    if length > MAX_DATA {
        return Err(malformed(format!("a frame of {length} bytes")));
    }
    Ok((Kind::try_from(kind)?, length))
}

/// Builds a frame.
pub fn frame(kind: Kind, payload: &[u8]) -> io::Result<Vec<u8>> {
    let length = u32::try_from(payload.len())
        .ok()
        .filter(|_| payload.len() <= MAX_DATA)
        .ok_or_else(|| malformed(format!("a frame of {} bytes", payload.len())))?;
    let mut bytes = Vec::with_capacity(payload.len() + 5);
    bytes.extend_from_slice(&length.to_be_bytes());
    bytes.push(kind as u8);
    bytes.extend_from_slice(payload);
    Ok(bytes)
}

/// Builds a frame with a JSON payload.
pub fn json_frame(kind: Kind, message: &impl Serialize) -> io::Result<Vec<u8>> {
    frame(kind, &serde_json::to_vec(message)?)
}

/// Builds a frame with an ID and the bytes that belong to it.
pub fn data_frame(kind: Kind, id: u64, data: &[u8]) -> io::Result<Vec<u8>> {
    let mut payload = Vec::with_capacity(data.len() + 8);
    payload.extend_from_slice(&id.to_be_bytes());
    payload.extend_from_slice(data);
    frame(kind, &payload)
}

/// Returns the ID and the bytes of a [`data_frame`].
pub fn split_data(payload: &[u8]) -> io::Result<(u64, &[u8])> {
    match payload.split_first_chunk() {
        Some((id, data)) => Ok((u64::from_be_bytes(*id), data)),
        None => Err(malformed("a frame without an ID".to_owned())),
    }
}

/// Parses a JSON payload.
pub fn parse<T: DeserializeOwned>(payload: &[u8]) -> io::Result<T> {
    serde_json::from_slice(payload).map_err(|error| malformed(error.to_string()))
}

/// Reads the next frame, or returns `None` if the other end closed the stream between two frames.
pub fn read_frame(reader: &mut impl Read) -> io::Result<Option<(Kind, Vec<u8>)>> {
    let mut header = [0; 5];
    let (first, rest) = header.split_at_mut(1);
    loop {
        match reader.read(first) {
            Ok(0) => return Ok(None),
            Ok(_) => break,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    reader.read_exact(rest)?;
    let (kind, length) = parse_header(header)?;
    let mut payload = vec![0; length];
    reader.read_exact(&mut payload)?;
    Ok(Some((kind, payload)))
}

/// Writes a frame and flushes it.
pub fn write_frame(writer: &mut impl Write, frame: &[u8]) -> io::Result<()> {
    writer.write_all(frame)?;
    writer.flush()
}

fn malformed(what: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("protocol error: {what}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frame_round_trips() {
        let bytes = data_frame(Kind::Blob, 7, b"abc").unwrap();
        let mut input = bytes.as_slice();
        let (kind, payload) = read_frame(&mut input).unwrap().unwrap();
        assert_eq!(kind, Kind::Blob);
        assert_eq!(split_data(&payload).unwrap(), (7, &b"abc"[..]));
        assert!(read_frame(&mut input).unwrap().is_none());
    }

    #[test]
    fn oversized_or_unknown_frame_is_rejected_before_allocation() {
        assert!(parse_header([0xff, 0xff, 0xff, 0xff, 1]).is_err());
        assert!(parse_header([0, 0, 0, 1, 99]).is_err());
        assert!(split_data(b"short").is_err());
    }

    #[test]
    fn truncated_frame_is_an_error() {
        let bytes = frame(Kind::Ping, b"abcdef").unwrap();
        assert!(read_frame(&mut &bytes[..8]).is_err());
    }
}
