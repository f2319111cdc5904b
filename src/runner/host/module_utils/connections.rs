//! Lists the TCP connections of the host, and closes them.

use std::collections::BTreeSet;
use std::fs;
use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::path::Path;

use super::process::Process;

/// A line of `/proc/net/tcp`.
#[derive(Clone, Debug, PartialEq)]
pub struct Connection {
    pub local: SocketAddr,
    pub peer: SocketAddr,
    /// The state's name, or an empty text for the last states of a closed connection.
    pub state: &'static str,
    inode: u64,
}

/// Returns all connections, and the ports that wait for some, which have the state `LISTEN`.
pub fn all() -> Vec<Connection> {
    ["/proc/net/tcp", "/proc/net/tcp6"]
        .iter()
        .filter_map(|path| fs::read_to_string(path).ok())
        .flat_map(|table| table.lines().filter_map(Connection::parse).collect::<Vec<_>>())
        .collect()
}

/// Returns whether a program accepts connections to the port.
pub fn is_listening(port: u16) -> bool {
    all().iter().any(|one| one.is_listening() && one.local.port() == port)
}

/// Returns the connections and the listening ports of a process.
pub fn of_process(process: u32) -> Vec<Connection> {
    let files = fs::read_dir(format!("/proc/{process}/fd")).into_iter().flatten().flatten();
    let sockets: BTreeSet<_> = files.filter_map(|file| fs::read_link(file.path()).ok()).collect();
    let is_own = |one: &Connection| sockets.contains(Path::new(&format!("socket:[{}]", one.inode)));
    all().into_iter().filter(is_own).collect()
}

/// Closes connections, so that their requests fail at once. Returns false if the host cannot do that: it needs `ss`, and a kernel
/// with `CONFIG_INET_DIAG_DESTROY`.
pub fn close(connections: &[Connection]) -> bool {
    // The kernel limits the size of a filter.
    for part in connections.chunks(50) {
        let ends = part.iter().map(|one| format!("( src {} and dst {} )", one.local, one.peer));
        let filter = ends.collect::<Vec<_>>().join(" or ");
        // Its status does not tell whether the kernel has closed them.
        let _ = Process::new("ss").args(["-K", "-t", "-n"]).args(filter.split(' ')).run();
    }

    let open = all();
    connections.iter().all(|closed| open.iter().all(|one| one.inode != closed.inode))
}

impl Connection {
    pub fn is_established(&self) -> bool {
        self.state == "ESTABLISHED"
    }

    pub fn is_listening(&self) -> bool {
        self.state == "LISTEN"
    }

    /// Returns whether this is a listening port that accepts connections to an address.
    pub fn accepts(&self, address: SocketAddr) -> bool {
        let is_own = self.local.ip().is_unspecified() || self.local.ip() == address.ip();
        self.is_listening() && is_own && self.local.port() == address.port()
    }

    /// Returns whether both are the ends of one connection, and a program has accepted this end.
    pub fn is_other_end(&self, other: &Self) -> bool {
        self.local == other.peer && self.peer == other.local && self.inode != 0
    }

    fn parse(line: &str) -> Option<Self> {
        let mut fields = line.split_whitespace().skip(1);
        let local = endpoint(fields.next()?)?;
        let peer = endpoint(fields.next()?)?;
        let state = match fields.next()? {
            "01" => "ESTABLISHED",
            "02" => "SYN_SENT",
            "03" => "SYN_RECV",
            "04" => "FIN_WAIT1",
            "05" => "FIN_WAIT2",
            "06" => "TIME_WAIT",
            "0A" => "LISTEN",
            _ => "",
        };
        let inode = fields.nth(5)?.parse().ok()?;
        Some(Self { local, peer, state, inode })
    }
}

/// Parses `0100007F:1F90`, in which each group of four bytes has the machine's byte order.
fn endpoint(text: &str) -> Option<SocketAddr> {
    let (address, port) = text.split_once(':')?;
    let port = u16::from_str_radix(port, 16).ok()?;
    let mut bytes = Vec::with_capacity(16);
    for at in (0..address.len()).step_by(8) {
        let word = u32::from_str_radix(address.get(at..at + 8)?, 16).ok()?;
        bytes.extend(word.to_ne_bytes());
    }
    let ip = match bytes.len() {
        4 => IpAddr::from(<[u8; 4]>::try_from(bytes).ok()?),
        16 => {
            let ip = Ipv6Addr::from(<[u8; 16]>::try_from(bytes).ok()?);
            ip.to_ipv4_mapped().map_or(IpAddr::V6(ip), IpAddr::V4)
        }
        _ => return None,
    };
    Some(SocketAddr::new(ip, port))
}

#[cfg(test)]
mod tests {
    use std::io::Read;
    use std::net::{TcpListener, TcpStream};

    use super::*;

    #[test]
    fn listening_port_is_recognized() {
        let listener = TcpListener::bind("127.0.0.1:0").expect("bind a port");
        let port = listener.local_addr().expect("an address").port();
        assert!(is_listening(port));
        assert!(!is_listening(0));
    }

    #[test]
    fn only_the_closed_connection_fails() {
        let listener = TcpListener::bind("127.0.0.1:0").expect("bind a port");
        let address = listener.local_addr().expect("an address");
        let clients = [(); 2].map(|()| TcpStream::connect(address).expect("connect"));
        let first = clients[0].local_addr().expect("an address");
        let mut own = of_process(std::process::id());
        assert!(own.iter().any(|one| one.accepts(address)));
        own.retain(|one| one.local == first && one.peer == address);
        assert_eq!(own.len(), 1);

        // Not every kernel can close them.
        let is_closed = close(&own);

        let have_failed = clients.map(|mut client| {
            client.set_nonblocking(true).expect("configure the connection");
            let failure = client.read(&mut [0]).expect_err("nothing was sent");
            failure.kind() != std::io::ErrorKind::WouldBlock
        });
        assert_eq!(have_failed, [is_closed, false]);
    }

    #[test]
    fn connection_is_parsed_from_proc() {
        let line = "   1: 0100007F:1F90 0200007F:C350 01 00000000:00000000 00:00000000 00000000     0        0 4711 1";
        let connection = Connection::parse(line).expect("connection");
        assert_eq!(connection.local.to_string(), "127.0.0.1:8080");
        assert_eq!(
            (connection.peer.to_string().as_str(), connection.state),
            ("127.0.0.2:50000", "ESTABLISHED")
        );
    }
}
