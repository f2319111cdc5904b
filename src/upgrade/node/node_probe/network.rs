//! Connections and lookups from the network namespace of a pod, or of the host.

use std::fs::{self, File};
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpStream, UdpSocket};
use std::thread::{self, ScopedJoinHandle};
use std::time::Duration;

use resolv_conf::Config;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use simple_dns::{CLASS, Name, Packet, PacketFlag, Question, RCODE, TYPE};

use crate::kubelet::dns::ClusterDns;
use kup_host::module_utils::{Failure, processes};
use kup_host::system::enter_network;

/// Time for one connection or lookup. The caller repeats those that fail.
const TIMEOUT: Duration = Duration::from_millis(1500);
const DNS_PORT: u16 = 53;
/// Number of successes in a row that prove a Service. With one dead address of three, fewer would often pass.
const STREAK: usize = 10;

/// The probes for one pod.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Targets {
    pub pod_uid: String,
    /// Addresses that get a TCP connection.
    pub addresses: Vec<SocketAddr>,
    /// Whether the pod's name server is asked for the API's Service.
    pub resolves: bool,
}

/// The results of the probes; an error is the reason why one has failed.
#[derive(Debug, Serialize, Deserialize)]
pub struct Answers {
    /// In the order of the addresses.
    pub connections: Vec<Result<(), String>>,
    pub lookup: Option<Result<(), String>>,
}

/// The result of several tries in a row, up to the first failure.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Streak {
    pub successes: usize,
    pub error: Option<String>,
}

impl Streak {
    fn new(probe: impl Fn() -> Result<(), String>) -> Self {
        let failure = (0..STREAK).find_map(|successes| Some((successes, probe().err()?)));
        let (successes, error) = failure.unzip();
        Self { successes: successes.unwrap_or(STREAK), error }
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Streaks {
    /// In the order of the addresses.
    pub connections: Vec<Streak>,
    pub lookup: Option<Streak>,
}

/// Tries these addresses and this name server from the host, all concurrently.
pub(super) fn streaks(addresses: &[SocketAddr], dns: Option<ClusterDns>) -> Streaks {
    thread::scope(|scope| {
        let threads =
            addresses.iter().map(|address| scope.spawn(|| Ok(Streak::new(|| connect(*address)))));
        let threads: Vec<_> = threads.collect();
        let lookup = dns.map(|dns| Streak::new(|| resolve_on_host(&dns)));

        let streak = |thread| {
            joined(thread).unwrap_or_else(|error| Streak { successes: 0, error: Some(error) })
        };
        Streaks { connections: threads.into_iter().map(streak).collect(), lookup }
    })
}

/// Returns whether the host resolves a name in two tries, which is what a client's resolver makes.
pub(super) fn resolves(dns: &ClusterDns) -> bool {
    resolve_on_host(dns).or_else(|_| resolve_on_host(dns)).is_ok()
}

/// Returns whether a name server gives any answer in two tries, even that it does not know the name.
pub(super) fn answers(server: IpAddr) -> bool {
    (0..2).any(|_| ask(SocketAddr::new(server, DNS_PORT), "localhost").is_ok())
}

fn resolve_on_host(ClusterDns { server, domain }: &ClusterDns) -> Result<(), String> {
    resolve_at(SocketAddr::new(*server, DNS_PORT), &format!("svc.{domain}"))
}

/// Runs all probes concurrently.
pub(super) fn probe(targets: &Targets) -> Result<Answers, Failure> {
    let cannot = |why: String| Failure::new(format!("cannot enter the pod's network: {why}"));
    let (namespace, resolver) = find_pod(&targets.pod_uid)
        .ok_or_else(|| cannot("the host shows no process of it".to_owned()))?;

    // The namespace is that of one thread, and of those that it starts.
    let answers = thread::scope(|scope| {
        let inside = scope.spawn(|| {
            enter_network(&namespace).map_err(|error| error.to_string())?;
            Ok(probe_here(targets, &resolver))
        });
        joined(inside)
    });
    answers.map_err(cannot)
}

fn probe_here(targets: &Targets, resolver: &[u8]) -> Answers {
    thread::scope(|scope| {
        let connections = targets.addresses.iter().map(|address| scope.spawn(|| connect(*address)));
        let connections: Vec<_> = connections.collect();
        let lookup = targets
            .resolves
            .then(|| Streak::new(|| resolve(resolver, DNS_PORT)).error.map_or(Ok(()), Err));
        Answers { connections: connections.into_iter().map(joined).collect(), lookup }
    })
}

fn joined<T>(thread: ScopedJoinHandle<'_, Result<T, String>>) -> Result<T, String> {
    thread.join().unwrap_or_else(|_| Err("a thread has panicked".to_owned()))
}

/// Returns the network namespace of a pod, and the content of its resolv.conf.
pub(super) fn find_pod(uid: &str) -> Option<(File, Vec<u8>)> {
    let network = |process: &str| format!("/proc/{process}/ns/net");
    let own = fs::read_link(network("self")).ok()?;
    // systemd's slices have underscores.
    let names = [format!("pod{uid}"), format!("pod{}", uid.replace('-', "_"))];

    processes::all().find_map(|(process, _)| {
        let groups = fs::read_to_string(format!("/proc/{process}/cgroup")).ok()?;
        let namespace = network(&process.to_string());
        // The runtime's monitor can be in the pod's control group, and in the host's network.
        if !names.iter().any(|name| groups.contains(name)) || fs::read_link(&namespace).ok()? == own
        {
            return None;
        }
        let resolver = fs::read(format!("/proc/{process}/root/etc/resolv.conf")).ok()?;
        Some((File::open(namespace).ok()?, resolver))
    })
}

/// Returns whether the host can connect to a Service that may be appearing.
pub(super) fn connects(address: SocketAddr) -> bool {
    // A connection that has begun without a rule does not get one later, so the first attempts are short.
    let timeouts = [TIMEOUT / 6, TIMEOUT / 3, TIMEOUT];
    timeouts.iter().any(|timeout| TcpStream::connect_timeout(&address, *timeout).is_ok())
}

fn connect(address: SocketAddr) -> Result<(), String> {
    let connection = TcpStream::connect_timeout(&address, TIMEOUT);
    connection.map(drop).map_err(|error| format!("{address}: {}", describe(&error)))
}

/// Asks the first name server of a resolv.conf for the address of the API's Service.
fn resolve(resolver: &[u8], port: u16) -> Result<(), String> {
    let (config, _) = Config::parse_with_errors(resolver);
    let server = config.nameservers.first().ok_or("the pod has no name server")?;
    let server = SocketAddr::new(server.into(), port);
    let domain = config.get_last_search_or_domain().find(|domain| domain.starts_with("svc."));
    let domain = domain.ok_or("the pod's resolv.conf does not search the cluster's domain")?;
    resolve_at(server, domain)
}

/// Asks for the API's Service in the domain of the Services, and then for a name that no cache on the node can have.
fn resolve_at(server: SocketAddr, domain: &str) -> Result<(), String> {
    let look_up = |service: &str, is_expected: fn(&Reply) -> bool| {
        let name = format!("{service}.default.{}", domain.trim_end_matches('.'));
        let reason = match ask(server, &name) {
            Ok(reply) if is_expected(&reply) => return Ok(()),
            Ok(reply) => format!("the answer has no address ({:?})", reply.code),
            Err(error) => describe(&error),
        };
        Err(format!("{name} at {}: {reason}", server.ip()))
    };

    look_up("kubernetes", |reply| reply.has_address)?;
    let unknown = format!("kup-play-{:x}", rand::random::<u32>());
    look_up(&unknown, |reply| matches!(reply.code, RCODE::NameError | RCODE::NoError))
}

struct Reply {
    code: RCODE,
    has_address: bool,
}

fn ask(server: SocketAddr, name: &str) -> io::Result<Reply> {
    // The Service of the API has the family of the cluster's DNS.
    let (any, kind) = match server {
        SocketAddr::V4(_) => (IpAddr::from(Ipv4Addr::UNSPECIFIED), TYPE::A),
        SocketAddr::V6(_) => (Ipv6Addr::UNSPECIFIED.into(), TYPE::AAAA),
    };
    let mut query = Packet::new_query(rand::random());
    query.set_flags(PacketFlag::RECURSION_DESIRED);
    let name = Name::new(name).map_err(io::Error::other)?;
    query.questions.push(Question::new(name, kind.into(), CLASS::IN.into(), false));

    let socket = UdpSocket::bind((any, 0))?;
    socket.set_read_timeout(Some(TIMEOUT))?;
    socket.connect(server)?;
    socket.send(&query.build_bytes_vec().map_err(io::Error::other)?)?;

    let mut buffer = [0; 1500];
    let length = socket.recv(&mut buffer)?;
    let reply = Packet::parse(&buffer[..length]).map_err(io::Error::other)?;
    Ok(Reply { code: reply.rcode(), has_address: !reply.answers.is_empty() })
}

fn describe(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::TimedOut | io::ErrorKind::WouldBlock => "no answer".to_owned(),
        _ => error.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use simple_dns::ResourceRecord;
    use simple_dns::rdata::RData;

    use super::*;

    /// Resolves with a server that knows only the API's Service in the domain `corp.example`, and has a code for other names.
    fn resolve_in(domain: &str, for_others: RCODE) -> Result<(), String> {
        let server = UdpSocket::bind("127.0.0.1:0").expect("a port");
        let port = server.local_addr().expect("an address").port();
        thread::spawn(move || {
            let mut buffer = [0; 512];
            while let Ok((length, client)) = server.recv_from(&mut buffer) {
                let mut reply = Packet::parse(&buffer[..length]).expect("a packet").into_reply();
                let name = reply.questions[0].qname.clone();
                if name.to_string() == "kubernetes.default.svc.corp.example" {
                    let address = RData::A(Ipv4Addr::LOCALHOST.into());
                    reply.answers.push(ResourceRecord::new(name, CLASS::IN, 30, address));
                } else {
                    *reply.rcode_mut() = for_others;
                }
                server.send_to(&reply.build_bytes_vec().expect("a reply"), client).expect("sent");
            }
        });

        let resolver = format!("search a.svc.{domain} svc.{domain}\nnameserver 127.0.0.1\n");
        resolve(resolver.as_bytes(), port)
    }

    #[test]
    fn lookup_needs_an_address_in_the_pods_domain() {
        assert_eq!(resolve_in("corp.example", RCODE::NameError), Ok(()));

        let error = resolve_in("cluster.local", RCODE::NameError).expect_err("no address");
        assert!(error.contains("svc.cluster.local at 127.0.0.1: the answer has no"), "{error}");
    }

    #[test]
    fn cache_that_has_lost_its_server_does_not_pass() {
        let error =
            resolve_in("corp.example", RCODE::ServerFailure).expect_err("no answer of CoreDNS");

        assert!(error.ends_with("(ServerFailure)"), "{error}");
    }
}
