//! A backtest over exported histories, which needs no node.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use orbit_actors::internal::BacktestReport;
use orbit_wire::api as pb;
use workflow::document::Format;
use workflow::internal::working::{LoadedDefinition, backtest};

use crate::cli::Error;
use crate::cli::args::source;
use crate::cli::commands::execution::export::HistoryExport;

pub(super) fn test(
    candidate: &Arc<LoadedDefinition>,
    paths: &[PathBuf],
) -> Result<pb::BacktestWorkflowResponse, Error> {
    let mut report = BacktestReport::new(&candidate.name);
    for path in paths {
        for file in history_files(path)? {
            let export = HistoryExport::read(&file)?;
            export.require_payloads()?;
            let events = export.events().map_err(|why| Error::NoHistory { file: file.display().to_string(), why })?;
            report.add(&export.execution_id, backtest(candidate, &export.execution_id, &events));
        }
    }
    Ok(report.finish())
}

/// The JSON files of a directory in order, or else the path itself.
fn history_files(path: &Path) -> Result<Vec<PathBuf>, source::Error> {
    if !path.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let files = path.read_dir().and_then(|entries| entries.map(|entry| entry.map(|entry| entry.path())).collect());
    let mut files: Vec<PathBuf> = files.map_err(|error| source::Error::Unreadable { path: path.to_owned(), error })?;
    files.retain(|file| source::format(file) == Some(Format::Json));
    files.sort();
    Ok(files)
}
