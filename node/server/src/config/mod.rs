//! Settings. A flag overrides the environment, which overrides the file, which overrides the default.
//!
//! - `node`: all settings of a node, and how they are loaded
//! - `key`, `security`, `otlp`, `backup`, `ui`: the configuration keys, which define flags, variables and file entries
//! - `placement`, `webhooks`: the keys of replica placement and of the webhook listener
//! - `file`, `flags`: read the configuration file and the command-line flags
//! - `embedded`: [`Config`], the subset for a node inside another program

use std::collections::BTreeMap;

pub(crate) mod backup;
mod cors;
mod embedded;
mod file;
mod flags;
mod issuers;
mod key;
pub(crate) mod node;
pub(crate) mod otlp;
mod placement;
pub(crate) mod security;
mod storage;
mod ui;
mod warnings;
mod webhooks;

pub(crate) use backup::{BackupFiles, BackupOptions, Bucket, Location};
pub use embedded::{Config, KEYS, find};
pub use flags::Flags;
pub(crate) use issuers::IssuerOptions;
pub use key::{Key, Kind};
pub(crate) use node::NodeConfig;
pub(crate) use otlp::{Otlp, ratio};
pub(crate) use security::SecurityOptions;

#[allow(deprecated)]
#[doc(hidden)]
pub use crate::deprecated::doubtful;

/// The format of the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogFormat {
    /// Lines for people.
    Text,
    /// One JSON object per line.
    Json,
}

/// An invalid configuration.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The file cannot be read.
    #[error("the configuration {path} cannot be read: {source}")]
    Read {
        /// The file.
        path: String,
        /// The cause.
        source: std::io::Error,
    },
    /// The file is not TOML.
    #[error("the configuration {path} is not valid TOML: {reason}")]
    NotToml {
        /// The file.
        path: String,
        /// The position and the problem.
        reason: String,
    },
    /// There is no such key.
    #[error(
        "{place}: there is no key `{name}`{}",
        .suggestion.map(|s| format!("; did you mean `{s}`?")).unwrap_or_default()
    )]
    UnknownKey {
        /// The file.
        place: String,
        /// The unknown name.
        name: String,
        /// A similar name.
        suggestion: Option<&'static str>,
    },
    /// A value does not fit its key.
    #[error("{place}: {reason}")]
    Value {
        /// The flag, the variable, or the file and key.
        place: String,
        /// The problem.
        reason: String,
    },
    /// Values conflict with each other.
    #[error("{0}")]
    Together(String),
}

fn keys() -> impl Iterator<Item = &'static Key<NodeConfig>> {
    [
        key::GENERAL_KEYS,
        placement::PLACEMENT_KEYS,
        storage::STORAGE_KEYS,
        security::SECURITY_KEYS,
        otlp::OTLP_KEYS,
        backup::BACKUP_KEYS,
        ui::UI_KEYS,
        webhooks::WEBHOOK_KEYS,
        cors::CORS_KEYS,
    ]
    .into_iter()
    .flatten()
}

fn names() -> impl Iterator<Item = &'static str> {
    keys().map(|key| key.name)
}

/// Environment variables that look like misspelled keys, each with the correct name. Other unknown `ORBIT_` variables
/// are not reported, because they may belong to clients, workers or the platform.
#[must_use]
pub fn misspelled_variables(environment: &BTreeMap<String, String>) -> Vec<(String, String)> {
    let known: Vec<String> = keys().map(Key::variable).collect();
    let ours = environment.keys().filter(|name| name.starts_with("ORBIT_") && !known.contains(name));
    ours.filter_map(|name| {
        let near = known.iter().find(|known| strsim::osa_distance(name, known) <= 2)?;
        Some((name.clone(), near.clone()))
    })
    .collect()
}

/// Suggests a key for an unknown name.
fn nearest(written: &str) -> Option<&'static str> {
    let distance = |name: &str| strsim::osa_distance(&written.to_lowercase(), name);
    let near = names().map(|name| (distance(name), name)).min()?;
    // If no key has a similar name, suggest one with the same last component, because users often put a key in the
    // wrong table.
    let last = written.rsplit('.').next().unwrap_or(written);
    let same_last = names().find(|name| name.rsplit('.').next() == Some(last));
    if near.0 <= written.len().div_ceil(4).clamp(2, 5) { Some(near.1) } else { same_last }
}

/// Suggests a table for an unknown name.
fn nearest_table(written: &str) -> Option<&'static str> {
    let tables = names().filter_map(|name| Some(name.rsplit_once('.')?.0));
    let near = tables.map(|table| (strsim::osa_distance(&written.to_lowercase(), table), table)).min()?;
    (near.0 <= 2).then_some(near.1)
}

#[cfg(test)]
mod tests;
