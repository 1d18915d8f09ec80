//! Finds the recorded answers to the candidate's calls and timers. An answer takes as long as it took in the history,
//! so it moves with a request that the candidate makes earlier or later.

use super::inputs::Input;
use super::recording::Call;
use super::report::{change, is_same, payload_change};
use super::simulation::{Simulation, UNRECORDED};
use crate::duration_text::duration;
use crate::event::working::{Event, Recorded, StepScheduled};
use crate::key::{DEADLINE, GRACE, Key};
use crate::state::delay::{timeout_origin_ms, waits_to_start};

impl<'a> Simulation<'a> {
    pub(super) fn mock_call(&mut self, scheduled: &mut StepScheduled) {
        let key = scheduled.step.clone();
        let Some((number, call)) = self.find_call(scheduled) else {
            self.unknown.insert(key);
            return;
        };
        // Reuse the recorded key: compensations can read it, and the history lacks the seed to derive it.
        scheduled.idempotency_key.clone_from(&call.scheduled.idempotency_key);
        self.calls.insert(key.clone(), number);
        if let Some(message) = timeout_difference(call, scheduled, self.recording.end_ms()) {
            self.report.add("timeout", Some(&key), message, || None);
            self.unknown.insert(key);
        } else if self.barrier.is_none() || call.cause_ms == self.cause_ms {
            let responses = call.responses.iter().map(|at| (*at, Input::Response(&at.event, number)));
            let entries = call.entries.iter().map(|at| (*at, Input::Entry(&at.event, &call.scheduled.step, number)));
            for (at, input) in
                responses.chain(entries).chain(call.abandoned.map(|at| (at, Input::Abandoned(&at.event, number))))
            {
                self.enqueue(self.shifted_ms(at, call.cause_ms), at.seq, input);
            }
        }
    }

    /// The unit's next recorded call with the same target and input, and its number. The search can skip calls, because
    /// the recorded run may have matched the candidate only after a migration.
    fn find_call(&mut self, scheduled: &StepScheduled) -> Option<(usize, &'a Call<'a>)> {
        let (key, recording) = (&scheduled.step, self.recording);
        let used = self.calls.get(key).copied().unwrap_or(0);
        let calls = recording.calls.get(&**key).and_then(|calls| calls.get(used..)).unwrap_or_default();
        let Some(next) = calls.first() else {
            if used > 0 {
                self.report.add("attempts", Some(key), "would now make another attempt at {}", || None);
            } else {
                self.report_added(key, scheduled.input.as_ref());
            }
            return None;
        };
        let input = scheduled.input.clone().or_else(|| self.state.unit(key)?.input.clone()).unwrap_or_default();
        let (before, after) = (target(next.scheduled), target(scheduled));
        if before != after {
            self.report
                .add("target", Some(key), "would now run {} with a different target", || change(&before, &after));
        } else if !is_same(&next.input, &input) {
            let detail = || payload_change(&next.input, &input);
            self.report.add("input", Some(key), "would now run {} with a different input", detail);
        } else {
            return Some((used + 1, next));
        }
        let is_revision = |call: &Call<'_>| {
            call.scheduled.input.as_ref().is_some_and(|revised| is_same(revised, &input))
                && target(call.scheduled) == after
        };
        (used + 1..).zip(calls).skip(1).find(|(_, call)| is_revision(call))
    }

    pub(super) fn mock_timer(&mut self, name: &Key, fire_at_ms: u64) {
        let recording = self.recording;
        let number = *self.timers.entry(name.clone()).and_modify(|starts| *starts += 1).or_insert(1);
        let input = Input::Timer(name.clone(), number);
        let Some(span) = recording.timers.get(&**name).and_then(|spans| spans.get(number - 1)) else {
            if self.is_delay(name) && recording.state.unit(name).is_some() && !recording.calls.contains_key(&**name) {
                self.report.add("timer", Some(name), "would now wait for a different time at {}", || None);
            }
            return self.enqueue_unrecorded(fire_at_ms, input);
        };
        let (before, after) = (span.fire_at_ms.saturating_sub(span.started_ms), fire_at_ms.saturating_sub(self.now_ms));
        let has_fired = span.end.is_some_and(|end| matches!(end.event, Event::TimerFired(_)));
        if before == after || span.fire_at_ms == fire_at_ms {
            // A timer fires late, or loses a race although it is due, exactly as it did in the history.
            let Some(end) = span.end else { return };
            let end_ms = if before == after { self.shifted_ms(end, span.cause_ms) } else { end.timestamp_ms };
            if has_fired {
                return self.enqueue(end_ms, end.seq, input);
            }
            return self.enqueue_unrecorded(end_ms.max(fire_at_ms), input);
        }
        if has_fired || self.is_delay(name) {
            let detail = || change(&duration(before), &duration(after));
            self.report.add("timer", Some(name), "would now wait for a different time at {}", detail);
        }
        if has_fired { self.enqueue(fire_at_ms, UNRECORDED, input) } else { self.enqueue_unrecorded(fire_at_ms, input) }
    }

    /// False for a time limit, whose value matters only if it is reached.
    fn is_delay(&self, timer: &str) -> bool {
        !timer.starts_with(DEADLINE) && !timer.starts_with(GRACE) && !self.awaits(timer)
    }

    /// Queues the run's timeout. If it is unchanged, the history shows whether it fired before the last event.
    pub(super) fn mock_run_timeout(&mut self) {
        let (recording, head) = (self.recording, &self.state.head);
        let Some(at_ms) = head.timeout_at_ms.filter(|_| !waits_to_start(&self.state)) else { return };
        let recorded_ms = recording.created.timeout_at_ms.map(|at_ms| at_ms.saturating_sub(timeout_origin_ms(head)));
        let earliest_ms =
            if recorded_ms == self.candidate.timeout_ms { recording.end_ms().saturating_add(1) } else { 0 };
        self.enqueue_unrecorded(at_ms.max(earliest_ms), Input::Timeout(at_ms));
    }

    /// Queues an input unless it is in the future of an open run.
    fn enqueue_unrecorded(&mut self, at_ms: u64, input: Input<'a>) {
        if self.recording.state.is_over() || at_ms <= self.recording.end_ms() {
            self.enqueue(at_ms, UNRECORDED, input);
        }
    }

    fn shifted_ms(&self, answer: &Recorded, recorded_cause_ms: u64) -> u64 {
        self.cause_ms.saturating_add(answer.timestamp_ms.saturating_sub(recorded_cause_ms))
    }
}

fn target(scheduled: &StepScheduled) -> String {
    match (&scheduled.queue, &scheduled.child, &scheduled.signal) {
        (Some(queue), ..) => format!("task {} {}", queue.task, queue.version.as_deref().unwrap_or("(built-in)")),
        (_, Some(child), _) => format!("workflow {} {}", child.workflow, child.version),
        (.., Some(signal)) => format!("signal {} to {}", signal.name, signal.execution),
        _ => String::new(),
    }
}

/// The message for a changed task timeout that would have changed the result of this call.
fn timeout_difference(call: &Call<'_>, scheduled: &StepScheduled, end_ms: u64) -> Option<&'static str> {
    let dispatch = call.responses.iter().find(|at| matches!(at.event, Event::StepDispatched(_)));
    let is_result = |at: &&Recorded| !matches!(at.event, Event::StepDispatched(_) | Event::StaleResultIgnored(_));
    let result = call.responses.iter().copied().find(is_result).or(call.abandoned);
    let result_ms = result.map_or(end_ms, |at| at.timestamp_ms);
    let dispatch_ms = dispatch.map_or(result_ms, |at| at.timestamp_ms);
    let (queued_ms, running_ms) = (dispatch_ms.saturating_sub(call.cause_ms), result_ms.saturating_sub(dispatch_ms));
    let limits = [
        ("QUEUE_TIMEOUT", call.scheduled.queue_timeout_ms, scheduled.queue_timeout_ms, queued_ms),
        ("TIMEOUT", call.scheduled.timeout_ms, scheduled.timeout_ms, running_ms),
        // The elapsed time is 0, because histories do not record heartbeats.
        ("HEARTBEAT_TIMEOUT", call.scheduled.heartbeat_timeout_ms, scheduled.heartbeat_timeout_ms, 0),
    ];
    limits.into_iter().find_map(|(code, before, after, elapsed_ms)| {
        let (before, after) = (before.unwrap_or(u64::MAX), after.unwrap_or(u64::MAX));
        let timed_out =
            result.is_some_and(|at| matches!(&at.event, Event::StepAttemptFailed(e) if e.error.code == code));
        if after > before && timed_out {
            return Some("would now wait longer for the result of {}");
        }
        (after < before && after < elapsed_ms).then_some("would now time out at {}")
    })
}
