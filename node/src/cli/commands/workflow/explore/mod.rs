//! `orbit explore F…`: searches for variations of test cases that break a workflow.

mod append;
mod junit;

use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::Serialize;
use workflow::document::Fault;
use workflow::internal::{Exploration, ExploreError, ExploreOptions, RunBatch, explore};

use super::function_workers::{FunctionWorkers, WorkerArgs};
use crate::cli::Error;
use crate::cli::args::source::{self, Pair};
use crate::cli::args::{help, values};
use crate::cli::output::progress::Progress;
use crate::cli::output::{Output, OutputFormat, counted, wording};

/// The usual stack of a main thread, on which `orbit test` runs the same cases.
const STACK_BYTES: usize = 8 << 20;

/// Search for failures, cancels and timings that break a workflow.
#[derive(Debug, clap::Args)]
#[command(after_help = help::EXPLORE)]
pub(crate) struct Explore {
    /// Workflow documents, their test case files (.test.yaml), or directories of test case files.
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Vary only the cases whose name contains this text.
    #[arg(long, value_name = "NAME")]
    only: Option<String>,
    /// Vary a case with this input and default mocks: JSON, @FILE, or @- for stdin.
    #[arg(long, value_name = "JSON", conflicts_with = "only")]
    input: Option<String>,
    /// Tasks or steps whose effect may stay or repeat, separated by commas.
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    harmless: Vec<String>,
    /// Also try an operator's actions: pauses, forced cancels, redrives, ended attempts, corrections and reruns.
    #[arg(long)]
    operators: bool,
    /// Maximum number of deviations in one run.
    #[arg(long, value_name = "N", default_value_t = ExploreOptions::default().depth)]
    depth: usize,
    /// Maximum number of runs per case.
    #[arg(long, value_name = "N", default_value = "100000")]
    max_runs: NonZeroUsize,
    /// Stop each run at this simulated time, such as 90d.
    #[arg(long, value_name = "DURATION", value_parser = values::duration)]
    until: Option<Duration>,
    #[command(flatten)]
    workers: WorkerArgs,
    /// Append the failing cases to the test case file.
    #[arg(long)]
    write: bool,
    /// Write the results as JUnit XML as well.
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = OutputFormat::Table)]
    output: OutputFormat,
}

#[derive(Default, Serialize)]
struct Results {
    documents: Vec<Document>,
}

#[derive(Default, Serialize)]
struct Document {
    file: String,
    /// The reason why the file was not explored.
    error: Option<String>,
    /// Validation errors, each with its position.
    faults: Vec<String>,
    #[serde(flatten)]
    exploration: Option<Exploration>,
}

impl Explore {
    pub(crate) fn run(&self, output: &mut Output) -> Vec<Error> {
        let workers = match self.workers.start() {
            Ok(workers) => workers,
            Err(error) => return vec![*error],
        };
        let options = match self.input.as_deref().map(values::payload).transpose() {
            Ok(input) => ExploreOptions {
                depth: self.depth,
                runs_max: self.max_runs.get(),
                only: self.only.clone(),
                input,
                workers: workers.handles(),
                harmless: self.harmless.clone(),
                until_ms: self.until.map(|until| u64::try_from(until.as_millis()).unwrap_or(u64::MAX)),
                operators: self.operators,
                observer: None,
            },
            Err(error) => return vec![error],
        };
        let (mut results, mut errors) = (Results::default(), Vec::new());
        for pair in self.pairs(&workers, &mut results, &mut errors) {
            let file = if pair.document.exists() { &pair.document } else { &pair.cases };
            let mut document = Document { file: file.display().to_string(), ..Document::default() };
            match explore_pair(&pair, &workers, &options, &mut document.faults) {
                Ok(exploration) if exploration.cases.is_empty() => continue,
                Ok(exploration) => document.exploration = Some(exploration),
                Err(error) => {
                    document.error = Some(error.to_string());
                    errors.push(*error);
                }
            }
            if self.output == OutputFormat::Table {
                let gap = (!results.documents.is_empty()).then(String::new);
                let report = document.exploration.iter().flat_map(|it| it.lines(&document.file));
                gap.into_iter().chain(document.faults.clone()).chain(report).for_each(|line| output.line(line));
                output.flush();
            }
            if let Some(exploration) = document.exploration.as_ref().filter(|_| self.write) {
                match append::append(&pair.cases, exploration) {
                    Ok(0) => {}
                    Ok(n) => output.note(format_args!("Added {} to {}.", counted(n, "case"), pair.cases.display())),
                    Err(error) => errors.push(unwritable(&pair.cases, &error)),
                }
            }
            results.documents.push(document);
        }
        errors.extend(workers.errors());
        self.finish(&results, &mut errors, output);
        errors
    }

    /// The documents to explore, each once. A document's test file need not exist.
    fn pairs(&self, workers: &FunctionWorkers, results: &mut Results, errors: &mut Vec<Error>) -> Vec<Pair> {
        let mut pairs = Vec::new();
        for path in &self.files {
            match workers.pairs(path) {
                Ok(found) => pairs.extend(found),
                Err(source::Error::NoCases { document, cases }) => pairs.push(Pair { cases, document }),
                Err(error) => {
                    let file = path.display().to_string();
                    results.documents.push(Document { file, error: Some(error.to_string()), ..Document::default() });
                    errors.push(error.into());
                }
            }
        }
        let mut seen = std::collections::BTreeSet::new();
        pairs.retain(|pair| seen.insert(pair.clone()));
        pairs
    }

    fn finish(&self, results: &Results, errors: &mut Vec<Error>, output: &mut Output) {
        if self.output != OutputFormat::Table {
            output.value(self.output, results);
        }
        if let Some(file) = &self.junit {
            errors.extend(junit::write(file, &results.documents).err().map(|error| unwritable(file, &error)));
        }
        let explored = results.documents.iter().filter_map(|document| document.exploration.as_ref());
        let failures: usize = explored.map(Exploration::failures).sum();
        if failures > 0 {
            errors.push(Error::ExploreFailed(counted(failures, "error")));
        }
        if results.documents.is_empty() {
            errors.push(Error::NoCases(match &self.only {
                Some(name) => format!("no case has {name:?} in its name; `--only` takes a name or a part of one"),
                None => "no test cases found in the given paths; name a document and give it `--input`".to_owned(),
            }));
        }
    }
}

/// Explores one document. Validation errors are added to `lines`.
fn explore_pair(
    pair: &Pair,
    workers: &FunctionWorkers,
    options: &ExploreOptions,
    lines: &mut Vec<String>,
) -> Result<Exploration, Box<Error>> {
    let mut invalid = |file: &Path, faults: &[Fault]| {
        lines.extend(faults.iter().map(|fault| format!("{}:{}", file.display(), wording::fault(fault))));
        Error::Faults { faults: counted(faults.len(), "error"), files: file.display().to_string() }
    };
    let compiled = workers.definitions(&pair.document).map_err(Error::from)?;
    let definitions = compiled.map_err(|faults| invalid(&pair.document, faults.list()))?;
    let text = match source::read(&pair.cases) {
        Err(source::Error::Missing(_)) => None,
        read => Some(read.map_err(Error::from)?.map_err(|fault| invalid(&pair.cases, &[fault]))?),
    };
    let (mut progress, cores) = (Progress::new(), std::thread::available_parallelism().map_or(1, NonZeroUsize::get));
    let result = explore(&definitions, text.as_deref(), options, &mut |batch| {
        progress.update(&batch.to_string());
        work_on(batch, cores);
    });
    progress.erase();
    result.map_err(|error| {
        Box::new(match error {
            ExploreError::TestFile(faults) => invalid(&pair.cases, faults.list()),
            ExploreError::Options(message) => Error::Usage(message),
        })
    })
}

fn work_on(batch: &RunBatch<'_>, threads: usize) {
    std::thread::scope(|scope| {
        for _ in 1..threads.min(batch.runs()) {
            // If a thread cannot start, the others do its share.
            let _ = std::thread::Builder::new().stack_size(STACK_BYTES).spawn_scoped(scope, || batch.work());
        }
        batch.work();
    });
}

fn unwritable(file: &Path, error: &std::io::Error) -> Error {
    Error::Output { file: file.display().to_string(), error: error.to_string() }
}
