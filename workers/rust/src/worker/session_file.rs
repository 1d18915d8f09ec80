//! The file that keeps a session id across restarts.

use std::path::PathBuf;
use std::{fs, io};

use crate::Error;

pub(super) struct SessionFile(pub(super) Option<PathBuf>);

impl SessionFile {
    /// Creates a missing file, so that an unwritable path is an error at start-up.
    pub(super) fn load(&self) -> Result<Option<String>, Error> {
        let Some(path) = &self.0 else { return Ok(None) };
        let invalid = |reason: &str| Error::Setup(format!("session file {}: {reason}", path.display()));
        let file = fs::File::options().read(true).append(true).create(true).open(path);
        let text = file.and_then(io::read_to_string).map_err(|error| invalid(&error.to_string()))?;
        let id = text.trim();
        if id.len() > 200 || !id.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(invalid("it does not contain a session id; delete it or choose another path"));
        }
        Ok((!id.is_empty()).then(|| id.to_owned()))
    }

    pub(super) fn store(&self, id: &str) {
        if let Some(path) = &self.0
            && let Err(error) = fs::write(path, id)
        {
            tracing::warn!(path = %path.display(), %error, "cannot write the session file");
        }
    }
}
