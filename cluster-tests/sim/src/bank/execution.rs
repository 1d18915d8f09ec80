//! Executions as the API shows them.

use std::collections::{BTreeMap, BTreeSet};

use orbit_cluster_tests::History;
use orbit_cluster_tests::history::Event;
use serde_json::Value;
use workflow::internal::working::{function_of, is_activation};

/// An execution's id and order. An id that is reused belongs to another order.
pub(super) type Identity = (String, String);

/// The summary or state of an execution, and its histories if they were read.
#[derive(Debug, Clone)]
pub(super) struct Execution {
    pub(super) state: Value,
    /// The runs, oldest first.
    pub(super) runs: Vec<History>,
    /// The units that Orbit lists in `uncertain_effects`, each with its run.
    pub(super) uncertain_effects: Vec<(u64, String)>,
    /// The ledger of each run, if they were read.
    pub(super) ledgers: Vec<Value>,
}

impl Execution {
    pub(super) fn of(state: Value) -> Self {
        Self { state, runs: Vec::new(), uncertain_effects: Vec::new(), ledgers: Vec::new() }
    }

    pub(super) fn id(&self) -> &str {
        text(&self.state["execution_id"])
    }

    pub(super) fn order(&self) -> &str {
        text(&self.state["attributes"]["order"])
    }

    pub(super) fn identity(&self) -> Identity {
        (self.id().to_owned(), self.order().to_owned())
    }

    pub(super) fn status(&self) -> &str {
        text(&self.state["status"])
    }

    pub(super) fn number(&self, field: &str) -> u64 {
        self.state[field].as_u64().unwrap_or_default()
    }

    pub(super) fn is_open(&self) -> bool {
        ["RUNNING", "PAUSED", "CONTINUED"].contains(&self.status())
    }

    pub(super) fn has_open_function(&self) -> bool {
        let units = &self.state["units"];
        let mut functions = units.as_object().into_iter().flatten().filter_map(|(key, _)| function_of(key));
        functions.any(|key| units.get(key).is_some_and(|unit| unit["finished_at_ms"].is_null()))
    }

    pub(super) fn is_root(&self) -> bool {
        root_id(self.id()) == self.id()
    }

    pub(super) fn events<'a>(&'a self, kind: &'a str) -> impl Iterator<Item = &'a Event> {
        self.runs.iter().flat_map(move |run| run.of_kind(kind))
    }

    /// The idempotency keys that a unit has had.
    pub(super) fn keys(&self, unit: &str) -> BTreeSet<&str> {
        self.events("StepScheduled").filter(|it| it.step() == unit).map(|it| it.text("idempotency_key")).collect()
    }

    /// For each function, the events of its run from its first to its last one.
    pub(super) fn function_lifetimes(&self) -> Vec<&[Event]> {
        let mut lifetimes = BTreeMap::new();
        for run in &self.runs {
            for (position, event) in run.events.iter().enumerate() {
                let Some(function) = function_of(event.step().trim_start_matches("compensate:")) else { continue };
                let (first, events) = lifetimes.entry((run.run, function)).or_insert((position, &run.events[..0]));
                *events = &run.events[*first..=position];
            }
        }
        lifetimes.into_values().map(|(_, events)| events).collect()
    }

    /// The creation time of the first run.
    pub(super) fn created_at_ms(&self) -> u64 {
        self.events("WorkflowCreated").next().map_or(0, Event::at_ms)
    }
}

/// The id of the top-level execution. Only the ids of children have dots.
pub(super) fn root_id(id: &str) -> &str {
    id.split('.').next().unwrap_or(id)
}

/// True if `id` is that of `ancestor` or of one of its descendants.
pub(super) fn is_within(id: &str, ancestor: &str) -> bool {
    id.strip_prefix(ancestor).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}

/// True for a step that a function has added, and for its compensation and timers.
pub(super) fn is_added(unit: &str) -> bool {
    function_of(unit).is_some() && !is_activation(unit)
}

pub(super) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

pub(super) fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}
