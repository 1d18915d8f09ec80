//! Builds the handshakes and the access control of a node from its settings.

use std::sync::Arc;

use opentelemetry::metrics::Meter;
use orbit_actors::internal::spawn_boxed;
use orbit_raft::internal::GrpcConnector;

use crate::access::AccessControl;
use crate::access::audit::AuditLog;
use crate::auth::{Authenticator, TokenRelay};
use crate::config::{NodeConfig, SecurityOptions};
use crate::connection::challenge::Secrets;
use crate::connection::handshake::Handshake;
use crate::reload::{Reloader, Watched};
use crate::tls::{self, Certificates, NodeFiles};

/// The handshakes and access control of a node. The default has no TLS and requires no credentials.
#[derive(Clone, Default)]
pub(super) struct Security {
    pub(super) api: Arc<Handshake>,
    pub(super) peer: Arc<Handshake>,
    /// Opens connections to peers.
    pub(super) connector: GrpcConnector,
    pub(super) access: Arc<AccessControl>,
    pub(super) token_relay: Option<Watched<TokenRelay>>,
}

impl Security {
    /// Reads all files and starts watching them.
    pub(super) fn start(config: &NodeConfig, meter: &Meter) -> Result<Self, String> {
        let options = &config.security;
        options.validate()?;
        let mut reloader = Reloader::default();
        let tls = certificates(options, &mut reloader)?;
        tls.iter().for_each(|tls| tls::watch_expiry(tls.clone(), meter));
        let requires_tls = tls.is_some() && !options.tls_optional;

        let secret = options.cluster_secret.clone();
        let load = move || Ok(Secrets::new(&secret.values("cluster.secret")?));
        let watch = || reloader.watch("cluster secrets", vec![options.cluster_secret.file.clone()], load);
        let secrets = (options.cluster_secret.is_set() && !requires_tls).then(watch).transpose()?;
        let refuses_plain = requires_tls || (secrets.is_some() && !options.auth_optional);
        let peer = Handshake { is_peer: true, tls: tls.clone(), secrets, ..Handshake::default() };
        let peer = Arc::new(Handshake { refuses_plain, is_guarded: refuses_plain, ..peer });
        let connector = Arc::clone(&peer).connector();

        let authenticator = Authenticator::new(options, tls.clone(), &mut reloader)?;
        let is_guarded = authenticator.as_ref().is_some_and(Authenticator::is_required);
        let api = Arc::new(Handshake { tls, refuses_plain: requires_tls, is_guarded, ..Handshake::default() });
        let token_relay = TokenRelay::watch(config, &mut reloader)?;
        let audit = Arc::new(AuditLog::open(options, &mut reloader)?);
        for (key, is_set) in [("auth.optional", options.auth_optional), ("tls.optional", options.tls_optional)] {
            if is_set {
                tracing::warn!("{key} is set, so this node is not secure; unset it when the migration is complete");
            }
        }
        spawn_boxed(reloader.run());
        Ok(Self { api, peer, connector, token_relay, access: Arc::new(AccessControl { authenticator, audit }) })
    }
}

fn certificates(options: &SecurityOptions, reloader: &mut Reloader) -> Result<Option<Watched<Certificates>>, String> {
    let Some((cert, key)) = options.tls_cert.clone().zip(options.tls_key.clone()) else { return Ok(None) };
    let (ca, client_ca, peer_name) = (options.tls_ca.clone(), options.client_ca.clone(), options.tls_peer_name.clone());
    let paths = vec![Some(cert.clone()), Some(key.clone()), ca.clone(), client_ca.clone()];
    let files = NodeFiles { cert, key, ca, client_ca, peer_name };
    reloader.watch("certificates", paths, move || Certificates::load(&files)).map(Some)
}
