//! Runs a case a second time, with a replay of the code at every result, and compares the histories.

use std::collections::BTreeSet;

use super::Checks;
use super::report::Difference;
use super::world::World;
use crate::collect::CollectTree;
use crate::event::working::{Event, Recorded};
use crate::function::{is_added, is_internal, unhandled_wait};
use crate::key;

/// The result of the comparison.
pub(super) enum Comparison {
    Equal,
    Different(Difference),
    /// The first difference says nothing about the code. The note gives the reason.
    Incomplete {
        note: String,
    },
}

/// The first position at which the two histories of a run differ.
struct Mismatch<'a> {
    execution_id: &'a str,
    /// The events that both histories have.
    common: &'a [Recorded],
    /// The further events of the uninterrupted run.
    original: &'a [Recorded],
    replayed: &'a [Recorded],
}

impl World<'_> {
    pub(super) fn compare_with_replay(&self) -> Comparison {
        if self.case.workers.is_empty() || self.stopped {
            return Comparison::Equal;
        }
        let mut replayed = World::new(self.case, self.definitions, Checks::Expectations);
        replayed.replays_code = true;
        replayed.run();
        let runs = self.runs.iter().zip(&replayed.runs);
        let mismatches = runs
            .filter_map(|(first, second)| Mismatch::find(first.run.execution_id(), &first.history, &second.history));
        match mismatches.min_by_key(Mismatch::at_ms) {
            Some(mismatch) if mismatch.is_about_skipped_signal() => Comparison::Incomplete {
                note: format!(
                    "the replay check of {} ended early: the code stops a block or a consumer after a finished block \
                     has received a signal, and the replays of a test skip finished blocks",
                    mismatch.execution_id
                ),
            },
            _ if replayed.stopped => {
                replayed.differences.last().cloned().map_or(Comparison::Equal, Comparison::Different)
            }
            Some(mismatch) => Comparison::Different(mismatch.difference()),
            None => Comparison::Equal,
        }
    }
}

impl<'a> Mismatch<'a> {
    fn find(execution_id: &'a str, original: &'a [Recorded], replayed: &'a [Recorded]) -> Option<Self> {
        let length = original.iter().zip(replayed).take_while(|(before, after)| is_same(before, after)).count();
        (length < original.len().max(replayed.len())).then(|| Self {
            execution_id,
            common: &original[..length],
            original: &original[length..],
            replayed: &replayed[length..],
        })
    }

    fn at_ms(&self) -> Option<u64> {
        self.original.first().into_iter().chain(self.replayed.first()).map(|recorded| recorded.timestamp_ms).min()
    }

    /// True if the SDK keeps or lists signals here, and one of them may be a signal that a finished block has taken.
    ///
    /// An SDK keeps or lists such a signal if the code may have stored it. A worker's replay enters the finished blocks
    /// for that. A test's replay skips them, in order to find code that depends on them.
    fn is_about_skipped_signal(&self) -> bool {
        let at_ms = self.at_ms();
        let further = self.original.iter().chain(self.replayed);
        let turn = further.filter(|recorded| Some(recorded.timestamp_ms) == at_ms).map(|recorded| &recorded.event);
        if !turn.clone().any(|event| matches!(event, Event::StepAdded(added) if is_internal(&added.step))) {
            return false;
        }
        let steps = turn.filter_map(Event::step).map(|step| if is_internal(step) { key::parent(step) } else { step });
        let stopped: BTreeSet<&str> = steps.filter(|step| is_added(step)).collect_tree();
        // A stopped consumer lists the signals of all blocks.
        let mut first = self.original.first().into_iter().chain(self.replayed.first());
        let is_listing =
            first.any(|it| matches!(&it.event, Event::StepAdded(added) if unhandled_wait(added).is_some()));
        let past = self.common.iter().map(|recorded| &recorded.event);
        let results = past.clone().filter(|event| matches!(event, Event::StepSucceeded(_) | Event::StepFailed(_)));
        let finished: BTreeSet<&str> = results.filter_map(Event::step).map(|step| &**step).collect_tree();
        past.filter(|event| matches!(event, Event::SignalConsumed(_))).filter_map(Event::step).any(|wait| {
            let blocks = key::chain(wait).skip(1);
            blocks.skip_while(|block| !finished.contains(block)).any(|block| is_listing || stopped.contains(block))
        })
    }

    fn difference(&self) -> Difference {
        let what = format!("a replay of the code of {}", self.execution_id);
        Difference::new(what, describe(self.original.first()), describe(self.replayed.first()))
    }
}

/// The message of a bug is not compared, because it may contain an address or a stack.
fn is_same(before: &Recorded, after: &Recorded) -> bool {
    match before.event {
        Event::StepAttemptFailed(_) | Event::StepSuspended(_) => before.event.to_string() == after.event.to_string(),
        _ => before.event == after.event,
    }
}

fn describe(recorded: Option<&Recorded>) -> String {
    let Some(Recorded { event, .. }) = recorded else { return "no further event".to_owned() };
    let values = match event {
        Event::StepAttemptFailed(failed) => failed.error.message.clone(),
        Event::StepAdded(added) => added.spec.to_string(),
        Event::StepClosing(closing) => closing.output.as_ref().map(ToString::to_string).unwrap_or_default(),
        _ => super::report::values(event),
    };
    format!("{event} {values:.1000}").trim_end().to_owned()
}
