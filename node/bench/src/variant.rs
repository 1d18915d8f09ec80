//! Optional node features, such as TLS or OTLP export, that a benchmark turns on to measure their cost.

use std::fmt;
use std::net::Ipv4Addr;
use std::num::NonZeroU32;
use std::path::Path;
use std::str::FromStr;

use orbit_client::Credentials;
use orbit_server::internal::random_bytes;
use tokio::net::TcpListener;
use tokio::task::JoinSet;

use super::Error;

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Variant {
    Plain,
    /// OTLP export of this fraction of executions.
    Traces(f64),
    /// TLS on all ports, and an admin token.
    Tls,
    /// One concurrency limit that covers all tasks and is never full.
    Limit,
    /// The executions are spread over this many fairness keys.
    Keys(NonZeroU32),
}

impl FromStr for Variant {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text.split_once('=').unwrap_or((text, "")) {
            ("plain", "") => Ok(Self::Plain),
            ("tls", "") => Ok(Self::Tls),
            ("limit", "") => Ok(Self::Limit),
            ("keys", count) => {
                count.parse().map(Self::Keys).map_err(|_| "expected a number, as in keys=1000".to_owned())
            }
            ("traces", ratio) => Ok(Self::Traces(orbit_server::internal::ratio(ratio)?.unwrap_or(1.0))),
            _ => Err("expected plain, tls, limit, keys=COUNT, traces or traces=RATIO".to_owned()),
        }
    }
}

impl fmt::Display for Variant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Plain => f.write_str("plain"),
            Self::Traces(ratio) => write!(f, "traces={ratio}"),
            Self::Tls => f.write_str("tls"),
            Self::Limit => f.write_str("limit"),
            Self::Keys(count) => write!(f, "keys={count}"),
        }
    }
}

/// The node settings and client credentials that a variant needs.
#[derive(Default)]
pub(super) struct Setup {
    pub(super) variables: Vec<(&'static str, std::ffi::OsString)>,
    pub(super) credentials: Credentials,
    /// The Tokio task of an OTLP collector that discards everything it receives. Dropping it stops the collector.
    collector: JoinSet<std::io::Result<()>>,
}

impl Variant {
    pub(super) async fn set_up(self, dir: &Path) -> Result<Setup, Error> {
        let mut setup = Setup::default();
        match self {
            Self::Plain | Self::Limit | Self::Keys(_) => {}
            Self::Traces(ratio) => {
                let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
                setup.variables = vec![
                    ("ORBIT_OTLP_ENDPOINT", format!("http://{}", listener.local_addr()?).into()),
                    ("ORBIT_OTLP_PROTOCOL", "http/protobuf".into()),
                    ("ORBIT_OTLP_SAMPLE_RATIO", ratio.to_string().into()),
                ];
                let discard = axum::Router::new().fallback(|_: bytes::Bytes| async {});
                setup.collector.spawn(axum::serve(listener, discard).into_future());
            }
            Self::Tls => {
                orbit_server::internal::create_dev_certificates(dir, &[], &[])
                    .map_err(|error| Error::Node(error.to_string()))?;
                let token = hex::encode(random_bytes()?);
                setup.variables = vec![
                    ("ORBIT_TLS_CA", dir.join("ca.pem").into()),
                    ("ORBIT_TLS_CERT", dir.join("node.pem").into()),
                    ("ORBIT_TLS_KEY", dir.join("node-key.pem").into()),
                    ("ORBIT_AUTH_ADMIN_TOKEN", token.clone().into()),
                ];
                (setup.credentials.token, setup.credentials.ca) = (Some(token), Some(dir.join("ca.pem")));
            }
        }
        Ok(setup)
    }
}
