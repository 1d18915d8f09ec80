//! Checks that migrations are recorded once, and that later work uses the new version (I33).
//!
//! Each task of the workflow has the version of its document in `input.version`. The client sends its only signal after
//! the responses to its migrations. [`dispatch`](crate::dispatch) checks that no work repeats and that keys stay.

use std::collections::BTreeSet;

use crate::{Event, Fault, Faults, History};

/// A run with its annotations, which have the same flat form as events.
#[derive(Debug, Clone)]
pub struct AnnotatedRun {
    /// The events.
    pub history: History,
    /// The annotations, oldest first.
    pub annotations: Vec<Event>,
}

/// The migrations that a client requested for an execution.
#[derive(Debug, Clone, Copy)]
pub struct Requested<'a> {
    /// The target versions. Several are requested concurrently, so retries can move the run back and forth.
    pub versions: &'a [&'a str],
    /// True if they apply at the next run.
    pub at_next_run: bool,
    /// False if their outcome is unknown.
    pub is_acknowledged: bool,
}

/// Checks all runs of a finished execution that started on `first_version`.
#[must_use]
pub fn check(runs: &[AnnotatedRun], first_version: &str, requested: Requested<'_>) -> Vec<Fault> {
    let Some(first) = runs.first() else { return Vec::new() };
    let mut faults = Faults::of(&first.history.execution_id);
    let mut version = first_version;
    for run in runs {
        check_work(run, version, &mut faults);
        for annotation in &run.annotations {
            let target = annotation.text("version");
            let is_requested = requested.versions.contains(&target) && (annotation.seq() == 0) == requested.at_next_run;
            if !is_requested || annotation.text("from_version") != version || target == version {
                faults.add("I33", format!("unexpected annotation on version {version}: {}", annotation.0));
            }
            version = target;
        }
    }
    let signal_seq = first.history.of_kind("SignalReceived").next().map_or(u64::MAX, Event::seq);
    let recorded = runs.get(usize::from(requested.at_next_run)).map_or(&[][..], |run| &run.annotations);
    for target in requested.versions.iter().filter(|_| requested.is_acknowledged) {
        if !recorded.iter().any(|annotation| annotation.text("version") == *target && annotation.seq() < signal_seq) {
            faults.add("I33", format!("the acknowledged migration to {target} is lost or late"));
        }
    }
    faults.found()
}

/// Checks the version of the run's creation and of each task. A task that is scheduled again must keep its input.
fn check_work(run: &AnnotatedRun, inherited: &str, faults: &mut Faults<'_>) {
    let mut scheduled = BTreeSet::new();
    for event in &run.history.events {
        let migration = run.annotations.iter().rfind(|annotation| annotation.seq() < event.seq());
        let version = Some(migration.map_or(inherited, |migration| migration.text("version")));
        let (used, expected) = match event.kind() {
            "WorkflowCreated" => (&event.0["version"], version),
            "StepScheduled" => (&event.0["input"]["version"], version.filter(|_| scheduled.insert(event.step()))),
            _ => continue,
        };
        if used.as_str() != expected {
            let (seq, run) = (event.seq(), run.history.run);
            faults.add("I33", format!("event {seq} of run {run} uses version {used}, expected {expected:?}"));
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::history::written::history;

    const IN_PLACE: Requested<'static> = Requested { versions: &["2"], at_next_run: false, is_acknowledged: true };

    /// A run whose task before the signal uses the version `created`, and whose task after it uses `later`.
    fn run(created: &str, later: &str, migrations: &[(u64, &str, &str)]) -> AnnotatedRun {
        let history = history(&[
            ("WorkflowCreated", "", json!({"version": created})),
            ("StepScheduled", "a", json!({"input": {"version": created}})),
            ("StepScheduled", "a", json!({})),
            ("SignalReceived", "", json!({})),
            ("StepScheduled", "b", json!({"input": {"version": later}})),
        ]);
        let annotations =
            migrations.iter().map(|(seq, from, to)| Event(json!({"seq": seq, "from_version": from, "version": to})));
        AnnotatedRun { history, annotations: annotations.collect() }
    }

    fn assert_detected(runs: &[AnnotatedRun], requested: Requested<'_>, what: &str) {
        let faults = check(runs, "1", requested);
        assert!(faults.iter().any(|fault| fault.what.contains(what)), "{what}: {faults:?}");
    }

    #[test]
    fn migration_in_place_must_be_recorded_once_and_in_time() {
        assert_eq!(check(&[run("1", "2", &[(2, "1", "2")]), run("2", "2", &[])], "1", IN_PLACE), []);
        assert_eq!(check(&[run("1", "1", &[])], "1", Requested { is_acknowledged: false, ..IN_PLACE }), []);
        assert_detected(&[run("1", "1", &[])], IN_PLACE, "lost or late");
        assert_detected(&[run("1", "2", &[(4, "1", "2")])], IN_PLACE, "lost or late");
        for again in [(3, "1", "2"), (3, "2", "2"), (5, "2", "3")] {
            assert_detected(&[run("1", "2", &[(2, "1", "2"), again])], IN_PLACE, "unexpected annotation");
        }
    }

    #[test]
    fn only_later_work_uses_the_new_version() {
        let mut migrated = run("1", "2", &[(2, "1", "2")]);
        assert_detected(&[run("1", "1", &[(2, "1", "2")])], IN_PLACE, "event 5");
        assert_detected(&[migrated.clone(), run("1", "1", &[])], IN_PLACE, "event 1");
        migrated.history.events[2].0["input"] = json!({"version": "2"});
        assert_detected(&[migrated], IN_PLACE, "event 3");
    }

    #[test]
    fn migration_at_the_next_run_applies_exactly_then() {
        let requested = Requested { at_next_run: true, ..IN_PLACE };
        assert_eq!(check(&[run("1", "1", &[]), run("2", "2", &[(0, "1", "2")])], "1", requested), []);
        assert_detected(&[run("1", "1", &[]), run("1", "1", &[])], requested, "lost or late");
        assert_detected(&[run("1", "2", &[(2, "1", "2")]), run("2", "2", &[])], requested, "unexpected annotation");
    }

    #[test]
    fn concurrent_migrations_apply_one_after_the_other() {
        let requested = Requested { versions: &["2", "3"], ..IN_PLACE };
        assert_eq!(check(&[run("1", "2", &[(2, "1", "3"), (2, "3", "2")])], "1", requested), []);
        assert_detected(&[run("1", "2", &[(2, "1", "3"), (2, "1", "2")])], requested, "unexpected annotation");
        assert_detected(&[run("1", "2", &[(2, "1", "2")])], requested, "to 3 is lost");
    }
}
