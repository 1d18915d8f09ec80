//! The refusals that a node predicts for a batch, the commands that work instead, and the need for consent.

use orbit_client::Client;
use serde::{Deserialize, Serialize};

use super::bulk::{BulkAction, BulkOptions};
use crate::cli::Error;
use crate::cli::args::remote::Remote;
use crate::cli::output::{Output, confirm, counted};

/// Maximum ids that are printed per reason.
const EXAMPLES_MAX: usize = 5;

/// The treatment of an execution whose redrive or rerun needs consent.
#[derive(Clone, Copy, Debug, clap::ValueEnum, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum OnRepeat {
    /// Act on it all the same.
    Run,
    /// Leave it alone, and count it as skipped.
    Skip,
}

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
    #[serde(default)]
    needs_consent: Vec<Consent>,
}

#[derive(Deserialize)]
struct Consent {
    message: String,
    execution_ids: Vec<String>,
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
    let Prediction { tested, refusals, needs_consent } = response.read::<DryRun>()?.prediction;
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
    print_consents(&needs_consent, action.on_repeat, output);
    if refused == 0 { Ok(()) } else { Err(Error::PreviewRefused { refused: refused as u64, previewed: tested }) }
}

/// Names the commands that work instead, and the executions that need consent.
pub(super) async fn note_alternatives(
    bulk: &BulkOptions,
    client: &Client,
    output: &mut Output,
    action: &BulkAction<'_>,
) {
    if let Some(prediction) = try_predict(bulk, client, action).await {
        print_tips(&prediction.refusals, output);
        print_consents(&prediction.needs_consent, action.on_repeat, output);
    }
}

/// Asks whether to act on the executions that need consent, if the prediction has any.
pub(super) async fn ask_consent(
    bulk: &BulkOptions,
    client: &Client,
    output: &mut Output,
    action: &BulkAction<'_>,
) -> Result<Option<OnRepeat>, Error> {
    if !matches!(action.action, "redrive" | "rerun") {
        return Ok(None);
    }
    let prediction = try_predict(bulk, client, action).await;
    let Some(prediction) = prediction.filter(|it| !it.needs_consent.is_empty()) else { return Ok(None) };
    print_consents(&prediction.needs_consent, Some(OnRepeat::Run), output);
    match confirm::ask("Include the executions that need consent? Otherwise they are skipped.".to_owned()) {
        Ok(()) => Ok(Some(OnRepeat::Run)),
        Err(Error::Declined) => Ok(Some(OnRepeat::Skip)),
        Err(error) => Err(error),
    }
}

/// Ignores errors, because an older node predicts nothing, and a caller without payloads may not predict.
async fn try_predict(bulk: &BulkOptions, client: &Client, action: &BulkAction<'_>) -> Option<Prediction> {
    Some(bulk.predict(client, action).await.ok()?.read::<DryRun>().ok()?.prediction)
}

fn print_consents(groups: &[Consent], on_repeat: Option<OnRepeat>, output: &mut Output) {
    let verb = if matches!(on_repeat, Some(OnRepeat::Skip)) { "would be skipped" } else { "would need consent" };
    for Consent { message, execution_ids: ids } in groups {
        output.note(format_args!("warning: {} ({}) {verb}: {message}", counted(ids.len(), "execution"), examples(ids)));
    }
    if on_repeat.is_none() && !groups.is_empty() {
        output.note("tip: --on-repeat skip leaves these executions alone");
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
