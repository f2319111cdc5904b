//! The certificate that a port serves.

use std::fs;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpStream};
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{ClientConfig, ClientConnection, DigitallySignedStruct, Error, SignatureScheme};

use super::static_pod::Manifest;
use super::wait::{self, Limit};
use kup_host::module_utils::Failure;

const TIMEOUT: Duration = Duration::from_secs(3);
/// Old API servers look once a minute for a new certificate.
const TIME_TO_LOAD: Duration = Duration::from_secs(90);
const PAUSE: Duration = Duration::from_millis(250);

/// Keeps the server's certificate, and ends the handshake.
#[derive(Debug, Default)]
struct Reader(OnceLock<Vec<u8>>);

impl ServerCertVerifier for Reader {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.0.get_or_init(|| certificate.to_vec());
        Err(Error::HandshakeNotComplete)
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(Error::HandshakeNotComplete)
    }

    fn verify_tls13_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(Error::HandshakeNotComplete)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        rustls::crypto::ring::default_provider()
            .signature_verification_algorithms
            .supported_schemes()
    }
}

fn certificate(address: SocketAddr) -> Option<Vec<u8>> {
    let reader = Arc::new(Reader::default());
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let config =
        ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions().ok()?;
    let config =
        config.dangerous().with_custom_certificate_verifier(reader.clone()).with_no_client_auth();
    let mut connection = ClientConnection::new(Arc::new(config), address.ip().into()).ok()?;
    let mut stream = TcpStream::connect_timeout(&address, TIMEOUT).ok()?;
    stream.set_read_timeout(Some(TIMEOUT)).ok()?;
    let _ = connection.complete_io(&mut stream);
    reader.0.get().cloned()
}

/// Returns the address at which this host reaches a server that listens on `host`.
pub(super) fn address(host: Option<&str>, port: u16) -> SocketAddr {
    let ip = host.and_then(|host| host.trim_matches(['[', ']']).parse::<IpAddr>().ok());
    SocketAddr::new(
        ip.filter(|ip| !ip.is_unspecified()).unwrap_or(Ipv4Addr::LOCALHOST.into()),
        port,
    )
}

pub(super) fn of_api_server(manifest: &Manifest) -> SocketAddr {
    let port = manifest.flag("secure-port").and_then(|port| port.parse().ok());
    address(manifest.flag("bind-address"), port.unwrap_or(6443))
}

/// Returns the address of the first URL with TLS in a list.
pub(super) fn of_urls(urls: &str) -> Option<SocketAddr> {
    let (host, port) =
        urls.split(',').find_map(|url| url.strip_prefix("https://"))?.rsplit_once(':')?;
    Some(address(Some(host), port.trim_end_matches('/').parse().ok()?))
}

/// Waits until an address serves the certificate in a file.
pub(super) fn wait(address: SocketAddr, file: &Path) -> Result<(), Failure> {
    wait::retry(Limit::new(TIME_TO_LOAD, PAUSE), || {
        let pem = fs::read(file).unwrap_or_default();
        let wanted = x509_parser::pem::parse_x509_pem(&pem).ok().map(|(_, pem)| pem.contents);

        let reason = match certificate(address) {
            None => "it does not answer",
            served if served == wanted => return Ok(()),
            Some(_) => "it has another certificate",
        };
        Err(Failure::new(format!("{address} does not serve {}: {reason}", file.display())))
    })
}
