//! `orbit proto --out DIR`: writes this version's `.proto` files.

use std::path::{Path, PathBuf};

use crate::cli::Error;
use crate::cli::output::Output;

/// Write the .proto files of the gRPC services, for generating clients and workers.
#[derive(Debug, clap::Args)]
pub(crate) struct Proto {
    /// Output directory; it is created if missing, and existing files are overwritten.
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
}

impl Proto {
    pub(crate) fn run(&self, output: &mut Output) -> Vec<Error> {
        let mut errors = Vec::new();
        for (name, text) in orbit_wire::PUBLIC {
            let path = self.out.join(name);
            match write(&path, text) {
                Ok(()) => output.line(path.display()),
                Err(error) => {
                    errors.push(Error::Output { file: path.display().to_string(), error: error.to_string() });
                }
            }
        }
        errors
    }
}

fn write(path: &Path, text: &str) -> std::io::Result<()> {
    if let Some(directory) = path.parent() {
        std::fs::create_dir_all(directory)?;
    }
    std::fs::write(path, text)
}
