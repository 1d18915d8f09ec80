//! Batches proposals into log entries.
//!
//! ```text
//!   propose ─┐                 ┌── entry n   ─▶ log of a quorum ─▶ applied ─▶ reply to each proposer
//!   propose ─┼─▶ bounded queue ┤
//!   propose ─┘                 └── entry n+1, collected while n is in flight
//! ```
//!
//! Each round puts all queued proposals, up to a count and a size, into one entry and stamps it with the log time. The
//! entry is bound to the leader's current term and is not appended in any other. Changes computed from the state of one
//! term therefore cannot be committed in another.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use openraft::errors::{ClientWriteError, ForwardReason};
use openraft::impls::OneshotResponder;
use orbit_proto::store;
use prost::Message;
use tokio::sync::{mpsc, oneshot, watch};

use crate::clock::GroupClock;
use crate::consensus::{Committed, OneshotReceiver, Proposal, Reply, Runtime, WriteResult, log_id_public};
use crate::disk::StateDisk;
use crate::environment::RaftOf;
use crate::format_gate::FormatGateCell;
use crate::leadership::Leadership;
use crate::member::MemberId;
use crate::settings::Settings;
use crate::state_store::part::{encode_entry, validate};
use crate::state_store::{Malformed, PartOutcome};
use crate::types::{GroupId, LogId, NodeId, Term};

/// The result of a proposal that is durable on a quorum and applied on this node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Applied {
    /// The log entry that contained the proposal.
    pub log_id: LogId,
    /// The timestamp of the log entry, in milliseconds since 1970.
    pub time_ms: u64,
    /// The outcome of each part, in order.
    pub outcomes: Vec<PartOutcome>,
}

/// A proposal failed, or its outcome is unknown. Every variant except `OutcomeUnknown` means that it had no effect.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// This node is not the leader, or it leads in a term other than the requested one.
    #[error("this node does not lead the group; ask node {}", .leader.map_or("unknown".into(), |n| n.to_string()))]
    NotLeader {
        /// The presumed leader, if known.
        leader: Option<NodeId>,
    },
    /// The proposal may have been applied, or may be applied later. Read the state to find out. A retry must be safe in
    /// both cases.
    #[error("the outcome is unknown: the proposal may or may not be applied; read the state before repeating it")]
    OutcomeUnknown,
    /// The proposal queue is full.
    #[error("too many proposals are waiting; retry later")]
    Overloaded,
    /// The group has stopped on this node.
    #[error("the group has stopped on this node")]
    Stopped,
    /// The proposal exceeds the size limit of an entry.
    #[error("the commit has {size_bytes} bytes, but a log entry holds at most {max_bytes}")]
    TooLarge {
        /// The proposal's size.
        size_bytes: usize,
        /// The size limit.
        max_bytes: usize,
    },
    /// The cluster format does not allow the proposal yet.
    #[error("{reason}")]
    NotYet {
        /// The reason and the remedy.
        reason: String,
    },
    /// A part is invalid.
    #[error("a part is malformed: {0}")]
    Malformed(#[from] Malformed),
}

type Outcome = Result<Applied, ProposeError>;

/// The reply channel of a proposal. Dropping it unanswered reports an unknown outcome.
#[derive(Debug)]
struct Responder {
    reply: oneshot::Sender<Outcome>,
    /// Set when the proposer's deadline has passed.
    late: Arc<AtomicBool>,
}

impl Responder {
    fn is_late(&self) -> bool {
        self.reply.is_closed() || self.late.load(Ordering::Relaxed)
    }

    fn answer(self, outcome: Outcome) {
        // Ignore a failed send, which means that the caller was cancelled.
        let _ = self.reply.send(outcome);
    }
}

/// A proposal in the queue.
#[derive(Debug)]
struct QueuedProposal {
    term: Option<Term>,
    parts: Vec<store::Part>,
    size_bytes: usize,
    reply: Responder,
}

/// The proposal queue of a group.
#[derive(Debug, Clone)]
pub(crate) struct Proposals {
    queue: mpsc::Sender<QueuedProposal>,
    entry_bytes_max: usize,
    group: GroupId,
    gate: FormatGateCell,
    flow: Arc<FlowControl>,
}

/// Counts pauses and entries in flight. Proposals stay queued during a pause.
#[derive(Debug, Default)]
struct FlowControl {
    /// Number of active pauses.
    pauses: watch::Sender<usize>,
    /// Number of entries in flight.
    in_flight: watch::Sender<usize>,
}

/// Pauses proposals until it is dropped.
#[derive(Debug)]
pub(crate) struct PauseGuard(Arc<FlowControl>);

impl Drop for PauseGuard {
    fn drop(&mut self) {
        self.0.pauses.send_modify(|holders| *holders -= 1);
    }
}

impl Proposals {
    /// Stops creating entries, and waits up to `at_most` for those in flight to finish.
    pub(crate) async fn pause<RT: Runtime>(&self, at_most: Duration) -> PauseGuard {
        self.flow.pauses.send_modify(|holders| *holders += 1);
        let pauses = PauseGuard(Arc::clone(&self.flow));
        let mut in_flight = self.flow.in_flight.subscribe();
        // Ignore a timeout and continue. Entries that are still in flight may then get an unknown outcome, as they
        // would without a pause.
        let ended = async { drop(in_flight.wait_for(|entries| *entries == 0).await) };
        let _ = RT::timeout(at_most, ended).await;
        pauses
    }

    /// Proposes parts and waits up to `deadline` for them to be applied.
    pub(crate) async fn propose<RT: Runtime>(&self, parts: Vec<store::Part>, deadline: Duration) -> Outcome {
        let (mut outcome, _) = self.enqueue::<RT>(None, parts, deadline).await?;
        match RT::timeout(deadline, &mut outcome).await {
            Ok(outcome) => outcome.unwrap_or(Err(ProposeError::OutcomeUnknown)),
            Err(_) => Err(ProposeError::OutcomeUnknown),
        }
    }

    /// Proposes parts in a term and waits for the outcome without a time limit. `late` is called once when the deadline
    /// passes. An entry that openraft refuses is not resubmitted once the deadlines of all its proposers have passed.
    pub(crate) async fn propose_in<RT: Runtime>(
        &self,
        term: Term,
        parts: Vec<store::Part>,
        deadline: Duration,
        late: impl FnOnce() + Send,
    ) -> Outcome {
        let (mut outcome, is_late) = self.enqueue::<RT>(Some(term), parts, deadline).await?;
        let outcome = match RT::timeout(deadline, &mut outcome).await {
            Ok(outcome) => outcome,
            Err(_) => {
                is_late.store(true, Ordering::Relaxed);
                late();
                outcome.await
            }
        };
        outcome.unwrap_or(Err(ProposeError::OutcomeUnknown))
    }

    async fn enqueue<RT: Runtime>(
        &self,
        term: Option<Term>,
        parts: Vec<store::Part>,
        deadline: Duration,
    ) -> Result<(oneshot::Receiver<Outcome>, Arc<AtomicBool>), ProposeError> {
        parts.iter().try_for_each(validate)?;
        if let Some(reason) = self.gate.refusal(self.group, &parts) {
            return Err(ProposeError::NotYet { reason });
        }
        let size_bytes = parts.iter().map(Message::encoded_len).sum();
        if size_bytes > self.entry_bytes_max {
            return Err(ProposeError::TooLarge { size_bytes, max_bytes: self.entry_bytes_max });
        }
        let (reply, outcome) = oneshot::channel();
        let late = Arc::<AtomicBool>::default();
        let waiting = QueuedProposal { term, parts, size_bytes, reply: Responder { reply, late: Arc::clone(&late) } };
        match RT::timeout(deadline, self.queue.send(waiting)).await {
            Ok(Ok(())) => Ok((outcome, late)),
            Ok(Err(_)) => Err(ProposeError::Stopped),
            Err(_) => Err(ProposeError::Overloaded),
        }
    }
}

/// The task that batches proposals into entries.
pub(crate) struct Proposer<RT: Runtime, D: StateDisk> {
    pub(crate) raft: RaftOf<RT, D>,
    pub(crate) clock: Arc<GroupClock>,
    pub(crate) leadership: watch::Receiver<Leadership>,
    pub(crate) settings: Settings,
    pub(crate) group: GroupId,
    pub(crate) gate: FormatGateCell,
}

/// An entry and the responders of its proposals.
struct ProposalBatch {
    term: Term,
    proposal: Proposal,
    /// Each proposer's number of parts and its responder, in order.
    proposers: Vec<(usize, Responder)>,
}

/// A submitted entry whose result is pending.
struct InFlightBatch<RT: Runtime> {
    round: ProposalBatch,
    result: OneshotReceiver<RT, WriteResult<RT>>,
}

impl<RT: Runtime, D: StateDisk> Proposer<RT, D> {
    /// Spawns the task, which ends when the last handle is dropped.
    pub(crate) fn start(self) -> Proposals {
        let (queue, waiting) = mpsc::channel(self.settings.proposals_waiting_max);
        let entry_bytes_max = self.settings.entry_bytes_max;
        let (group, gate) = (self.group, self.gate.clone());
        let flow = Arc::default();
        drop(RT::spawn(self.run(waiting, Arc::clone(&flow))));
        Proposals { queue, entry_bytes_max, group, gate, flow }
    }

    async fn run(self, mut queue: mpsc::Receiver<QueuedProposal>, flow: Arc<FlowControl>) {
        let mut in_flight = FuturesUnordered::new();
        let mut held: Option<QueuedProposal> = None;
        let mut pauses = flow.pauses.subscribe();
        loop {
            flow.in_flight.send_if_modified(|entries| std::mem::replace(entries, in_flight.len()) != in_flight.len());
            let flows = *pauses.borrow_and_update() == 0;
            let room = flows && in_flight.len() < self.settings.entries_under_way_max;
            tokio::select! {
                biased;
                // `changed` cannot fail, because this task owns the sender.
                _ = pauses.changed() => {}
                Some(retry) = in_flight.next(), if !in_flight.is_empty() => {
                    if let Some(round) = retry {
                        in_flight.extend(self.resubmit(round).await.map(finish));
                    }
                }
                first = next(&mut held, &mut queue), if room => {
                    let Some(first) = first else { break };
                    let round = self.gather(first, &mut held, &mut queue);
                    in_flight.extend(self.begin(round).await.map(finish));
                }
            }
        }
        while in_flight.next().await.is_some() {}
    }

    /// Collects queued proposals up to the limits of an entry. A proposal that does not fit is held for the next round.
    fn gather(
        &self,
        first: QueuedProposal,
        held: &mut Option<QueuedProposal>,
        queue: &mut mpsc::Receiver<QueuedProposal>,
    ) -> Vec<QueuedProposal> {
        let (mut parts, mut size_bytes) = (first.parts.len(), first.size_bytes);
        let mut round = vec![first];
        while parts < self.settings.entry_parts_max {
            let Ok(next) = queue.try_recv() else { break };
            if size_bytes + next.size_bytes > self.settings.entry_bytes_max {
                *held = Some(next);
                break;
            }
            parts += next.parts.len();
            size_bytes += next.size_bytes;
            round.push(next);
        }
        round
    }

    async fn begin(&self, round: Vec<QueuedProposal>) -> Option<InFlightBatch<RT>> {
        let leadership = *self.leadership.borrow();
        let led = match leadership {
            Leadership::Leader { term } => Ok(term),
            Leadership::Follower { leader } => Err(ProposeError::NotLeader { leader }),
            Leadership::Stopped => Err(ProposeError::Stopped),
        };
        let term = match led {
            Ok(term) => term,
            Err(refusal) => {
                answer_all(round, &refusal);
                return None;
            }
        };
        let (now, stale): (Vec<_>, Vec<_>) = round.into_iter().partition(|w| w.term.is_none_or(|t| t == term));
        answer_all(stale, &ProposeError::NotLeader { leader: None });
        if now.is_empty() {
            return None;
        }
        let mut parts = Vec::new();
        let mut proposers = Vec::with_capacity(now.len());
        for waiting in now {
            proposers.push((waiting.parts.len(), waiting.reply));
            parts.extend(waiting.parts);
        }
        let proposal = Proposal(encode_entry(self.clock.now_ms(), parts));
        self.submit(ProposalBatch { term, proposal, proposers }).await
    }

    /// Resubmits, with a new timestamp, an entry that was refused before it was appended.
    async fn resubmit(&self, round: ProposalBatch) -> Option<InFlightBatch<RT>> {
        RT::sleep(self.settings.heartbeat / 4).await;
        // Decoding cannot fail, because this task encoded the entry.
        let parts = store::Entry::decode(round.proposal.0).ok()?.parts;
        let proposal = Proposal(encode_entry(self.clock.now_ms(), parts));
        self.submit(ProposalBatch { proposal, ..round }).await
    }

    async fn submit(&self, round: ProposalBatch) -> Option<InFlightBatch<RT>> {
        let (responder, result) = OneshotResponder::new_pair();
        let leader = Committed::new(round.term.0);
        match self.raft.write(round.proposal.clone()).with_leader(leader).responder(responder).await {
            Ok(()) => Some(InFlightBatch { round, result }),
            Err(_) => {
                round.fail(&ProposeError::Stopped);
                None
            }
        }
    }
}

impl ProposalBatch {
    /// Sends each proposer the outcomes of its parts in the entry at `log_id`.
    ///
    /// After a leader change, `log_id` may be the next leader's entry, which replaced this one. The replacement is
    /// typically a blank entry, whose reply lists no failed parts. The term is checked so that such a reply is not
    /// mistaken for success.
    fn end(self, log_id: LogId, reply: Reply) {
        if log_id.term != self.term.0 {
            return self.fail(&ProposeError::NotLeader { leader: None });
        }
        if reply.outcomes.len() != self.proposers.iter().map(|(parts, _)| parts).sum::<usize>() {
            return self.fail(&ProposeError::OutcomeUnknown);
        }
        let mut outcomes = reply.outcomes.into_iter();
        for (parts, proposer) in self.proposers {
            let outcomes = outcomes.by_ref().take(parts).collect();
            proposer.answer(Ok(Applied { log_id, time_ms: reply.time_ms, outcomes }));
        }
    }

    fn fail(self, error: &ProposeError) {
        self.proposers.into_iter().for_each(|(_, proposer)| proposer.answer(Err(error.clone())));
    }
}

async fn next(held: &mut Option<QueuedProposal>, queue: &mut mpsc::Receiver<QueuedProposal>) -> Option<QueuedProposal> {
    match held.take() {
        Some(waiting) => Some(waiting),
        None => queue.recv().await,
    }
}

fn answer_all(round: Vec<QueuedProposal>, error: &ProposeError) {
    round.into_iter().for_each(|waiting| waiting.reply.answer(Err(error.clone())));
}

/// Waits for an entry's result and answers its proposers. Returns the batch if it must be resubmitted.
async fn finish<RT: Runtime>(entry: InFlightBatch<RT>) -> Option<ProposalBatch> {
    let InFlightBatch { round, result } = entry;
    match result.await {
        Ok(Ok(response)) => round.end(log_id_public(&response.log_id), response.data),
        // The lease has expired, but this node still leads and nothing was appended. Resubmit the entry, unless all
        // proposers are past their deadline.
        Ok(Err(ClientWriteError::ForwardToLeader(forward))) if forward.reason == ForwardReason::LeaseExpired => {
            if round.proposers.iter().any(|(_, proposer)| !proposer.is_late()) {
                return Some(round);
            }
            round.fail(&ProposeError::NotLeader { leader: None });
        }
        Ok(Err(ClientWriteError::ForwardToLeader(forward))) => {
            round.fail(&ProposeError::NotLeader { leader: forward.leader_id.map(MemberId::node) });
        }
        Ok(Err(_)) | Err(_) => round.fail(&ProposeError::OutcomeUnknown),
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the results that two proposers receive for an entry proposed in term 3. The first proposer sent two
    /// parts, and the second sent one. The reply comes from an entry of `term` and contains `outcomes` outcomes.
    fn results(term: u64, outcomes: usize) -> Vec<Result<usize, ProposeError>> {
        let (replies, heard): (Vec<_>, Vec<_>) = (0..2).map(|_| oneshot::channel()).unzip();
        let proposed = |reply| Responder { reply, late: Arc::default() };
        let proposers = [2, 1].into_iter().zip(replies.into_iter().map(proposed)).collect();
        let round = ProposalBatch { term: Term(3), proposal: Proposal(bytes::Bytes::new()), proposers };
        round.end(LogId { term, index: 190 }, Reply { time_ms: 1, outcomes: vec![PartOutcome::Applied; outcomes] });
        heard.into_iter().map(|mut one| one.try_recv().unwrap().map(|applied| applied.outcomes.len())).collect()
    }

    /// When a leader is replaced, its successor's first entry can take the index of a pending entry. Mistaking that
    /// entry's result for success would acknowledge a write that no node has.
    #[test]
    fn proposal_whose_entry_the_next_leader_overwrote_fails_with_not_leader() {
        let nothing_done = Err(ProposeError::NotLeader { leader: None });
        assert_eq!(results(4, 0), [nothing_done.clone(), nothing_done.clone()]);
        assert_eq!(results(4, 3), [nothing_done.clone(), nothing_done]);
    }

    #[test]
    fn proposer_gets_the_outcomes_of_its_parts_or_outcome_unknown() {
        assert_eq!(results(3, 3), [Ok(2), Ok(1)]);
        assert_eq!(results(3, 2), [Err(ProposeError::OutcomeUnknown), Err(ProposeError::OutcomeUnknown)]);
    }
}
