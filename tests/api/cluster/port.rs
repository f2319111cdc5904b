//! Free ports on loopback.

use std::net::{Ipv4Addr, SocketAddr};

use tokio::net::TcpSocket;

/// A port that is reserved until this value is dropped.
///
/// The kernel gives a bound port to nobody who asks for a free one. A server that is told the port can still listen on
/// it, because both sockets have `SO_REUSEADDR`, and this one does not listen.
pub(super) struct Port(TcpSocket);

impl Port {
    pub(super) fn reserve() -> Self {
        let socket = TcpSocket::new_v4().expect("cannot create a socket");
        socket.bind((Ipv4Addr::LOCALHOST, 0).into()).expect("cannot bind a port");
        socket.set_reuseaddr(true).expect("cannot share the port");
        Self(socket)
    }

    pub(super) fn address(&self) -> SocketAddr {
        self.0.local_addr().expect("the socket is bound")
    }
}
