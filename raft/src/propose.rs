//! From many proposals to few entries.
//!
//! ```text
//!   propose ─┐                 ┌── entry n   ─▶ log of a quorum ─▶ applied ─▶ each proposer its outcome
//!   propose ─┼─▶ bounded queue ┤
//!   propose ─┘                 └── entry n+1, gathered while n is under way
//! ```
//!
//! A round takes everything that waits, up to a count and a size, into one entry and gives it the time of the log. It
//! is bound to the term in which this node leads: should another leader have been in between, nothing of it is
//! appended, so what a proposer decided from the state of that term cannot land in another.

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
use crate::format_gate::FormatGateCell;
use crate::group::{Leadership, RaftOf};
use crate::settings::Settings;
use crate::state_store::part::{encode_entry, validate};
use crate::state_store::{Malformed, PartOutcome};
use crate::types::{GroupId, LogId, NodeId, Term};

/// What became of a proposal: it is in the log of a quorum, on disk, and applied here.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Applied {
    /// The entry that carried it.
    pub log_id: LogId,
    /// The time of that entry, in milliseconds since 1970.
    pub time_ms: u64,
    /// What became of each part, in their order.
    pub outcomes: Vec<PartOutcome>,
}

/// A proposal did not come through, or nobody knows.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// Nothing was done: this node does not lead, or no longer in that term.
    #[error("this node does not lead the group; ask node {}", .leader.map_or("unknown".into(), |n| n.to_string()))]
    NotLeader {
        /// Who may lead.
        leader: Option<NodeId>,
    },
    /// It may be done or not, now or later. Read the state to know; what is repeated must tolerate both.
    #[error("the outcome is unknown: the proposal may or may not be applied; read the state before repeating it")]
    OutcomeUnknown,
    /// Nothing was done: too much waits already.
    #[error("too many proposals are waiting; retry later")]
    Overloaded,
    /// Nothing was done: the group has stopped on this node.
    #[error("the group has stopped on this node")]
    Stopped,
    /// Nothing was done: it is larger than an entry may be.
    #[error("the proposal has {size_bytes} bytes, an entry at most {max_bytes}; split it")]
    TooLarge {
        /// Its size.
        size_bytes: usize,
        /// What an entry holds.
        max_bytes: usize,
    },
    /// Nothing was done: not every node of the cluster can read it yet.
    #[error("{reason}")]
    NotYet {
        /// What it is, and what to do.
        reason: String,
    },
    /// Nothing was done: a part asks for what no part may do.
    #[error("a part is malformed: {0}")]
    Malformed(#[from] Malformed),
}

type Outcome = Result<Applied, ProposeError>;

/// The reply channel of a proposal. Dropping it unanswered reports an unknown outcome.
#[derive(Debug)]
struct Responder {
    reply: oneshot::Sender<Outcome>,
    /// It has waited as long as it wants to for something to be appended.
    late: Arc<AtomicBool>,
}

impl Responder {
    fn is_late(&self) -> bool {
        self.reply.is_closed() || self.late.load(Ordering::Relaxed)
    }

    fn answer(self, outcome: Outcome) {
        // Who no longer waits does not need to know.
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

/// Where proposals of a group go.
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
    /// How many hold them up.
    pauses: watch::Sender<usize>,
    /// Entries under way.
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
    /// Makes no more entries, and waits until those under way have come to their end, or for so long.
    pub(crate) async fn pause<RT: Runtime>(&self, at_most: Duration) -> PauseGuard {
        self.flow.pauses.send_modify(|holders| *holders += 1);
        let pauses = PauseGuard(Arc::clone(&self.flow));
        let mut in_flight = self.flow.in_flight.subscribe();
        // Those that do not end in time have an unknown outcome, as they would have had otherwise.
        let ended = async { drop(in_flight.wait_for(|entries| *entries == 0).await) };
        let _ = RT::timeout(at_most, ended).await;
        pauses
    }

    /// Proposes parts and waits until they are applied, or for so long.
    pub(crate) async fn propose<RT: Runtime>(&self, parts: Vec<store::Part>, deadline: Duration) -> Outcome {
        let (mut outcome, _) = self.enqueue::<RT>(None, parts, deadline).await?;
        match RT::timeout(deadline, &mut outcome).await {
            Ok(outcome) => outcome.unwrap_or(Err(ProposeError::OutcomeUnknown)),
            Err(_) => Err(ProposeError::OutcomeUnknown),
        }
    }

    /// Proposes parts in a term and waits for what becomes of them, however long that takes. `late` is called once if
    /// it takes longer than the deadline; what is not appended by then is not done.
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

/// The task that makes entries of proposals.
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
    /// How many of the parts belong to each proposer, in order.
    proposers: Vec<(usize, Responder)>,
}

/// A submitted entry whose result is pending.
struct InFlightBatch<RT: Runtime> {
    round: ProposalBatch,
    result: OneshotReceiver<RT, WriteResult<RT>>,
}

impl<RT: Runtime, D: StateDisk> Proposer<RT, D> {
    /// Starts the task. It ends when the last handle is gone.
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
                // Its sender lives as long as this task.
                _ = pauses.changed() => {}
                Some(retry) = in_flight.next(), if !in_flight.is_empty() => {
                    if let Some(round) = retry {
                        in_flight.extend(self.again(round).await.map(finish));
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

    /// Takes what waits into a round, up to the bounds of an entry. What does not fit any more is held for the next.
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

    /// Submits once more an entry that was refused before it was appended, with a new time.
    async fn again(&self, round: ProposalBatch) -> Option<InFlightBatch<RT>> {
        RT::sleep(self.settings.heartbeat / 4).await;
        // What was encoded here a moment ago can be decoded.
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
    /// Tells the proposers what applying the entry at `log_id` came to.
    ///
    /// After a change of the leader that may be an entry of the next one: it has the place of this one, which is
    /// nowhere then. An entry that only begins a term has no parts, none of which failed: taken for the outcome of this
    /// one, that would be a success.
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

/// Waits for the result of an entry and tells it to its proposers. Returns the round if it must be submitted again.
async fn finish<RT: Runtime>(entry: InFlightBatch<RT>) -> Option<ProposalBatch> {
    let InFlightBatch { round, result } = entry;
    match result.await {
        Ok(Ok(response)) => round.end(log_id_public(&response.log_id), response.data),
        // Only the lease has run out: this node still leads and nothing was appended, so it is no reason to turn to
        // somebody else. For those who have stopped waiting nothing is proposed any more.
        Ok(Err(ClientWriteError::ForwardToLeader(forward))) if forward.reason == ForwardReason::LeaseExpired => {
            if round.proposers.iter().any(|(_, proposer)| !proposer.is_late()) {
                return Some(round);
            }
            round.fail(&ProposeError::NotLeader { leader: None });
        }
        Ok(Err(ClientWriteError::ForwardToLeader(forward))) => {
            round.fail(&ProposeError::NotLeader { leader: forward.leader_id });
        }
        Ok(Err(_)) | Err(_) => round.fail(&ProposeError::OutcomeUnknown),
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Two proposers with two parts and one, in an entry of term 3, and what they hear.
    fn heard(term: u64, outcomes: usize) -> Vec<Result<usize, ProposeError>> {
        let (replies, heard): (Vec<_>, Vec<_>) = (0..2).map(|_| oneshot::channel()).unzip();
        let proposed = |reply| Responder { reply, late: Arc::default() };
        let proposers = [2, 1].into_iter().zip(replies.into_iter().map(proposed)).collect();
        let round = ProposalBatch { term: Term(3), proposal: Proposal(bytes::Bytes::new()), proposers };
        round.end(LogId { term, index: 190 }, Reply { time_ms: 1, outcomes: vec![PartOutcome::Applied; outcomes] });
        heard.into_iter().map(|mut one| one.try_recv().unwrap().map(|applied| applied.outcomes.len())).collect()
    }

    /// A worker reported a result to a leader that was being replaced, and was told that it counts. No node had it: in
    /// the next place of the log stood the entry with which the next leader began its term. That the outcome of that
    /// entry, which is nothing, was taken for the own is what explains it; it was not seen to happen again.
    #[test]
    fn the_outcome_of_an_entry_that_took_the_place_is_not_taken_for_the_own() {
        let nothing_done = Err(ProposeError::NotLeader { leader: None });
        assert_eq!(heard(4, 0), [nothing_done.clone(), nothing_done.clone()]);
        assert_eq!(heard(4, 3), [nothing_done.clone(), nothing_done]);
    }

    #[test]
    fn each_proposer_gets_the_outcomes_of_its_parts_or_hears_that_nobody_knows() {
        assert_eq!(heard(3, 3), [Ok(2), Ok(1)]);
        assert_eq!(heard(3, 2), [Err(ProposeError::OutcomeUnknown), Err(ProposeError::OutcomeUnknown)]);
    }
}
