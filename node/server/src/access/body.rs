//! Reads a request body within a size limit, a time limit and a memory budget.

use std::time::Duration;

use axum::body::Body;
use axum::http::{HeaderMap, header};
use bytes::Bytes;
use http_body_util::{BodyExt, LengthLimitError, Limited};
use tokio::sync::{Semaphore, SemaphorePermit};

use crate::error::{Code, Error, Result};

/// Timeout for the arrival of a body.
const BODY_TIME_MAX: Duration = Duration::from_secs(30);
/// An oversized body is read and discarded until it reaches this multiple of the size limit. Reading on is necessary
/// because a client that is disconnected while sending may never see the error response.
const DROPPED_MAX: usize = 4;
/// Number of KiB at the start of each body that are exempt from the memory budget, so that large requests cannot block
/// small ones.
const BODY_KIB_FREE: usize = 16;

/// The part of a body that counts towards a memory budget.
pub(super) fn charged_kib(length: usize) -> usize {
    length.div_ceil(1 << 10).saturating_sub(BODY_KIB_FREE)
}

/// One body's share of the memory budget, released on drop.
#[derive(Default)]
pub(crate) struct BodyReservation(Option<SemaphorePermit<'static>>);

impl BodyReservation {
    /// Grows the reservation to cover a body of this length.
    fn grown(mut self, length: usize, budget: &'static Semaphore) -> Result<Self> {
        let more = charged_kib(length).saturating_sub(self.0.as_ref().map_or(0, SemaphorePermit::num_permits));
        if more == 0 {
            return Ok(self);
        }
        let full = |_| Error::new(Code::Overloaded, "too many concurrent large requests; retry the request");
        let taken = budget.try_acquire_many(u32::try_from(more).unwrap_or(u32::MAX)).map_err(full)?;
        match &mut self.0 {
            Some(reservation) => reservation.merge(taken),
            None => self.0 = Some(taken),
        }
        Ok(self)
    }
}

/// Reads a whole body. `budget` has one permit per KiB.
pub(crate) async fn read_body(
    headers: &HeaderMap,
    body: &mut Body,
    bytes_max: usize,
    budget: &'static Semaphore,
) -> Result<(Bytes, BodyReservation)> {
    if headers.get(header::CONTENT_ENCODING).is_some_and(|encoding| encoding != "identity") {
        return Err(Error::new(Code::UnsupportedMediaType, "the body is compressed; send it uncompressed"));
    }
    let too_large = || {
        Error::new(Code::PayloadTooLarge, format!("the request exceeds {bytes_max} bytes; store large data elsewhere"))
    };
    let announced = headers.get(header::CONTENT_LENGTH).and_then(|length| length.to_str().ok()?.parse::<usize>().ok());
    if announced.is_some_and(|length| length > bytes_max * DROPPED_MAX) {
        return Err(too_large());
    }
    let read = async {
        let mut body = Limited::new(body, bytes_max * DROPPED_MAX);
        let (mut taken, mut length, mut reservation) = (Vec::new(), 0_usize, Ok(BodyReservation::default()));
        while let Some(frame) = body.frame().await {
            let frame = frame.map_err(|error| {
                if error.is::<LengthLimitError>() {
                    return too_large();
                }
                Error::new(Code::InvalidRequest, "the body is incomplete; send it again")
            })?;
            if let Ok(data) = frame.into_data() {
                length += data.len();
                reservation = reservation.and_then(|reservation| reservation.grown(length.min(bytes_max), budget));
                // Once a limit is exceeded, keep reading but discard the data; see `DROPPED_MAX`.
                if length <= bytes_max && reservation.is_ok() {
                    taken.extend_from_slice(&data);
                } else {
                    taken = Vec::new();
                }
            }
        }
        if length > bytes_max { Err(too_large()) } else { Ok((Bytes::from(taken), reservation?)) }
    };
    // Report a timeout as `OVERLOADED`, because the request is valid and clients retry on this code.
    let late = |_| Error::new(Code::Overloaded, "timed out reading the body; retry the request");
    tokio::time::timeout(BODY_TIME_MAX, read).await.map_err(late)?
}

/// Reads and drops the rest of a refused body in the background, so that its sender can finish and get the response.
pub(super) fn discard(body: Body, bytes_max: usize, time_max: Duration) {
    let mut body = Limited::new(body, bytes_max);
    tokio::spawn(tokio::time::timeout(time_max, async move { while let Some(Ok(_)) = body.frame().await {} }));
}
