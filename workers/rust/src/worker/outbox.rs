//! Queues results and task heartbeats, and packs them into messages within the node's limits.

use std::collections::VecDeque;

use bytes::Bytes;
use orbit_wire::worker::{self as proto, CompleteRequest, FailRequest, TaskHeartbeatRequest, WorkerMessage, result};
use prost::Message;

use crate::Failure;
use crate::handler::{Outcome, within_limit};

pub(super) struct Outbox {
    /// Each entry has one result or one task heartbeat.
    entries: VecDeque<WorkerMessage>,
    message_limit: usize,
    text_limit: usize,
    pub(super) payload_limit: usize,
}

impl Outbox {
    pub(super) fn new(message_limit: usize, payload_limit: usize) -> Self {
        // Leave room for a token, an error code and an error message beside a payload.
        let text_limit = (message_limit / 8).min(8 << 10);
        let payload_limit = payload_limit.min(message_limit - 2 * text_limit);
        Self { entries: VecDeque::new(), message_limit, text_limit, payload_limit }
    }

    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    pub(super) fn push_heartbeat(&mut self, token: &str, details: Option<Bytes>) {
        let details = details.filter(|details| details.len() <= self.payload_limit);
        let task_heartbeats = vec![TaskHeartbeatRequest { token: token.into(), details }];
        self.entries.push_back(WorkerMessage { task_heartbeats, ..Default::default() });
    }

    pub(super) fn push_result(&mut self, token: &str, outcome: Outcome) {
        let token = token.to_owned();
        // This node may have a lower limit than the one that sent the task.
        let result = Some(match outcome.and_then(|output| within_limit(output, self.payload_limit)) {
            Ok(output) => result::Result::Complete(CompleteRequest { token, output, ..Default::default() }),
            Err(failure) => result::Result::Fail(self.fail_request(token, failure)),
        });
        self.entries.push_back(WorkerMessage { results: vec![proto::Result { result }], ..Default::default() });
    }

    pub(super) fn push_deferral(&mut self, token: &str) {
        let result = Some(result::Result::Defer(proto::DeferRequest { token: token.into() }));
        self.entries.push_back(WorkerMessage { results: vec![proto::Result { result }], ..Default::default() });
    }

    fn fail_request(&self, token: String, mut failure: Failure) -> FailRequest {
        let mut details = failure.details.map(|details| Bytes::from(details.to_string()));
        if let Some(dropped) = details.take_if(|details| details.len() > self.payload_limit) {
            let (size, limit) = (dropped.len(), self.payload_limit);
            failure.message += &format!(" (details dropped: {size} bytes; the limit is {limit})");
        }
        let truncated = |text: &str, size| text[..text.floor_char_boundary(size)].to_owned();
        FailRequest {
            token,
            error_code: truncated(&failure.code, 256),
            error_message: truncated(&failure.message, self.text_limit),
            retryable: Some(failure.retryable),
            unknown: Some(failure.unknown),
            details,
            retry_after_ms: failure.retry_after.map(|delay| u64::try_from(delay.as_millis()).unwrap_or(u64::MAX)),
            ..Default::default()
        }
    }

    /// Moves entries into `message`, in order, while they fit. An empty message always takes one.
    pub(super) fn fill(&mut self, message: &mut WorkerMessage) {
        let (mut size, limit) = (message.encoded_len(), self.message_limit);
        while let Some(entry) = self.entries.pop_front_if(|entry| size == 0 || size + entry.encoded_len() <= limit) {
            size += entry.encoded_len();
            message.results.extend(entry.results);
            message.task_heartbeats.extend(entry.task_heartbeats);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_result_fits_a_message() {
        let limit = 64 << 10;
        let mut outbox = Outbox::new(limit, limit);
        for size in [outbox.payload_limit - 2, limit] {
            let payload = "x".repeat(size);
            outbox.push_heartbeat("t", Some(payload.clone().into()));
            outbox.push_result("t", Ok(payload.clone().into()));
            outbox.push_result("t", Err(Failure::new("BAD", "€".repeat(limit)).details(payload)));
        }
        let mut codes = Vec::new();
        while outbox.len() > 0 {
            let mut message = WorkerMessage::default();
            outbox.fill(&mut message);
            assert!(message.encoded_len() <= limit);
            codes.extend(message.results.into_iter().map(|entry| match entry.result.unwrap() {
                result::Result::Complete(_) | result::Result::Defer(_) => String::new(),
                result::Result::Fail(failure) => failure.error_code,
            }));
        }
        assert_eq!(codes, ["", "BAD", "OUTPUT_TOO_LARGE", "BAD"]);
    }
}
