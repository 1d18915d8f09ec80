//! The permit protocol between executions and the owners of limit keys (decision 0317). Nothing here commits or waits.
//!
//! ```text
//!   execution: claim      ready ── acquire ─▶      ◀─ grant ── dispatch ── use ─▶       result ── release ─▶
//!   owner: ledger                           waiter row      holder row, token reserved    token spent      no row
//! ```
//!
//! - `claim`: the permits that one task or execution must request and release
//! - `ledger`: one commit of an owner; `key`: the holders and waiters of one key; `bucket`: its rate

mod bucket;
mod claim;
mod key;
mod ledger;

use orbit_wire::engine::Message;
use orbit_wire::engine::message::Body;

pub(crate) use claim::{Requests, Work, request};
pub(crate) use key::Outcome;
pub(crate) use ledger::{Ledger, LedgerCommit, NewestWaiters, Progress};

/// The sender's revision of the limits, if this is a message of the permit protocol.
pub(crate) fn revision_of(message: &Message) -> Option<u64> {
    match message.body.as_ref()? {
        Body::PermitRequest(request) => Some(request.revision),
        Body::PermitResponse(response) => Some(response.revision),
        _ => None,
    }
}

pub(crate) fn is_permit_message(message: &Message) -> bool {
    revision_of(message).is_some()
}
