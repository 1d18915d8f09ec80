//! Runs a command on a copy of a run, and says what would follow.
//!
//! Compensations run one after another, so most of them are not among the events that follow at once. To find them,
//! the preview goes on as if a paused run were resumed now, each compensation succeeded and no stopped task reported a
//! result.

use std::collections::{BTreeSet, VecDeque};

use crate::collect::CollectTree;
use crate::command::run::{Batch, CommandError, Run, RunCommand};
use crate::command::{Cancel, Command, CommandContext, Refusal, Resume, TimeoutDue, TimerDue};
use crate::event::working::{Event, Recorded, StepAttemptFailed, StepAttemptUncertain, StepSucceeded};
use crate::event::{CloseReason, TaskError, UncertainReason};
use crate::key::{self, COMPENSATE, Key, ROOT};
use crate::state::delay::START_TIMER;
use crate::state::{Head, Unit, Work};
use crate::stop::is_stopped;
use crate::value::Payload;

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
    /// The position in `effects` from which they wait for a resume.
    pub resumed_from: Option<usize>,
    /// The compensations and children that a forced cancel would abandon instead.
    pub abandoned: Vec<Effect>,
    /// True if the preview stopped at its limit.
    pub truncated: bool,
}

/// Applies `command` to `run`, which is then discarded.
///
/// # Errors
/// The command is refused.
pub fn preview<C: RunCommand>(run: Run, now_ms: u64, command: C) -> Result<(C::Answer, Preview), CommandError> {
    preview_extended(run, now_ms, 0, command)
}

/// Like [`preview`], for a run whose timeouts a restore has extended by up to `extension_ms`.
///
/// # Errors
/// The command is refused.
pub fn preview_extended<C: RunCommand>(
    run: Run,
    now_ms: u64,
    extension_ms: u64,
    command: C,
) -> Result<(C::Answer, Preview), CommandError> {
    let mut trial = Trial::new(run, now_ms, extension_ms);
    let answer = trial.apply(command)?;
    Ok((answer, trial.finish()))
}

/// Previews a cancel without `force`. If the run is already closing, the preview says how that goes on.
///
/// # Errors
/// The run has ended otherwise.
pub fn preview_cancel(run: Run, now_ms: u64) -> Result<Preview, CommandError> {
    let mut trial = Trial::new(run, now_ms, 0);
    let state = trial.run.state();
    if !state.is_over() && state.closing(ROOT).is_some_and(|closing| closing.reason != CloseReason::Continued) {
        trial.effects.add_closing();
        trial.search_closing(ROOT);
    }
    trial.apply(Cancel { reason: String::new(), force: false })?;
    Ok(trial.finish())
}

/// The stage of a preview in which an event occurs.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// Directly after the command.
    Immediate,
    /// After an assumed resume.
    Resumed,
    /// After an assumed result of a compensation or a stopped unit.
    Assumed,
}

struct Trial {
    run: Run,
    before: Head,
    now_ms: u64,
    /// Timers up to this time fire on a resume.
    overdue_ms: u64,
    effects: effects::Effects,
    /// Compensations and stopped units that a closing waits for.
    pending: VecDeque<Key>,
    /// The closings that were searched for such units.
    closings: BTreeSet<Key>,
    preview: Preview,
    shown_bytes: u64,
}

impl Trial {
    fn new(run: Run, now_ms: u64, extension_ms: u64) -> Self {
        let (before, overdue_ms) = (run.state().head.clone(), now_ms.saturating_sub(extension_ms));
        let (effects, pending, closings) = Default::default();
        let preview = Preview { head: before.clone(), ..Preview::default() };
        Self { run, before, now_ms, overdue_ms, effects, pending, closings, preview, shown_bytes: 0 }
    }

    fn apply<C: RunCommand>(&mut self, command: C) -> Result<C::Answer, CommandError> {
        let (answer, batch) = self.run.handle(self.now_ms, command)?;
        self.follow(batch, Stage::Immediate);
        Ok(answer)
    }

    fn finish(mut self) -> Preview {
        if self.run.state().head.paused && !self.run.state().is_over() {
            self.resume();
        }
        while !self.preview.truncated
            && let Some(key) = self.pending.pop_front()
        {
            self.effects.add_wait(self.run.state(), &key);
            self.assume(AssumedEnd(key), Stage::Assumed);
        }
        self.effects.finish(self.run.state(), self.preview)
    }

    /// Ends the pause, and fires the timers that became due during it.
    fn resume(&mut self) {
        let state = self.run.state();
        let timers = state.timers.iter().filter_map(|(name, timer)| Some((timer.fire_at_ms?, name.clone())));
        let timers = timers.chain(state.head.timeout_at_ms.map(|due_ms| (due_ms, Key::root())));
        let due: BTreeSet<_> =
            timers.filter(|(due_ms, name)| *due_ms <= self.overdue_ms && &**name != START_TIMER).collect_tree();
        self.effects.begin_resume();
        self.assume(Resume, Stage::Resumed);
        for (_, timer) in due {
            match &*timer {
                ROOT => self.assume(TimeoutDue, Stage::Resumed),
                timer => self.assume(TimerDue { timer }, Stage::Resumed),
            }
        }
    }

    /// Applies a command that is expected to follow, unless it has become obsolete.
    fn assume(&mut self, command: impl Command<Answer = ()>, stage: Stage) {
        if !self.preview.truncated
            && let Ok(((), batch)) = self.run.handle(self.now_ms, command)
        {
            self.follow(batch, stage);
        }
    }

    fn follow(&mut self, mut batch: Batch, stage: Stage) {
        loop {
            if is_stopped() {
                // Discard the batch, because the stop may have failed its expressions.
                self.preview.truncated = true;
                return;
            }
            if stage == Stage::Immediate {
                self.preview.head = self.run.state().head.clone();
            }
            batch.events.into_iter().for_each(|recorded| self.note(recorded, stage));
            let (head, before) = (&self.run.state().head, &self.before);
            self.preview.truncated =
                head.seq - before.seq > EVENTS_MAX || head.history_bytes - before.history_bytes > BYTES_MAX;
            if !batch.unfinished || self.preview.truncated {
                return;
            }
            batch = self.run.proceed(0);
        }
    }

    fn note(&mut self, recorded: Recorded, stage: Stage) {
        match (&recorded.event, recorded.event.step()) {
            (Event::StepClosing(_) | Event::CompensationFailed(_), Some(key)) => self.search_closing(key),
            (Event::WorkflowResumed(_), _) if stage == Stage::Immediate => {
                self.effects.add_resume();
                self.search_closing(ROOT);
            }
            (event, Some(key)) if let Some(undone) = key.strip_prefix(COMPENSATE) => {
                self.search_closing(undone);
                if matches!(event, Event::StepScheduled(_) | Event::StepSuspended(_)) {
                    self.pending.push_back(key.clone());
                }
            }
            _ => {}
        }
        self.effects.add(&self.run.facts(self.overdue_ms), &recorded, stage == Stage::Assumed);
        if stage == Stage::Immediate {
            self.preview.event_count += 1;
            self.shown_bytes += recorded.event.weight() as u64;
            if self.preview.events.len() < SHOWN_EVENTS_MAX && self.shown_bytes <= SHOWN_BYTES_MAX {
                self.preview.events.push(recorded);
            }
        }
    }

    /// Queues what the outermost closing around `key` waits for. Some of it may have begun before the command.
    fn search_closing(&mut self, key: &str) {
        let state = self.run.state();
        let Some(top) = state.outermost_closing(key).filter(|top| self.closings.insert(Key::from(*top))) else {
            return;
        };
        let is_awaited = |(key, unit): &(&Key, &Unit)| match key.strip_prefix(COMPENSATE) {
            Some(undone) => !unit.is_resolved() && (top == ROOT || key::is_under(undone, top)),
            None => unit.is_in_flight() && state.outermost_closing(key).is_some(),
        };
        let units: Vec<_> = match top {
            // The end of the run also waits for handlers, which are not under the root.
            ROOT => state.units.unresolved().collect(),
            _ => {
                state.units.unresolved_under(top).chain(state.units.with_prefix(format!("{COMPENSATE}{top}"))).collect()
            }
        };
        self.pending.extend(units.into_iter().filter(is_awaited).map(|(key, _)| key.clone()));
    }
}

/// Ends a unit that a closing waits for.
struct AssumedEnd(Key);

impl Command for AssumedEnd {
    type Answer = ();

    fn decide(self, context: &mut CommandContext<'_>) -> Result<(), Refusal> {
        let (step, state) = (self.0, context.state());
        let is_open = |unit: &&Unit| if key::is_undo(&step) { !unit.is_resolved() } else { unit.is_in_flight() };
        let unit = state.unit(&step).filter(is_open).filter(|_| !state.is_over()).ok_or(Refusal::NotInFlight)?;
        let attempt = unit.attempt;
        if key::is_undo(&step) {
            context.emit(StepSucceeded::new(step, attempt, Some(Payload::null())));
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
