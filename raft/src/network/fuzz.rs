//! Checks of this crate's decoders on arbitrary bytes, shared by the fuzz targets and the property tests.
//!
//! A decoder may reject its input but must not panic. Whatever it accepts must survive encoding and decoding again.

use bytes::Bytes;
use openraft::raft::TransferLeaderRequest;
use orbit_proto::{peer, store};
use prost::Message;

use super::wire;
use crate::consensus::{RaftVote, entry_in, entry_out};
use crate::log_store::key;
use crate::member::MemberId;
use crate::runtime::PlainRuntime as Runtime;

/// Returns true if `decode` accepts `bytes`, and asserts that the accepted value survives encoding and decoding again.
fn round_trip<T, E>(bytes: &Bytes, decode: impl Fn(Bytes) -> Result<T, E>, encode: impl Fn(T) -> Bytes) -> bool {
    let Ok(canonical) = decode(bytes.clone()).map(&encode) else { return false };
    assert_eq!(decode(canonical.clone()).map(&encode).ok(), Some(canonical), "changed by a round trip");
    true
}

/// Decodes a frame body as every Raft request and response. Returns true if it is one of them.
pub fn frame_body(body: &Bytes) -> bool {
    let transfer = TransferLeaderRequest::new(RaftVote::new(1, MemberId(1)), MemberId(2), None);
    let accepted = [
        round_trip(
            body,
            |body| wire::read::<peer::AppendRequest>(body).and_then(wire::append_in::<Runtime>),
            |append| wire::append_out(&append.vote, append.prev_log_id, &append.entries, append.leader_commit),
        ),
        round_trip(body, |body| wire::append_reply_in::<Runtime>(body, None), wire::append_reply_out),
        round_trip(
            body,
            |body| wire::vote_request_in::<Runtime>(body, *transfer.from_leader()),
            |request| wire::vote_request_out(&request),
        ),
        round_trip(body, wire::vote_reply_in::<Runtime>, |reply| wire::vote_reply_out(&reply)),
        round_trip(body, wire::transfer_in::<Runtime>, |request| wire::transfer_out(&request)),
        round_trip(
            body,
            |body| wire::transfer_reply_in::<Runtime>(body, &transfer),
            |reply| wire::transfer_reply_out::<Runtime>(&reply),
        ),
    ];
    accepted.contains(&true)
}

/// Decodes a row as a log entry and as the applied state. Returns true if it is a log entry.
pub fn row(value: &Bytes) -> bool {
    if let Ok(applied) = key::decode::<store::Applied>("applied state", value.clone()) {
        let _ = crate::state_store::machine_meta(&applied);
    }
    let decode = |value| key::decode_entry(value).and_then(|record| entry_in(1, record));
    round_trip(value, decode, |entry| key::encode(&entry_out(&entry)))
}

/// Extracts the frame bodies from a message between nodes. Returns an empty list if the message is malformed.
pub fn frame_bodies(message: Bytes) -> Vec<Bytes> {
    peer::FrameBatch::decode(message).unwrap_or_default().frames.into_iter().map(|frame| frame.body).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::sample::Index;

    use super::*;

    fn record() -> impl Strategy<Value = store::LogRecord> {
        use store::log_record::Payload;
        let membership = prop::collection::vec(0..6_u64, 1..5).prop_map(|node_ids| {
            let members = node_ids.iter().map(|&node_id| store::Member { node_id, address: "a:1".into() }).collect();
            Payload::Membership(store::Membership { voters: vec![store::VoterSet { node_ids }], members })
        });
        let entry = prop::collection::vec(any::<u8>(), 0..8).prop_map(|bytes| Payload::Entry(bytes.into()));
        let payload = prop_oneof![Just(Payload::Blank(store::Blank {})), entry, membership];
        (any::<u64>(), payload).prop_map(|(term, payload)| store::LogRecord { term, payload: Some(payload) })
    }

    /// Returns two damaged copies of `bytes`: one is truncated, and the other has one byte replaced.
    fn damaged(bytes: &[u8], (at, byte): (Index, u8)) -> [Bytes; 2] {
        let (at, mut replaced) = (at.index(bytes.len()), bytes.to_vec());
        replaced[at] = byte;
        [Bytes::copy_from_slice(&bytes[..at]), replaced.into()]
    }

    proptest! {
        #[test]
        fn damaged_frames_are_rejected_or_round_trip(
            records in prop::collection::vec(record(), 0..4),
            (term, index) in any::<(u64, u64)>(),
            edits in any::<[(Index, u8); 8]>(),
        ) {
            let append = peer::AppendRequest {
                vote: Some(store::Vote { term, node_id: 1, committed: true }),
                prev: Some(store::LogId { term, index }),
                entries: records.into_iter().map(|record| peer::LogEntry { index, record: Some(record) }).collect(),
                committed: None,
            };
            let frame = peer::Frame { body: append.encode_to_vec().into(), ..Default::default() };
            prop_assert!(frame_body(&frame.body));
            let message = peer::FrameBatch { frames: vec![frame] }.encode_to_vec();
            for body in edits.into_iter().flat_map(|edit| damaged(&message, edit)).flat_map(frame_bodies) {
                frame_body(&body);
            }
        }

        #[test]
        fn damaged_log_rows_are_rejected_or_round_trip(record in record(), edits in any::<[(Index, u8); 8]>()) {
            let value = key::encode(&record);
            prop_assert!(row(&value));
            for value in edits.into_iter().flat_map(|edit| damaged(&value, edit)) {
                row(&value);
            }
        }
    }
}
