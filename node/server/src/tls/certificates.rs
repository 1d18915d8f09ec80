//! The TLS configuration of a node, built from one consistent set of files.
//!
//! A node's certificate must carry the name `tls.peer_name`. A signature from the CA is not enough, because the same CA
//! may also sign certificates for workers or other services.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use opentelemetry::KeyValue;
use opentelemetry::metrics::Meter;
use orbit_actors::internal::spawn_boxed;
use rustls::client::danger::ServerCertVerifier;
use rustls::client::{WebPkiServerVerifier, verify_server_name};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{ClientCertVerifierBuilder, ParsedCertificate, WebPkiClientVerifier};
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use x509_parser::extensions::GeneralName;
use x509_parser::parse_x509_certificate;

use super::identity::Identity;
use super::{Validity, pem, with_advice};
use crate::reload::Watched;
use crate::util::unix_seconds;

const DAY: u64 = 86_400;
const WARNING_DAYS: u64 = 30;

type Chain = [CertificateDer<'static>];

/// The `tls.*` settings and `auth.client_ca`.
pub(crate) struct NodeFiles {
    pub(crate) cert: PathBuf,
    pub(crate) key: PathBuf,
    pub(crate) ca: Option<PathBuf>,
    pub(crate) client_ca: Option<PathBuf>,
    pub(crate) peer_name: Option<String>,
}

pub(crate) struct Certificates {
    pub(crate) api: Arc<ServerConfig>,
    pub(crate) peer_server: Arc<ServerConfig>,
    pub(crate) peer_client: Arc<ClientConfig>,
    pub(crate) peer_name: ServerName<'static>,
    peers: Arc<dyn ClientCertVerifier>,
    clients: Option<Arc<dyn ClientCertVerifier>>,
    /// For each file, the validity of the certificate that expires first.
    expiry: Vec<(&'static str, Validity)>,
}

/// A verified client certificate.
pub(crate) struct ClientCertificate {
    /// The common name, and the DNS and URI alternative names.
    pub(crate) names: Vec<String>,
    /// The certificate's expiry, in seconds since 1970.
    pub(crate) expires: u64,
}

impl Certificates {
    pub(crate) fn load(files: &NodeFiles) -> Result<Self, String> {
        let (identity, cert) = (Identity::read(&files.cert, &files.key)?, files.cert.display());
        let mut expiry = vec![("node", first_to_expire(identity.chain()))];
        if expiry[0].1.end <= unix_seconds() {
            return Err(format!("{cert} has expired"));
        }
        let mut roots = |name, path: &Option<PathBuf>| {
            let Some(path) = path else { return Ok(None) };
            let certificates = pem::certificates(path)?;
            expiry.push((name, first_to_expire(&certificates)));
            pem::roots(path, &certificates).map(Some)
        };
        let (ca, client_ca) = (roots("ca", &files.ca)?, roots("client_ca", &files.client_ca)?);
        let name = files.peer_name.as_deref().unwrap_or(super::PEER_NAME);
        let peer_name = ServerName::try_from(name.to_owned()).map_err(|_| "tls.peer_name is not a DNS name")?;
        if let Some(Err(error)) = ca.as_ref().map(|ca| check_node(identity.chain(), ca, &peer_name)) {
            return Err(match (identity.expired.first(), with_advice(&error)) {
                (Some(ca), error) if error.contains("UnknownIssuer") => {
                    format!("{cert} has no valid chain to tls.ca, and its CA certificate {ca:?} has expired; renew it")
                }
                (_, advice) if advice != error.to_string() => format!("{cert} is not usable for {name}: {advice}"),
                (_, error) => format!(
                    "{cert} must be signed by tls.ca, name {name}, and allow server and client authentication: {error}"
                ),
            });
        }
        for subject in &identity.expired {
            tracing::warn!(file = %cert, subject, "ignoring an expired CA certificate in the chain");
        }
        // Without a CA, trust only the node's own certificate. A standalone node has no peers, so it needs no CA.
        let ca = ca.map_or_else(|| pem::roots(&files.cert, &identity.chain()[..1]), Ok)?;
        let peers = client_verifier(ca.clone()).build().map_err(|error| format!("tls.ca: {error}"))?;
        let clients = client_ca.map(|ca| client_verifier(ca).allow_unauthenticated().build());
        let clients = clients.transpose().map_err(|error| format!("auth.client_ca: {error}"))?;
        Ok(Self {
            api: server_config(&identity, clients.clone().unwrap_or_else(WebPkiClientVerifier::no_client_auth)),
            peer_server: server_config(&identity, Arc::clone(&peers)),
            peers,
            peer_client: Arc::new(super::client::config(ca, Some(&identity))),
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
        verifier.verify_client_cert(leaf, rest, UnixTime::now()).map_err(with_advice)?;
        let (_, parsed) = parse_x509_certificate(leaf).map_err(|error| error.to_string())?;
        let alternative = parsed.subject_alternative_name().ok().flatten();
        let alternative =
            alternative.iter().flat_map(|names| &names.value.general_names).filter_map(|name| match name {
                GeneralName::DNSName(name) | GeneralName::URI(name) => Some(*name),
                _ => None,
            });
        let names = parsed.subject().iter_common_name().filter_map(|name| name.as_str().ok()).chain(alternative);
        Ok(ClientCertificate { names: names.map(str::to_owned).collect(), expires: Validity::of(leaf).end })
    }
}

/// Verifies this node's own certificate chain in the same way that its peers will.
fn check_node(chain: &Chain, ca: &RootCertStore, name: &ServerName<'_>) -> Result<(), Box<dyn std::error::Error>> {
    let (leaf, rest) = chain.split_first().ok_or("the chain is empty")?;
    let verifier = WebPkiServerVerifier::builder_with_provider(ca.clone().into(), super::provider()).build()?;
    verifier.verify_server_cert(leaf, rest, name, &[], UnixTime::now())?;
    client_verifier(ca.clone()).build()?.verify_client_cert(leaf, rest, UnixTime::now())?;
    Ok(())
}

fn client_verifier(ca: RootCertStore) -> ClientCertVerifierBuilder {
    WebPkiClientVerifier::builder_with_provider(ca.into(), super::provider())
}

fn server_config(identity: &Identity, clients: Arc<dyn ClientCertVerifier>) -> Arc<ServerConfig> {
    let config = super::with_versions(ServerConfig::builder_with_provider(super::provider()));
    let mut config = config.with_client_cert_verifier(clients).with_cert_resolver(identity.resolver());
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    // Disable session resumption, because a resumed session would skip the expiry check of the client certificate.
    config.session_storage = Arc::new(rustls::server::NoServerSessionStorage {});
    Arc::new(config)
}

fn first_to_expire(certificates: &Chain) -> Validity {
    certificates.iter().map(Validity::of).min_by_key(|validity| validity.end).unwrap_or_default()
}

/// Reports certificate expiry times as metrics, and logs a daily warning once a certificate is about to expire.
pub(crate) fn watch_expiry(mut certificates: Watched<Certificates>, meter: &Meter) {
    let observe = |name, description, value: fn(Validity) -> u64| {
        let current = certificates.clone();
        let gauge = meter.u64_observable_gauge(name).with_unit("s").with_description(description);
        let gauge = gauge.with_callback(move |gauge| {
            for (file, validity) in &current.get().expiry {
                gauge.observe(value(*validity), &[KeyValue::new("certificate", *file)]);
            }
        });
        gauge.build();
    };
    observe("orbit.tls.certificate.expiry_timestamp", "Expiry of a certificate, as Unix time.", |period| period.end);
    observe("orbit.tls.certificate.lifetime", "Total validity period of a certificate.", Validity::lifetime);
    spawn_boxed(async move {
        loop {
            let mut next_check = DAY;
            for (certificate, validity) in &certificates.get().expiry {
                // Warn only in the last quarter of a certificate's lifetime, because issuers such as cert-manager do
                // not renew it until a third is left.
                let warning_period = (WARNING_DAYS * DAY).min(validity.lifetime() / 4);
                let left = validity.end.saturating_sub(unix_seconds());
                if left <= warning_period {
                    tracing::warn!(certificate, days_left = left / DAY, "a certificate expires soon; replace its file");
                } else {
                    next_check = next_check.min(left - warning_period);
                }
            }
            let _ = tokio::time::timeout(Duration::from_secs(next_check), certificates.changed()).await;
        }
    });
}
