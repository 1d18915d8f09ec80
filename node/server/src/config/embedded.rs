//! The settings of a node that runs inside another program. They are a fixed subset of [`NodeConfig`].

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use orbit_actors::disk::DiskLimits;

use super::key::GENERAL_KEYS;
use super::{Error, Flags, Key, LogFormat, NodeConfig};
use crate::builtin::allow::Rules;

/// Declares [`Config`], its conversions and [`KEYS`]. Never add a field to `Config`, because that would break programs
/// that build it with a struct literal.
macro_rules! subset {
    ($($field:ident: $type:ty,)+; $($key:literal)+) => {
        /// The settings of an embedded node. [`KEYS`] describes them.
        #[derive(Clone, Debug, PartialEq, Eq)]
        #[allow(missing_docs)]
        pub struct Config {
            $(pub $field: $type,)+
        }

        impl Config {
            fn of(config: NodeConfig) -> Self {
                Self { $($field: config.$field,)+ }
            }

            pub(crate) fn complete(&self) -> NodeConfig {
                let config = self.clone();
                NodeConfig { $($field: config.$field,)+ ..NodeConfig::default() }
            }
        }

        /// The keys of [`Config`].
        pub const KEYS: &[Key] = &[$({
            const KEY: &Key<NodeConfig> = general_key($key);
            let set = |config: &mut Config, text: &str| config.set(KEY, text);
            Key { name: KEY.name, kind: KEY.kind, default: KEY.default, help: KEY.help, set }
        },)+];
    };
}

subset! {
    data_dir: PathBuf,
    log_format: LogFormat,
    log_level: String,
    http_listen: SocketAddr,
    http_names: Vec<String>,
    grpc_listen: SocketAddr,
    peer_listen: SocketAddr,
    peer_advertise: Option<String>,
    health_listen: SocketAddr,
    node_name: String,
    cluster_name: String,
    seeds: Vec<String>,
    shards: u16,
    shards_set: bool,
    payload_bytes_max: usize,
    request_bytes_max: usize,
    connections_max: usize,
    alive_max: usize,
    in_flight_max: usize,
    disk_limits: DiskLimits,
    heartbeat_interval: Duration,
    session_timeout: Duration,
    http_task_enabled: Option<bool>,
    http_task_allow: Rules,
    http_task_secrets_dir: Option<PathBuf>,
    batch_rate: u32,
    retention: Duration,
    ;
    "data_dir" "log.format" "log.level" "http.listen" "http.names" "grpc.listen" "peer.listen" "peer.advertise"
    "health.listen" "node.name" "cluster.name" "cluster.seeds" "cluster.shards" "limits.payload_bytes"
    "limits.request_bytes" "limits.connections" "limits.alive_executions" "limits.waiting_commands"
    "limits.disk_warn_percent" "limits.disk_full_percent" "limits.disk_read_only_percent"
    "limits.heartbeat_interval_ms" "limits.session_timeout_ms" "http_task.enabled" "http_task.allow"
    "http_task.secrets_dir" "limits.batch_rate" "retention"
}

/// Finds a key at compile time. An unknown name fails the build.
const fn general_key(name: &str) -> &'static Key<NodeConfig> {
    let mut index = 0;
    while !GENERAL_KEYS[index].name.eq_ignore_ascii_case(name) {
        index += 1;
    }
    &GENERAL_KEYS[index]
}

/// The key of [`Config`] with this name.
#[must_use]
pub fn find(name: &str) -> Option<&'static Key> {
    KEYS.iter().find(|key| key.name == name)
}

impl Default for Config {
    fn default() -> Self {
        Self::of(NodeConfig::default())
    }
}

impl Config {
    /// Combines a file, the environment and the flags.
    ///
    /// # Errors
    ///
    /// Fails if a value is invalid, or if a key is not one of [`KEYS`].
    pub fn load(file: Option<&Path>, environment: &BTreeMap<String, String>, flags: &Flags) -> Result<Self, Error> {
        let loaded = NodeConfig::load(file, environment, flags)?;
        let config = Self::of(loaded.clone());
        if config.complete() != loaded {
            let message = "an embedded node has only the settings in `config::KEYS`; the others need the orbit binary";
            return Err(Error::Together(message.to_owned()));
        }
        Ok(config)
    }

    fn set(&mut self, key: &Key<NodeConfig>, text: &str) -> Result<(), String> {
        let mut complete = self.complete();
        (key.set)(&mut complete, text)?;
        *self = Self::of(complete);
        Ok(())
    }
}
