//! Confirmation of destructive commands.

use std::io::{self, IsTerminal, Write};

use orbit_server::internal::escape;

use crate::cli::Error;

/// True if a question can be answered.
pub(crate) fn has_terminal() -> bool {
    io::stdin().is_terminal()
}

/// Asks a yes-or-no question at the terminal. Fails unless the answer is yes.
pub(crate) fn ask(question: String) -> Result<(), Error> {
    if !has_terminal() {
        return Err(Error::NotConfirmed(question));
    }
    let mut answer = String::new();
    let result = write!(io::stderr(), "{} [y/N] ", escape(&question)).and_then(|()| io::stdin().read_line(&mut answer));
    result.map_err(|error| Error::System(error.to_string()))?;
    let agreed = ["y", "yes"].contains(&answer.trim().to_lowercase().as_str());
    if agreed { Ok(()) } else { Err(Error::Declined) }
}
