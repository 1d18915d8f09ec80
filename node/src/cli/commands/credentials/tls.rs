//! `orbit tls dev`: creates certificates for tests.

use std::path::PathBuf;

use clap::Subcommand;

use crate::cli::Error;
use crate::cli::output::Output;

/// Create certificates for tests.
#[derive(Debug, clap::Args)]
pub(crate) struct Tls {
    #[command(subcommand)]
    command: TlsCommand,
}

#[derive(Debug, Subcommand)]
enum TlsCommand {
    /// Create a test CA, one certificate for all nodes, and client certificates. Existing files are kept.
    Dev {
        /// Output directory.
        #[arg(default_value = "tls")]
        dir: PathBuf,
        /// Host name or IP address at which clients reach a node, in addition to localhost. May be repeated.
        #[arg(long = "host", value_name = "HOST", value_delimiter = ',', value_parser = host)]
        hosts: Vec<String>,
        /// Name of a client certificate. May be repeated.
        #[arg(long = "client", value_name = "NAME", value_delimiter = ',', value_parser = client)]
        clients: Vec<String>,
    },
}

impl Tls {
    pub(crate) fn run(&self, output: &mut Output) -> Vec<Error> {
        let TlsCommand::Dev { dir, hosts, clients } = &self.command;
        let files = match orbit_server::internal::create_dev_certificates(dir, hosts, clients) {
            Ok(files) => files,
            Err(error) => return vec![Error::Output { file: dir.display().to_string(), error: error.to_string() }],
        };
        for (file, is_new) in files {
            let state = if is_new { "created" } else { "unchanged; delete it to issue it again" };
            output.line(format_args!("{}: {state}", file.display()));
        }
        Vec::new()
    }
}

fn host(text: &str) -> Result<String, &'static str> {
    let name = rustls::pki_types::ServerName::try_from(text.strip_prefix("*.").unwrap_or(text));
    name.map(|_| text.to_owned()).map_err(|_| "expected a host name or IP address, without scheme and port")
}

/// Validates a client name, which is also used as a file name.
fn client(text: &str) -> Result<String, &'static str> {
    if !(1..=64).contains(&text.len())
        || !text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte))
    {
        return Err("expected 1 to 64 characters of A-Z a-z 0-9 - _ .");
    }
    if ["ca", "node"].contains(&text) || text.ends_with("-key") {
        return Err("ca, node and names that end in -key are reserved");
    }
    Ok(text.to_owned())
}
