//! Delayed starts (L10), and the keys of scheduled executions (L11).

use std::sync::Arc;

use workflow::command::{Pause, Refusal, Resume, Run, Start, TimeoutDue, TimerDue};
use workflow::event::RedriveAction;
use workflow::internal::{DelayedStart, START_TIMER, delayed_until};
use workflow::replay::replay;
use workflow::state::{Execution, ReadRows, RunStatus};

use super::support::{Play, definitions, json};
use crate::memory_store::MemoryStore;

const AT_MS: u64 = 60_000;
const TASK: &str = "timeout: 10s\nsteps: [{id: a, task: t.a}]";
const HANDLERS: &str = "
signals: {go: {}, note: {}}
steps: [{id: start, await: {signal: go}}]
handlers:
  event: {note: [{id: n, task: t.note}]}
  cancel: [{id: c, task: t.c}]
  exit: [{id: e, task: t.b}]";

fn delayed(body: &str, at_ms: u64) -> Play {
    let mut play = Play { run: Run::new(definitions(body).remove(0), "x"), history: Vec::new(), now_ms: 1_000 };
    play.tell(DelayedStart { start: Start::with_input(json("{}")), at_ms }).unwrap();
    verify(&play);
    play
}

fn verify(play: &Play) {
    assert_eq!(play.run.state().check(), [""; 0]);
    assert_eq!(Execution::fold(&play.history).head, play.run.state().head);
    replay(play.run.definition(), "x", &play.history).unwrap();
}

#[test]
fn delayed_run_keeps_signals_and_runs_nothing_before_its_time() {
    let mut play = delayed(HANDLERS, AT_MS);
    play.signal("go", "{}").unwrap();
    play.signal("note", "{}").unwrap();
    play.now_ms = AT_MS - 1;
    assert_eq!(play.tell(TimerDue { timer: START_TIMER }), Err(Refusal::NotDue));
    assert_eq!(play.since(1), ["TimerStarted start:", "SignalReceived go", "SignalReceived note"]);
    assert_eq!(delayed_until(play.run.state()), Some(AT_MS));
    assert!(play.run.state().units.is_empty());

    play.fire(START_TIMER);
    assert_eq!(play.since(4)[..3], ["TimerFired start:", "WorkflowStarted", "HandlerStarted on:event:note@4"]);
    assert!(play.lines().contains(&"StepSucceeded start".to_owned()));
    assert_eq!(delayed_until(play.run.state()), None);
    assert_eq!(play.tell(TimerDue { timer: START_TIMER }), Err(Refusal::NotDue));
    verify(&play);
}

#[test]
fn start_time_in_the_past_causes_no_delay() {
    for at_ms in [0, 1_000] {
        let play = delayed(TASK, at_ms);
        assert_eq!(play.since(1), ["WorkflowStarted", "StepScheduled a attempt=1"]);
        let head = &play.run.state().head;
        assert_eq!((head.scheduled_at_ms, head.timeout_at_ms), (Some(at_ms), Some(11_000)));
    }
}

#[test]
fn cancel_ends_a_delayed_run_without_handlers() {
    for (paused, force) in [(false, false), (false, true), (true, false), (true, true)] {
        let mut play = delayed(HANDLERS, AT_MS);
        play.signal("note", "{}").unwrap();
        if paused {
            play.tell(Pause).unwrap();
        }
        play.cancel(force).unwrap();
        let state = play.run.state();
        assert_eq!((state.head.status, delayed_until(state)), (RunStatus::Cancelled, None));
        assert!(state.handlers.is_empty() && state.units.is_empty() && state.timers.is_empty());
        verify(&play);
    }
}

#[test]
fn delayed_run_starts_only_when_due_and_not_paused() {
    let mut play = delayed(TASK, AT_MS);
    play.tell(Pause).unwrap();
    play.tell(Resume).unwrap();
    play.tell(Pause).unwrap();
    play.now_ms = AT_MS + 5;
    assert_eq!(play.tell(TimerDue { timer: START_TIMER }), Err(Refusal::NotDue));
    play.tell(Resume).unwrap();
    assert!(play.run.state().units.is_empty());
    play.fire(START_TIMER);
    play.succeed("a", "{}");
    let head = &play.run.state().head;
    assert_eq!((head.scheduled_at_ms, head.started_at_ms), (Some(AT_MS), Some(AT_MS + 5)));
    verify(&play);
}

#[test]
fn timeout_excludes_the_delay_also_after_a_redrive() {
    for late_ms in [0, 20_000] {
        let mut play = delayed(TASK, AT_MS);
        play.now_ms = AT_MS + late_ms;
        assert_eq!(play.tell(TimeoutDue), Err(Refusal::NotDue));
        play.fire(START_TIMER);
        play.now_ms += 9_999;
        assert_eq!(play.tell(TimeoutDue), Err(Refusal::NotDue));
        play.now_ms += 1;
        play.tell(TimeoutDue).unwrap();
        assert_eq!(play.run.state().head.status, RunStatus::TimedOut);
        play.redrive(&[], RedriveAction::Retry, None).unwrap();
        assert_eq!(play.run.state().head.timeout_at_ms, Some(play.now_ms + 10_000));
        play.succeed("a", "{}");
        verify(&play);
    }
}

#[test]
fn next_run_does_not_wait_again() {
    let body = "steps: [{id: a, task: t.a}, {id: again, after: [a], continue_as_new: {input: {}}}]";
    let mut play = delayed(body, AT_MS);
    play.fire(START_TIMER);
    play.succeed("a", "{}");
    assert_eq!(play.run.state().head.status, RunStatus::Continued);
    let next = Play::begin(body, Start::next_run(play.run.state()));
    assert_eq!(next.since(1), ["WorkflowStarted", "StepScheduled a attempt=1"]);
    assert_eq!(next.run.state().head.scheduled_at_ms, None);
}

#[test]
fn delayed_run_still_waits_after_it_is_loaded_from_rows() {
    for unfinished in [false, true] {
        let mut play = delayed(TASK, AT_MS);
        let store = MemoryStore::default();
        store.apply(play.run.take_changes());
        let rows: Arc<dyn ReadRows> = Arc::new(store);
        play.run = Run::asleep(play.run.definition().clone(), "x", &rows, unfinished).unwrap().unwrap();
        assert_eq!(play.run.proceed(2_000).events, []);
        assert_eq!(delayed_until(play.run.state()), Some(AT_MS));
        play.fire(START_TIMER);
        play.succeed("a", "{}");
        verify(&play);
    }
}

#[test]
fn replay_rejects_a_step_during_the_delay() {
    let mut play = delayed(TASK, AT_MS);
    play.history.push(Play::start(TASK).history.remove(2));
    let replayed = replay(play.run.definition(), "x", &play.history);
    assert!(matches!(replayed, Err(workflow::replay::Error::Difference(difference)) if difference.seq == 3));
}

#[test]
fn replay_accepts_seeded_keys_of_a_scheduled_execution() {
    for schedule in [Some(("nightly".to_owned(), AT_MS)), None] {
        let run = Run::new(definitions(TASK).remove(0), "x").with_key_seed(Some(7));
        let mut play = Play { run, history: Vec::new(), now_ms: 1_000 };
        play.tell(Start { schedule: schedule.clone(), ..Start::with_input(json("{}")) }).unwrap();
        play.succeed("a", "{}");
        assert_eq!(replay(play.run.definition(), "x", &play.history).is_ok(), schedule.is_some());
    }
}
