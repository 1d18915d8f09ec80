//! TLS with rustls.
//!
//! - `pem`, `identity`: read certificates and keys
//! - `client`: the TLS configuration of a client
//! - `certificates`: the TLS configuration of a node, and its expiry
//! - [`dev`]: creates a test CA and certificates

use std::sync::Arc;

use rustls::crypto::CryptoProvider;
use rustls::pki_types::CertificateDer;
use rustls::{ConfigBuilder, ConfigSide, WantsVerifier, WantsVersions};

mod certificates;
mod client;
pub(crate) mod dev;
mod identity;
mod pem;

pub(crate) use certificates::{Certificates, ClientCertificate, NodeFiles, watch_expiry};
pub use client::ClientFiles;

/// The default DNS name that marks a certificate as that of a node.
pub(crate) const PEER_NAME: &str = "node.orbit.internal";

const VERSION_1_ADVICE: &str = "the certificate has X.509 version 1, but version 3 is required; issue it again with \
     a subjectAltName, using -extfile or -copy_extensions with `openssl x509 -req`";

/// Parts of rustls's error messages, each with the usual cause and its fix.
const ADVICE: [(&str, &str); 3] = [
    ("UnsupportedCertVersion", VERSION_1_ADVICE),
    (
        "CaUsedAsEndEntity",
        "the certificate is marked as a CA, which is the default of `openssl req -x509`; create it again with -addext \
         basicConstraints=critical,CA:FALSE and -addext subjectAltName=DNS:NAME, or use `orbit tls dev`",
    ),
    ("not valid for any names", "the common name is ignored; issue the certificate again with a subjectAltName"),
];

/// The cryptography of all TLS connections.
#[expect(deprecated, reason = "ring has no post-quantum key exchange, but Orbit links only one cryptography library")]
pub(crate) fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

/// Enables TLS 1.2 and 1.3.
fn with_versions<S: ConfigSide>(config: ConfigBuilder<S, WantsVersions>) -> ConfigBuilder<S, WantsVerifier> {
    #[expect(clippy::expect_used, reason = "it fails only for a provider without cipher suites or key exchanges")]
    config.with_safe_default_protocol_versions().expect("the provider supports the default versions")
}

/// Adds the cause and the fix to an error about a common mistake in a certificate.
pub fn with_advice(error: impl ToString) -> String {
    let error = error.to_string();
    let advice = ADVICE.iter().find(|(part, _)| error.contains(part));
    advice.map_or_else(|| error.clone(), |(_, advice)| format!("{error}: {advice}"))
}

/// The validity period of a certificate, in seconds since 1970.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Validity {
    start: u64,
    pub(crate) end: u64,
}

impl Validity {
    /// Reads a certificate's validity period. A certificate that cannot be parsed counts as expired.
    pub(crate) fn of(certificate: &CertificateDer<'_>) -> Self {
        let Ok((_, parsed)) = x509_parser::parse_x509_certificate(certificate) else { return Self::default() };
        let seconds = |time: x509_parser::time::ASN1Time| u64::try_from(time.timestamp()).unwrap_or(0);
        Self { start: seconds(parsed.validity().not_before), end: seconds(parsed.validity().not_after) }
    }

    fn lifetime(self) -> u64 {
        self.end.saturating_sub(self.start)
    }
}
