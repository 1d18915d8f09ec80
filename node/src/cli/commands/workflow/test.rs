//! `orbit test F…`: runs test cases with mocked tasks and simulated time.

use std::path::PathBuf;
use std::sync::Arc;

use workflow::case::{Case, Checks, Report, duration};
use workflow::document::Fault;
use workflow::internal::working::{LoadedDefinition, case_warnings, parse_cases, run_case, with_workers};

use super::function_workers::{FunctionWorkers, WorkerArgs};
use super::junit;
use crate::cli::Error;
use crate::cli::args::source::{self, Pair};
use crate::cli::output::{Output, counted, wording};

/// Run workflow test cases with mocked tasks and simulated time.
#[derive(Debug, clap::Args)]
pub(crate) struct Test {
    /// Workflow documents, their test case files (.test.yaml), or directories that contain them.
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Run only the cases whose name contains this text.
    #[arg(long, value_name = "NAME")]
    only: Option<String>,
    #[command(flatten)]
    workers: WorkerArgs,
    /// Show every event with its simulated time.
    #[arg(short, long)]
    verbose: bool,
    /// Write the results as JUnit XML as well.
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,
}

/// The results of one test file.
pub(crate) struct Suite {
    pub(crate) file: String,
    pub(crate) reports: Vec<Report>,
    /// Set if the file could not run.
    pub(crate) broken: Option<Broken>,
}

/// The error for a file that cannot be used, with the validation errors that were printed for it.
type Unusable = (Box<Error>, Vec<String>);

/// The reason why a test file could not run.
pub(crate) struct Broken {
    pub(crate) sentence: String,
    /// The errors in the file, each with its position.
    pub(crate) faults: Vec<String>,
}

impl Suite {
    fn broken(file: String, error: &Error, faults: Vec<String>) -> Self {
        Self { file, reports: Vec::new(), broken: Some(Broken { sentence: error.to_string(), faults }) }
    }
}

impl Test {
    pub(crate) fn run(&self, output: &mut Output) -> Vec<Error> {
        let workers = match self.workers.start() {
            Ok(workers) => workers,
            Err(error) => return vec![*error],
        };
        let (mut errors, mut suites) = (Vec::new(), Vec::new());
        let mut broken = |file: String, (error, faults): Unusable, suites: &mut Vec<Suite>| {
            suites.push(Suite::broken(file, &error, faults));
            errors.push(*error);
        };
        let mut pairs = Vec::new();
        for path in &self.files {
            match workers.pairs(path) {
                Ok(found) => pairs.extend(found),
                Err(error) => broken(path.display().to_string(), (Box::new(error.into()), Vec::new()), &mut suites),
            }
        }
        for (at, pair) in pairs.iter().enumerate() {
            // Run a file only once, even if it was named twice.
            if pairs[..at].contains(pair) {
                continue;
            }
            let file = pair.cases.display().to_string();
            match self.run_pair(pair, &workers, &file, output) {
                Ok(reports) => suites.push(Suite { file, reports, broken: None }),
                Err(refused) => broken(file, refused, &mut suites),
            }
        }
        let all = || suites.iter().flat_map(|suite: &Suite| &suite.reports);
        let (count, failed) = (all().count(), all().filter(|report| !report.passed()).count());
        if count > 0 {
            let documents = suites.iter().filter(|suite| !suite.reports.is_empty()).count();
            let run = wording::cases_run(counted(count, "case"), counted(documents, "document"));
            output.line(format_args!("{run}: {} passed, {failed} failed", count - failed));
        }
        if let Some(file) = &self.junit
            && let Err(error) = junit::write(file, &suites)
        {
            errors.push(Error::Output { file: file.display().to_string(), error: error.to_string() });
        }
        errors.extend(workers.errors());
        if failed > 0 {
            errors.push(Error::CasesFailed { failed, cases: counted(count, "case") });
        }
        if count == 0 && errors.is_empty() {
            errors.push(Error::NoCases(match &self.only {
                Some(name) => format!("no case has {name:?} in its name; `--only` takes a name or a part of one"),
                None => "no test cases found in the given paths; test case files end in .test.yaml".to_owned(),
            }));
        }
        errors
    }

    fn run_pair(
        &self,
        pair: &Pair,
        workers: &FunctionWorkers,
        file: &str,
        output: &mut Output,
    ) -> Result<Vec<Report>, Unusable> {
        let unusable = |error: source::Error| (Box::new(error.into()), Vec::new());
        let definitions = workers.definitions(&pair.document).map_err(unusable)?;
        let definitions =
            definitions.map_err(|faults| refused(&pair.document.display().to_string(), faults.list(), output))?;
        let cases = match source::read(&pair.cases).map_err(unusable)? {
            Ok(text) => parse_cases(&text, &definitions).map_err(|faults| refused(file, faults.list(), output))?,
            Err(fault) => return Err(refused(file, &[fault], output)),
        };
        let wanted = |case: &Case| self.only.as_ref().is_none_or(|part| case.name.contains(part.as_str()));
        let cases = cases.into_iter().filter(wanted).map(|case| with_workers(case, &workers.handles()));
        Ok(cases.map(|case| self.run_case(&case, &definitions, file, output)).collect())
    }

    fn run_case(&self, case: &Case, definitions: &[Arc<LoadedDefinition>], file: &str, output: &mut Output) -> Report {
        let report = run_case(case, definitions, Checks::Expectations);
        let word = if report.passed() { "ok  " } else { "FAIL" };
        let length = wording::case_length(counted(report.events, "event"), duration(report.simulated_ms));
        output.line(format_args!("{word} {file}: {} ({length})", report.name));
        if self.verbose {
            for moment in &report.timeline {
                let gap = if moment.values.is_empty() { "" } else { "  " };
                output.line(format_args!("{moment}{gap}{}", moment.values));
            }
        }
        for difference in &report.differences {
            wording::difference(difference).split('\n').for_each(|line| output.line(format_args!("     {line}")));
        }
        for note in &report.notes {
            output.line(format_args!("     note: {note}"));
        }
        output.warnings(&format!("{file}: {}", report.name), &case_warnings(case, &report));
        report
    }
}

/// Prints the validation errors of a file. The returned lines, which go into the JUnit report, keep the wording of
/// earlier releases.
fn refused(file: &str, faults: &[Fault], output: &mut Output) -> Unusable {
    let lines: Vec<_> = faults.iter().map(|fault| format!("{file}:{fault}")).collect();
    faults.iter().for_each(|fault| output.line(format_args!("{file}:{}", wording::fault(fault))));
    (Box::new(Error::Faults { faults: counted(faults.len(), "error"), files: file.to_owned() }), lines)
}
