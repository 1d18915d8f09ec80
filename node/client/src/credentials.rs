//! The token and certificates that a command uses to connect to a node.

use std::path::PathBuf;
use std::{env, fmt};

use orbit_server::internal::{ClientFiles, read_text};

/// Help heading of the options that may also precede the command.
pub const GLOBAL_OPTIONS: &str = "Global options";

#[derive(Clone, Default, clap::Args)]
pub struct Credentials {
    /// Authentication token.
    #[arg(long, env = "ORBIT_TOKEN", hide_env_values = true, help_heading = GLOBAL_OPTIONS)]
    pub token: Option<String>,
    /// File that holds the token; it is read for each request, unless a token is given directly.
    #[arg(long, env = "ORBIT_TOKEN_FILE", value_name = "FILE", help_heading = GLOBAL_OPTIONS)]
    pub token_file: Option<PathBuf>,
    /// CA certificates (PEM) that verify an https address; defaults to the system's.
    #[arg(long, env = "ORBIT_CA", value_name = "FILE", help_heading = GLOBAL_OPTIONS)]
    pub ca: Option<PathBuf>,
    /// Client certificate (PEM).
    #[arg(long, env = "ORBIT_CLIENT_CERT", value_name = "FILE", requires = "client_key", help_heading = GLOBAL_OPTIONS)]
    pub client_cert: Option<PathBuf>,
    /// Private key (PEM) of the client certificate.
    #[arg(long, env = "ORBIT_CLIENT_KEY", value_name = "FILE", requires = "client_cert", help_heading = GLOBAL_OPTIONS)]
    pub client_key: Option<PathBuf>,
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Credentials").finish_non_exhaustive()
    }
}

impl Credentials {
    /// Returns the token to send. During a rotation the token file may hold several tokens, and the first one is used.
    pub fn token(&self) -> Result<Option<String>, String> {
        let given = self.token.as_deref().map(str::trim).filter(|token| !token.is_empty());
        let (None, Some(file)) = (given, &self.token_file) else { return Ok(given.map(str::to_owned)) };
        let first = read_text(file)?.lines().map(str::trim).find(|line| !line.is_empty()).map(str::to_owned);
        first.map(Some).ok_or_else(|| format!("{} is empty", file.display()))
    }

    /// True if the variable `ORBIT_TOKEN` overrides the flag `--token-file`. Usually a flag overrides a variable.
    pub fn hides_token_file(&self) -> bool {
        let is_inherited = |token: &String| !token.trim().is_empty() && env::var("ORBIT_TOKEN").as_ref() == Ok(token);
        let is_flag =
            |file: &PathBuf| env::var_os("ORBIT_TOKEN_FILE").is_none_or(|variable| file.as_os_str() != variable);
        self.token.as_ref().is_some_and(is_inherited) && self.token_file.as_ref().is_some_and(is_flag)
    }

    pub fn expects_tls(&self) -> bool {
        self.ca.is_some() || self.client_cert.is_some()
    }

    pub fn tls_files(&self) -> ClientFiles {
        ClientFiles { ca: self.ca.clone(), identity: self.client_cert.clone().zip(self.client_key.clone()) }
    }
}
