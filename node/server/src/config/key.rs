//! The `Key` type, the table of general keys, and parsers of their values.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use workflow::expression::text::parse_duration_ms;

use super::{Config, LogFormat, NodeConfig};
use crate::builtin::allow::Rules;

/// The type of a value in TOML.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A string.
    Text,
    /// A whole number.
    Number,
    /// A list of strings. In a flag or an environment variable, they are separated by commas.
    List,
    /// true or false.
    Switch,
}

/// One setting.
pub struct Key<T = Config> {
    /// The key's dotted name in the TOML file, such as `http.listen`.
    pub name: &'static str,
    /// The type of its value.
    pub kind: Kind,
    /// The default value as text, or empty.
    pub default: &'static str,
    /// The description in `--help`.
    pub help: &'static str,
    /// Parses a value into the configuration, or describes the problem.
    pub set: fn(&mut T, &str) -> Result<(), String>,
}

impl<T> std::fmt::Debug for Key<T> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.name)
    }
}

impl<T> Key<T> {
    /// The environment variable, such as `ORBIT_HTTP_LISTEN`.
    #[must_use]
    pub fn variable(&self) -> String {
        format!("ORBIT_{}", self.name.replace('.', "_").to_uppercase())
    }

    /// The flag, such as `http-listen`.
    #[must_use]
    pub fn flag(&self) -> String {
        self.name.replace(['.', '_'], "-")
    }
}

pub(super) const GENERAL_KEYS: &[Key<NodeConfig>] = &[
    Key {
        name: "data_dir",
        kind: Kind::Text,
        default: ".orbit",
        help: "Data directory of the node",
        set: |config, text| path(text).map(|path| config.data_dir = path),
    },
    Key {
        name: "log.format",
        kind: Kind::Text,
        default: "text",
        help: "Log format: text or json",
        set: |config, text| log_format(text).map(|format| config.log_format = format),
    },
    Key {
        name: "log.level",
        kind: Kind::Text,
        default: "info",
        help: "Log level: error, warn, info, debug or trace, or a filter such as info,orbit_raft=debug",
        set: |config, text| log_level(text).map(|level| config.log_level = level),
    },
    Key {
        name: "http.listen",
        kind: Kind::Text,
        default: "127.0.0.1:7400",
        help: "Listen address of the HTTP API",
        set: |config, text| address(text).map(|address| config.http_listen = address),
    },
    Key {
        name: "http.names",
        kind: Kind::List,
        default: "",
        help: "Host names that clients may use besides localhost and IP addresses; *.NAME matches all subdomains",
        set: |config, text| names(text).map(|names| config.http_names = names),
    },
    Key {
        name: "http.idle_timeout_ms",
        kind: Kind::Number,
        // Load balancers commonly reuse a connection for 60 s, and a request fails if the node closes it first.
        default: "75000",
        help: "Time after which an idle HTTP/1.1 connection is closed; it must exceed that of a load balancer",
        set: |config, text| {
            number(text, 1_000, 86_400_000).map(|ms| config.http_idle_timeout = Duration::from_millis(ms))
        },
    },
    Key {
        name: "grpc.listen",
        kind: Kind::Text,
        default: "127.0.0.1:7401",
        help: "Listen address of the gRPC API",
        set: |config, text| address(text).map(|address| config.grpc_listen = address),
    },
    Key {
        name: "peer.listen",
        kind: Kind::Text,
        default: "127.0.0.1:7402",
        help: "Listen address for connections from other nodes",
        set: |config, text| address(text).map(|address| config.peer_listen = address),
    },
    Key {
        name: "peer.advertise",
        kind: Kind::Text,
        default: "",
        help: "Address (host:port) at which other nodes reach this one; defaults to peer.listen",
        set: |config, text| advertised(text).map(|address| config.peer_advertise = address),
    },
    Key {
        name: "health.listen",
        kind: Kind::Text,
        default: "127.0.0.1:7403",
        help: "Listen address for /startupz, /livez, /readyz and /metrics",
        set: |config, text| address(text).map(|address| config.health_listen = address),
    },
    Key {
        name: "node.name",
        kind: Kind::Text,
        default: "orbit-1",
        help: "Human-readable node name",
        set: |config, text| name(text).map(|name| config.node_name = name),
    },
    Key {
        name: "cluster.name",
        kind: Kind::Text,
        default: "orbit",
        help: "Human-readable cluster name",
        set: |config, text| name(text).map(|name| config.cluster_name = name),
    },
    Key {
        name: "cluster.seeds",
        kind: Kind::List,
        default: "",
        help: "Advertised addresses (host:port) of other nodes; an empty node joins the cluster of one of them",
        set: |config, text| addresses(text).map(|seeds| config.seeds = seeds),
    },
    Key {
        name: "cluster.shards",
        kind: Kind::Number,
        default: "16",
        help: "Number of shards in a new cluster; cannot be changed later",
        set: |config, text| {
            config.shards_set = true;
            number(text, 1, 256).map(|shards| config.shards = shards as u16)
        },
    },
    Key {
        name: "limits.payload_bytes",
        kind: Kind::Number,
        default: "2097152",
        help: "Maximum size of an input, output or details value, in bytes",
        set: |config, text| number(text, 1_024, 2 << 20).map(|bytes| config.payload_bytes_max = bytes as usize),
    },
    Key {
        name: "limits.request_bytes",
        kind: Kind::Number,
        default: "4194304",
        help: "Maximum request size, in bytes",
        set: |config, text| number(text, 4_096, 4 << 20).map(|bytes| config.request_bytes_max = bytes as usize),
    },
    Key {
        name: "limits.connections",
        kind: Kind::Number,
        default: "10000",
        help: "Maximum number of open connections per listener; further connections wait",
        set: |config, text| number(text, 1, 1 << 20).map(|count| config.connections_max = count as usize),
    },
    Key {
        name: "limits.alive_executions",
        kind: Kind::Number,
        default: "1250",
        help: "Maximum number of executions that each shard keeps in memory",
        set: |config, text| number(text, 1, 1 << 20).map(|count| config.alive_max = count as usize),
    },
    Key {
        name: "limits.waiting_commands",
        kind: Kind::Number,
        default: "4096",
        help: "Maximum number of queued commands per shard; further requests fail with OVERLOADED",
        set: |config, text| number(text, 1, 1 << 20).map(|count| config.in_flight_max = count as usize),
    },
    Key {
        name: "limits.disk_warn_percent",
        kind: Kind::Number,
        default: "80",
        help: "Disk usage of data_dir, in percent, above which the node logs a warning",
        set: |config, text| number(text, 1, 100).map(|percent| config.disk_limits.warn_percent = percent as u8),
    },
    Key {
        name: "limits.disk_full_percent",
        kind: Kind::Number,
        default: "90",
        help: "Disk usage, in percent, above which a node with under 4 GiB free rejects starts and gives up leadership",
        set: |config, text| number(text, 1, 100).map(|percent| config.disk_limits.full_percent = percent as u8),
    },
    Key {
        name: "limits.disk_read_only_percent",
        kind: Kind::Number,
        default: "95",
        help: "Disk usage in percent. A shard accepts only deletions if a quorum is fuller and has under 4 GiB free",
        set: |config, text| number(text, 1, 100).map(|percent| config.disk_limits.read_only_percent = percent as u8),
    },
    Key {
        name: "limits.heartbeat_interval_ms",
        kind: Kind::Number,
        default: "5000",
        help: "Heartbeat interval that workers are told to use",
        set: |config, text| milliseconds(text).map(|time| config.heartbeat_interval = time),
    },
    Key {
        name: "limits.session_timeout_ms",
        kind: Kind::Number,
        default: "30000",
        help: "Time without contact after which a worker is considered lost",
        set: |config, text| milliseconds(text).map(|time| config.session_timeout = time),
    },
    Key {
        name: "http_task.enabled",
        kind: Kind::Switch,
        default: "",
        help: "Run orbit.http.request tasks on this node; enabled by default only in orbit dev",
        set: |config, text| switch(text).map(|enabled| config.http_task_enabled = enabled),
    },
    Key {
        name: "http_task.allow",
        kind: Kind::List,
        default: "",
        help: "Non-public hosts, addresses and networks that orbit.http.request may reach, each with an optional port",
        set: |config, text| rules(text).map(|rules| config.http_task_allow = rules),
    },
    Key {
        name: "http_task.secrets_dir",
        kind: Kind::Text,
        default: "",
        help: "Directory of secrets that orbit.http.request may send in headers, one file per secret",
        set: |config, text| {
            config.http_task_secrets_dir = (!text.is_empty()).then(|| PathBuf::from(text));
            Ok(())
        },
    },
    Key {
        name: "limits.batch_rate",
        kind: Kind::Number,
        default: "200",
        help: "Maximum number of executions that a batch processes per second",
        set: |config, text| number(text, 1, 10_000).map(|rate| config.batch_rate = rate as u32),
    },
    Key {
        name: "limits.stall_timeout_ms",
        kind: Kind::Number,
        default: "60000",
        help: "Time after which an execution whose due work does not happen is reported as stalled",
        set: |config, text| number(text, 1_000, 86_400_000).map(|ms| config.stall_timeout = Duration::from_millis(ms)),
    },
    Key {
        name: "retention",
        kind: Kind::Text,
        default: "30d",
        help: "Retention period of finished runs, unless their workflow sets one",
        set: |config, text| duration(text).map(|time| config.retention = time),
    },
    Key {
        name: "retain_open_items",
        kind: Kind::Switch,
        default: "false",
        help: "Keep a finished run past its retention period until its open items are closed",
        set: |config, text| switch(text).map(|on| config.retain_open_items = on == Some(true)),
    },
    Key {
        name: "changes.retention",
        kind: Kind::Text,
        default: "3d",
        help: "Time for which the change feed keeps a change",
        set: |config, text| duration(text).map(|time| config.changes_retention = time),
    },
    Key {
        name: "limits.memory_bytes",
        kind: Kind::Number,
        default: "",
        help: "Memory available to the node; the block cache and the cache of executions each get an eighth",
        set: |config, text| number(text, 256 << 20, 1 << 44).map(|bytes| config.cache_bytes = Some(bytes as usize / 8)),
    },
    Key {
        name: "cluster.init_needs_all_seeds",
        kind: Kind::Switch,
        default: "false",
        help: "Refuse orbit init while a seed is unreachable, because it may belong to a cluster",
        set: |config, text| switch(text).map(|on| config.init_needs_all_seeds = on == Some(true)),
    },
];

/// Sets an optional field. Empty text unsets it.
pub(super) fn optional<T: From<String>>(field: &mut Option<T>, text: &str) -> Result<(), String> {
    *field = Some(text.trim()).filter(|text| !text.is_empty()).map(|text| text.to_owned().into());
    Ok(())
}

fn path(text: &str) -> Result<PathBuf, String> {
    if text.is_empty() { Err("a directory is expected".to_owned()) } else { Ok(PathBuf::from(text)) }
}

fn log_format(text: &str) -> Result<LogFormat, String> {
    match text {
        "text" => Ok(LogFormat::Text),
        "json" => Ok(LogFormat::Json),
        _ => Err(format!("{text:?} is neither text nor json")),
    }
}

fn log_level(text: &str) -> Result<String, String> {
    match text.parse::<tracing_subscriber::EnvFilter>() {
        Ok(_) if !text.trim().is_empty() => Ok(text.to_owned()),
        _ => Err(format!("{text:?} is not a log level; use error, warn, info, debug or trace")),
    }
}

pub(super) fn address(text: &str) -> Result<SocketAddr, String> {
    text.parse().map_err(|_| format!("{text:?} is not a valid address; use address:port, such as 127.0.0.1:7400"))
}

/// Parses an advertised `host:port`. Empty text gives `None`.
fn advertised(text: &str) -> Result<Option<String>, String> {
    if text.is_empty() { Ok(None) } else { host_and_port(text).map(Some) }
}

fn addresses(text: &str) -> Result<Vec<String>, String> {
    text.split(',').map(str::trim).filter(|one| !one.is_empty()).map(host_and_port).collect()
}

fn host_and_port(text: &str) -> Result<String, String> {
    let wrong = || format!("{text:?} is not a valid host:port, such as orbit-1.internal:7402");
    let uri: axum::http::uri::Authority = text.parse().map_err(|_| wrong())?;
    let named = uri.port_u16().is_some_and(|port| port > 0) && !uri.host().is_empty() && !text.contains('@');
    if named { Ok(text.to_owned()) } else { Err(wrong()) }
}

/// A short, printable name.
fn name(text: &str) -> Result<String, String> {
    let fits = |c: char| !c.is_control() && !c.is_whitespace();
    match text.chars().count() {
        1..=63 if text.chars().all(fits) => Ok(text.to_owned()),
        _ => Err(format!("{text:?} is not a valid name; use 1 to 63 characters without spaces")),
    }
}

/// Host names, without port.
fn names(text: &str) -> Result<Vec<String>, String> {
    let parse = |name: &str| {
        let host = name.trim_end_matches('.');
        let is_dns =
            |host: &str| !host.is_empty() && host.chars().all(|c| c.is_ascii_alphanumeric() || "-._".contains(c));
        if is_dns(host.strip_prefix("*.").unwrap_or(host)) || host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok() {
            return Ok(host.to_ascii_lowercase());
        }
        Err(format!("{name:?} is not a valid host name; omit the scheme and port, and use * only as the first label"))
    };
    text.split(',').map(str::trim).filter(|name| !name.is_empty()).map(parse).collect()
}

/// Parses a boolean. Empty text unsets it.
pub(super) fn switch(text: &str) -> Result<Option<bool>, String> {
    match text {
        "" => Ok(None),
        "true" => Ok(Some(true)),
        "false" => Ok(Some(false)),
        _ => Err(format!("{text:?} is neither true nor false")),
    }
}

fn rules(text: &str) -> Result<Rules, String> {
    let all = text.split(',').map(str::trim).filter(|rule| !rule.is_empty());
    all.map(str::parse).collect::<Result<_, _>>().map(Rules)
}

pub(super) fn number(text: &str, min: u64, max: u64) -> Result<u64, String> {
    match text.parse() {
        Ok(number) if (min..=max).contains(&number) => Ok(number),
        _ => Err(format!("{text:?} is not a whole number from {min} to {max}")),
    }
}

/// Parses a duration of at least one second. The minimum exists for `retention`: with a shorter one, an execution could
/// be deleted before a waiting caller gets its result.
pub(super) fn duration(text: &str) -> Result<Duration, String> {
    match parse_duration_ms(text) {
        Some(ms) if ms >= 1_000 => Ok(Duration::from_millis(ms)),
        _ => Err(format!("{text:?} is not a duration of at least 1s, such as 30d, 12h or 90m")),
    }
}

fn milliseconds(text: &str) -> Result<Duration, String> {
    number(text, 10, 3_600_000).map(Duration::from_millis)
}
