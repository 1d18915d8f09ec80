//! The listen addresses of a node, and the file `addresses.json`, which has the ports that were actually bound.

use std::io::{self, ErrorKind};
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::Path;

use axum::Router;
use axum::http::Uri;
use axum::middleware::map_response;
use axum::response::Response;
use rustix::io::Errno;
use serde::Serialize;
use tokio::net::{TcpListener, TcpSocket};

use super::security::Security;
use super::{Error, Exposure};
use crate::config::NodeConfig;
use crate::protocol::GRPC_PORT_HEADER;

/// The bound addresses of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Addresses {
    /// The HTTP API.
    pub http: SocketAddr,
    /// The gRPC API.
    pub grpc: SocketAddr,
    /// The port for other nodes.
    pub peer: SocketAddr,
    /// Probes and metrics.
    pub health: SocketAddr,
}

/// The listeners of a node.
pub(super) struct Listeners {
    pub(super) http: TcpListener,
    pub(super) grpc: TcpListener,
    pub(super) peer: TcpListener,
    pub(super) health: TcpListener,
    pub(super) addresses: Addresses,
    pub(super) webhooks: Option<TcpListener>,
    pub(super) webhooks_address: Option<SocketAddr>,
}

/// The content of the address file. It is a separate type, because the released [`Addresses`] cannot gain fields.
#[derive(Serialize)]
struct AddressFile {
    #[serde(flatten)]
    addresses: Addresses,
    #[serde(skip_serializing_if = "Option::is_none")]
    webhooks: Option<SocketAddr>,
}

const FILE: &str = "addresses.json";
const BACKLOG: u32 = 1_024;

/// Adds [`GRPC_PORT_HEADER`] to health responses, so that a client needs to know only the HTTP address.
pub(super) fn advertise_grpc_port(router: Router, port: u16) -> Router {
    router.layer(map_response(move |uri: Uri, mut response: Response| async move {
        if uri.path() == "/v1/health" {
            response.headers_mut().insert(GRPC_PORT_HEADER, port.into());
        }
        response
    }))
}

/// Refuses a non-loopback listen address, unless that listener requires a credential or its `Exposure` is `Anywhere`.
/// The webhook listener always requires one: a signature or a completion token.
pub(super) fn check(
    config: &NodeConfig,
    security: &Security,
    exposure: Exposure,
    peers: Exposure,
) -> Result<(), Error> {
    let listeners = [
        ("http", config.http_listen, exposure, &security.api),
        ("grpc", config.grpc_listen, exposure, &security.api),
        ("health", config.health_listen, exposure, &security.api),
        ("peer", config.peer_listen, peers, &security.peer),
    ];
    for (key, address, exposure, handshake) in listeners {
        if address.ip().to_canonical().is_loopback() {
            continue;
        }
        if handshake.is_guarded {
            if handshake.tls.is_none() && key != "health" {
                tracing::warn!(%address, "{key}.listen has no TLS: the network can read and change its traffic");
            }
            continue;
        }
        if exposure == Exposure::Loopback {
            return Err(Error::NotLoopback { key, address });
        }
        let key = format!("{key}.listen");
        tracing::warn!(key, %address, "no authentication: anyone who can reach this address has full access");
    }
    Ok(())
}

/// The address at which other nodes reach this one. A wildcard address is refused.
pub(super) fn advertised(config: &NodeConfig, peer: SocketAddr) -> Result<String, Error> {
    match &config.peer_advertise {
        Some(address) => match address.parse::<SocketAddr>() {
            Ok(address) if address.ip().is_unspecified() => Err(Error::NotAdvertised { address }),
            _ => Ok(address.clone()),
        },
        None if peer.ip().is_unspecified() => Err(Error::NotAdvertised { address: peer }),
        None => Ok(peer.to_string()),
    }
}

impl Listeners {
    /// Removes the address file of the previous start, and binds all ports.
    pub(super) async fn bind(config: &NodeConfig) -> Result<Self, Error> {
        let file = config.data_dir.join(FILE);
        let failed = |source| Error::File { path: file.clone(), source };
        match std::fs::remove_file(&file) {
            Err(error) if error.kind() != ErrorKind::NotFound => return Err(failed(error)),
            _ => {}
        }
        let http = bind("http", config.http_listen).await?;
        let grpc = bind("grpc", config.grpc_listen).await?;
        let peer = bind("peer", config.peer_listen).await?;
        let health = bind("health", config.health_listen).await?;
        let addresses = Addresses {
            http: http.local_addr().map_err(failed)?,
            grpc: grpc.local_addr().map_err(failed)?,
            peer: peer.local_addr().map_err(failed)?,
            health: health.local_addr().map_err(failed)?,
        };
        let webhooks = match config.webhooks_listen {
            Some(address) => Some(bind("webhooks", address).await?),
            None => None,
        };
        let webhooks_address = webhooks.as_ref().map(TcpListener::local_addr).transpose().map_err(failed)?;
        Ok(Self { http, grpc, peer, health, addresses, webhooks, webhooks_address })
    }

    pub(super) fn write_addresses(&self, config: &NodeConfig) -> Result<(), Error> {
        let path = config.data_dir.join(FILE);
        let content = AddressFile { addresses: self.addresses, webhooks: self.webhooks_address };
        write(&path, &content).map_err(|source| Error::File { path, source })
    }
}

async fn bind(key: &'static str, address: SocketAddr) -> Result<TcpListener, Error> {
    let is_dual_stack = address.ip() == Ipv6Addr::UNSPECIFIED;
    let listener = if is_dual_stack { bind_dual_stack(address).await } else { TcpListener::bind(address).await };
    listener.map_err(|source| Error::Listen { key, address, source })
}

/// Listens on all IPv4 and IPv6 addresses, even if the system defaults to IPv6-only sockets. Falls back to IPv4 if the
/// system has no IPv6.
async fn bind_dual_stack(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = match TcpSocket::new_v6() {
        Err(error) if Errno::from_io_error(&error) == Some(Errno::AFNOSUPPORT) => {
            return TcpListener::bind((Ipv4Addr::UNSPECIFIED, address.port())).await;
        }
        socket => socket?,
    };
    socket2::SockRef::from(&socket).set_only_v6(false)?;
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

/// Writes the file atomically.
fn write(file: &Path, addresses: &AddressFile) -> io::Result<()> {
    let new = file.with_extension("json.new");
    std::fs::write(&new, serde_json::to_vec_pretty(addresses)?)?;
    std::fs::rename(&new, file)
}
