//! `orbit man DIR`.

use std::path::PathBuf;

use crate::cli::output::Output;
use crate::cli::{Error, definition};

/// Write a manual page for each command.
#[derive(Debug, clap::Args)]
pub(crate) struct Man {
    /// Output directory.
    dir: PathBuf,
}

impl Man {
    pub(crate) fn run(&self, _output: &mut Output) -> Vec<Error> {
        let written =
            std::fs::create_dir_all(&self.dir).and_then(|()| clap_mangen::generate_to(definition(), &self.dir));
        let failed =
            |error: std::io::Error| Error::Output { file: self.dir.display().to_string(), error: error.to_string() };
        written.map_err(failed).err().into_iter().collect()
    }
}
