//! Keys, requests and certificates. The host's program `openssl` creates keys and signatures.

mod certificate;
mod csr;
mod encode;
mod extensions;
mod issuer;
mod names;
mod private_key;
mod program;
mod signature;
mod target;
mod validity;

pub(super) use certificate::X509Certificate;
pub(super) use csr::OpensslCsr;
pub(super) use private_key::OpensslPrivatekey;

use crate::module_utils::Failure;

/// Fails if both arguments are given.
fn exclusive(names: &str, first: bool, second: bool) -> Result<(), Failure> {
    match first && second {
        true => Err(Failure::new(format!("parameters are mutually exclusive: {names}"))),
        false => Ok(()),
    }
}
