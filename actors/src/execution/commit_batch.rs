//! One commit of an execution: its log entry parts, and the responses and effects that follow once it is applied.

use std::collections::{BTreeSet, HashMap};

use orbit_raft::Part;
use orbit_wire::engine::{CompletionRecord, SignalReceipt, SignalRecord};
use orbit_wire::store::Precondition;
use workflow::command::Token;
use workflow::internal::working::Recorded;
use workflow::key::Key;

use super::claims::ClaimBatch;
use super::failed_commit::Obligation;
use super::mailbox::{Envelope, Input, Permit, Reply};
use super::{Request, Response};
use crate::budget::Share;
use crate::context::Context;
use crate::dispatch::{InFlightTask, Slot};
use crate::error::Error;
use crate::storage::index::Change;
use crate::storage::table::MessageNumber;
use crate::telemetry::metrics::Measurements;

/// Maximum inputs per commit batch.
pub(crate) const INPUTS_MAX: usize = 64;
/// Approximate maximum bytes of events per commit batch.
pub(crate) const BYTES_MAX: usize = 1 << 20;

/// Approximate maximum bytes per commit of the rows, or of the stop messages, that one event causes.
pub(super) fn postponed_bytes_max(context: &Context) -> usize {
    context.progress.commit_bytes_max.map_or(BYTES_MAX, |bytes| bytes / 8)
}

/// A task that is delivered after the commit.
#[derive(Debug)]
pub(crate) struct PendingDispatch {
    pub(crate) slot: Slot,
    pub(crate) unit: Key,
    pub(crate) token: Token,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ending {
    ForcedCancel,
    Removal,
}

#[derive(Default)]
pub(crate) struct CommitBatch {
    /// Events of the current run that have not been added to `parts` yet.
    pub(crate) events: Vec<Recorded>,
    /// Writes other than those of the current run.
    pub(crate) extra_writes: Vec<orbit_raft::Write>,
    /// Signal deduplication rows that are not applied yet.
    pub(crate) signals: HashMap<Vec<u8>, SignalRecord>,
    /// Inbox watermarks that are not applied yet: the last message received from each shard.
    pub(crate) watermarks: HashMap<Vec<u8>, MessageNumber>,
    /// Conditions of every part, beside the history position.
    pub(crate) preconditions: Vec<Precondition>,
    pub(crate) claims: ClaimBatch,
    /// Replies to offers of keyed signals. They are sent after this commit's subscription changes.
    pub(crate) receipts: Vec<SignalReceipt>,
    /// Rows of completion tokens that are not applied yet.
    pub(crate) completions: HashMap<Vec<u8>, CompletionRecord>,
    /// Dispatches that this batch defers.
    pub(crate) deferred: Vec<Token>,
    /// The log entry parts that have been built so far.
    pub(crate) parts: Vec<Part>,
    pub(crate) responses: Vec<(Reply, Result<Response, Error>)>,
    /// Tasks to deliver.
    pub(crate) dispatches: Vec<PendingDispatch>,
    /// Inline steps that a response delivers.
    pub(crate) inline_dispatches: Vec<(Key, InFlightTask)>,
    /// Inline steps whose claims must be updated.
    pub(crate) inline_claims: Vec<Key>,
    /// Inputs to retry if the commit fails.
    pub(crate) retries: Vec<Input>,
    /// Dispatches whose task result is in this batch. Their workers need not be sent a cancel.
    pub(crate) reported: Vec<Token>,
    /// The queue permits of the handled inputs. They are released when the batch is finished.
    pub(crate) permits: Vec<Permit>,
    /// The share of the decision budget that covers the parsed payloads until the batch is finished.
    pub(crate) memory: Option<Share>,
    /// Number of runs that this batch has begun by continue-as-new.
    pub(crate) runs_begun: usize,
    /// Number of inputs handled.
    pub(crate) inputs: usize,
    /// Number of events of all runs, and of received messages.
    pub(crate) size: usize,
    /// The limit of `size` and of `inputs`, if a larger commit of this execution has been refused.
    pub(crate) reduced_size: Option<usize>,
    /// The strongest obligation of the inputs.
    pub(super) obligation: Obligation,
    /// True if the execution must not run workflow rules.
    pub(crate) is_set_aside: bool,
    /// Approximate size of the events and of the messages that have no event.
    pub(crate) bytes: usize,
    /// True if this batch continues a decision that was split over commits.
    pub(crate) continues_decision: bool,
    /// Set if the batch's only input is a forced cancel or a removal, which run no workflow rules.
    pub(crate) ending: Option<Ending>,
    /// True if heartbeat details must be written even if the batch has no events.
    pub(crate) flush: bool,
    /// If set, the batch has failed with this error and its decisions must not be committed.
    pub(crate) error: Option<Error>,
    pub(crate) effects: Effects,
    /// The parent span of this batch's spans, if the batch is sampled.
    pub(crate) span: Option<tracing::Span>,
}

/// Side effects to perform once the commit is applied.
#[derive(Debug, Default)]
pub(crate) struct Effects {
    pub(crate) tasks: Vec<(Slot, Box<crate::api::Task>)>,
    pub(crate) inline_tasks: Vec<InFlightTask>,
    /// Tokens of the activations that may have news.
    pub(crate) woken_activations: BTreeSet<String>,
    pub(crate) changes: Vec<Change>,
    /// Worker slots whose task has ended or must wait for a permit. They are freed after the changes.
    pub(crate) unused_slots: Vec<Slot>,
    /// True if the commit leaves some claims for the claim reviewer to update.
    pub(crate) needs_review: bool,
    /// Dispatches no longer in flight, and whether to send their worker a cancel.
    pub(crate) settled: Vec<(Token, bool)>,
    /// Dispatches whose worker should stop.
    pub(crate) stop: Vec<Token>,
    /// The heartbeat timeouts to start: each dispatch's token and the timeout's length in ms.
    pub(crate) heartbeat_timeouts: Vec<(Token, u64)>,
    /// True if the commit marks a run as having changed items.
    pub(crate) marks_ledger: bool,
    /// True if the commit adds to the change feed.
    pub(crate) has_changes: bool,
    /// Slots with new outbox messages.
    pub(crate) outbox_slots: Vec<u16>,
    /// Executions started minus executions finished.
    pub(crate) active_delta: i64,
    /// True if the commit finishes the execution.
    pub(crate) finished: bool,
    pub(crate) measurements: Vec<Measurements>,
}

impl std::fmt::Debug for CommitBatch {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("CommitBatch").field("asks", &self.inputs).field("bytes", &self.bytes).finish_non_exhaustive()
    }
}

impl CommitBatch {
    pub(crate) fn is_full(&self) -> bool {
        let inputs_max = self.reduced_size.map_or(INPUTS_MAX, |size| size.min(INPUTS_MAX));
        self.inputs >= inputs_max || !self.has_room() || self.claims.is_full()
    }

    /// True if the batch may take another decision.
    pub(crate) fn has_room(&self) -> bool {
        self.error.is_none() && self.bytes < BYTES_MAX && self.reduced_size.is_none_or(|size| self.size < size)
    }

    /// False if the input must wait for the next batch.
    pub(crate) fn accepts(&self, Envelope { input, condition, .. }: &Envelope) -> bool {
        match input {
            // A condition is tested on the stored rows, which lack the decisions of this batch.
            _ if condition.is_some() && self.inputs > 0 => false,
            // Once this batch has begun a new run, a task result must wait. It may belong to the previous run, whose
            // stored rows still show it as running.
            Input::Request(Request::Complete { .. } | Request::Fail { .. }) => self.runs_begun == 0,
            // The notes of an older run are read from storage, so no earlier input of this batch may have changed them.
            Input::Request(Request::CloseItems(_)) => self.inputs == 0,
            // A forced cancel or a removal gets its own batch.
            _ => !input.is_removal() && !input.is_forced_cancel(),
        }
    }

    /// Queues a response, which is sent once the commit has succeeded.
    pub(crate) fn respond(&mut self, reply: Option<Reply>, response: Result<Response, Error>) {
        self.responses.extend(reply.map(|reply| (reply, response)));
    }

    /// Sends all responses, or the error of a failed commit in their place.
    pub(crate) fn send_responses(&mut self, failed: Option<&Error>) {
        for (reply, response) in self.responses.drain(..) {
            let _ = reply.send(failed.cloned().map_or(response, Err));
        }
    }

    pub(crate) fn extend(&mut self, events: Vec<Recorded>) {
        self.bytes += events.iter().map(|recorded| recorded.event.weight()).sum::<usize>();
        self.size += events.len();
        self.events.extend(events);
    }
}
