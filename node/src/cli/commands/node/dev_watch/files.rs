//! The workflow documents below a directory.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use workflow::definition::Definition;

use crate::cli::args::source;
use crate::cli::output::wording;

/// Directories of dependencies and build output. Hidden ones are skipped too.
const SKIPPED: [&str; 4] = ["node_modules", "target", "vendor", "venv"];

/// The modification time and the size of each file.
type Stamps = BTreeMap<PathBuf, (SystemTime, u64)>;

#[derive(Default)]
pub(super) struct Files {
    directory: PathBuf,
    seen: Stamps,
    loaded: Stamps,
    /// The last valid content of each file.
    documents: BTreeMap<PathBuf, Vec<Definition>>,
}

impl Files {
    pub(super) fn new(directory: &Path) -> Self {
        Self { directory: directory.to_owned(), ..Self::default() }
    }

    /// Loads the saved files. Returns true if a document may have changed.
    pub(super) fn scan(&mut self) -> bool {
        let (mut stamps, known) = (Stamps::new(), self.documents.len());
        collect(&self.directory, &mut stamps, &mut HashSet::new());
        self.documents.retain(|path, _| stamps.contains_key(path));
        self.loaded.retain(|path, _| stamps.contains_key(path));
        let mut has_changed = self.documents.len() != known;
        for (path, stamp) in &stamps {
            // Wait until two scans agree, because the first half of a document can be valid.
            if self.seen.get(path) == Some(stamp) && self.loaded.insert(path.clone(), *stamp) != Some(*stamp) {
                has_changed |= self.load(path);
            }
        }
        self.seen = stamps;
        has_changed
    }

    fn load(&mut self, path: &Path) -> bool {
        let file = path.display();
        if path.is_symlink() && !path.exists() {
            tracing::warn!("{file}: not watched, because the target of this link does not exist");
            return self.documents.remove(path).is_some();
        }
        match source::compile(path) {
            Ok(Ok(compiled)) => {
                let warnings = compiled.iter().flat_map(|document| &document.compiled.warnings);
                warnings.for_each(|warning| tracing::warn!("{file}:{warning}"));
                self.documents.insert(path.to_owned(), compiled.into_iter().map(|it| it.compiled.definition).collect());
                return true;
            }
            Ok(Err(faults)) if self.documents.contains_key(path) || may_be_workflow(path) => {
                faults.list().iter().for_each(|fault| tracing::error!("{file}:{}", wording::fault(fault)));
                tracing::error!("{file}: not deployed; any earlier version stays in use");
            }
            Ok(Err(_)) => {}
            Err(error) => tracing::error!("{error}"),
        }
        false
    }

    /// The valid files. Two files with the same workflow and version are reported and left out.
    pub(super) fn valid(&self) -> Vec<(&Path, &[Definition])> {
        let (mut owners, mut ambiguous) = (HashMap::new(), Vec::new());
        for (path, documents) in &self.documents {
            for Definition { name, version, .. } in documents {
                if let Some(other) = owners.insert((name, version), path) {
                    tracing::error!("{}: not deployed: {} also has {name} {version}", path.display(), other.display());
                    ambiguous.extend([path, other]);
                }
            }
        }
        let distinct = self.documents.iter().filter(|(path, _)| !ambiguous.contains(path));
        distinct.map(|(path, documents)| (path.as_path(), documents.as_slice())).collect()
    }
}

/// False for other YAML and JSON files of a project, such as `package.json`.
fn may_be_workflow(path: &Path) -> bool {
    !matches!(source::read(path), Ok(Ok(text)) if !text.contains("steps"))
}

/// Each directory is visited once, however many symbolic links lead to it.
fn collect(directory: &Path, stamps: &mut Stamps, visited: &mut HashSet<PathBuf>) {
    if !directory.canonicalize().is_ok_and(|real| visited.insert(real)) {
        return;
    }
    let mut entries = Vec::from_iter(std::fs::read_dir(directory).into_iter().flatten().flatten());
    // The same path must lead to a file in every scan.
    entries.sort_by_key(std::fs::DirEntry::file_name);
    for entry in entries {
        let (path, name) = (entry.path(), entry.file_name());
        if name.as_encoded_bytes().starts_with(b".") || SKIPPED.iter().any(|skipped| name == *skipped) {
            continue;
        }
        if path.is_dir() {
            collect(&path, stamps, visited);
        } else if path.is_symlink() && !path.exists() {
            stamps.insert(path, (SystemTime::UNIX_EPOCH, 0));
        } else if source::format(&path).is_some()
            && !source::is_test_file(&path)
            && !name.as_encoded_bytes().ends_with(b".schema.json")
            && let Some(file) = std::fs::metadata(&path).ok().filter(std::fs::Metadata::is_file)
        {
            stamps.insert(path, (file.modified().unwrap_or(SystemTime::UNIX_EPOCH), file.len()));
        }
    }
}
