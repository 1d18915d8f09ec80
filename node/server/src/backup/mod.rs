//! Backup targets. The engine decides which files a backup has, and this module stores them.
//!
//! - `target`: implements the engine's `BackupStore` for a folder or a bucket
//! - `envelope`: compresses a file, and adds a checksum or encrypts it; `key_file`: finds the keys
//! - `s3`: the client of an S3-compatible store; `variables`: finds the `AWS_*` variables that it ignores

mod envelope;
mod key_file;
mod s3;
mod target;
mod variables;

use std::sync::Arc;

use orbit_actors::internal::{BackupSettings, BackupStore, DEFAULT_TARGET};

use crate::config::{BackupOptions, Location};
pub use target::Target;
pub use variables::ignored_variables;

/// Opens the configured backup targets. This reads only local files, so the node can start even if a target is down.
pub(crate) fn settings(options: &BackupOptions) -> Result<BackupSettings, String> {
    let default = options.target.iter().map(|location| (DEFAULT_TARGET, location));
    let named = options.targets.iter().map(|(name, location)| (name.as_str(), location));
    let open = |(name, location): (&str, _)| {
        if let Some(warning) = ignored_variables(location, &options.files) {
            tracing::warn!("{warning}");
        }
        let target: Arc<dyn BackupStore> = Arc::new(Target::open(location, &options.files)?);
        Ok((name.to_owned(), target))
    };
    Ok(BackupSettings {
        targets: default.chain(named).map(open).collect::<Result<_, String>>()?,
        location: options.target.as_ref().map(Location::with_endpoint).unwrap_or_default(),
        interval: options.interval,
        retention: options.retention,
        archive: options.archive,
        restore_point_interval: options.restore_point_interval,
        rate_bytes: options.rate_bytes,
        policy_revision: options.policy_revision,
    })
}
