//! Reads a secret from a file or stdin, which keeps it out of the process list and the shell's history.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use super::source;
use crate::cli::Error;

const FILE_BYTES_MAX: u64 = 16 << 10;

/// The only line of a file, or of stdin for `-`, without a byte order mark and surrounding white space.
pub(crate) fn read(path: &Path) -> Result<String, Error> {
    let (is_stdin, mut bytes) = (path == Path::new("-"), Vec::new());
    let mut fill = |from: &mut dyn Read| from.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes);
    let read = if is_stdin { fill(&mut io::stdin()) } else { File::open(path).and_then(|mut file| fill(&mut file)) };
    let length = read.map_err(|error| source::Error::of_io(path, error))?;
    let name = if is_stdin { "stdin".into() } else { path.to_string_lossy() };
    let problem = match source::decode(&bytes).as_deref().map(str::trim) {
        _ if length as u64 > FILE_BYTES_MAX => "is too long",
        Err(_) => "is not text",
        Ok("") => "is empty",
        Ok(text) if text.contains(['\n', '\r']) => "has several lines",
        Ok(text) => return Ok(text.to_owned()),
    };
    Err(Error::Usage(format!("{name} {problem}; expected one line with the secret")))
}
