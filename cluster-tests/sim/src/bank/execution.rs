//! Executions as the API shows them.

use std::collections::BTreeSet;

use orbit_cluster_tests::History;
use orbit_cluster_tests::history::Event;
use serde_json::Value;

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
}

impl Execution {
    pub(super) fn of(state: Value) -> Self {
        Self { state, runs: Vec::new(), uncertain_effects: Vec::new() }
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

pub(super) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

pub(super) fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}
