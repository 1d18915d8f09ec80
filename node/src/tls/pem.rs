//! Certificates and keys from PEM files. Errors name the file and never quote it.

use std::path::Path;
use std::sync::Arc;

use rustls::RootCertStore;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::{CertifiedKey, SingleCertAndKey};

use crate::util::read_text;

/// A certificate chain with its private key.
#[derive(Clone, Debug)]
pub(crate) struct Identity(Arc<CertifiedKey>);

impl Identity {
    pub(crate) fn read(cert: &Path, key: &Path) -> Result<Self, String> {
        let chain = certificates(cert)?;
        let private = PrivateKeyDer::from_pem_slice(read_text(key)?.as_bytes())
            .map_err(|_| format!("{} holds no unencrypted private key in PEM format", key.display()))?;
        let pair = CertifiedKey::from_der(chain, private, &rustls::crypto::ring::default_provider())
            .map_err(|error| format!("{} is not a usable key for {}: {error}", key.display(), cert.display()))?;
        Ok(Self(Arc::new(pair)))
    }

    pub(super) fn chain(&self) -> &[CertificateDer<'static>] {
        &self.0.cert
    }

    pub(super) fn resolver(&self) -> Arc<SingleCertAndKey> {
        Arc::new(Arc::clone(&self.0).into())
    }
}

/// Reads the certificates of a file, which must have at least one.
pub(crate) fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(read_text(path)?.as_bytes()).collect();
    let is_valid = |der: &CertificateDer<'_>| x509_parser::parse_x509_certificate(der).is_ok();
    let all = all.ok().filter(|all| !all.is_empty() && all.iter().all(is_valid));
    all.ok_or_else(|| format!("{} is not a valid certificate file in PEM format", path.display()))
}

pub(crate) fn roots(certificates: Vec<CertificateDer<'static>>) -> RootCertStore {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(certificates);
    roots
}

pub(crate) fn roots_or_system(path: Option<&Path>) -> Result<RootCertStore, String> {
    path.map_or_else(|| Ok(rustls_native_certs::load_native_certs().certs), certificates).map(roots)
}
