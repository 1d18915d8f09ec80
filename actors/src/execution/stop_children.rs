//! Sends the messages that stop a run's children or change their deadline. One event can cause more of them than a log
//! entry holds.
//!
//! The rest then follow as a split decision. A new leader does not know which were sent, and sends all again. A child
//! ignores a repeated stop.

use orbit_wire::engine::Message;
use orbit_wire::engine::message::Body;
use prost::Message as _;
use workflow::key::ROOT;

use super::commit_batch::{CommitBatch, postponed_bytes_max};
use super::loaded::LoadedRun;
use super::{ExecutionActorState, outbox};
use crate::context::Context;
use crate::format;

impl LoadedRun {
    /// Moves the stop messages for which this commit has no room to later commits.
    pub(super) fn postpone_stops(&mut self, context: &Context, messages: &mut Vec<Message>) {
        let mut bytes = 0;
        let excess = messages.extract_if(.., |message| {
            let is_stop = matches!(message.body, Some(Body::Stop(_) | Body::SetDeadline(_)));
            bytes += if is_stop { message.encoded_len() } else { 0 };
            is_stop && bytes > postponed_bytes_max(context) && context.formats.current() >= format::SPLIT_STOPS
        });
        let pending = self.pending_stops.get_or_insert_default();
        pending.extend(excess);
        self.unfinished |= !pending.is_empty();
    }
}

impl ExecutionActorState {
    /// Adds postponed stop messages to the commit. Returns false if there are none.
    pub(super) fn send_postponed_stops(&mut self, commit: &mut CommitBatch) -> bool {
        let Some(loaded) = self.loaded.as_mut() else { return false };
        let pending = loaded.pending_stops.take().unwrap_or_else(|| {
            let deadlines = loaded.deadlines_under(&self.context, ROOT, u64::MAX);
            let all: Vec<_> = outbox::stop_requests(&loaded.run).chain(deadlines).collect();
            let were_split = all.iter().map(Message::encoded_len).sum::<usize>() > postponed_bytes_max(&self.context);
            all.into_iter().filter(|_| were_split).collect()
        });
        let pending = loaded.pending_stops.insert(pending);
        let (mut messages, mut bytes) = (Vec::new(), 0);
        while let Some(message) = pending.pop_front_if(|_| bytes < postponed_bytes_max(&self.context)) {
            bytes += message.encoded_len();
            messages.push(message);
        }
        messages.into_iter().for_each(|message| self.add_to_outbox(message, commit));
        bytes > 0
    }
}
