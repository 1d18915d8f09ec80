//! Runs that wait for a workflow limit (L10).

use workflow::command::{Cancel, Command, Refusal, Resume, Run, Start, TimeoutDue};
use workflow::event::RedriveAction;
use workflow::internal::{Migrate, Rerun, START_TIMER, backtest, delayed_until, plan_rerun, preview, waits_to_start};
use workflow::replay::replay;
use workflow::state::{Execution, RunStatus};

use super::support::{Play, definitions, json};

const ADMITTED_MS: u64 = 60_000;
const TASKS: &str = "
timeout: 10s
steps: [{id: a, task: t.a, compensate: {task: t.c}}, {id: b, task: t.b, after: [a]}]";

fn start() -> Start {
    Start::with_input(json("{}"))
}

/// A run that has waited for longer than its timeout.
fn waiting(command: impl Command) -> Play {
    let mut play = Play { run: Run::new(definitions(TASKS).remove(0), "x"), history: Vec::new(), now_ms: 1_000 };
    play.run.set_needs_admission(true);
    play.tell(command).unwrap();
    play.now_ms = ADMITTED_MS;
    verify(&play);
    play
}

fn verify(play: &Play) {
    assert_eq!(play.run.state().check(), [""; 0]);
    assert_eq!(Execution::fold(&play.history).head, play.run.state().head);
    replay(play.run.definition(), "x", &play.history).unwrap();
    assert_eq!(backtest(play.run.definition(), "x", &play.history).unwrap(), []);
}

#[test]
fn timeout_counts_from_the_admission() {
    for schedule in [None, Some(("nightly".to_owned(), 500))] {
        let mut play = waiting(Start { schedule, ..start() });
        assert_eq!(play.since(1), ["TimerStarted start:"]);
        assert_eq!((waits_to_start(play.run.state()), delayed_until(play.run.state())), (true, None));
        assert_eq!(play.tell(TimeoutDue), Err(Refusal::NotDue));
        play.fire(START_TIMER);
        play.now_ms = ADMITTED_MS + 9_999;
        assert_eq!(play.tell(TimeoutDue), Err(Refusal::NotDue));
        play.now_ms += 1;
        play.tell(TimeoutDue).unwrap();
        assert_eq!(play.run.state().head.status, RunStatus::TimedOut);
        verify(&play);
    }
}

#[test]
fn backtest_counts_a_changed_timeout_from_the_admission() {
    let mut play = waiting(start());
    play.fire(START_TIMER);
    play.now_ms += 5_000;
    play.succeed("a", "{}");
    play.succeed("b", "{}");
    for (timeout, times_out) in [("6s", false), ("4s", true)] {
        let found = backtest(&definitions(&TASKS.replace("10s", timeout))[0], "x", &play.history).unwrap();
        assert_eq!(found.iter().any(|difference| difference.message == "would now time out"), times_out, "{found:?}");
    }
}

#[test]
fn redriven_run_is_paused_until_it_is_admitted() {
    for (action, output, next) in [(RedriveAction::Retry, None, "a"), (RedriveAction::Resolve, Some("1"), "b")] {
        let mut play = Play::start(TASKS);
        play.give_up("a", "LOST");
        play.run.set_needs_admission(true);
        play.redrive(&["a"], action, output).unwrap();
        assert_eq!(play.lines().last().unwrap(), "WorkflowPaused");
        verify(&play);
        play.now_ms += 5_000;
        play.tell(Resume).unwrap();
        play.succeed(next, "{}");
        verify(&play);
    }
}

#[test]
fn waiting_rerun_keeps_its_results_and_a_cancel_does_not_compensate_them() {
    let rerun = |origin: &Play| {
        let definition = origin.run.definition();
        let kept = plan_rerun(origin.run.state(), definition, definition, "b").unwrap().events;
        waiting(Rerun { start: start(), kept })
    };
    let mut origin = Play::start(TASKS);
    origin.succeed("a", "{}");
    origin.succeed("b", "{}");
    let mut cancelled = rerun(&origin);
    cancelled.cancel(false).unwrap();
    assert_eq!(cancelled.run.state().head.status, RunStatus::Cancelled);
    verify(&cancelled);

    let mut admitted = rerun(&cancelled);
    let count = admitted.history.len();
    admitted.fire(START_TIMER);
    assert_eq!(admitted.since(count), ["TimerFired start:", "WorkflowStarted", "StepScheduled b attempt=1"]);
    verify(&admitted);
}

#[test]
fn migrated_run_keeps_waiting_and_starts_with_the_new_version() {
    let mut play = waiting(start());
    let definition = definitions("steps: [{id: c, task: t.c}]").remove(0);
    let check = play.tell(Migrate { definition, drop_compensations: false, redrive: None }).unwrap();
    assert!(check.obstacles.is_empty(), "{check:?}");
    play.fire(START_TIMER);
    assert_eq!(play.since(2), ["TimerFired start:", "WorkflowStarted", "StepScheduled c attempt=1"]);
}

#[test]
fn preview_of_a_cancel_only_ends_a_waiting_run() {
    let cancel = Cancel { reason: String::new(), force: false };
    let ((), shown) = preview(waiting(start()).run, ADMITTED_MS, cancel).unwrap();
    assert_eq!((shown.event_count, shown.head.status), (2, RunStatus::Cancelled));
}
