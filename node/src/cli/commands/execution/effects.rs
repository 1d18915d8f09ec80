//! `orbit effects ID`: what an execution and its children have done to the outside world.

use orbit_client::{Call, Client};
use serde::Deserialize;
use workflow::internal::working::function_of;

use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::{help, values};
use crate::cli::output::{Output, table};

/// Show what an execution and its children have done to the outside world, and what needs an operator.
#[derive(Debug, clap::Args)]
#[command(after_help = help::EFFECTS)]
pub(crate) struct Effects {
    /// Execution id.
    #[arg(value_parser = values::execution_id)]
    id: String,
    /// Show only the open items.
    #[arg(long)]
    open: bool,
    #[command(flatten)]
    remote: Remote,
}

#[derive(Deserialize)]
struct Response {
    ledgers: Vec<Ledger>,
    truncated: bool,
    unavailable_execution_ids: Vec<String>,
}

#[derive(Deserialize)]
struct Ledger {
    execution_id: String,
    run: u32,
    workflow: String,
    status: String,
    parent_execution_id: Option<String>,
    effects: Vec<Effect>,
    effects_omitted: u64,
    signals: Vec<Signal>,
    signals_omitted: u64,
    open_items: Vec<Item>,
    closed_items: Vec<Item>,
    items_omitted: u64,
}

#[derive(Deserialize)]
struct Effect {
    unit: String,
    kind: String,
    idempotency_key: String,
    state: String,
    task_name: Option<String>,
    execution_ids: Vec<String>,
    owner_execution_id: Option<String>,
}

#[derive(Deserialize)]
struct Signal {
    seq: u64,
    name: String,
    state: String,
    unit: Option<String>,
}

#[derive(Deserialize)]
struct Item {
    id: String,
    kind: String,
    unit: Option<String>,
    message: String,
    state: String,
    reason: Option<String>,
    settled_by: Option<String>,
    owner_execution_id: Option<String>,
}

impl Item {
    /// False for a signal that the code of a function has taken, because the node refuses to deliver it again.
    fn is_deliverable(&self) -> bool {
        self.kind == "dropped_signal" && self.unit.as_deref().and_then(function_of).is_none()
    }
}

impl RemoteCommand for Effects {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let call = Call::get(["v1", "executions", &self.id, "effects"]).query("open_only", self.open.then_some(true));
        self.remote.show(&client.send(&call).await?, output, |output, response| self.print(output, &response))
    }
}

impl Effects {
    fn print(&self, output: &mut Output, Response { ledgers, truncated, unavailable_execution_ids }: &Response) {
        if ledgers.is_empty() {
            output.line("No open items.");
        }
        for (index, ledger) in ledgers.iter().enumerate() {
            if index > 0 {
                output.line("");
            }
            print_ledger(output, ledger);
        }
        if *truncated {
            output.note("warning: older runs or further children are not shown; ask for a child by its id");
        }
        if !unavailable_execution_ids.is_empty() {
            output
                .note(format_args!("warning: these children are not shown: {}", unavailable_execution_ids.join(", ")));
        }
        note_next_steps(output, ledgers);
    }
}

fn print_ledger(output: &mut Output, ledger: &Ledger) {
    let Ledger { execution_id, run, workflow, status, .. } = ledger;
    let parent = ledger.parent_execution_id.as_ref().map(|id| format!(", child of {id}")).unwrap_or_default();
    output.line(format_args!("{execution_id} run {run}: {workflow}, {status}{parent}"));
    let items = ledger.open_items.iter().chain(&ledger.closed_items);
    let tables: [(&[&str], Vec<_>, _); 3] = [
        (
            &["UNIT", "SENT TO", "STATE", "IDEMPOTENCY KEY"],
            ledger.effects.iter().map(effect_row).collect(),
            ledger.effects_omitted,
        ),
        (
            &["SIGNAL", "EVENT", "STATE", "UNIT"],
            ledger.signals.iter().map(signal_row).collect(),
            ledger.signals_omitted,
        ),
        (&["ITEM", "STATE", "DETAILS"], items.map(item_row).collect(), ledger.items_omitted),
    ];
    if tables.iter().all(|(_, rows, omitted)| rows.is_empty() && *omitted == 0) {
        return output.line("  No effects.");
    }
    for (headings, rows, omitted) in tables.into_iter().filter(|(_, rows, omitted)| !rows.is_empty() || *omitted > 0) {
        let more = (omitted > 0).then(|| format!("and {omitted} more"));
        output.line("");
        table::lines(headings, rows).into_iter().chain(more).for_each(|line| output.line(format_args!("  {line}")));
    }
}

/// A state in words, with the execution that has taken over.
fn state_text(state: &str, owner: Option<&String>) -> String {
    state.replace('_', " ") + &owner.map(|id| format!(" to {id}")).unwrap_or_default()
}

fn effect_row(effect: &Effect) -> Vec<String> {
    let receiver = match &effect.task_name {
        Some(task) => task.clone(),
        None if effect.kind == "kept" => "(kept result)".to_owned(),
        None => format!("{} {}", effect.kind, effect.execution_ids.join(", ")),
    };
    let state = state_text(&effect.state, effect.owner_execution_id.as_ref());
    vec![effect.unit.clone(), receiver, state, effect.idempotency_key.clone()]
}

fn signal_row(Signal { seq, name, state, unit }: &Signal) -> Vec<String> {
    vec![name.clone(), seq.to_string(), state.clone(), unit.clone().unwrap_or_default()]
}

fn item_row(item: &Item) -> Vec<String> {
    let by = item.settled_by.as_ref().map(|name| format!(" by {name}")).unwrap_or_default();
    let state = state_text(&item.state, item.owner_execution_id.as_ref()) + &by;
    vec![item.id.clone(), state, item.reason.as_ref().unwrap_or(&item.message).clone()]
}

fn note_next_steps(output: &mut Output, ledgers: &[Ledger]) {
    let open = || ledgers.iter().flat_map(|run| run.open_items.iter().map(move |item| (&run.execution_id, item)));
    let is_open =
        |id: &str| ledgers.iter().any(|run| run.execution_id == id && ["RUNNING", "PAUSED"].contains(&&*run.status));
    if let Some((id, _)) = open().find(|(id, item)| item.is_deliverable() && is_open(id)) {
        output.note(format_args!("tip: `orbit redrive {id} --item ITEM` delivers a dropped signal again"));
    }
    if let Some((id, _)) = open().next() {
        output.note(format_args!("tip: once an item is dealt with, run `orbit settle {id} --item ITEM --reason TEXT`"));
    }
}
