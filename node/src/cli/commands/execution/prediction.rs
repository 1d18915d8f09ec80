//! The refusals that a node predicts for a batch, and the commands that work instead.

use orbit_client::Client;
use serde::Deserialize;

use super::bulk::{BulkAction, BulkOptions};
use crate::cli::Error;
use crate::cli::args::remote::Remote;
use crate::cli::output::{Output, counted};

/// Maximum ids that are printed per reason.
const EXAMPLES_MAX: usize = 5;

#[derive(Deserialize)]
struct DryRun {
    total: u64,
    #[serde(default)]
    at_least: bool,
    prediction: Prediction,
}

#[derive(Deserialize)]
struct Prediction {
    tested: usize,
    refusals: Vec<Refusal>,
}

#[derive(Deserialize)]
struct Refusal {
    code: String,
    message: String,
    execution_ids: Vec<String>,
    alternative: Option<String>,
    parent_ids: Vec<String>,
}

/// Prints the prediction. Fails if an execution would refuse the action.
pub(super) async fn show(
    bulk: &BulkOptions,
    remote: &Remote,
    client: &Client,
    output: &mut Output,
    action: &BulkAction<'_>,
) -> Result<(), Error> {
    let response = bulk.predict(client, action).await?;
    let Prediction { tested, refusals } = response.read::<DryRun>()?.prediction;
    let refused: usize = refusals.iter().map(|group| group.execution_ids.len()).sum();
    remote.show(&response, output, |output, DryRun { total, at_least, .. }| {
        let (more, accepted) = (if at_least { " or more" } else { "" }, tested.saturating_sub(refused));
        output.line(format_args!("Tested {tested} of {total}{more}: {accepted} would accept the action."));
        for Refusal { code, message, execution_ids: ids, .. } in &refusals {
            output.line(format_args!("  {} would refuse with {code}: {message}", ids.len()));
            output.line(format_args!("      {}", examples(ids)));
        }
        output.line("Nothing was changed.");
    })?;
    print_tips(&refusals, output);
    if refused == 0 { Ok(()) } else { Err(Error::PreviewRefused { refused: refused as u64, previewed: tested }) }
}

/// Names the commands that work instead. Errors are ignored, because an older node predicts nothing.
pub(super) async fn note_alternatives(
    bulk: &BulkOptions,
    client: &Client,
    output: &mut Output,
    action: &BulkAction<'_>,
) {
    if let Ok(response) = bulk.predict(client, action).await
        && let Ok(DryRun { prediction, .. }) = response.read()
    {
        print_tips(&prediction.refusals, output);
    }
}

fn print_tips(refusals: &[Refusal], output: &mut Output) {
    for Refusal { execution_ids: ids, alternative, parent_ids, .. } in refusals {
        let advice = match alternative.as_deref() {
            None => continue,
            Some(action) if !parent_ids.is_empty() => format!("{action} the parents: {}", examples(parent_ids)),
            Some("retry_now") => "use `orbit redrive --retry-now --filter …`".to_owned(),
            Some("rerun") => "use `orbit rerun --from STEP --filter …`".to_owned(),
            Some(action) => format!("use `orbit {action} --filter …`"),
        };
        output.note(format_args!("tip: for {} ({}), {advice}", counted(ids.len(), "execution"), examples(ids)));
    }
}

fn examples(ids: &[String]) -> String {
    ids[..ids.len().min(EXAMPLES_MAX)].join(", ") + if ids.len() > EXAMPLES_MAX { ", …" } else { "" }
}
