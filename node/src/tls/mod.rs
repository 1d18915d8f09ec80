//! TLS with rustls.
//!
//! - [`pem`]: reads certificates and keys

use rustls::{ClientConfig, RootCertStore};

pub(crate) mod pem;

pub(crate) fn client_config(roots: RootCertStore, identity: Option<&pem::Identity>) -> Result<ClientConfig, String> {
    let config = ClientConfig::builder().with_root_certificates(roots);
    let Some(identity) = identity else { return Ok(config.with_no_client_auth()) };
    Ok(config.with_client_cert_resolver(identity.resolver()))
}
