//! A certificate chain with its private key.

use std::path::Path;
use std::sync::Arc;

use p256::pkcs8::{DecodePrivateKey, EncodePrivateKey};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};
use rustls::sign::{CertifiedKey, SigningKey, SingleCertAndKey};
use x509_parser::parse_x509_certificate;
use x509_parser::x509::X509Version;

use super::{VERSION_1_ADVICE, Validity, pem};
use crate::util::unix_seconds;

#[derive(Clone, Debug)]
pub(super) struct Identity {
    pair: Arc<CertifiedKey>,
    /// Subjects of the expired CA certificates that were left out of the chain.
    pub(super) expired: Vec<String>,
}

impl Identity {
    /// Reads a certificate chain and its key, and leaves out expired CA certificates. Bundles often include an expired
    /// cross-signed certificate that no client needs.
    pub(super) fn read(cert: &Path, key: &Path) -> Result<Self, String> {
        let (mut chain, mut expired) = (Vec::new(), Vec::new());
        for der in pem::certificates(cert)? {
            let (_, parsed) = parse_x509_certificate(&der).map_err(|error| error.to_string())?;
            if chain.is_empty() && parsed.version() != X509Version::V3 {
                return Err(format!("{} is not usable: {VERSION_1_ADVICE}", cert.display()));
            }
            if !chain.is_empty() && Validity::of(&der).end <= unix_seconds() {
                expired.push(parsed.subject().to_string());
            } else {
                chain.push(der);
            }
        }
        let unusable = |cause| format!("{} is not a usable key for {}: {cause}", key.display(), cert.display());
        let pair = CertifiedKey::new(chain, signing_key(&pem::read(key)?).map_err(|cause| unusable(cause.into()))?);
        match pair.keys_match() {
            Ok(()) => Ok(Self { pair: Arc::new(pair), expired }),
            Err(rustls::Error::InconsistentKeys(_)) => {
                Err(unusable("it does not match the first certificate; put its certificate before any CA".to_owned()))
            }
            Err(error) => Err(format!("{} is not usable: {error}", cert.display())),
        }
    }

    pub(super) fn chain(&self) -> &[CertificateDer<'static>] {
        &self.pair.cert
    }

    pub(super) fn resolver(&self) -> Arc<SingleCertAndKey> {
        Arc::new(Arc::clone(&self.pair).into())
    }
}

fn signing_key(text: &str) -> Result<Arc<dyn SigningKey>, &'static str> {
    if text.contains("BEGIN ENCRYPTED PRIVATE KEY") || text.contains("Proc-Type: 4,ENCRYPTED") {
        return Err("it is encrypted; decrypt it with `openssl pkey -in FILE`");
    }
    let key = PrivateKeyDer::from_pem_slice(text.as_bytes()).map_err(|_| "it has no private key in PEM format")?;
    let load = |key: &PrivateKeyDer<'_>| rustls::crypto::ring::sign::any_supported_type(key).ok();
    let loaded = load(&key).or_else(|| load(&with_public_key(&key)?));
    loaded.ok_or("its type is not supported; use RSA with 2048 to 4096 bits, P-256, P-384 or Ed25519")
}

/// Adds the public key to an elliptic-curve private key. The `ring` library requires the public key, but Java's keytool
/// omits it.
fn with_public_key(key: &PrivateKeyDer<'_>) -> Option<PrivateKeyDer<'static>> {
    let der = key.secret_der();
    let p256 = p256::SecretKey::from_pkcs8_der(der).ok().or_else(|| p256::SecretKey::from_sec1_der(der).ok());
    let p384 = p384::SecretKey::from_pkcs8_der(der).ok().or_else(|| p384::SecretKey::from_sec1_der(der).ok());
    let complete = p256.map(|key| key.to_pkcs8_der()).or_else(|| p384.map(|key| key.to_pkcs8_der()))?.ok()?;
    Some(PrivatePkcs8KeyDer::from(complete.as_bytes().to_vec()).into())
}
