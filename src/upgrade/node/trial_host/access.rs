//! Access to the new API server.

use std::io;
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::thread;

use super::isolation::in_network;
use kup_host::module_utils::Failure;

/// Forwards connections from a port of the host's loopback interface to the API server. Returns the port.
pub(super) fn forward(to: u16) -> Result<u16, Failure> {
    let failed =
        |error: io::Error| Failure::new(format!("cannot forward a port to the trial: {error}"));
    // Made in the network of the host, where it also belongs to.
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).map_err(failed)?;
    let port = listener.local_addr().map_err(failed)?.port();
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let server = in_network(|| TcpStream::connect((Ipv4Addr::LOCALHOST, to)));
            if let Ok(Ok(server)) = server {
                let _ = copy_both(&client, &server);
            }
        }
    });
    Ok(port)
}

/// Copies the data of a connection in both directions, in two threads.
fn copy_both(client: &TcpStream, server: &TcpStream) -> io::Result<()> {
    for (from, to) in [(client, server), (server, client)] {
        let (mut from, mut to) = (from.try_clone()?, to.try_clone()?);
        thread::spawn(move || {
            let _ = io::copy(&mut from, &mut to);
            let _ = to.shutdown(Shutdown::Write);
        });
    }
    Ok(())
}
