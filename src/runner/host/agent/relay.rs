//! TCP connections that the agent makes for the controller, on hosts whose sshd forwards no ports.

use std::collections::HashMap;
use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpStream};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;

use super::protocol::{CHUNK, Connect};

/// The connections that the controller has not closed, by their IDs.
#[derive(Default)]
pub(super) struct Relays(HashMap<u64, Sender<Vec<u8>>>);

impl Relays {
    /// Opens a connection. `send` gets what arrives on it, and an empty piece at its end or if it fails.
    pub(super) fn connect(
        &mut self,
        connect: Connect,
        send: impl Fn(&[u8]) -> bool + Send + 'static,
    ) {
        let (sender, outgoing) = channel();
        self.0.insert(connect.id, sender);
        thread::spawn(move || {
            if let Err(error) = relay(&connect, outgoing, &send) {
                tracing::debug!(connect.host, connect.port, %error, "relayed connection failed");
            }
            send(&[]);
        });
    }

    /// Writes the next bytes to a connection. An empty piece ends this direction.
    pub(super) fn write(&mut self, id: u64, data: &[u8]) {
        if data.is_empty() {
            self.0.remove(&id);
        } else if let Some(sender) = self.0.get(&id) {
            // The connection may have failed.
            let _ = sender.send(data.to_vec());
        }
    }
}

fn relay(
    connect: &Connect,
    outgoing: Receiver<Vec<u8>>,
    send: &impl Fn(&[u8]) -> bool,
) -> io::Result<()> {
    let mut reader = TcpStream::connect((connect.host.as_str(), connect.port))?;
    reader.set_nodelay(true)?;

    let mut writer = reader.try_clone()?;
    thread::spawn(move || {
        let written = outgoing.into_iter().try_for_each(|data| writer.write_all(&data));
        written.and_then(|()| writer.shutdown(Shutdown::Write))
    });

    let mut buffer = vec![0; CHUNK];
    loop {
        let length = reader.read(&mut buffer)?;
        if length == 0 || !send(&buffer[..length]) {
            return Ok(());
        }
    }
}
