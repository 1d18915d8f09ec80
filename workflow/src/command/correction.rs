//! Checks that a redrive's corrected input fits the work that has begun (L10).

use std::collections::{BTreeSet, HashSet};

use super::redrive::{awaiting_retry, opens_new_attempt, retried};
use super::redrive_options::RedriveOptions;
use super::run::Run;
use super::{BATCH_BYTES_MAX, BATCH_EVENTS_MAX};
use crate::decide::correction::{Fate, ListChanges};
use crate::decide::creation::next_attributes;
use crate::decide::facts::Facts;
use crate::event::working::{Event, ItemCorrected};
use crate::key::{self, Key, ROOT};
use crate::state::{Status, Unit};

/// The consequences of a correction that is allowed.
#[derive(Default)]
pub(super) struct Correction {
    /// The events that follow those of the redrive.
    pub(super) events: Vec<Event>,
    /// Warnings about what keeps the old input.
    pub(super) warnings: Vec<String>,
}

pub(super) struct CorrectionCheck<'a> {
    run: &'a Run,
    /// The run with the new input.
    facts: Facts<'a>,
    retried: HashSet<&'a str>,
}

impl<'a> CorrectionCheck<'a> {
    /// `events` are those of the redrive.
    pub(super) fn new(run: &'a Run, facts: Facts<'a>, events: &'a [Event]) -> Self {
        Self { run, facts, retried: retried(events).chain(awaiting_retry(facts.state)).map(|key| &**key).collect() }
    }

    /// # Errors
    /// The reason for a refusal, for the user.
    pub(super) fn run(&self, options: &RedriveOptions, changes: &ListChanges) -> Result<Correction, String> {
        let facts = &self.facts;
        let mut outdated = facts.replay_corrected(&self.run.history, &|key| self.fate(key))?;
        let events = self.item_events(changes, &mut outdated)?;
        for (key, unit) in facts.state.units.iter() {
            let is_retried = self.retried.contains(&**key);
            let is_open = !unit.is_resolved() || is_retried;
            if is_open && unit.opened {
                facts.check_open_function(key)?;
            }
            let keeps_call = is_open && (unit.opened || unit.work.is_some() && !is_retried);
            if !options.change_compensations && (keeps_call || unit.happened() || unit.is_in_flight()) {
                facts.check_compensation_input(key)?;
            }
        }
        let kept = facts.state.units.iter().map(|(key, _)| key).filter(|key| !self.retried.contains(&***key));
        let mut warnings = facts.correction_warnings(&outdated, kept);
        let [old, new] = [&facts.state.head.input, &facts.new_input.cloned()]
            .map(|input| input.as_ref().map(|input| next_attributes(facts, input).0));
        warnings.extend((old != new).then(|| "the search attributes keep their values from the old input".to_owned()));
        Ok(Correction { events, warnings })
    }

    fn fate(&self, key: &str) -> Fate {
        let state = self.facts.state;
        if key::chain(key).any(|scope| self.is_left_behind(scope)) {
            return Fate::Discarded;
        }
        let has_failed_for_good = |unit: &Unit| {
            let is_closing = |scope| state.closing(scope).is_some_and(|closing| closing.reason.is_bad());
            let is_open = |scope: &str| state.unit(key::unit_of(scope)).is_none_or(|unit| !unit.is_resolved());
            let went_on = |unit: &Unit| unit.handled || unit.status == Status::Succeeded;
            unit.status == Status::Failed
                && key::chain(key).any(|scope| is_closing(scope) && is_open(scope))
                && !key::chain(key).filter_map(|scope| state.unit(key::unit_of(scope))).any(went_on)
        };
        match state.unit(key::unit_of(key)) {
            None if key == ROOT || key::is_handler_path(key) || state.units.under(key).next().is_some() => Fate::Open,
            None => Fate::Discarded,
            // A redrive removes a unit that never began, which is then decided again.
            Some(unit) if self.retried.contains(key::unit_of(key)) => match unit.attempt == 0 && !unit.opened {
                true => Fate::Discarded,
                false => Fate::Retried,
            },
            // The correction is for a compensation, and nothing goes on from this failure.
            Some(unit) if !state.is_over() && has_failed_for_good(unit) => Fate::Retried,
            Some(unit) if unit.is_resolved() => Fate::Finished,
            Some(_) => Fate::Open,
        }
    }

    /// True for a handler that has finished, and for an attempt of a block that another replaces.
    fn is_left_behind(&self, scope: &str) -> bool {
        let state = self.facts.state;
        let block = key::unit_of(scope);
        match key::last_segment(scope).attempt {
            Some(attempt) => {
                state.unit(block).is_some_and(|unit| unit.attempt > attempt)
                    || self.retried.contains(block) && opens_new_attempt(state, block)
            }
            None => key::is_handler_path(scope) && state.handlers.get(scope).is_some_and(|handler| handler.done),
        }
    }

    /// The events that replace items. A finished step is added to `outdated` instead.
    fn item_events(&self, changes: &ListChanges, outdated: &mut BTreeSet<Key>) -> Result<Vec<Event>, String> {
        let mut events: Vec<Event> = Vec::new();
        for (step, list) in &changes.lists {
            match self.fate(step) {
                Fate::Discarded => {}
                Fate::Finished => drop(outdated.insert(self.facts.check_finished_list(step, list)?)),
                Fate::Retried | Fate::Open => {
                    for (element, item) in self.facts.changed_elements(step, list) {
                        self.check_element(&element, item.is_some())?;
                        events.push(ItemCorrected { step: element, item: item.cloned() }.into());
                    }
                }
            }
        }
        let Some(first) = events.first().and_then(Event::step) else { return Ok(events) };
        let step = key::step_of(first);
        if !self.run.keeps_ledger {
            return Err(format!("the list of `{step}` would change, which needs cluster format 6"));
        }
        if events.len() > BATCH_EVENTS_MAX || events.iter().map(Event::weight).sum::<usize>() > BATCH_BYTES_MAX {
            return Err(format!(
                "the list of `{step}` would change in more than {BATCH_EVENTS_MAX} items or 1 MiB; correct it in parts"
            ));
        }
        Ok(events)
    }

    fn check_element(&self, element: &str, is_listed: bool) -> Result<(), String> {
        let mut units = self.facts.state.units.under(element);
        let is_fixed = |(key, unit): (&Key, &Unit)| {
            unit.idempotency_key.is_some() && (unit.happened() || unit.is_in_flight())
                || !is_listed && !self.retried.contains(&**key)
        };
        if self.fate(element) == Fate::Finished || units.any(is_fixed) {
            return Err(crate::decide::correction::fixed_item(element));
        }
        Ok(())
    }
}
