//! Rate and connection limits per caller. Reloading the callers file does not reset a caller's usage.

use std::collections::HashMap;
use std::num::NonZeroU32;
use std::sync::{Arc, Mutex, PoisonError};

use governor::{DefaultDirectRateLimiter, Quota, RateLimiter};

use super::Principal;
use crate::connection::Connection;
use crate::error::{Code, Error, Result};

#[derive(Default)]
pub(super) struct Quotas(Mutex<HashMap<String, Usage>>);

#[derive(Default)]
struct Usage {
    rate: Option<(NonZeroU32, DefaultDirectRateLimiter)>,
    /// A counter of the caller's connections. Each connection holds a clone, so the reference count gives their number.
    connections: Arc<()>,
}

impl Quotas {
    pub(super) fn charge(&self, principal: &Principal, connection: &Connection) -> Result<()> {
        let Principal { name, rate, connections, .. } = principal;
        if rate.is_none() && connections.is_none() {
            return Ok(());
        }
        let exceeded =
            |max, what| Error::new(Code::Overloaded, format!("{name} is limited to {max} {what}; retry later"));
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let usage = all.entry(name.clone()).or_default();
        if let Some(max) = *connections
            && !connection.count_towards(&usage.connections, max.get() as usize)
        {
            return Err(exceeded(max, "connections"));
        }
        let Some(rate) = *rate else { return Ok(()) };
        usage.rate.take_if(|(known, _)| *known != rate);
        let (_, limiter) = usage.rate.get_or_insert_with(|| (rate, RateLimiter::direct(Quota::per_second(rate))));
        limiter.check().map_err(|_| exceeded(rate, "requests per second"))
    }
}
