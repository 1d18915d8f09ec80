//! The forecast of one execution as it travels between nodes, and as the API shows it.

use orbit_wire::api as pb;
use serde::{Deserialize, Serialize};
use workflow::internal::working::Forecast;
use workflow::key::Key;

/// Maximum units in one list.
pub(super) const LISTED_MAX: usize = 100;

/// The first units or signals of a list, and the number of the others.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Listed {
    pub(super) names: Vec<String>,
    pub(super) omitted: u64,
}

impl Listed {
    fn new(names: impl ExactSizeIterator<Item = String>) -> Self {
        Self { omitted: names.len().saturating_sub(LISTED_MAX) as u64, names: names.take(LISTED_MAX).collect() }
    }

    pub(super) fn of(units: &[Key]) -> Self {
        Self::new(units.iter().map(ToString::to_string))
    }

    pub(super) fn count(&self) -> u64 {
        self.names.len() as u64 + self.omitted
    }

    /// `None` for an empty list. Without `may_read`, the units are only counted.
    pub(super) fn change(&self, id: &str, change: &str, may_read: bool) -> Option<pb::ForecastChange> {
        let units = if may_read { self.names.clone() } else { Vec::new() };
        (self.count() > 0).then(|| pb::ForecastChange {
            execution_id: id.to_owned(),
            change: change.to_owned(),
            units_omitted: self.count() - units.len() as u64,
            units,
        })
    }
}

/// The parts of a [`Forecast`] besides its repeats.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Harms {
    pub(super) kept_undone: Listed,
    pub(super) repeated_at_exit: Listed,
    pub(super) repeated_on_failure: Listed,
    pub(super) dropped_signals: Listed,
    pub(super) undone_on_failure: Listed,
    /// True if the run has completed, so that a failure would undo the work of a success.
    pub(super) has_completed: bool,
}

impl Harms {
    pub(super) fn new(forecast: &Forecast, has_completed: bool) -> Self {
        Self {
            kept_undone: Listed::of(&forecast.kept_undone),
            repeated_at_exit: Listed::of(&forecast.repeated_at_exit),
            repeated_on_failure: Listed::of(&forecast.repeated_on_failure),
            dropped_signals: Listed::new(forecast.dropped_signals.iter().map(|(seq, name)| format!("{name}@{seq}"))),
            undone_on_failure: Listed::of(&forecast.undone_on_failure),
            has_completed,
        }
    }
}
