//! `--write`: appends counterexamples to a test file, in that file's encoding. Its existing bytes do not change.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::path::Path;

use orbit_server::internal::encoding;
use workflow::internal::Exploration;

/// Returns the number of added cases.
pub(super) fn append(file: &Path, exploration: &Exploration) -> io::Result<usize> {
    let bytes = match fs::read(file) {
        Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
        read => read?,
    };
    let appendix = exploration.appendix(&encoding::decode(&bytes).map_err(io::Error::other)?);
    let (text, count) = appendix.ok_or_else(|| io::Error::other("it would not be a valid test file"))?;
    if count > 0 {
        File::options().create(true).append(true).open(file)?.write_all(&encoding::encode_like(&bytes, &text))?;
    }
    Ok(count)
}
