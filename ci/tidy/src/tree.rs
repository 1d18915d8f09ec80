//! The repository's text files. Only files that git tracks or would track are included, so build output is ignored.

use std::{collections::BTreeMap, path::Path, process::Command};

/// Why the repository could not be read.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// Listing the files with git failed.
    #[error("git ls-files failed: {0}")]
    Git(String),
    /// A file exists but cannot be read.
    #[error("cannot read {path}: {source}")]
    Read {
        /// The file's path, relative to the repository root.
        path: String,
        /// The underlying error.
        source: std::io::Error,
    },
}

/// Vendored code, which keeps its upstream formatting.
const VENDORED: &str = "cluster-tests/turmoil/src/";

/// File contents by path. Paths are relative to the root and use `/`. Files that are not UTF-8 have no text.
#[derive(Debug, Default)]
pub struct Tree {
    files: BTreeMap<String, String>,
}

impl Tree {
    /// Reads the repository at `root`.
    ///
    /// # Errors
    /// Fails if git fails or a file cannot be read.
    pub fn read(root: &Path) -> Result<Self, Error> {
        let mut tree = Self::default();
        // Skip generated code, which is in folders named `gen` or `_gen`.
        for path in listed(root)?.into_iter().filter(|path| !path.contains("/gen/") && !path.contains("/_gen/")) {
            match std::fs::read(root.join(&path)) {
                Ok(bytes) => {
                    let text = String::from_utf8(bytes).unwrap_or_default();
                    tree.files.insert(path, text);
                }
                // Skip an uncommitted deletion or a nested repository.
                Err(error) if !root.join(&path).is_file() => drop(error),
                Err(source) => return Err(Error::Read { path, source }),
            }
        }
        Ok(tree)
    }

    /// Builds a tree from paths and texts, for testing rules.
    #[must_use]
    pub fn of(files: &[(&str, &str)]) -> Self {
        Self { files: files.iter().map(|(path, text)| ((*path).to_owned(), (*text).to_owned())).collect() }
    }

    /// All files in the order of their paths.
    pub fn files(&self) -> impl Iterator<Item = (&str, &str)> {
        self.files.iter().map(|(path, text)| (path.as_str(), text.as_str()))
    }

    /// The files whose path ends with `ending`.
    pub fn ending<'a>(&'a self, ending: &'a str) -> impl Iterator<Item = (&'a str, &'a str)> {
        self.files().filter(move |(path, _)| path.ends_with(ending))
    }

    /// The text of one file.
    #[must_use]
    pub fn text(&self, path: &str) -> Option<&str> {
        self.files.get(path).map(String::as_str)
    }
}

fn listed(root: &Path) -> Result<Vec<String>, Error> {
    let answer = Command::new("git")
        .args(["ls-files", "-z", "--cached", "--others", "--exclude-standard"])
        .current_dir(root)
        .output()
        .map_err(|error| Error::Git(error.to_string()))?;
    if !answer.status.success() {
        return Err(Error::Git(String::from_utf8_lossy(&answer.stderr).into_owned()));
    }
    let listing = String::from_utf8_lossy(&answer.stdout).into_owned();
    Ok(listing.split('\0').filter(|path| !path.is_empty() && !path.starts_with(VENDORED)).map(str::to_owned).collect())
}
