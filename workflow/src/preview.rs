//! Runs a command on a copy of a run, and says what would follow.
//!
//! Compensations run one after another, so most of them are not among the events that follow at once. To find them,
//! the preview goes on as if each compensation succeeded and no stopped task reported a result.

use crate::command::{Command, CommandContext, Refusal};
use crate::event::{TaskError, UncertainReason};
use crate::key::{self, Key};
use crate::state::{Head, Work};
use crate::stop::is_stopped;
use crate::value::Payload;
use crate::working::{
    Batch, CommandError, Event, Recorded, Run, RunCommand, StepAttemptFailed, StepAttemptUncertain, StepSucceeded,
};

mod effects;

pub use effects::Effect;

/// Limits of the events that a preview returns.
const SHOWN_EVENTS_MAX: usize = 100;
const SHOWN_BYTES_MAX: u64 = 1 << 20;
/// Limits of the events that a preview decides.
const EVENTS_MAX: u64 = 100_000;
const BYTES_MAX: u64 = 32 << 20;

/// The consequences of a command.
#[derive(Debug, Default)]
pub struct Preview {
    /// The first events that follow at once.
    pub events: Vec<Recorded>,
    /// The number of events that follow at once.
    pub event_count: u64,
    /// The run's head after them.
    pub head: Head,
    /// The consequences by step, including later compensations.
    pub effects: Vec<Effect>,
    /// True if the preview stopped at its limit.
    pub truncated: bool,
}

/// Applies `command` to `run`, which is then discarded.
///
/// # Errors
/// The command is refused.
pub fn preview<C: RunCommand>(mut run: Run, now_ms: u64, command: C) -> Result<(C::Answer, Preview), CommandError> {
    let before = run.state().head.clone();
    let (answer, batch) = run.handle(now_ms, command)?;
    let (effects, pending) = Default::default();
    let preview = Preview { head: before.clone(), ..Preview::default() };
    let mut trial = Trial { run, before, effects, pending, preview, shown_bytes: 0 };
    trial.follow(batch, false);
    while !trial.preview.truncated
        && let Some(key) = trial.pending.pop_front()
    {
        if let Ok(((), batch)) = trial.run.handle(now_ms, AssumedEnd(key)) {
            trial.follow(batch, true);
        }
    }
    Ok((answer, Preview { effects: trial.effects.finish(), ..trial.preview }))
}

struct Trial {
    run: Run,
    before: Head,
    effects: effects::Effects,
    /// Compensations and stopped units that a closing waits for.
    pending: std::collections::VecDeque<Key>,
    preview: Preview,
    shown_bytes: u64,
}

impl Trial {
    fn follow(&mut self, mut batch: Batch, is_later: bool) {
        loop {
            if is_stopped() {
                // Discard the batch, because the stop may have failed its expressions.
                self.preview.truncated = true;
                return;
            }
            if !is_later {
                self.preview.head = self.run.state().head.clone();
            }
            batch.events.into_iter().for_each(|recorded| self.note(recorded, is_later));
            let (head, before) = (&self.run.state().head, &self.before);
            self.preview.truncated =
                head.seq - before.seq > EVENTS_MAX || head.history_bytes - before.history_bytes > BYTES_MAX;
            if !batch.unfinished || self.preview.truncated {
                return;
            }
            batch = self.run.proceed(0);
        }
    }

    fn note(&mut self, recorded: Recorded, is_later: bool) {
        match &recorded.event {
            Event::StepScheduled(event) if key::is_undo(&event.step) => self.pending.push_back(event.step.clone()),
            Event::StepClosing(event) => {
                let units = self.run.state().units.unresolved_under(&event.step);
                self.pending.extend(units.filter(|(_, unit)| unit.is_in_flight()).map(|(key, _)| key.clone()));
            }
            _ => {}
        }
        self.effects.add(&self.run.facts(recorded.timestamp_ms), &recorded, is_later);
        if !is_later {
            self.preview.event_count += 1;
            self.shown_bytes += recorded.event.weight() as u64;
            if self.preview.events.len() < SHOWN_EVENTS_MAX && self.shown_bytes <= SHOWN_BYTES_MAX {
                self.preview.events.push(recorded);
            }
        }
    }
}

/// Ends a unit that a closing waits for.
struct AssumedEnd(Key);

impl Command for AssumedEnd {
    type Answer = ();

    fn decide(self, context: &mut CommandContext<'_>) -> Result<(), Refusal> {
        let (step, state) = (self.0, context.state());
        let unit = state.unit(&step).filter(|unit| !state.is_over() && (key::is_undo(&step) || unit.is_in_flight()));
        let unit = unit.ok_or(Refusal::NotInFlight)?;
        let attempt = unit.attempt;
        if key::is_undo(&step) {
            context.emit(StepSucceeded { step, attempt, output: Some(Payload::null()), reply_to: None });
        } else if matches!(unit.work, Some(Work::Child(_))) {
            let error = TaskError::permanent("CHILD_CANCELLED", "");
            let unknown = TaskError::leaves_outcome_unknown(&error.code);
            context.emit(StepAttemptFailed { step, attempt, error, unknown });
        } else {
            context.emit(StepAttemptUncertain { step, attempt, reason: UncertainReason::Stopped });
        }
        Ok(())
    }
}
