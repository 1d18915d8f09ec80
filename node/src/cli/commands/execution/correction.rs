//! The options with which `orbit redrive` and `orbit rerun` correct an input.

use serde::Serialize;
use workflow::value::Payload;

use crate::cli::Error;
use crate::cli::args::values;

#[derive(Debug, clap::Args)]
pub(super) struct CorrectionOptions {
    /// The whole corrected workflow input: JSON, @FILE, or @- for stdin.
    #[arg(long, value_name = "JSON")]
    input: Option<String>,
    /// Allow the input to change the compensation of work that began with the old one.
    #[arg(long, requires = "input")]
    change_compensations: bool,
}

/// The fields of a request. They are sent only with an input, because an older node refuses them.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Correction {
    input: Payload,
    change_compensations: bool,
}

impl CorrectionOptions {
    pub(super) fn read(&self) -> Result<Option<Correction>, Error> {
        match self.input.as_deref().map(values::payload).transpose()? {
            Some(input) if input.is_null() => Err(Error::Usage("--input must not be null".to_owned())),
            input => Ok(input.map(|input| Correction { input, change_compensations: self.change_compensations })),
        }
    }
}
