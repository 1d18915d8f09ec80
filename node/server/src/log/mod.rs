//! The log on stderr, as text or JSON. Its level can be changed at run time.

use std::io;
use std::sync::{Mutex, OnceLock, PoisonError};

use orbit_raft::telemetry::SPAN_TARGET;
use tracing::Level;
use tracing_subscriber::filter::{LevelFilter, filter_fn};
use tracing_subscriber::fmt::writer::MakeWriterExt;
use tracing_subscriber::layer::{Layered, SubscriberExt};
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{EnvFilter, Layer, Registry, reload};

pub(crate) mod deferred;
mod fields;

use crate::config::{LogFormat, NodeConfig};
use crate::error::{Code, Error, Result};
use deferred::Writer;
use fields::EscapedFields;

/// An additional `tracing` layer that receives log records or spans.
pub(crate) type ExtraLayer = Box<dyn Layer<Layered<reload::Layer<EnvFilter, Registry>, Registry>> + Send + Sync>;

const LEVEL_BYTES_MAX: usize = 1_024;

/// The active filter and its text.
static FILTER: OnceLock<(reload::Handle<EnvFilter, Registry>, Mutex<String>)> = OnceLock::new();

/// Starts logging, unless this process has already set up a logger.
pub fn start(config: &NodeConfig, mut layers: Vec<ExtraLayer>) {
    let has_level = config.log_level.split(',').any(|part| is_plain(part.trim()));
    // A filter of bare words is often a misspelled level. It would also hide the warning about it.
    let level =
        if has_level { config.log_level.clone() } else { format!("{},{}=warn", config.log_level, module_path!()) };
    // The fallback to `info` should never be used, because the level was validated when the configuration was read.
    let (filter, handle) = reload::Layer::new(filter(&level).unwrap_or_else(|| EnvFilter::new("info")));
    // Print the deferred lines when an error is logged, because the process may exit right after the error.
    let errors = || {
        deferred::release();
        io::stderr()
    };
    let stderr = tracing_subscriber::fmt::layer().with_writer(errors.with_max_level(Level::ERROR).or_else(|| Writer));
    let stderr = match config.log_format {
        LogFormat::Text => {
            stderr.fmt_fields(EscapedFields).with_ansi(io::IsTerminal::is_terminal(&io::stderr())).boxed()
        }
        LogFormat::Json => stderr.json().flatten_event(true).boxed(),
    };
    layers.push(stderr.with_filter(filter_fn(|record| record.target() != SPAN_TARGET)).boxed());
    if Registry::default().with(filter).with(layers).try_init().is_ok() {
        FILTER.get_or_init(|| (handle, Mutex::new(config.log_level.clone())));
    }
    if !has_level {
        tracing::warn!(
            "log.level is {:?}, which is read as a module name, so other modules log nothing; the levels are error, \
             warn, info, debug and trace",
            config.log_level
        );
    }
}

/// True if a part of a filter is a level, or names one.
fn is_plain(part: &str) -> bool {
    part.contains('=') || (!part.is_empty() && part.parse::<LevelFilter>().is_ok())
}

/// Sets the level if one is given, and returns the level in force.
pub(crate) fn level(new: Option<&str>) -> Result<String> {
    let foreign = || Error::new(Code::InvalidRequest, "the program that embeds this node controls the log");
    let (handle, level) = FILTER.get().ok_or_else(foreign)?;
    let mut level = level.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(new) = new {
        // Refuse a bare word that is not a log level. The filter syntax would treat a misspelled level as a module
        // name, and silence all other logging.
        let filter = (new.len() <= LEVEL_BYTES_MAX && new.split(',').all(is_plain)).then(|| filter(new)).flatten();
        let message = "`level` must be error, warn, info, debug or trace, or a filter such as info,orbit_raft=debug";
        handle.reload(filter.ok_or_else(|| Error::new(Code::InvalidRequest, message))?).map_err(|_| foreign())?;
        new.clone_into(&mut level);
    }
    Ok(level.clone())
}

/// Targets whose logging is reduced, unless the configured level names them. openraft logs every election, every
/// missed heartbeat, and errors during a clean shutdown. OpenTelemetry logs every failed export and the collector's
/// response bodies. `orbit::activity` has a line for every request that changes something.
const QUIET: [(&str, &str); 3] = [
    ("openraft", ",openraft=error,openraft::raft::raft_inner=off"),
    ("opentelemetry", ",opentelemetry=off"),
    ("orbit::activity", ",orbit::activity=off"),
];

fn filter(level: &str) -> Option<EnvFilter> {
    let quiet: String = QUIET.iter().filter(|(name, _)| !level.contains(name)).map(|(_, quiet)| *quiet).collect();
    let server: String = level.split(',').filter_map(for_server).collect();
    format!("{server}{level}{quiet},{SPAN_TARGET}=debug").parse().ok()
}

/// The same directive for this crate, if it names `orbit_node`. Released filters use that name for the whole node.
fn for_server(directive: &str) -> Option<String> {
    Some(format!("{}{},", env!("CARGO_CRATE_NAME"), directive.trim().strip_prefix("orbit_node")?))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether the filter passes debug records of the server, and of its API.
    fn passes(level: &str) -> [bool; 2] {
        tracing::subscriber::with_default(Registry::default().with(filter(level).unwrap()), || {
            [tracing::enabled!(Level::DEBUG), tracing::enabled!(target: "orbit_server::api", Level::DEBUG)]
        })
    }

    #[test]
    fn a_filter_for_orbit_node_covers_the_server() {
        assert_eq!(passes("info"), [false, false]);
        assert_eq!(passes("info,orbit_node=debug"), [true, true]);
        assert_eq!(passes("orbit_node::api=debug"), [false, true]);
        assert_eq!(passes("debug,orbit_node::api=off"), [true, false]);
        assert_eq!(passes("orbit_server=info,orbit_node=debug"), [false, false]);
    }
}
