//! TLS with rustls.
//!
//! - [`pem`]: reads certificates and keys
//! - `certificates`: the TLS configuration of a node, and its expiry
//! - [`dev`]: creates a test CA and certificates

use std::path::Path;

use rustls::{ClientConfig, RootCertStore};
use tonic::transport::{Certificate, ClientTlsConfig, Identity};

use crate::util::read_text;

mod certificates;
pub(crate) mod dev;
pub(crate) mod pem;

pub(crate) use certificates::{Certificates, ClientCertificate, watch_expiry};

/// The default DNS name that marks a certificate as that of a node.
pub(crate) const PEER_NAME: &str = "node.orbit.internal";

pub(crate) fn client_config(roots: RootCertStore, identity: Option<&pem::Identity>) -> ClientConfig {
    let config = ClientConfig::builder().with_root_certificates(roots);
    match identity {
        Some(identity) => config.with_client_cert_resolver(identity.resolver()),
        None => config.with_no_client_auth(),
    }
}

/// Builds a gRPC client's TLS configuration from a CA file and from certificate and key files.
pub(crate) fn grpc_client_config<P: AsRef<Path>>(
    ca: Option<P>,
    identity: Option<(P, P)>,
) -> Result<ClientTlsConfig, String> {
    let mut tls = match ca {
        Some(path) => ClientTlsConfig::new().ca_certificate(Certificate::from_pem(read_text(path)?)),
        None => ClientTlsConfig::new().with_native_roots(),
    };
    if let Some((certificate, key)) = identity {
        tls = tls.identity(Identity::from_pem(read_text(certificate)?, read_text(key)?));
    }
    Ok(tls)
}
