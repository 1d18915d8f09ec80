//! The optional situations for durable functions, and the instructions that they give to `interpret`.

mod cancels;
mod late_steps;
mod lifecycle;
mod races;
mod replay;
mod signals;
mod steps;
mod updates;

use orbit_wire::worker::UpdateFunctionRequest;
use serde_json::{Value, json};

use super::Situation;
use crate::fixture::{Fixture, Step};

/// Each one's number is `F` and its position in this list, counted from 1.
pub(super) const SITUATIONS: &[Situation] = &[
    Situation {
        name: "step-keys",
        expected: "counts step names per scope, and hashes a user's key",
        script: |kit| Box::pin(steps::keys(kit)),
    },
    Situation {
        name: "inline-step",
        expected: "runs a body once, and only after its task has arrived",
        script: |kit| Box::pin(steps::inline(kit)),
    },
    Situation {
        name: "failure-cause",
        expected: "passes a step's error on as `cause`, and reports a bug as a failure of the activation",
        script: |kit| Box::pin(steps::failure(kit)),
    },
    Situation {
        name: "journal",
        expected: "reads every page of the journal, and repeats no finished step",
        script: |kit| Box::pin(replay::journal(kit)),
    },
    Situation {
        name: "result-order",
        expected: "delivers results one at a time, in the order of `seq`",
        script: |kit| Box::pin(replay::order(kit)),
    },
    Situation {
        name: "divergence",
        expected: "reports FUNCTION_DIVERGED before any entry or free slot",
        script: |kit| Box::pin(replay::divergence(kit)),
    },
    Situation {
        name: "finished-scope",
        expected: "does not enter a finished scope",
        script: |kit| Box::pin(replay::scope(kit)),
    },
    Situation {
        name: "repeat",
        expected: "resumes a repeat at its open iteration",
        script: |kit| Box::pin(replay::repeat(kit)),
    },
    Situation {
        name: "partial-update",
        expected: "resends the entries that were not applied, with `wait_ms` if none was",
        script: |kit| Box::pin(updates::partial(kit)),
    },
    Situation {
        name: "lost-update",
        expected: "resends its open requests after a reconnect",
        script: |kit| Box::pin(updates::reconnect(kit)),
    },
    Situation {
        name: "refused-update",
        expected: "resends an update after a retryable error, and fails the activation after another",
        script: |kit| Box::pin(updates::errors(kit)),
    },
    Situation {
        name: "ended",
        expected: "drops an ended or cancelled activation, and keeps the output of its inline step",
        script: |kit| Box::pin(lifecycle::ended(kit)),
    },
    Situation {
        name: "waiting-slot",
        expected: "offers the slot of a waiting function, and lists its token",
        script: |kit| Box::pin(lifecycle::slot(kit)),
    },
    Situation {
        name: "park",
        expected: "on SIGTERM parks a waiting function, or restarts one with unapplied entries",
        script: |kit| Box::pin(lifecycle::park(kit)),
    },
    Situation {
        name: "moved-step",
        expected: "reports FUNCTION_DIVERGED if an effect has left a finished block, but accepts another input there",
        script: |kit| Box::pin(replay::moved_step(kit)),
    },
];

/// The situations that need the extended version of `interpret`. Their numbers follow those of [`SITUATIONS`].
pub(super) const EXTENDED_SITUATIONS: &[Situation] = &[
    Situation {
        name: "signal",
        expected: "adds a wait, delivers its payload, and replies to that wait",
        script: |kit| Box::pin(signals::wait_and_reply(kit)),
    },
    Situation {
        name: "seen-and-label",
        expected: "sets `seen` in every entry, and `label` for a step with a key",
        script: |kit| Box::pin(signals::entry_fields(kit)),
    },
    Situation {
        name: "race",
        expected: "adds the branches inside the race, returns the winner, and drops the loser's code",
        script: |kit| Box::pin(races::race(kit)),
    },
    Situation {
        name: "cancel-step",
        expected: "sends `cancel`, and delivers STEP_CANCELLED or a result that is not revocable",
        script: |kit| Box::pin(cancels::cancel(kit)),
    },
    Situation {
        name: "revocable-result",
        expected: "sends `cancel` for a step with a revocable result, and does not deliver that",
        script: |kit| Box::pin(cancels::revocable(kit)),
    },
    Situation {
        name: "late-step",
        expected: "adds a new step during a replay only if it is late and replaces no recorded one",
        script: |kit| Box::pin(late_steps::run(kit)),
    },
    Situation {
        name: "skipped-step",
        expected: "records a skipped late step as a `value`, but runs it in a new execution",
        script: |kit| Box::pin(late_steps::skip(kit)),
    },
];

/// The step `a` with the user's key `é`.
const KEYED: &str = "f.a@k4a99557e4033c3539de2eb65472017ca";

fn step(kind: &str, name: &str, input: u32) -> Value {
    json!({"kind": kind, "name": name, "input": input})
}

fn block(kind: &str, name: &str, steps: &[Value]) -> Value {
    json!({"kind": kind, "name": name, "steps": steps})
}

fn wait(name: &str) -> Value {
    json!({"kind": "wait", "name": name})
}

fn all(branches: &[Vec<Value>]) -> Value {
    json!({"kind": "all", "branches": branches})
}

/// Waits for a request whose entries the node holds, or that waits for the end of a pause.
async fn await_entries(kit: &mut Fixture) -> Step<UpdateFunctionRequest> {
    kit.await_update("an open request with entries", |request| !request.entries.is_empty()).await
}
