//! Reads backups through a node, or directly from their folder or bucket.

use std::path::PathBuf;

use orbit_client::Response;
use orbit_server::config;
use orbit_server::internal::{BackupFiles, Json, Location, Target, ignored_variables, reflect};
use prost::Name;

use crate::cli::Error;
use crate::cli::output::Output;

/// Options that say where the backups are.
#[derive(Debug, clap::Args)]
pub(super) struct Source {
    /// Name of one of the node's backup.targets; defaults to its backup.target.
    #[arg(long, value_name = "NAME")]
    pub(super) target: Option<String>,
    /// Read this folder or s3:// URL directly, without a node.
    #[arg(long, value_name = "DIR_OR_URL", conflicts_with = "target")]
    from: Option<Location>,
    /// With --from: file of encryption keys.
    #[arg(long, env = "ORBIT_BACKUP_KEY_FILE", value_name = "FILE")]
    backup_key_file: Option<PathBuf>,
    /// With --from: AWS credentials file; defaults to the AWS_* variables or the machine's role.
    #[arg(long, env = "ORBIT_BACKUP_CREDENTIALS_FILE", value_name = "FILE")]
    backup_credentials_file: Option<PathBuf>,
    /// With --from: CA certificates of an https S3 endpoint.
    #[arg(long, env = "ORBIT_BACKUP_CA", value_name = "FILE")]
    backup_ca: Option<PathBuf>,
}

impl Source {
    /// Opens the target of `--from`, if it is given.
    pub(super) fn direct(&self, output: &mut Output) -> Result<Option<Target>, Error> {
        let Some(location) = &self.from else { return Ok(None) };
        if matches!(location, Location::Folder(folder) if !folder.is_dir()) {
            return Err(Error::Usage(format!("{location} is not a folder")));
        }
        let (key, credentials) = (self.backup_key_file.clone(), self.backup_credentials_file.clone());
        let files = BackupFiles { key, credentials, ca: self.backup_ca.clone() };
        if let Some(warning) = ignored_variables(location, &files) {
            output.note(format_args!("warning: {warning}"));
        }
        Ok(Some(Target::open(location, &files).map_err(config::Error::Together)?))
    }
}

/// Converts a local result to the response that a node would have sent for it.
pub(super) fn response(result: orbit_actors::error::Result<impl Name>) -> Result<Response, Error> {
    let message = reflect(&result.map_err(orbit_server::internal::error::Error::from)?)?;
    let text = serde_json::to_string(&Json(&message)).map_err(|error| Error::System(error.to_string()))?;
    Ok(Response::ok(text))
}
