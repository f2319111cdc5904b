//! Lists the TCP connections of the host, and closes those of a process.

use std::collections::BTreeSet;
use std::fs;
use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::path::Path;

use super::process::Process;

/// A line of `/proc/net/tcp`.
#[derive(Debug, PartialEq)]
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
    all().iter().any(|one| one.state == "LISTEN" && one.local.port() == port)
}

/// Closes the connections of a process to this port of any host, so that its requests fail at once. Returns
/// false if it has none, or if the host cannot do that.
pub fn close(process: u32, port: u16) -> bool {
    let found = of_process(process, port);
    for connection in &found {
        let _ = Process::new("ss").args(["-K", "src", &connection.local.to_string()]).run();
    }
    !found.is_empty() && of_process(process, port).is_empty()
}

/// Returns whether a process is connected to this port of any host.
pub fn is_connected(process: u32, port: u16) -> bool {
    of_process(process, port).iter().any(|one| one.state == "ESTABLISHED")
}

/// Returns the connections of a process to this port of any host.
fn of_process(process: u32, port: u16) -> Vec<Connection> {
    let files = fs::read_dir(format!("/proc/{process}/fd")).into_iter().flatten().flatten();
    let sockets: BTreeSet<_> = files.filter_map(|file| fs::read_link(file.path()).ok()).collect();
    let is_own = |one: &Connection| sockets.contains(Path::new(&format!("socket:[{}]", one.inode)));
    all().into_iter().filter(|one| one.peer.port() == port && is_own(one)).collect()
}

impl Connection {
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
    fn closed_connection_fails() {
        let listener = TcpListener::bind("127.0.0.1:0").expect("bind a port");
        let address = listener.local_addr().expect("an address");
        assert!(!close(std::process::id(), address.port()));
        let mut connection = TcpStream::connect(address).expect("connect");
        assert!(is_connected(std::process::id(), address.port()));
        connection.set_nonblocking(true).expect("configure the connection");
        // Not every kernel can close them.
        let is_closed = close(std::process::id(), address.port());
        let failure = connection.read(&mut [0]).expect_err("nothing was sent");
        assert_eq!(is_closed, failure.kind() != std::io::ErrorKind::WouldBlock, "{failure}");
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
