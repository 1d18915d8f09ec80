//! Snapshot transfers.
//!
//! ```text
//!   sender     ping ──▶ take a permit ──▶ offer ──▶ build the image, repeating the offer ──▶ chunks ──▶ reply
//!   receiver                              reserve a slot for a few seconds                   install
//! ```
//!
//! A receiver never waits for a slot. It defers the offer, and the sender releases its permit and retries later, so
//! nodes cannot deadlock. The metadata group does not count towards the limits, and has a permit of its own.
//!
//! An *offer* is a snapshot header without a body. An older node refuses an offer as an unknown image format, and is
//! then sent the snapshot without a reservation.

pub(super) mod pins;
mod receive;
mod send;

use std::time::Duration;

pub(super) use receive::ReceiveSlots;
pub(super) use send::ImageSize;
pub(crate) use send::SendPermits;

use super::Error;

/// Maximum number of snapshots that a node sends at a time, and that it receives at a time.
const TRANSFERS_MAX: usize = 2;
/// The image format in the header of an offer.
const OFFER_FORMAT: u32 = 0;
/// Time for which an offer reserves a slot.
const RESERVATION: Duration = Duration::from_secs(6);
/// The start of a refusal that asks the sender to retry later. It is part of the protocol.
const DEFERRED: &str = "snapshot deferred: ";

fn deferred(reason: &str) -> Error {
    Error::Refused(format!("{DEFERRED}{reason}"))
}

fn is_deferred(error: &Error) -> bool {
    matches!(error, Error::Refused(reason) if reason.starts_with(DEFERRED))
}

fn refused(error: impl ToString) -> Error {
    Error::Refused(error.to_string())
}
