//! Tunnels through an agent, for hosts whose sshd forwards no ports.

use std::collections::HashMap;
use std::io;
use std::net::Ipv4Addr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, watch};

use kup_host::agent::protocol::{CHUNK, Connect, Kind, data_frame, json_frame};

/// The tunnels through one agent.
#[derive(Debug)]
pub(super) struct Relay {
    /// Frames for the agent. A tunnel does not keep it running.
    frames: mpsc::WeakSender<Vec<u8>>,
    /// Local ports, by target host and port.
    ports: tokio::sync::Mutex<HashMap<(String, u16), u16>>,
    /// Queues of what has arrived for each connection. They have no limit, so that a client which does not read cannot
    /// block the agent's responses.
    connections: Mutex<HashMap<u64, mpsc::UnboundedSender<Vec<u8>>>>,
    next: AtomicU64,
    has_ended: watch::Sender<bool>,
}

impl Relay {
    pub(super) fn new(frames: &mpsc::Sender<Vec<u8>>) -> Arc<Self> {
        Arc::new(Self {
            frames: frames.downgrade(),
            ports: tokio::sync::Mutex::default(),
            connections: Mutex::default(),
            next: AtomicU64::default(),
            has_ended: watch::Sender::new(false),
        })
    }

    /// Returns a local port that leads to an address as seen from the host. Later calls return the same port.
    pub(super) async fn forward(self: &Arc<Self>, host: &str, port: u16) -> io::Result<u16> {
        let mut ports = self.ports.lock().await;
        let target = (host.to_owned(), port);
        if let Some(local) = ports.get(&target) {
            return Ok(*local);
        }

        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let local = listener.local_addr()?.port();
        ports.insert(target.clone(), local);
        tokio::spawn(Arc::clone(self).listen(listener, target));
        Ok(local)
    }

    /// Passes bytes from the agent on to their connection. An empty piece ends it.
    pub(super) fn receive(&self, id: u64, data: &[u8]) {
        let mut connections = self.connections();
        if data.is_empty() {
            connections.remove(&id);
        } else if let Some(queue) = connections.get(&id) {
            // The client may have gone.
            let _ = queue.send(data.to_vec());
        }
    }

    /// Closes the ports and the connections, because the agent has ended.
    pub(super) fn end(&self) {
        self.has_ended.send_replace(true);
        self.connections().clear();
    }

    async fn listen(self: Arc<Self>, listener: TcpListener, (host, port): (String, u16)) {
        let mut has_ended = self.has_ended.subscribe();
        loop {
            let stream = tokio::select! {
                accepted = listener.accept() => accepted,
                _ = has_ended.wait_for(|has_ended| *has_ended) => return,
            };
            let Ok((stream, _)) = stream else { return };

            let connect =
                Connect { id: self.next.fetch_add(1, Ordering::Relaxed), host: host.clone(), port };
            tokio::spawn(Arc::clone(&self).carry(stream, connect));
        }
    }

    async fn carry(self: Arc<Self>, stream: TcpStream, connect: Connect) -> io::Result<()> {
        stream.set_nodelay(true)?;
        let (sender, incoming) = mpsc::unbounded_channel();
        self.connections().insert(connect.id, sender);
        self.send(json_frame(Kind::Connect, &connect)?).await?;

        let (reader, writer) = stream.into_split();
        tokio::spawn(write_all(incoming, writer));
        self.send_all(connect.id, reader).await
    }

    async fn send_all(&self, id: u64, mut reader: OwnedReadHalf) -> io::Result<()> {
        let mut buffer = vec![0; CHUNK];
        loop {
            let length = reader.read(&mut buffer).await.unwrap_or(0);
            self.send(data_frame(Kind::Stream, id, &buffer[..length])?).await?;
            if length == 0 {
                return Ok(());
            }
        }
    }

    async fn send(&self, frame: Vec<u8>) -> io::Result<()> {
        let frames = self.frames.upgrade().ok_or(io::ErrorKind::BrokenPipe)?;
        frames.send(frame).await.map_err(|_| io::ErrorKind::BrokenPipe.into())
    }

    fn connections(&self) -> MutexGuard<'_, HashMap<u64, mpsc::UnboundedSender<Vec<u8>>>> {
        self.connections.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

async fn write_all(
    mut incoming: mpsc::UnboundedReceiver<Vec<u8>>,
    mut writer: OwnedWriteHalf,
) -> io::Result<()> {
    while let Some(data) = incoming.recv().await {
        writer.write_all(&data).await?;
    }
    Ok(())
}
