//! Collects what a node sends to a worker into few messages, because some gRPC libraries pay most per message.
//!
//! Tasks wait only while the worker has not confirmed the previous ones. Acknowledgements also wait while more are
//! about to follow. An idle worker therefore waits for nothing.

use std::collections::VecDeque;
use std::time::Duration;

use orbit_wire::worker::{Ack, NodeMessage, Task, UpdateFunctionResponse};
use prost::Message;
use tokio::time::Instant;

/// Maximum time that a task or an acknowledgement waits for others.
const DELAY_MAX: Duration = Duration::from_millis(5);
/// Maximum number of tasks and acknowledgements in one message.
pub(super) const BATCH_MAX: usize = 256;
/// Approximate limit of a message with several items. Clients refuse more than 4 MiB.
const MESSAGE_BYTES_MAX: usize = 3 << 20;

#[derive(Default)]
pub(super) struct Outgoing {
    full: VecDeque<NodeMessage>,
    open: NodeMessage,
    open_bytes: usize,
    /// The time by which `open` must be sent. `None` if there is nothing to send.
    deadline: Option<Instant>,
    awaits_receipt: bool,
}

impl Outgoing {
    pub(super) fn add_task(&mut self, task: Task) {
        self.with_room(task.encoded_len()).tasks.push(task);
    }

    pub(super) fn add_ack(&mut self, ack: Ack) {
        self.with_room(ack.encoded_len()).acks.push(ack);
    }

    /// Makes a message due at once, even if there are no tokens.
    pub(super) fn add_cancels(&mut self, tokens: Vec<String>) {
        self.with_room(tokens.iter().map(String::len).sum()).cancel.extend(tokens);
        self.deadline = Some(Instant::now());
    }

    /// Makes a message due at once, because the function's next step waits for it.
    pub(super) fn add_function_response(&mut self, response: UpdateFunctionResponse) {
        self.with_room(response.encoded_len()).function_responses.push(response);
        self.deadline = Some(Instant::now());
    }

    pub(super) fn add_drain(&mut self) {
        (self.open.drain, self.deadline) = (true, Some(Instant::now()));
    }

    pub(super) fn note_receipt(&mut self) {
        self.awaits_receipt = false;
    }

    /// Drops the unsent tasks of a stream that has ended.
    pub(super) fn drop_tasks(&mut self) {
        self.full.iter_mut().chain([&mut self.open]).for_each(|message| message.tasks.clear());
        self.deadline = self.deadline.filter(|_| self.open != NodeMessage::default());
        self.awaits_receipt = false;
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        self.deadline
    }

    /// The next message that is due. `pending_replies` counts the results and heartbeats that are being processed.
    pub(super) fn take_due(&mut self, pending_replies: usize) -> Option<NodeMessage> {
        let may_wait = self.awaits_receipt || (self.open.tasks.is_empty() && pending_replies > 0);
        if self.deadline.is_some_and(|deadline| !may_wait || deadline <= Instant::now()) {
            self.close();
        }
        self.full.pop_front().inspect(|message| self.awaits_receipt |= !message.tasks.is_empty())
    }

    fn with_room(&mut self, bytes: usize) -> &mut NodeMessage {
        let is_too_large = self.open_bytes > 0 && self.open_bytes + bytes > MESSAGE_BYTES_MAX;
        if is_too_large || self.open.tasks.len() + self.open.acks.len() >= BATCH_MAX {
            self.close();
        }
        self.open_bytes += bytes;
        self.deadline.get_or_insert_with(|| Instant::now() + DELAY_MAX);
        &mut self.open
    }

    fn close(&mut self) {
        self.full.push_back(std::mem::take(&mut self.open));
        (self.open_bytes, self.deadline) = (0, None);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The numbers of tasks and acknowledgements in each message that is due.
    fn sent(outgoing: &mut Outgoing, pending_replies: usize) -> Vec<(usize, usize)> {
        let due = std::iter::from_fn(|| outgoing.take_due(pending_replies));
        due.map(|message| (message.tasks.len(), message.acks.len())).collect()
    }

    #[tokio::test(start_paused = true)]
    async fn idle_worker_waits_for_nothing() {
        let mut outgoing = Outgoing::default();
        outgoing.add_task(Task::default());
        assert_eq!(sent(&mut outgoing, 1), [(1, 0)]);
        outgoing.note_receipt();
        outgoing.add_ack(Ack::default());
        assert_eq!(sent(&mut outgoing, 0), [(0, 1)]);
    }

    #[tokio::test(start_paused = true)]
    async fn busy_worker_gets_one_message_at_its_receipt_a_cancel_or_the_deadline() {
        let mut outgoing = Outgoing::default();
        outgoing.add_task(Task::default());
        sent(&mut outgoing, 0);
        for trigger in ["receipt", "cancel", "deadline"] {
            for _ in 0..4 {
                outgoing.add_ack(Ack::default());
                outgoing.add_task(Task::default());
                assert_eq!(sent(&mut outgoing, 0), []);
            }
            match trigger {
                "receipt" => outgoing.note_receipt(),
                "cancel" => outgoing.add_cancels(vec!["token".into()]),
                _ => tokio::time::advance(DELAY_MAX).await,
            }
            assert_eq!(sent(&mut outgoing, 9), [(4, 4)], "{trigger}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn large_task_gets_its_own_message_and_an_ended_stream_keeps_only_acks() {
        let mut outgoing = Outgoing::default();
        let ack = Ack { accepted: true, ..Ack::default() };
        outgoing.add_ack(ack.clone());
        outgoing.add_task(Task { input: vec![0; MESSAGE_BYTES_MAX].into(), ..Task::default() });
        assert_eq!(sent(&mut outgoing, 0), [(0, 1), (1, 0)]);
        outgoing.add_task(Task::default());
        outgoing.add_ack(ack);
        outgoing.drop_tasks();
        assert_eq!(sent(&mut outgoing, 0), [(0, 1)]);
    }
}
