//! The TLS configuration of a node, built from one consistent set of files.
//!
//! A CA may also sign certificates of workers or other services, so a node's certificate must carry `tls.peer_name`.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use opentelemetry::KeyValue;
use opentelemetry::metrics::Meter;
use rustls::client::danger::ServerCertVerifier;
use rustls::client::{WebPkiServerVerifier, verify_server_name};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use x509_parser::extensions::GeneralName;
use x509_parser::parse_x509_certificate;

use super::pem::{self, Identity};
use crate::config::SecurityOptions;
use crate::reload::Watched;
use crate::util::unix_seconds;

const DAY: u64 = 86_400;
const WARNING_DAYS: u64 = 30;

type Chain = [CertificateDer<'static>];

pub(crate) struct Certificates {
    pub(crate) api: Arc<ServerConfig>,
    pub(crate) peer_server: Arc<ServerConfig>,
    pub(crate) peer_client: Arc<ClientConfig>,
    pub(crate) peer_name: ServerName<'static>,
    peers: Arc<dyn ClientCertVerifier>,
    clients: Option<Arc<dyn ClientCertVerifier>>,
    /// The earliest expiry in each file, in seconds since 1970.
    expiry: Vec<(&'static str, u64)>,
}

/// A verified client certificate.
pub(crate) struct ClientCertificate {
    /// The common name, and the DNS and URI alternative names.
    pub(crate) names: Vec<String>,
    /// Seconds since 1970.
    pub(crate) expires: u64,
}

impl Certificates {
    pub(crate) fn load(cert: &Path, key: &Path, options: &SecurityOptions) -> Result<Self, String> {
        let identity = Identity::read(cert, key)?;
        let mut expiry = vec![("node", expires(identity.chain()))];
        if expiry[0].1 <= unix_seconds() {
            return Err(format!("{} has expired", cert.display()));
        }
        let mut roots = |name, path: Option<&Path>| {
            let certificates = path.map(pem::certificates).transpose()?;
            expiry.extend(certificates.as_deref().map(|certificates| (name, expires(certificates))));
            Ok::<_, String>(certificates.map(pem::roots))
        };
        let (ca, client_ca) =
            (roots("ca", options.tls_ca.as_deref())?, roots("client_ca", options.client_ca.as_deref())?);
        let name = options.tls_peer_name.as_deref().unwrap_or(super::PEER_NAME);
        let peer_name = ServerName::try_from(name.to_owned()).map_err(|_| "tls.peer_name is not a DNS name")?;
        if let Some(ca) = &ca {
            check_node(identity.chain(), ca, &peer_name).map_err(|error| {
                let needs = format!("be signed by tls.ca, name {name}, and allow server and client authentication");
                format!("{} must {needs}: {error}", cert.display())
            })?;
        }
        // Without a CA, trust only the node's own certificate. A standalone node has no peers, so it needs no CA.
        let ca = ca.unwrap_or_else(|| pem::roots(identity.chain()[..1].to_vec()));
        let peers =
            WebPkiClientVerifier::builder(ca.clone().into()).build().map_err(|error| format!("tls.ca: {error}"))?;
        let clients = client_ca.map(|ca| WebPkiClientVerifier::builder(ca.into()).allow_unauthenticated().build());
        let clients = clients.transpose().map_err(|error| format!("auth.client_ca: {error}"))?;
        Ok(Self {
            api: server_config(&identity, clients.clone().unwrap_or_else(WebPkiClientVerifier::no_client_auth)),
            peer_server: server_config(&identity, Arc::clone(&peers)),
            peers,
            peer_client: Arc::new(super::client_config(ca, Some(&identity))),
            peer_name,
            clients,
            expiry,
        })
    }

    pub(crate) fn verify_peer(&self, chain: &Chain) -> Result<(), rustls::Error> {
        let (leaf, rest) = chain.split_first().ok_or(rustls::Error::NoCertificatesPresented)?;
        self.peers.verify_client_cert(leaf, rest, UnixTime::now())?;
        verify_server_name(&ParsedCertificate::try_from(leaf)?, &self.peer_name)
    }

    /// Verifies a chain against the current client CA, which may have changed since the handshake.
    pub(crate) fn verify_client(&self, chain: &Chain) -> Result<ClientCertificate, String> {
        let (verifier, (leaf, rest)) = self.clients.as_ref().zip(chain.split_first()).ok_or("no client certificate")?;
        verifier.verify_client_cert(leaf, rest, UnixTime::now()).map_err(|error| error.to_string())?;
        let (_, parsed) = parse_x509_certificate(leaf).map_err(|error| error.to_string())?;
        let alternative = parsed.subject_alternative_name().ok().flatten();
        let alternative =
            alternative.iter().flat_map(|names| &names.value.general_names).filter_map(|name| match name {
                GeneralName::DNSName(name) | GeneralName::URI(name) => Some(*name),
                _ => None,
            });
        let names = parsed.subject().iter_common_name().filter_map(|name| name.as_str().ok()).chain(alternative);
        Ok(ClientCertificate { names: names.map(str::to_owned).collect(), expires: expires(&chain[..1]) })
    }
}

/// Verifies a node's own chain as its peers will.
fn check_node(chain: &Chain, ca: &RootCertStore, name: &ServerName<'_>) -> Result<(), Box<dyn std::error::Error>> {
    let (leaf, rest) = chain.split_first().ok_or("the chain is empty")?;
    WebPkiServerVerifier::builder(ca.clone().into()).build()?.verify_server_cert(
        leaf,
        rest,
        name,
        &[],
        UnixTime::now(),
    )?;
    WebPkiClientVerifier::builder(ca.clone().into()).build()?.verify_client_cert(leaf, rest, UnixTime::now())?;
    Ok(())
}

fn server_config(identity: &Identity, clients: Arc<dyn ClientCertVerifier>) -> Arc<ServerConfig> {
    let mut config = ServerConfig::builder().with_client_cert_verifier(clients).with_cert_resolver(identity.resolver());
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    // Disable session resumption, because a resumed session would skip the expiry check of the client certificate.
    config.session_storage = Arc::new(rustls::server::NoServerSessionStorage {});
    Arc::new(config)
}

fn expires(certificates: &Chain) -> u64 {
    let parsed = certificates.iter().filter_map(|der| parse_x509_certificate(der).ok());
    parsed.map(|(_, parsed)| u64::try_from(parsed.validity().not_after.timestamp()).unwrap_or(0)).min().unwrap_or(0)
}

/// Reports expiry as a metric, and warns daily during the last 30 days.
pub(crate) fn watch_expiry(mut certificates: Watched<Certificates>, meter: &Meter) {
    let gauge = meter.u64_observable_gauge("orbit.tls.certificate.expiry_timestamp").with_unit("s");
    let current = certificates.clone();
    let gauge = gauge.with_description("Expiry of a certificate, as Unix time.").with_callback(move |gauge| {
        current.get().expiry.iter().for_each(|(name, at)| gauge.observe(*at, &[KeyValue::new("certificate", *name)]));
    });
    gauge.build();
    tokio::spawn(async move {
        loop {
            for (certificate, at) in &certificates.get().expiry {
                let days_left = at.saturating_sub(unix_seconds()) / DAY;
                if days_left < WARNING_DAYS {
                    tracing::warn!(certificate, days_left, "a certificate expires soon; replace its file");
                }
            }
            let _ = tokio::time::timeout(Duration::from_secs(DAY), certificates.changed()).await;
        }
    });
}
