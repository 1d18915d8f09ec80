//! The TLS configuration of a client.

use std::path::PathBuf;

use rustls::{ClientConfig, RootCertStore};
use tonic::transport::{Certificate, ClientTlsConfig};

use super::identity::Identity;
use super::{pem, provider, with_versions};

/// The PEM files of a client. The default trusts the system's CAs and has no certificate.
#[derive(Clone, Debug, Default)]
pub struct ClientFiles {
    pub ca: Option<PathBuf>,
    /// The client's certificate and its key.
    pub identity: Option<(PathBuf, PathBuf)>,
}

impl ClientFiles {
    /// The files to watch for changes.
    pub fn paths(&self) -> Vec<Option<PathBuf>> {
        let (cert, key) = self.identity.clone().unzip();
        vec![self.ca.clone().or_else(pem::system_file), cert, key]
    }

    pub fn load(&self) -> Result<ClientConfig, String> {
        let identity = self.identity.as_ref().map(|(cert, key)| Identity::read(cert, key)).transpose()?;
        Ok(config(pem::roots_or_system(self.ca.as_deref())?, identity.as_ref()))
    }

    /// Loads the files for tonic's own TLS connector.
    pub fn load_for_tonic(&self) -> Result<ClientTlsConfig, String> {
        let mut tls = match &self.ca {
            Some(path) => ClientTlsConfig::new().ca_certificate(Certificate::from_pem(pem::read(path)?)),
            None => ClientTlsConfig::new().with_native_roots(),
        };
        if let Some((cert, key)) = &self.identity {
            tls = tls.identity(tonic::transport::Identity::from_pem(pem::read(cert)?, pem::read(key)?));
        }
        Ok(tls)
    }
}

pub(super) fn config(roots: RootCertStore, identity: Option<&Identity>) -> ClientConfig {
    let config = with_versions(ClientConfig::builder_with_provider(provider())).with_root_certificates(roots);
    match identity {
        Some(identity) => config.with_client_cert_resolver(identity.resolver()),
        None => config.with_no_client_auth(),
    }
}
