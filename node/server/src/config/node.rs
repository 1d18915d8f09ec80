//! All settings of a node, their defaults, and the order in which their sources apply.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;

use orbit_actors::disk::DiskLimits;
use workflow::internal::CollectTree;

use super::{BackupOptions, Error, Flags, LogFormat, Otlp, SecurityOptions, file, keys, ui};
use crate::builtin::allow::Rules;

/// All settings of a node. Each field is documented by its configuration key.
#[derive(Clone, Debug, PartialEq)]
pub struct NodeConfig {
    pub data_dir: PathBuf,
    pub(crate) log_format: LogFormat,
    pub(crate) log_level: String,
    pub http_listen: SocketAddr,
    pub(crate) http_names: Vec<String>,
    pub(crate) http_idle_timeout: Duration,
    pub(crate) cors_origins: Vec<String>,
    pub grpc_listen: SocketAddr,
    pub peer_listen: SocketAddr,
    /// The address at which peers reach this node. Defaults to the listen address.
    pub peer_advertise: Option<String>,
    pub health_listen: SocketAddr,
    pub webhooks_listen: Option<SocketAddr>,
    pub(crate) webhooks_public_url: Option<String>,
    pub node_name: String,
    pub cluster_name: String,
    pub(crate) seeds: Vec<String>,
    pub(crate) shards: u16,
    /// True if `cluster.shards` was set explicitly.
    pub(crate) shards_set: bool,
    pub(crate) zone: Option<String>,
    pub(crate) replicas: u32,
    pub(crate) replace_after: Duration,
    pub(crate) payload_bytes_max: usize,
    pub(crate) request_bytes_max: usize,
    pub(crate) connections_max: usize,
    pub(crate) alive_max: usize,
    pub(crate) in_flight_max: usize,
    pub(crate) disk_limits: DiskLimits,
    pub(crate) heartbeat_interval: Duration,
    pub(crate) session_timeout: Duration,
    /// `None` if unset, because the default depends on the command that starts the node.
    pub http_task_enabled: Option<bool>,
    pub(crate) http_task_allow: Rules,
    pub(crate) http_task_secrets_dir: Option<PathBuf>,
    pub(crate) batch_rate: u32,
    pub(crate) retention: Duration,
    pub(crate) retain_open_items: bool,
    pub(crate) changes_retention: Duration,
    pub(crate) stall_timeout: Duration,
    pub(crate) erase_interval: Option<Duration>,
    /// Size of the block cache, and of the cache of executions.
    pub(crate) cache_bytes: Option<usize>,
    pub(crate) init_needs_all_seeds: bool,
    pub security: SecurityOptions,
    pub(crate) otlp: Otlp,
    pub(crate) backup: BackupOptions,
    pub ui: ui::UiOptions,
}

impl Default for NodeConfig {
    fn default() -> Self {
        let unset = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
        let mut config = Self {
            data_dir: PathBuf::new(),
            log_format: LogFormat::Text,
            log_level: String::new(),
            http_listen: unset,
            http_names: Vec::new(),
            http_idle_timeout: Duration::ZERO,
            cors_origins: Vec::new(),
            grpc_listen: unset,
            peer_listen: unset,
            peer_advertise: None,
            health_listen: unset,
            webhooks_listen: None,
            webhooks_public_url: None,
            node_name: String::new(),
            cluster_name: String::new(),
            seeds: Vec::new(),
            shards: 0,
            shards_set: false,
            zone: None,
            replicas: 0,
            replace_after: Duration::ZERO,
            payload_bytes_max: 0,
            request_bytes_max: 0,
            connections_max: 0,
            alive_max: 0,
            in_flight_max: 0,
            disk_limits: DiskLimits::default(),
            heartbeat_interval: Duration::ZERO,
            session_timeout: Duration::ZERO,
            http_task_enabled: None,
            http_task_allow: Rules::default(),
            http_task_secrets_dir: None,
            batch_rate: 0,
            retention: Duration::ZERO,
            retain_open_items: false,
            changes_retention: Duration::ZERO,
            stall_timeout: Duration::ZERO,
            erase_interval: None,
            cache_bytes: None,
            init_needs_all_seeds: false,
            security: SecurityOptions::default(),
            otlp: Otlp::default(),
            backup: BackupOptions::default(),
            ui: ui::UiOptions::default(),
        };
        for key in keys().filter(|key| !key.default.is_empty()) {
            let set = (key.set)(&mut config, key.default);
            debug_assert!(set.is_ok(), "the default of {} is invalid", key.name);
        }
        config.shards_set = false;
        config
    }
}

impl NodeConfig {
    /// Combines a file, the environment and the flags.
    pub fn load(file: Option<&Path>, environment: &BTreeMap<String, String>, flags: &Flags) -> Result<Self, Error> {
        let mut config = Self::default();
        if let Some(path) = file {
            file::read(path, &mut config)?;
        }
        for key in keys() {
            let variable = key.variable();
            if let Some(text) = environment.get(&variable) {
                (key.set)(&mut config, text).map_err(|reason| Error::Value { place: variable, reason })?;
            }
            if let Some(text) = flags.named(key.name) {
                let invalid = |reason| Error::Value { place: format!("--{}", key.flag()), reason };
                (key.set)(&mut config, text).map_err(invalid)?;
            }
        }
        if config.heartbeat_interval * 2 > config.session_timeout {
            return Err(Error::Together(
                "limits.session_timeout_ms is less than twice limits.heartbeat_interval_ms; \
                 workers would be lost between two heartbeats"
                    .to_owned(),
            ));
        }
        let DiskLimits { warn_percent, full_percent, read_only_percent } = config.disk_limits;
        if warn_percent > full_percent || full_percent > read_only_percent {
            return Err(Error::Together(format!(
                "limits.disk_warn_percent is {warn_percent}, limits.disk_full_percent {full_percent}, \
                 limits.disk_read_only_percent {read_only_percent}; each must be at least the one before it"
            )));
        }
        if config.ui.oidc_client_id.is_some() && config.security.oidc_issuer.is_none() {
            return Err(Error::Together("ui.oidc_client_id needs auth.oidc_issuer".to_owned()));
        }
        Ok(config)
    }

    /// The URL scheme of the HTTP and gRPC ports.
    pub fn scheme(&self) -> &'static str {
        if self.security.tls_cert.is_some() { "https" } else { "http" }
    }
}

/// The environment variables of this process that start with `ORBIT_` or `OTEL_`.
pub fn environment() -> BTreeMap<String, String> {
    let text = |(name, value): (std::ffi::OsString, std::ffi::OsString)| {
        Some((name.into_string().ok()?, value.into_string().ok()?))
    };
    std::env::vars_os()
        .filter_map(text)
        .filter(|(name, _)| name.starts_with("ORBIT_") || name.starts_with("OTEL_"))
        .collect_tree()
}
