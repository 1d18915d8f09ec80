//! `orbit backtest FILE [HISTORY…]`: runs a candidate document over recorded executions.

use std::path::PathBuf;

use orbit_server::internal::{Json, reflect};
use orbit_wire::api as pb;
use workflow::internal::CompiledDocument;

use crate::cli::Error;
use crate::cli::args::remote::{Remote, block_on};
use crate::cli::args::{filter, help, source, suggestion};
use crate::cli::output::{Output, OutputFormat, counted, wording};

mod cluster;
mod files;

/// Run a changed document over recorded executions, and report what it would do differently.
#[derive(Debug, clap::Args)]
#[command(after_help = help::BACKTEST)]
pub(crate) struct Backtest {
    /// The candidate workflow document. It need not be deployed.
    file: PathBuf,
    /// Files written by `orbit history ID --output json`, or directories of them; they are tested offline. Without
    /// any, the cluster tests its executions of the workflow.
    #[arg(value_name = "HISTORY", conflicts_with_all = ["filter", "limit"])]
    histories: Vec<PathBuf>,
    /// Test only matching executions. The keys are those of `orbit migrate --filter`.
    #[arg(long, value_name = "KEY=VALUE,…", value_parser = filter::parse)]
    filter: Vec<filter::Conditions>,
    /// Maximum number of executions to test.
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u64).range(1..))]
    limit: u64,
    /// The workflow to test, if the file has several.
    #[arg(long, value_name = "NAME")]
    workflow: Option<String>,
    #[command(flatten)]
    remote: Remote,
}

impl Backtest {
    pub(crate) fn run(&self, output: &mut Output) -> Vec<Error> {
        let result = self.test(output).and_then(|report| self.report(&report, output));
        result.inspect_err(|error| self.remote.show_refusal(error, output)).err().into_iter().collect()
    }

    fn test(&self, output: &mut Output) -> Result<pb::BacktestWorkflowResponse, Error> {
        let mut conditions = filter::combine(&self.filter)?;
        let candidate = self.candidate(self.workflow.as_deref().or(conditions.get("workflow").copied()), output)?;
        if !self.histories.is_empty() {
            return files::test(&candidate.into_definition(), &self.histories);
        }
        let name = candidate.compiled.definition.name.as_str();
        if *conditions.entry("workflow").or_insert(name) != name {
            return Err(Error::Usage("--workflow and --filter name different workflows".to_owned()));
        }
        block_on(cluster::test(self, &candidate.compiled, &filter::message(&conditions)?, output))?
    }

    /// Compiles the file and selects one of its documents.
    fn candidate(&self, workflow: Option<&str>, output: &mut Output) -> Result<CompiledDocument, Error> {
        let file = self.file.display();
        let mut documents = source::compile(&self.file)?.map_err(|faults| {
            faults.list().iter().for_each(|fault| output.note(format_args!("{file}:{}", wording::fault(fault))));
            Error::Faults { faults: counted(faults.list().len(), "error"), files: counted(1, "file") }
        })?;
        let names: Vec<_> = documents.iter().map(|document| document.compiled.definition.name.clone()).collect();
        documents.retain(|document| workflow.is_none_or(|name| document.compiled.definition.name == name));
        Err(Error::Usage(match (documents.len(), workflow) {
            (1, _) => return Ok(documents.remove(0)),
            (0, Some(name)) => {
                let suggestion = suggestion::did_you_mean(name, names.iter().map(String::as_str));
                format!("{file} has no workflow {name}{suggestion}")
            }
            (_, Some(name)) => format!("{file} has several versions of {name}; put the candidate into its own file"),
            (_, None) => format!("{file} has several workflows ({}); choose one with --workflow", names.join(", ")),
        }))
    }

    /// Prints the report. Fails if it has differences, or if nothing was tested.
    fn report(&self, report: &pb::BacktestWorkflowResponse, output: &mut Output) -> Result<(), Error> {
        if self.remote.output == OutputFormat::Table {
            print(report, output);
        } else {
            let text = serde_json::to_string(&Json(&reflect(report)?));
            self.remote.show_text(self.remote.output, &text.map_err(|error| Error::System(error.to_string()))?, output);
        }
        match (report.changed, report.unchanged) {
            (0, 0) => Err(Error::NothingTested(report.workflow.clone())),
            (0, _) => Ok(()),
            (changed, _) => Err(Error::BacktestDiffers(counted(changed as usize, "execution"))),
        }
    }
}

fn print(report: &pb::BacktestWorkflowResponse, output: &mut Output) {
    let pb::BacktestWorkflowResponse { workflow, unchanged, changed, untested, groups, .. } = report;
    let total = unchanged + changed + untested;
    let untested = if *untested > 0 { format!(", {untested} untested") } else { String::new() };
    let executions = counted(total as usize, "execution");
    output.line(format_args!("{executions} of {workflow}: {changed} changed, {unchanged} unchanged{untested}."));
    for pb::BacktestGroup { kind, message, count, examples, .. } in groups {
        let label = if kind == "untested" { "untested: " } else { "" };
        output.line(format_args!("  {count} of {total} {label}{message}"));
        for pb::BacktestExample { execution_id, detail } in examples {
            let detail = detail.as_ref().map(|detail| format!("  {detail}")).unwrap_or_default();
            output.line(format_args!("      {execution_id}{detail}"));
        }
    }
}
