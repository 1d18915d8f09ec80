//! Converts openraft's requests and responses to and from protobuf messages.

use bytes::Bytes;
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, TransferLeaderError, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use orbit_proto::{peer, store};
use prost::Message;

use super::Error;
use crate::clock::{Reading, micros};
use crate::consensus::{
    RaftEntry, RaftLogId, RaftVote, Runtime, Types, entry_in, entry_out, log_id_in, log_id_out, vote_in, vote_out,
};
use crate::member::MemberId;

fn missing(what: &str) -> Error {
    Error::Protocol(format!("{what} is missing"))
}

/// Decodes a message.
pub(super) fn read<M: Message + Default>(body: Bytes) -> Result<M, Error> {
    M::decode(body).map_err(|e| Error::Protocol(e.to_string()))
}

/// Encodes the reply to a clock request.
pub(super) fn clock_out(now: Reading) -> Bytes {
    peer::ClockReply { wall_us: micros(now.wall) }.encode_to_vec().into()
}

fn vote(vote: Option<store::Vote>) -> Result<RaftVote, Error> {
    vote.map(vote_in).ok_or_else(|| missing("the vote"))
}

pub(super) fn append_out(
    vote: &RaftVote,
    prev: Option<RaftLogId>,
    entries: &[RaftEntry],
    committed: Option<RaftLogId>,
) -> Bytes {
    let entries =
        entries.iter().map(|entry| peer::LogEntry { index: entry.log_id.index, record: Some(entry_out(entry)) });
    let message = peer::AppendRequest {
        vote: Some(vote_out(vote)),
        prev: prev.as_ref().map(log_id_out),
        entries: entries.collect(),
        committed: committed.as_ref().map(log_id_out),
    };
    message.encode_to_vec().into()
}

/// Decodes an append, and copies each entry out of the connection's receive buffer. The log's tail caches entries and
/// counts only their own size, but a slice would keep the whole buffer alive, with the large entries of other groups.
pub(super) fn append_in<RT: Runtime>(message: peer::AppendRequest) -> Result<AppendEntriesRequest<Types<RT>>, Error> {
    let entries = message.entries.into_iter().map(|entry| {
        let mut record = entry.record.ok_or_else(|| missing("an entry"))?;
        if let Some(store::log_record::Payload::Entry(bytes)) = &mut record.payload {
            *bytes = Bytes::copy_from_slice(bytes);
        }
        entry_in(entry.index, record).map_err(|e| Error::Protocol(e.to_string()))
    });
    Ok(AppendEntriesRequest {
        vote: vote(message.vote)?,
        prev_log_id: message.prev.map(log_id_in),
        entries: entries.collect::<Result<_, _>>()?,
        leader_commit: message.committed.map(log_id_in),
    })
}

fn matching(log_id: Option<RaftLogId>) -> peer::Matching {
    peer::Matching { log_id: log_id.as_ref().map(log_id_out) }
}

/// Encodes the reply to an append. The protocol has no conflict hints, so a leader finds the match by binary search.
pub(super) fn append_reply_out<RT: Runtime>(reply: AppendResult<Types<RT>>) -> Bytes {
    use peer::append_reply::Outcome;
    let outcome = match reply {
        Ok(last) => Outcome::Matching(matching(last)),
        Err(AppendError::Conflict { log_id, hint: _ }) => Outcome::Conflict(log_id_out(&log_id)),
        Err(AppendError::HigherVote(vote)) => Outcome::HigherVote(vote_out(&vote)),
    };
    peer::AppendReply { outcome: Some(outcome) }.encode_to_vec().into()
}

/// Decodes the reply to an append whose entries follow `prev`.
pub(super) fn append_reply_in<RT: Runtime>(
    body: Bytes,
    prev: Option<RaftLogId>,
) -> Result<AppendResult<Types<RT>>, Error> {
    use peer::append_reply::Outcome;
    Ok(match read::<peer::AppendReply>(body)?.outcome.ok_or_else(|| missing("the outcome"))? {
        Outcome::Matching(matching) => Ok(matching.log_id.map(log_id_in)),
        Outcome::Conflict(_) => {
            let log_id = prev.ok_or_else(|| Error::Protocol("a conflict before the first entry".into()))?;
            Err(AppendError::Conflict { log_id, hint: None })
        }
        Outcome::HigherVote(vote) => Err(AppendError::HigherVote(vote_in(vote))),
    })
}

pub(super) fn vote_request_out<RT: Runtime>(request: &VoteRequest<Types<RT>>) -> Bytes {
    let message = peer::VoteRequest {
        vote: Some(vote_out(&request.vote)),
        last: request.last_log_id.as_ref().map(log_id_out),
        leadership_transfer: request.leadership_transfer_from.is_some(),
    };
    message.encode_to_vec().into()
}

/// Decodes a vote request for a replica that has the vote `own`.
///
/// A transfer overrides only the lease of the leader that began it. The message does not name that leader, but its
/// successor campaigns in the next term, and a term has one leader.
pub(super) fn vote_request_in<RT: Runtime>(body: Bytes, own: RaftVote) -> Result<VoteRequest<Types<RT>>, Error> {
    let message: peer::VoteRequest = read(body)?;
    let mut request = VoteRequest::<Types<RT>>::new(vote(message.vote)?, message.last.map(log_id_in));
    let is_next_term = request.vote.leader_id.term.checked_sub(1) == Some(own.leader_id.term);
    request.leadership_transfer_from = (message.leadership_transfer && is_next_term).then_some(own);
    Ok(request)
}

pub(super) fn vote_reply_out<RT: Runtime>(reply: &VoteResponse<Types<RT>>) -> Bytes {
    let message = peer::VoteReply {
        vote: Some(vote_out(&reply.vote)),
        granted: reply.vote_granted,
        last: reply.last_log_id.as_ref().map(log_id_out),
    };
    message.encode_to_vec().into()
}

pub(super) fn vote_reply_in<RT: Runtime>(body: Bytes) -> Result<VoteResponse<Types<RT>>, Error> {
    let message: peer::VoteReply = read(body)?;
    Ok(VoteResponse::new(vote(message.vote)?, message.last.map(log_id_in), message.granted))
}

pub(super) fn transfer_out<RT: Runtime>(request: &TransferLeaderRequest<Types<RT>>) -> Bytes {
    let message = peer::TransferRequest {
        from: Some(vote_out(request.from_leader())),
        to: request.to_node_id().0,
        last: request.last_log_id().map(log_id_out),
    };
    message.encode_to_vec().into()
}

pub(super) fn transfer_in<RT: Runtime>(body: Bytes) -> Result<TransferLeaderRequest<Types<RT>>, Error> {
    let message: peer::TransferRequest = read(body)?;
    Ok(TransferLeaderRequest::new(vote(message.from)?, MemberId(message.to), message.last.map(log_id_in)))
}

pub(super) fn transfer_reply_out<RT: Runtime>(reply: &TransferLeaderResponse<Types<RT>>) -> Bytes {
    use peer::transfer_reply::Outcome;
    let outcome = match reply {
        Ok(()) => Outcome::Accepted(store::Blank {}),
        Err(TransferLeaderError::VoteChanged { actual, .. }) => Outcome::VoteChanged(vote_out(actual)),
        Err(TransferLeaderError::LogNotFlushed { actual, .. }) => Outcome::LogNotFlushed(matching(*actual)),
    };
    peer::TransferReply { outcome: Some(outcome) }.encode_to_vec().into()
}

pub(super) fn transfer_reply_in<RT: Runtime>(
    body: Bytes,
    request: &TransferLeaderRequest<Types<RT>>,
) -> Result<TransferLeaderResponse<Types<RT>>, Error> {
    use peer::transfer_reply::Outcome;
    match read::<peer::TransferReply>(body)?.outcome.ok_or_else(|| missing("the outcome"))? {
        Outcome::Accepted(_) => Ok(Ok(())),
        Outcome::VoteChanged(actual) => {
            Ok(Err(TransferLeaderError::VoteChanged { expected: *request.from_leader(), actual: vote_in(actual) }))
        }
        Outcome::LogNotFlushed(actual) => Ok(Err(TransferLeaderError::LogNotFlushed {
            expected: request.last_log_id().copied(),
            actual: actual.log_id.map(log_id_in),
        })),
    }
}

#[cfg(test)]
mod tests {
    use openraft::EntryPayload;

    use super::*;
    use crate::consensus::Proposal;
    use crate::runtime::PlainRuntime;

    #[test]
    fn a_transfer_overrides_only_the_lease_of_the_previous_term() {
        let leader_of = |term| RaftVote::new_committed(term, MemberId(1));
        let mut request = VoteRequest::<Types<PlainRuntime>>::new(RaftVote::new(8, MemberId(2)), None);
        for from in [None, Some(leader_of(7))] {
            request.leadership_transfer_from = from;
            let received = |term| vote_request_in::<PlainRuntime>(vote_request_out(&request), leader_of(term)).unwrap();
            assert_eq!([6, 7, 8].map(|term| received(term).leadership_transfer_from), [None, from, None]);
        }
    }

    #[test]
    fn received_entries_do_not_keep_the_receive_buffer_alive() {
        let log_id = log_id_in(store::LogId { term: 1, index: 1 });
        let entry = RaftEntry { log_id, payload: EntryPayload::Normal(Proposal(Bytes::from_static(b"small"))) };
        let buffer = append_out(&RaftVote::new(1, MemberId(1)), None, &[entry], None);

        let append = read(buffer.clone()).and_then(append_in::<PlainRuntime>).unwrap();

        assert!(buffer.is_unique(), "an entry still refers to the receive buffer");
        assert!(matches!(&append.entries[0].payload, EntryPayload::Normal(Proposal(bytes)) if bytes == "small"));
    }
}
