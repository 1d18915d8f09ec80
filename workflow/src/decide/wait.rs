//! The `await` step (L7). The oldest signal is consumed first. If several waiting steps accept a signal, the step that
//! started waiting first gets it, and document order breaks a tie.

use super::events::{opened, succeeded, timer};
use super::payloads::Corrections;
use super::step::or_fail;
use super::{EVENT_BYTES_MAX, Walk, WalkResult, next};
use crate::definition::{Await, OnExpiry};
use crate::event::TaskError;
use crate::event::working::SignalConsumed;
use crate::key::Key;
use crate::size_limit::SizeLimit;
use crate::state::{ConsumedSignal, Unit};
use crate::value::{DEPTH_MAX, Payload, Value};

impl Walk<'_> {
    /// Decides an `await` step.
    pub(super) fn wait(&mut self, key: &Key, wait: &Await) -> WalkResult {
        let unit = self.unit(key);
        if let (true, Some(unit)) = (self.decide_earlier_steps(key)?, unit) {
            return self.wait_timed_out(key, unit, wait);
        }
        if let Some(unit) = unit
            && let Some(last) = unit.taken.last()
            && or_fail!(self, key, self.is_satisfied(key, unit, wait))
        {
            let output = if wait.until.is_some() { self.taken(unit, wait) } else { self.taken_one(last, wait) };
            return next(succeeded(key, 1, Some(or_fail!(self, key, output))));
        }
        let correlation_key = self.lookup(key).and_then(|found| found.extras.correlation_key.as_ref());
        // Check the key of an open wait too: a redrive can reopen it under another definition.
        if let Some(template) = correlation_key {
            or_fail!(self, key, self.evaluate_key(key, template));
        }
        let Some(unit) = unit else { return next(opened(key, 1)) };
        let facts = self.facts;
        if correlation_key.is_none()
            && let Some(signal_seq) = self.memo.waiting.signal_for(&facts, key)
        {
            return next(SignalConsumed { step: key.clone(), signal_seq });
        }
        // A migration may have removed the timeout while its timer was running.
        if wait.timeout.is_some() && self.state.timer_fired(key) {
            return self.wait_timed_out(key, unit, wait);
        }
        if let (Some(timeout), false) = (&wait.timeout, self.state.timer_runs(key)) {
            let ms = or_fail!(self, key, self.duration(timeout, &self.scope(key)));
            return next(timer(key.clone(), self.now_ms.saturating_add(ms)));
        }
        Ok(())
    }

    /// True if the wait has consumed all the signals that it needs.
    pub(super) fn is_satisfied(&self, key: &str, unit: &Unit, wait: &Await) -> Result<bool, TaskError> {
        let Some(last) = unit.taken.last() else { return Ok(false) };
        let Some(until) = &wait.until else { return Ok(true) };
        let scope = self.scope(key).with("count", unit.taken.len());
        let scope = scope.with("last", taken_value(last)).with_payload("last.payload", Some(&last.payload));
        self.condition(until, &scope)
    }

    fn wait_timed_out(&mut self, key: &Key, unit: &Unit, wait: &Await) -> WalkResult {
        if wait.on_timeout == OnExpiry::Continue {
            let output = if wait.until.is_some() { self.taken(unit, wait) } else { Ok(Payload::null()) };
            return next(succeeded(key, 1, Some(or_fail!(self, key, output))));
        }
        // Do not reword: histories since 0.1.0 record this message, and replay compares it.
        let error = TaskError::permanent("AWAIT_TIMEOUT", format!("no {}", wait.signals.join(" or ")));
        self.unit_fails(key, &error)
    }

    /// The list of all signals that a wait has consumed, as its output.
    pub(super) fn taken(&self, unit: &Unit, wait: &Await) -> Result<Payload, TaskError> {
        let (mut items, mut bytes) = (Vec::new(), 1);
        for item in unit.taken.iter().map(|taken| self.listed(taken, wait)) {
            bytes += item.len() + 1;
            if SizeLimit::AwaitOutput.is_exceeded(bytes as u64, EVENT_BYTES_MAX as u64) {
                let message = format!("the collected signals exceed {EVENT_BYTES_MAX} bytes");
                return Err(TaskError::permanent("PAYLOAD_TOO_LARGE", message));
            }
            items.push(item);
        }
        self.wrapped_signals(&format!("[{}]", items.join(",")))
    }

    fn taken_one(&self, taken: &ConsumedSignal, wait: &Await) -> Result<Payload, TaskError> {
        if wait.several { self.wrapped_signals(&self.listed(taken, wait)) } else { Ok(taken.payload.clone()) }
    }

    /// Validates an output that wraps signal payloads in a list or a map. The added levels can exceed the nesting
    /// limit, and such an output could not be read again.
    fn wrapped_signals(&self, text: &str) -> Result<Payload, TaskError> {
        if self.corrections != Corrections::Applied {
            return Ok(Payload::stored(text));
        }
        Payload::parse(text).map_err(|_| {
            TaskError::permanent("PAYLOAD_TOO_LARGE", format!("the output is nested more than {DEPTH_MAX} levels deep"))
        })
    }

    /// The compact JSON of a consumed signal's payload. If the step awaits several signal names, the JSON also includes
    /// the signal's name.
    fn listed(&self, taken: &ConsumedSignal, wait: &Await) -> String {
        let (payload, signal) = (self.compact(&taken.payload), Value::from(taken.signal.as_str()));
        if wait.several { format!(r#"{{"payload":{payload},"signal":{signal}}}"#) } else { payload.to_string() }
    }
}

fn taken_value(taken: &ConsumedSignal) -> Value {
    Value::map([("signal", Value::from(taken.signal.as_str())), ("payload", taken.payload.value())])
}
