//! Code that is behind gets signals and other results in the order of the history.

use super::*;
use crate::backtest::backtest;
use crate::command::release::ReleaseNext;
use crate::command::{Pause, Resume, TimerDue};
use crate::ledger::{LedgerFold, may_open_item};

const VOTE: &str = r#"{"kind":"await","target":"go"}"#;
const CLOSE: &str = r#"{"kind":"await","target":"close"}"#;
const PUBLISH: &str = r#"{"kind":"publish"}"#;
const SLEEP: &str = r#"{"kind":"sleep","ms":5}"#;
const SCOPE: &str = r#"{"kind":"scope"}"#;
const RACE: &str = r#"{"kind":"race"}"#;

fn with_two_signals() -> TestRun {
    let mut run = started(&edited(&edited(MAIN, "{go: {}}", "{go: {}, close: {}}"), "[go]", "[go, close]"));
    run.dispatch("main.@1");
    run
}

impl TestRun {
    /// Applies the steps of one update as a node does. The code is then blocked.
    fn request(&mut self, steps: &[(&str, &str)]) -> &mut Self {
        let seen = self.run.state().newest_cursor("main");
        let entries = Vec::from_iter(steps.iter().map(|(step, spec)| adding(&format!("main.{step}"), spec, "null")));
        for (index, entry) in entries.iter().enumerate() {
            let earlier = self.run.ready_before(entry, entries[index + 1..].iter(), |entry| Some(*entry));
            for entry in earlier.into_iter().chain([entry]) {
                self.update_after(seen, entry.clone());
            }
        }
        if self.run.state().newest_cursor("main") == seen {
            self.handle(ReleaseNext { token: &self.token() });
        }
        self
    }

    /// The steps whose results the code has got, in that order.
    fn received(&self) -> Vec<&str> {
        self.run.state().results_after("main", 0).map(|(step, _)| &step["main.".len()..]).collect()
    }

    fn after_ms(&mut self, ms: u64) -> &mut Self {
        self.now_ms += ms;
        self
    }

    fn result_of(&self, step: &str) -> &str {
        self.run.state().unit(step).unwrap().output.as_ref().unwrap().as_str()
    }
}

fn until(at_ms: u64) -> String {
    format!(r#"{{"kind":"sleep_until","ms":{at_ms}}}"#)
}

#[test]
fn listener_gets_its_signals_before_a_later_timer_and_task() {
    let mut run = activated();
    run.request(&[("vote@1", VOTE), ("end@1", SLEEP), ("count@1", TASK)]);
    run.signal("go", "1").signal("go", "2").after_ms(5).handle(TimerDue { timer: "main.end@1" });
    run.signal("go", "3").succeed("main.count@1", "0");
    run.request(&[("show@1", PUBLISH)]).request(&[("vote@2", VOTE)]).request(&[("vote@3", VOTE)]);
    assert_eq!(run.received(), ["vote@1", "show@1", "vote@2", "end@1"]);
    assert_eq!(run.request(&[]).request(&[]).received()[4..], ["vote@3", "count@1"]);
}

#[test]
fn signal_of_another_name_does_not_overtake() {
    let mut run = with_two_signals();
    run.signal("go", "1").signal("go", "2").signal("close", "3");
    run.request(&[("close@1", CLOSE), ("vote@1", VOTE)]).request(&[("vote@2", VOTE)]).request(&[("vote@3", VOTE)]);
    assert_eq!(run.received(), ["vote@1", "vote@2", "close@1"]);
}

#[test]
fn oldest_buffered_signal_wins_a_race() {
    let mut run = with_two_signals();
    run.signal("go", "1").signal("close", "2");
    run.request(&[("r@1", RACE), ("r@1.close@1", CLOSE), ("r@1.vote@1", VOTE)]);
    assert_eq!(run.received(), ["r@1.vote@1", "r@1"]);
    assert_eq!(run.buffer(), ["2"]);
}

#[test]
fn overdue_timer_wins_a_race_only_against_later_signals() {
    let mut run = activated();
    let deadline = &until(run.now_ms + 5);
    run.after_ms(5).signal("go", "1").after_ms(1).signal("go", "2");
    run.request(&[("r@1", RACE), ("r@1.end@1", deadline), ("r@1.bid@1", VOTE)]);
    run.request(&[("r@2", RACE), ("r@2.bid@1", VOTE), ("r@2.end@1", deadline)]);
    assert_eq!(run.result_of("main.r@1"), r#"{"value":1,"winner":"bid"}"#);
    assert_eq!(run.result_of("main.r@2"), r#"{"value":null,"winner":"end"}"#);
}

#[test]
fn signal_that_is_repeated_after_a_restore_is_listed_and_wins_against_an_overdue_sleep() {
    for (is_restored, expected) in
        [(true, r#"{"value":2,"winner":"vote"}"#), (false, r#"{"value":null,"winner":"end"}"#)]
    {
        let mut run = with_two_signals();
        let restore_point_ms = run.now_ms;
        // The cut of a shard can be a little later than the restore point.
        run.after_ms(1).signal("close", "1");
        run.request(&[("r@1", RACE), ("r@1.vote@1", VOTE), ("r@1.end@1", SLEEP)]);
        run.run.set_keeps_ledger(true);
        run.run.set_repeat_time(is_restored.then_some(restore_point_ms));
        assert_eq!(run.after_ms(60_000).signal("go", "2").result_of("main.r@1"), expected);
        let ledger = LedgerFold::of(&run.history).finish(&[], None, &|_| false);
        assert_eq!(ledger.open_items().any(|item| item.name() == "repeated_signal"), is_restored);
        assert_eq!(run.request(&[]).returns("main", "1").output(), "1");
    }
}

#[test]
fn overdue_timer_precedes_a_later_signal_outside_a_race() {
    let mut run = activated();
    let deadline = &until(run.now_ms + 5);
    run.after_ms(6).signal("go", "1").request(&[("bid@1", VOTE), ("end@1", deadline)]).request(&[]);
    assert_eq!(run.received(), ["end@1", "bid@1"]);
}

#[test]
fn timer_that_a_signal_has_moved_precedes_a_later_signal_for_an_open_wait() {
    let mut run = with_two_signals();
    let deadline = &until(run.now_ms + 5);
    run.request(&[("move@1", VOTE), ("decide@1", CLOSE)]).signal("go", "1").after_ms(6).signal("close", "2");
    run.request(&[("end@1", deadline)]).request(&[]);
    assert_eq!(run.received(), ["move@1", "end@1", "decide@1"]);
}

#[test]
fn timer_ends_a_race_of_scopes_only_after_their_older_signals() {
    let mut run = activated();
    run.request(&[("r@1", RACE), ("r@1.all@1", SCOPE), ("r@1.end@1", SLEEP)]);
    // Without `seen`, a wait keeps each signal that the code may have got.
    run.add("main.r@1.all@1.vote@1", VOTE).signal("go", "1").signal("go", "2");
    run.after_ms(5).handle(TimerDue { timer: "main.r@1.end@1" });
    run.signal("go", "3").add("main.r@1.all@1.vote@2", VOTE).request(&[]).add("main.r@1.all@1.vote@3", VOTE);
    assert_eq!(run.request(&[]).request(&[]).received(), ["r@1.all@1.vote@1", "r@1.all@1.vote@2", "r@1.end@1", "r@1"]);
    assert_eq!(run.buffer(), ["3"]);
}

#[test]
fn scope_with_a_timely_signal_wins_although_the_timer_has_fired() {
    let mut run = activated();
    run.request(&[("r@1", RACE), ("r@1.a@1", SCOPE), ("r@1.end@1", SLEEP), ("r@1.a@1.vote@1", VOTE)]);
    run.signal("go", "1").after_ms(5).handle(TimerDue { timer: "main.r@1.end@1" });
    assert_eq!(run.returns("main.r@1.a@1", "1").result_of("main.r@1"), r#"{"value":1,"winner":"a"}"#);
    assert_eq!(run.received(), ["r@1.a@1.vote@1", "r@1.a@1", "r@1"]);
}

#[test]
fn step_that_comes_too_late_for_its_race_releases_the_result_of_that_race() {
    let mut run = activated();
    run.request(&[("r@1", RACE), ("r@1.a@1", SCOPE), ("r@1.pay@1", TASK), ("r@1.a@1.vote@1", VOTE)]);
    run.signal("go", "1").signal("go", "2").succeed("main.r@1.pay@1", "0").add("main.r@1.a@1.vote@2", VOTE);
    assert_eq!(run.received(), ["r@1.a@1.vote@1", "r@1.pay@1", "r@1"]);
}

#[test]
fn race_that_a_buffered_signal_has_won_waits_for_its_turn() {
    let mut run = with_two_signals();
    run.signal("go", "1").signal("close", "2");
    run.request(&[("r@1", RACE), ("r@1.close@1", CLOSE), ("r@1.end@1", SLEEP), ("vote@1", VOTE)]);
    assert_eq!(run.received(), ["vote@1"]);
}

#[test]
fn clock_reading_follows_the_signals_before_it() {
    let mut run = activated();
    run.signal("go", "1").signal("go", "2").request(&[("now@1", r#"{"kind":"value"}"#), ("vote@1", VOTE)]);
    assert_eq!(run.request(&[("vote@2", VOTE)]).request(&[]).received(), ["vote@1", "vote@2", "now@1"]);
}

#[test]
fn signal_does_not_overtake_a_handler_that_reads_the_clock() {
    let now = r#"{"kind":"value","excerpt":"handler"}"#;
    let mut run = with_two_signals();
    run.signal("go", "1").signal("go", "2").signal("close", "3");
    run.request(&[("close@1", CLOSE), ("vote@1", VOTE)]).request(&[("now@1", now)]);
    run.request(&[("vote@2", VOTE)]).request(&[("now@2", now)]).request(&[("vote@3", VOTE)]);
    assert_eq!(run.received(), ["vote@1", "now@1", "vote@2", "now@2", "close@1"]);
}

#[test]
fn step_that_ends_just_after_a_signal_does_not_overtake_its_handler() {
    let now = r#"{"kind":"value","excerpt":"handler"}"#;
    let mut run = activated();
    run.request(&[("vote@1", VOTE), ("a@1", TASK), ("b@1", TASK)]).signal("go", "1").succeed("main.a@1", "0");
    run.request(&[("vote@2", VOTE), ("now@1", now)]).request(&[]);
    assert_eq!(run.received(), ["vote@1", "now@1", "a@1"]);
    run.signal("go", "2").request(&[]).request(&[("now@2", now)]).succeed("main.b@1", "0");
    run.request(&[("now@3", now)]).request(&[]);
    assert_eq!(run.received()[3..], ["vote@2", "now@2", "now@3", "b@1"]);
}

#[test]
fn step_that_a_signal_has_led_to_needs_no_release() {
    let mut run = activated();
    run.request(&[("vote@1", VOTE)]).signal("go", "1").request(&[("pay@1", TASK)]).succeed("main.pay@1", "0");
    assert_eq!(run.received(), ["vote@1", "pay@1"]);
}

#[test]
fn journal_shows_a_held_result_as_open() {
    let mut run = activated();
    run.request(&[("a@1", TASK)]).signal("go", "1").succeed("main.a@1", "0");
    let has_result = |run: &TestRun| {
        let state = run.run.state();
        state.journal("main", state.newest_cursor("main"), "", false).any(|step| step.result.is_some())
    };
    assert!(!has_result(&run));
    assert!(has_result(run.request(&[])));
}

#[test]
fn end_of_a_function_returns_the_signal_of_a_held_result() {
    let mut run = with_two_signals();
    run.signal("go", "1").signal("close", "2").request(&[("close@1", CLOSE), ("vote@1", VOTE)]);
    let seen = run.run.state().newest_cursor("main");
    assert_eq!(run.update_after(seen, FunctionEntry::Return("main".into(), json("1"))).buffer(), ["2"]);
}

#[test]
fn parking_leaves_no_result_held() {
    let mut run = activated();
    run.request(&[("a@1", TASK), ("b@1", TASK), ("c@1", TASK)]).signal("go", "1").succeed("main.a@1", "0");
    assert!(run.update(FunctionEntry::Park(0)).scheduled().contains(&"main.@1"));
    run.dispatch("main.@1");
    let cursor = run.run.state().newest_cursor("main");
    run.update(FunctionEntry::Park(cursor)).succeed("main.b@1", "0").succeed("main.c@1", "0");
    assert_eq!(run.received(), ["a@1", "b@1"]);
    assert_eq!(run.scheduled(), ["main.@2"]);
}

#[test]
fn redrive_retries_a_failure_that_was_held_behind_other_steps() {
    let mut run = activated();
    run.request(&[("vote@1", VOTE), ("pay@1", TASK)]).signal("go", "1").signal("go", "2").fail("main.pay@1", "DOWN");
    run.request(&[("vote@2", VOTE)]).request(&[("vote@3", VOTE)]);
    run.update(FunctionEntry::Rethrow("main".into(), "main.pay@1".into())).redrive(RedriveAction::Retry);
    assert_eq!(run.scheduled(), ["main.@1", "main.pay@1"]);
}

#[test]
fn rerun_keeps_the_order_in_which_the_code_got_its_results() {
    let mut origin = activated();
    origin.request(&[("vote@1", VOTE), ("count@1", TASK)]).signal("go", "1").signal("go", "2");
    origin.succeed("main.count@1", "0").request(&[("vote@2", VOTE)]).request(&[]).request(&[("pay@1", TASK)]);
    origin.fail("main.pay@1", "DOWN").update(FunctionEntry::Rethrow("main".into(), "main.pay@1".into()));
    assert_eq!(origin.rerun(MAIN, "pay").unwrap().received(), ["vote@1", "vote@2", "count@1"]);
}

#[test]
fn each_signal_that_a_completed_function_has_not_seen_is_an_open_item() {
    let mut run = activated();
    run.request(&[("vote@1", VOTE)]).signal("go", "1").request(&[("vote@2", VOTE)]);
    let seen = run.run.state().newest_cursor("main");
    run.signal("go", "2").signal("go", "3").update_after(seen, FunctionEntry::Return("main".into(), json("1")));
    assert_eq!(LedgerFold::of(&run.history).finish(&[], None, &|_| false).open_items().count(), 2);
}

#[test]
fn signal_that_an_sdk_reports_as_unhandled_is_an_open_item() {
    // The last two are steps of the user.
    for (instance, items) in [("g0", 1), ("1", 0), ("k0", 0)] {
        let mut run = activated();
        run.request(&[("vote@1", VOTE)]).signal("go", "1");
        run.update(adding(&format!("main.unhandled_signal@{instance}"), r#"{"kind":"value"}"#, r#""main.vote@1""#));
        run.update(adding("main.next@1", r#"{"kind":"continue_as_new"}"#, "{}"));
        let is_marked = run.history.iter().any(|it| may_open_item(&it.event, &run.run.facts(0)));
        let ledger = LedgerFold::of(&run.history).finish(&[], None, &|_| false);
        assert_eq!((ledger.open_items().count(), is_marked), (items, items > 0), "{instance}");
        assert_eq!(run.buffer(), [""; 0]);
    }
}

#[test]
fn timer_that_is_late_still_precedes_a_signal_after_its_time() {
    let mut run = activated();
    run.request(&[("r@1", RACE), ("r@1.vote@1", VOTE), ("r@1.end@1", SLEEP)]).after_ms(6).signal("go", "1");
    assert_eq!(run.result_of("main.r@1"), r#"{"value":null,"winner":"end"}"#);
}

#[test]
fn signal_does_not_fire_a_timeout_that_a_restore_may_have_extended() {
    let mut run = activated();
    run.request(&[("vote@1", r#"{"kind":"await","target":"go","timeout_ms":5}"#)]).after_ms(6).signal("go", "1");
    assert_eq!(run.result_of("main.vote@1"), "1");
}

#[test]
fn value_of_an_sdk_is_never_held() {
    let mut run = activated();
    run.signal("go", "1").add("main.defaults@g1", r#"{"kind":"value"}"#);
    assert_eq!(run.received(), ["defaults@g1"]);
}

#[test]
fn pause_does_not_change_the_order_of_a_signal_and_a_timer() {
    let timed = r#"{"kind":"await","target":"go","timeout_ms":5}"#;
    for (sent_ms, expected) in [(4, "vote"), (6, "end")] {
        let after_pause = |steps: &[(&str, &str)]| {
            let mut run = activated();
            run.request(steps).handle(Pause);
            run.after_ms(sent_ms).signal("go", "1").after_ms(9).handle(Resume);
            run.request(&[]);
            replay_migrated(run.run.definition(), &[], "x", &run.history).unwrap();
            run
        };
        assert_eq!(after_pause(&[("vote@1", VOTE), ("end@1", SLEEP)]).received(), [format!("{expected}@1")]);
        let raced = after_pause(&[("r@1", RACE), ("r@1.vote@1", VOTE), ("r@1.end@1", SLEEP)]);
        assert!(raced.result_of("main.r@1").contains(expected));
        assert_eq!(after_pause(&[("vote@1", timed)]).buffer().is_empty(), expected == "vote");
    }
}

#[test]
fn pause_does_not_change_the_order_of_a_task_and_a_timer() {
    // The dispatch takes 2 s.
    let sleep = r#"{"kind":"sleep","ms":2005}"#;
    let timed = r#"{"kind":"await","target":"go","timeout_ms":2005}"#;
    let without_signals = edited(MAIN, ", signals: [go]", "");
    for (document, timer) in [(MAIN, sleep), (MAIN, timed), (&*without_signals, sleep)] {
        for (done_ms, is_late) in [(4, false), (6, true)] {
            let after_pause = |steps: &[(&str, &str)], task: &str| {
                let mut run = started(document);
                run.dispatch("main.@1");
                let token = &run.request(steps).dispatch(task);
                run.handle(Pause);
                run.after_ms(done_ms).handle(Complete { token, output: json("0") });
                run.after_ms(9).handle(Resume);
                run.request(&[]);
                replay_migrated(run.run.definition(), &[], "x", &run.history).unwrap();
                assert_eq!(backtest(run.run.definition(), "x", &run.history), Ok(Vec::new()));
                run
            };
            let beside = after_pause(&[("pay@1", PAY), ("end@1", timer)], "main.pay@1");
            assert_eq!(beside.received()[0], if is_late { "end@1" } else { "pay@1" });
            let raced = after_pause(&[("r@1", RACE), ("r@1.pay@1", PAY), ("r@1.end@1", timer)], "main.r@1.pay@1");
            assert_eq!(raced.scheduled() == ["compensate:main.r@1.pay@1"], is_late, "{document} {timer}");
        }
    }
}

#[test]
fn signal_that_goes_back_in_the_same_update_keeps_its_place() {
    let mut run = with_two_signals();
    run.request(&[("close@1", CLOSE)]).signal("close", "1").signal("go", "2");
    run.update_after(0, adding("main.vote@1", VOTE, "null"));
    run.update_after(0, FunctionEntry::Cancel("main.close@1".into())).request(&[("close@2", CLOSE)]);
    assert_eq!(run.received(), ["close@1", "close@2"]);
}

#[test]
fn results_of_a_fan_out_are_released_together() {
    let mut run = activated();
    run.request(&[("a@1", TASK), ("a@2", TASK), ("b@1", TASK)]).signal("go", "1");
    run.succeed("main.a@2", "0").succeed("main.a@1", "0").succeed("main.b@1", "0");
    assert_eq!(run.request(&[]).received(), ["a@2", "a@1"]);
}

#[test]
fn carried_signals_keep_their_times() {
    let mut first = activated();
    let deadline = &until(first.now_ms + 5);
    first.after_ms(5).signal("go", "1").after_ms(1).signal("go", "2");
    first.update(adding("main.next@1", r#"{"kind":"continue_as_new"}"#, "{}"));
    let mut run = TestRun::start_with(MAIN, "x", StartRun::next_run(first.run.state()));
    run.now_ms = first.now_ms + 1;
    run.dispatch("main.@1");
    run.request(&[("bid@1", VOTE), ("end@1", deadline)]).request(&[("bid@2", VOTE)]);
    assert_eq!(run.received(), ["bid@1", "end@1"]);
}

#[test]
fn signal_in_a_pause_wins_its_race_against_a_later_result() {
    let mut run = activated();
    run.request(&[("r@1", RACE), ("r@1.pay@1", PAY), ("r@1.abort@1", VOTE)]);
    let token = &run.dispatch("main.r@1.pay@1");
    run.handle(Pause);
    run.signal("go", "1").handle(Complete { token, output: json("0") });
    run.handle(Resume);
    assert_eq!(run.scheduled(), ["compensate:main.r@1.pay@1"]);
}

#[test]
fn function_with_only_keyed_signals_orders_its_results() {
    assert!(started(&edited(MAIN, "signals: [go]", "keyed_signals: [go]")).run.state().tables.orders_results());
}
