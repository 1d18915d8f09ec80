//! File arguments: reading documents and pairing them with their test files.

use std::borrow::Cow;
use std::io;
use std::path::{Path, PathBuf};

use orbit_server::internal::encoding;
use workflow::document::{Fault, Faults, Format};
use workflow::internal::{CompiledDocument, compile_documents};

/// Suffix of test files.
const CASES: &str = ".test.yaml";
/// Extensions of workflow documents.
const ENDINGS: [&str; 3] = [".yaml", ".yml", ".json"];

/// File arguments, with or without `-f`.
#[derive(Debug, clap::Args)]
pub(crate) struct Files {
    /// Workflow documents (.yaml, .yml, .json).
    #[arg(required_unless_present = "filename", value_name = "FILE")]
    files: Vec<PathBuf>,
    /// The same as a FILE argument; may be repeated.
    #[arg(short, long, alias = "file", value_name = "FILE")]
    filename: Vec<PathBuf>,
}

impl Files {
    pub(crate) fn paths(&self) -> impl Iterator<Item = &PathBuf> {
        self.filename.iter().chain(&self.files)
    }
}

/// A file cannot be used.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("FILE_NOT_FOUND: {} does not exist; check the path", .0.display())]
    Missing(PathBuf),
    #[error("NOT_A_FILE: {} is a directory; pass the files in it", .0.display())]
    Directory(PathBuf),
    #[error("FILE_UNREADABLE: {} could not be read: {error}; check its permissions", .path.display())]
    Unreadable { path: PathBuf, error: io::Error },
    #[error("UNKNOWN_ENDING: {} has an unsupported extension; use .yaml, .yml or .json", .0.display())]
    Ending(PathBuf),
    #[error("NO_CASES: {} has no test cases; add them to {}", .document.display(), .cases.display())]
    NoCases { document: PathBuf, cases: PathBuf },
    #[error(
        "NO_DOCUMENT: the test cases {} have no workflow document; expected it at {}",
        .cases.display(),
        .document.display()
    )]
    NoDocument { cases: PathBuf, document: PathBuf },
}

impl Error {
    pub(super) fn of_io(path: &Path, error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::NotFound => Self::Missing(path.to_owned()),
            _ => Self::Unreadable { path: path.to_owned(), error },
        }
    }

    /// True if the argument is wrong, as opposed to the file being unreadable.
    pub(crate) fn is_usage(&self) -> bool {
        !matches!(self, Self::Unreadable { .. })
    }
}

/// Reads a text file. The outer error means that the file cannot be read. The inner error gives the position of invalid
/// encoding.
pub(crate) fn read(path: &Path) -> Result<Result<String, Fault>, Error> {
    if path.is_dir() {
        return Err(Error::Directory(path.to_owned()));
    }
    let bytes = std::fs::read(path).map_err(|error| Error::of_io(path, error))?;
    Ok(decode(&bytes))
}

/// The text of a file or of stdin, or the position of its first invalid byte.
pub(crate) fn decode(bytes: &[u8]) -> Result<String, Fault> {
    encoding::decode(bytes).map(Cow::into_owned).map_err(|error| {
        let line = error.valid.matches('\n').count() + 1;
        let column = error.valid.rsplit('\n').next().map_or(0, |line| line.chars().count()) + 1;
        Fault {
            message: format!("{error}; save the file as UTF-8"),
            line: u32::try_from(line).unwrap_or(u32::MAX),
            column: u32::try_from(column).unwrap_or(u32::MAX),
            path: String::new(),
            suggestion: None,
        }
    })
}

/// The format that a file's extension names, in any letter case.
pub(crate) fn format(path: &Path) -> Option<Format> {
    match path.extension()?.to_ascii_lowercase().to_str()? {
        "json" => Some(Format::Json),
        "yaml" | "yml" => Some(Format::Yaml),
        _ => None,
    }
}

/// Compiles the documents of a file.
pub(crate) fn compile(path: &Path) -> Result<Result<Vec<CompiledDocument>, Faults>, Error> {
    let format = match format(path) {
        Some(format) => format,
        None if path.exists() && !path.is_dir() => return Err(Error::Ending(path.to_owned())),
        // The file is missing or is a directory. Assume YAML and let `read` report that, which is more useful than an
        // error about the extension.
        None => Format::Yaml,
    };
    Ok(match read(path)? {
        Ok(text) => compile_documents(&text, format),
        Err(fault) => Err(fault.into()),
    })
}

/// True if the name is that of a test file.
pub(crate) fn is_test_file(path: &Path) -> bool {
    path.file_name().is_some_and(|name| name.to_string_lossy().to_ascii_lowercase().ends_with(CASES))
}

/// A workflow document and its test file.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Pair {
    pub(crate) cases: PathBuf,
    pub(crate) document: PathBuf,
}

/// Finds the document and test file pairs for `path`, which may be a document, a test file, or a directory to search
/// for test files.
pub(crate) fn pairs(path: &Path) -> Result<Vec<Pair>, Error> {
    let complete = |Pair { cases, document }| match document.exists() {
        true => Ok(Pair { cases, document }),
        false => Err(Error::NoDocument { cases, document }),
    };
    pairs_with_optional_documents(path)?.into_iter().map(complete).collect()
}

/// Like [`pairs`], but a document need not exist.
pub(crate) fn pairs_with_optional_documents(path: &Path) -> Result<Vec<Pair>, Error> {
    if path.is_dir() {
        let mut files = Vec::new();
        cases_below(path, &mut files)?;
        files.sort();
        return Ok(files.into_iter().map(pair_of_cases).collect());
    }
    if !path.exists() {
        return Err(Error::Missing(path.to_owned()));
    }
    if is_test_file(path) {
        return Ok(vec![pair_of_cases(path.to_owned())]);
    }
    let document = path.to_owned();
    let stem = path.file_stem().unwrap_or_default().to_string_lossy();
    match sibling(path, &stem, CASES) {
        Some(cases) => Ok(vec![Pair { cases, document }]),
        None => Err(Error::NoCases { document, cases: path.with_extension(&CASES[1..]) }),
    }
}

fn pair_of_cases(cases: PathBuf) -> Pair {
    let name = cases.file_name().unwrap_or_default().to_string_lossy().into_owned();
    let stem = name.get(..name.len().saturating_sub(CASES.len())).unwrap_or(&name);
    let document = ENDINGS.into_iter().find_map(|ending| sibling(&cases, stem, ending));
    Pair { document: document.unwrap_or_else(|| cases.with_file_name(format!("{stem}.yaml"))), cases }
}

/// Finds the file next to `path` that has this stem and extension. The extension may be in any letter case, and lower
/// case is preferred.
fn sibling(path: &Path, stem: &str, ending: &str) -> Option<PathBuf> {
    let exact = path.with_file_name(format!("{stem}{ending}"));
    if exact.exists() {
        return Some(exact);
    }
    let names = std::fs::read_dir(path.with_file_name(".")).ok()?.filter_map(|entry| Some(entry.ok()?.file_name()));
    let has_ending = |name: &str| name.strip_prefix(stem).is_some_and(|rest| rest.eq_ignore_ascii_case(ending));
    names.filter(|name| has_ending(&name.to_string_lossy())).min().map(|name| path.with_file_name(name))
}

/// Collects the test files below `dir` recursively. Symbolic links to directories are not followed, because they may
/// form a cycle.
fn cases_below(dir: &Path, files: &mut Vec<PathBuf>) -> Result<(), Error> {
    let unreadable = |error| Error::Unreadable { path: dir.to_owned(), error };
    for entry in std::fs::read_dir(dir).map_err(unreadable)? {
        let entry = entry.map_err(unreadable)?;
        let path = entry.path();
        if entry.file_type().map_err(unreadable)?.is_dir() {
            cases_below(&path, files)?;
        } else if is_test_file(&path) {
            files.push(path);
        }
    }
    Ok(())
}
