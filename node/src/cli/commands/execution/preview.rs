//! `--dry-run` of cancel, redrive and signal: shows what the command would do.

use orbit_client::migration::{Finding, FindingGroup, merge_groups};
use orbit_client::{Call, Client, Response};
use serde::{Deserialize, Serialize};

use super::bulk::{BulkAction, BulkOptions};
use super::targets::concerns_one_execution;
use crate::cli::Error;
use crate::cli::args::remote::Remote;
use crate::cli::output::progress::Progress;
use crate::cli::output::{Output, OutputFormat, counted};

/// Maximum executions previewed for a filter. Each takes one request.
pub(super) const SAMPLE_MAX: usize = 100;
const TRUNCATED: &str = "does more than a preview can follow";

#[derive(Deserialize)]
struct Preview {
    effects: Vec<Finding>,
    truncated: bool,
    superseded_by: Option<String>,
}

impl Preview {
    fn findings(mut self) -> Vec<Finding> {
        if self.truncated || self.effects.is_empty() {
            let message = if self.truncated { TRUNCATED } else { "starts and stops no step for now" };
            self.effects.push(Finding { kind: None, step: None, message: message.to_owned() });
        }
        self.effects
    }
}

/// The previews of the executions that match a filter.
#[derive(Default, Serialize)]
struct Report {
    total: u64,
    at_least: bool,
    previewed: usize,
    effects: Vec<FindingGroup>,
    refusals: Vec<FindingGroup>,
}

async fn fetch(client: &Client, id: &str, action: &BulkAction<'_>) -> Result<Response, Error> {
    let request = BulkAction { reason: None, on_repeat: None, ..action.clone() };
    Ok(client.send(&Call::read_only_post(["v1", "executions", id, "preview"]).json(&request)).await?)
}

/// Fetches the warnings about an action's migration. Errors are ignored, because the caller may lack the `read` right.
pub(super) async fn warnings(id: &str, client: &Client, action: &BulkAction<'_>) -> Vec<String> {
    let preview = fetch(client, id, action).await.ok().and_then(|response| response.read::<Preview>().ok());
    let effects = preview.into_iter().flat_map(|preview| preview.effects);
    effects.filter(|effect| effect.kind.as_deref() == Some("warning")).map(|effect| effect.message).collect()
}

/// Previews the action on one execution.
pub(super) async fn one(
    id: &str,
    remote: &Remote,
    client: &Client,
    output: &mut Output,
    action: &BulkAction<'_>,
) -> Result<(), Error> {
    let response = fetch(client, id, action).await?;
    remote.show(&response, output, |output, preview: Preview| {
        output.line(format_args!("If you {} {id}, Orbit:", action.action));
        for Finding { message, .. } in preview.findings() {
            output.line(format_args!("  {message}"));
        }
        output.line("Nothing was changed.");
    })?;
    super::forecast::note_undone_work(&response, output);
    Ok(())
}

/// Counts the executions that match the filter, and previews the action on a sample of them.
pub(super) async fn matching(
    bulk: &BulkOptions,
    remote: &Remote,
    client: &Client,
    output: &mut Output,
    action: &BulkAction<'_>,
) -> Result<(), Error> {
    let matches = bulk.matches(client, action).await?;
    let mut report = Report { total: matches.total, at_least: matches.at_least, ..Report::default() };
    let mut progress = Progress::new();
    for id in matches.execution_ids.iter().take(SAMPLE_MAX) {
        let (groups, findings) = match fetch(client, id, action).await {
            Ok(response) => match response.read::<Preview>()? {
                Preview { superseded_by: Some(_), .. } => {
                    let message = "NOT_REDRIVABLE: a batch skips a superseded execution".to_owned();
                    (&mut report.refusals, vec![Finding { kind: None, step: None, message }])
                }
                preview => (&mut report.effects, preview.findings()),
            },
            // A caller without payloads may not preview, but may still be allowed to run the command.
            Err(Error::Client(error)) if error.code() == Some("FORBIDDEN") && client.has_hidden_payloads().await => {
                return Err(error.into());
            }
            Err(error) if concerns_one_execution(&error) => {
                // Take the execution id out of the message, so that executions with the same reason form one group.
                let message = error.to_string().replacen(&format!(" {id} "), " ID ", 1);
                (&mut report.refusals, vec![Finding { kind: None, step: None, message }])
            }
            Err(error) => return Err(error),
        };
        let group =
            |Finding { step, message, .. }| FindingGroup { step, message, count: 1, execution_ids: vec![id.clone()] };
        merge_groups(groups, findings.into_iter().map(group));
        report.previewed += 1;
        progress.update(&format!("previewed {}", counted(report.previewed, "execution")));
    }
    drop(progress);
    match remote.output {
        OutputFormat::Table => print(&report, action.action, output),
        format => output.value(format, &report),
    }
    if action.action == "redrive" && report.previewed > 0 {
        super::prediction::note_alternatives(bulk, client, output, action).await;
    }
    match report.refusals.iter().map(|group| group.count).sum() {
        0 => Ok(()),
        refused => Err(Error::PreviewRefused { refused, previewed: report.previewed }),
    }
}

fn print(report: &Report, action: &str, output: &mut Output) {
    let Report { total, at_least, previewed, effects, refusals } = report;
    if *total == 0 && !at_least {
        return output.line("No executions match.");
    }
    let matches = format!("{}{}", if *at_least { "at least " } else { "" }, counted(*total as usize, "execution"));
    let sample =
        if *total > *previewed as u64 { format!(" (the first {previewed} were previewed)") } else { "".into() };
    output.line(format_args!("If you {action} {matches}{sample}, Orbit:"));
    for (verb, groups) in [("", effects), ("refuses with ", refusals)] {
        for group in groups {
            output.line(format_args!("  in {}, {verb}{}", group.count, group.message));
            if group.count < *previewed as u64 {
                output.line(examples(group));
            }
        }
    }
    output.line("Nothing was changed.");
}

/// The line that names some executions of a group.
pub(super) fn examples(FindingGroup { count, execution_ids, .. }: &FindingGroup) -> String {
    format!("      {}{}", execution_ids.join(", "), if *count > execution_ids.len() as u64 { ", …" } else { "" })
}
