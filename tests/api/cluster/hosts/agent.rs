//! An agent in the test's process. kup-play reaches it through a script in the place of sudo.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;
use std::{fs, thread};

use kup_host::agent::protocol::{
    self, Download, GREETING, Hello, Kind, Request, Response, data_frame, json_frame,
};
use kup_host::module_utils::{Outcome, Reply};

/// Confirms that it has become root, discards the script that would start the agent, and connects
/// the channel to the test. The inventory passes the host and the port as flags.
pub(super) const SUDO: &str = r#"#!/bin/bash
[[ ${!#} =~ (BECOME-SUCCESS-[[:alnum:]]+).*head\ -c\ ([0-9]+) ]]
echo "${BASH_REMATCH[1]}"
head -c "${BASH_REMATCH[2]}" >/dev/null
exec 3<>"/dev/tcp/127.0.0.1/$2"
echo "$1" >&3
cat <&3 &
cat <&0 >&3 &
wait -n
kill $(jobs -p) 2>/dev/null
"#;

/// Answers the requests for all hosts until the process exits, and closes a connection that gets no answer. Returns the port.
pub(super) fn serve(
    answer: impl Fn(&str, &Request) -> Option<Reply> + Send + Sync + 'static,
) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let port = listener.local_addr().expect("an address").port();
    let answer = Arc::new(answer);
    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let answer = answer.clone();
            // A run that is killed ends its connections anywhere.
            thread::spawn(move || converse(&stream, &*answer).ok());
        }
    });
    port
}

fn converse(
    mut stream: &TcpStream,
    answer: &dyn Fn(&str, &Request) -> Option<Reply>,
) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let mut reader = BufReader::new(stream);
    let mut host = String::new();
    reader.read_line(&mut host)?;
    let host = host.trim();

    let hello = Hello {
        version: protocol::VERSION,
        user: "root".to_owned(),
        hostname: host.to_owned(),
        os: "Linux".to_owned(),
        arch: "x86_64".to_owned(),
        scratch: "/nonexistent".into(),
    };
    writeln!(stream, "{GREETING}")?;
    stream.write_all(&json_frame(Kind::Hello, &hello)?)?;

    while let Some((kind, payload)) = protocol::read_frame(reader.by_ref())? {
        let response = match kind {
            Kind::Request => {
                let request: Request = protocol::parse(&payload)?;
                let Some(reply) = answer(host, &request) else { break };
                Response { id: request.id, reply: Some(reply) }
            }
            Kind::Download => {
                let Download { id, path } = protocol::parse(&payload)?;
                stream.write_all(&data_frame(Kind::Chunk, id, &fs::read(path)?)?)?;
                Response { id, reply: Some(Ok(Outcome::default())) }
            }
            Kind::Ping => {
                stream.write_all(&protocol::frame(Kind::Pong, &[])?)?;
                continue;
            }
            _ => continue,
        };
        stream.write_all(&json_frame(Kind::Response, &response)?)?;
    }
    Ok(())
}
