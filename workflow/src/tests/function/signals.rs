//! Signals that had no effect go back to the buffer.

use super::*;
use crate::command::SendSignal;
use crate::command::redeliver::Redeliver;
use crate::command::release::ReleaseNext;
use crate::command::update_function::EntryDetails;
use crate::event::Seq;
use crate::ledger::{LedgerFold, may_open_item};

const WAIT: &str = r#"{"kind":"await","target":"go"}"#;
const SCOPE: &str = r#"{"kind":"scope"}"#;

impl TestRun {
    pub(super) fn update_after(&mut self, seen: Seq, entry: FunctionEntry) -> &mut Self {
        let details = EntryDetails { seen: Some(seen), label: None };
        self.handle(UpdateFunction { token: &self.token(), entry, details });
        replay_migrated(self.run.definition(), &[], "x", &self.history).unwrap();
        self
    }

    fn wait(&mut self, step: &str) -> &mut Self {
        self.update_after(0, adding(step, WAIT, "null"))
    }

    fn release(&mut self) -> &mut Self {
        self.handle(ReleaseNext { token: &self.token() });
        self
    }

    pub(super) fn buffer(&self) -> Vec<&str> {
        self.run.state().signals.iter().map(|(_, signal)| signal.payload.as_str()).collect()
    }

    fn status(&self, step: &str) -> Status {
        self.run.state().unit(step).unwrap().status
    }
}

#[test]
fn loser_of_a_race_returns_the_signals_after_its_last_action() {
    let mut run = activated();
    run.add("main.r@1", r#"{"kind":"race"}"#).add("main.r@1.a@1", SCOPE).add("main.r@1.b@1", SCOPE);
    run.wait("main.r@1.a@1.w@1").signal("go", "1").add("main.r@1.a@1.pay@1", TASK).succeed("main.r@1.a@1.pay@1", "0");
    run.wait("main.r@1.a@1.w@2").wait("main.r@1.a@1.w@3").wait("main.r@1.b@1.w@1");
    run.signal("go", "2").signal("go", "3").signal("go", "4").signal("go", "5").release().release();
    assert_eq!(run.returns("main.r@1.b@1", "4").buffer(), ["2", "3", "5"]);
    run.wait("main.next@1");
    assert_eq!(run.run.state().unit("main.next@1").unwrap().output, Some(json("2")));
}

#[test]
fn stopped_loop_keeps_the_signals_that_it_has_collected() {
    let mut run = activated();
    run.add("main.a@1", SCOPE).wait("main.a@1.w@1").signal("go", "1").wait("main.a@1.w@2").signal("go", "2");
    assert_eq!(run.update_after(0, FunctionEntry::Cancel("main.a@1".into())).buffer(), ["2"]);
}

#[test]
fn cancel_takes_back_only_a_result_that_the_code_has_not_seen() {
    let mut run = activated();
    run.wait("main.w@1").wait("main.w@2").signal("go", "1");
    let seen = run.run.state().newest_cursor("main");
    run.signal("go", "2");
    for step in ["main.w@1", "main.w@2", "main.w@2"] {
        run.update_after(seen, FunctionEntry::Cancel(step.into()));
    }
    assert_eq!(run.buffer(), ["2"]);
    let results = run.run.state().results_after("main", seen).map(|(key, unit)| (&**key, unit.status));
    assert_eq!(Vec::from_iter(results), [("main.w@2", Status::Failed)]);
}

#[test]
fn cancel_takes_back_a_finished_scope_unless_it_has_acted() {
    let mut run = activated();
    run.add("main.a@1", SCOPE).wait("main.a@1.w@1").signal("go", "1").returns("main.a@1", "1");
    run.add("main.b@1", SCOPE).add("main.b@1.pay@1", TASK).succeed("main.b@1.pay@1", "0");
    run.wait("main.b@1.w@1").signal("go", "2").returns("main.b@1", "2");
    run.update_after(0, FunctionEntry::Cancel("main.a@1".into()));
    run.update_after(0, FunctionEntry::Cancel("main.b@1".into()));
    assert_eq!(run.buffer(), ["1"]);
    assert_eq!([run.status("main.a@1"), run.status("main.b@1")], [Status::Failed, Status::Succeeded]);
}

#[test]
fn end_of_a_function_returns_unseen_signals_past_its_open_waits() {
    let next_run = adding("main.next@1", r#"{"kind":"continue_as_new"}"#, "{}");
    for end in [next_run, FunctionEntry::Return("main".into(), json("1"))] {
        let mut run = activated();
        run.wait("main.w@1").wait("main.w@2").wait("main.w@3").signal("go", "1");
        let seen = run.run.state().newest_cursor("main");
        run.signal("go", "2").update_after(seen, end);
        assert!(run.run.state().is_over());
        assert_eq!(run.buffer(), ["2"]);
    }
}

#[test]
fn wait_of_an_older_worker_keeps_its_signal() {
    let mut run = activated();
    run.add("main.a@1", SCOPE).add("main.a@1.w@1", WAIT).add("main.w@1", WAIT).signal("go", "1").signal("go", "2");
    run.release().update_after(0, FunctionEntry::Cancel("main.a@1".into()));
    run.update_after(0, FunctionEntry::Cancel("main.w@1".into()));
    assert_eq!(run.buffer(), [""; 0]);
}

#[test]
fn redrive_does_not_continue_a_scope_that_has_returned_its_signal() {
    let mut run = activated();
    run.add("main.pay@1", TASK).add("main.a@1", SCOPE).wait("main.a@1.w@1").signal("go", "1");
    run.fail("main.pay@1", "DECLINED").update_after(0, FunctionEntry::Cancel("main.a@1".into()));
    run.update(FunctionEntry::Rethrow("main".into(), "main.pay@1".into())).redrive(RedriveAction::Retry);
    assert_eq!([run.status("main.pay@1"), run.status("main.a@1")], [Status::Scheduled, Status::Failed]);
    assert_eq!(run.buffer(), ["1"]);
}

#[test]
fn redrive_ignores_the_steps_that_an_sdk_has_added_for_itself() {
    let mut run = activated();
    run.add("main.pay@1", TASK).add("main.a@1", SCOPE).wait("main.a@1.w@1").signal("go", "1");
    run.fail("main.pay@1", "DECLINED").add("main.a@1.kept_signal@u0", WAIT);
    run.update_after(0, FunctionEntry::Cancel("main.a@1".into()));
    run.update(FunctionEntry::Rethrow("main".into(), "main.pay@1".into())).redrive(RedriveAction::Retry);
    assert_eq!(run.status("main.pay@1"), Status::Scheduled);
    assert_eq!(run.signal("go", "2").buffer(), ["2"]);
    assert_eq!(run.run.state().check(), [""; 0]);
}

#[test]
fn redrive_ignores_a_step_without_an_effect_that_the_code_added_before_it_got_the_failure() {
    const PUBLISH: &str = r#"{"kind":"publish"}"#;
    let cases = [
        (WAIT, false, Status::Scheduled),
        (PUBLISH, false, Status::Scheduled),
        (PUBLISH, true, Status::Failed),
        (TASK, false, Status::Failed),
    ];
    for (spec, has_got_failure, expected) in cases {
        let mut run = activated();
        run.add("main.pay@1", TASK).add("main.shown@1", PUBLISH);
        let before = run.run.state().newest_cursor("main");
        let after = run.fail("main.pay@1", "DOWN").run.state().newest_cursor("main");
        run.update_after(if has_got_failure { after } else { before }, adding("main.next@1", spec, "1"));
        run.update(FunctionEntry::Rethrow("main".into(), "main.pay@1".into())).redrive(RedriveAction::Retry);
        assert_eq!(run.status("main.pay@1"), expected, "{spec} {has_got_failure}");
    }
}

#[test]
fn signal_that_a_stopped_block_has_collected_is_an_item_only_if_it_began_work() {
    let collecting = r#"{"kind":"await","target":"go","excerpt":"collected"}"#;
    for (spec, has_begun_work, items) in [(collecting, false, 0), (collecting, true, 1), (WAIT, false, 1)] {
        let mut run = activated();
        run.add("main.a@1", SCOPE).add("main.a@1.w@1", spec).signal("go", "1");
        if has_begun_work {
            run.add("main.a@1.pay@1", TASK);
        }
        run.update_after(0, FunctionEntry::Cancel("main.a@1".into())).add("main.next@1", TASK);
        let ledger = LedgerFold::of(&run.history).finish(&[], None, &|_| false);
        let dropped = ledger.open_items().filter(|item| item.signal.is_some());
        assert_eq!(dropped.count(), items, "{spec} {has_begun_work}");
    }
}

#[test]
fn signal_of_a_failed_block_is_an_item_only_if_the_function_or_its_run_goes_on() {
    let continuing = edited(MAIN, "'}]", "', on_failure: continue}]");
    for (body, goes_on, items) in [(MAIN, false, 0), (MAIN, true, 1), (&continuing, false, 1)] {
        let mut run = started(body);
        run.dispatch("main.@1");
        run.add("main.l@1", r#"{"kind":"repeat"}"#).add("main.l@1#1.w@1", WAIT).signal("go", "1");
        run.add("main.l@1#1.credit@1", TASK).succeed("main.l@1#1.credit@1", "0");
        run.returns("main.l@1#1", r#"{"done":false}"#).update(FunctionEntry::Fail("main.l@1#2".into(), failure()));
        if goes_on {
            run.add("main.mail@1", TASK).succeed("main.mail@1", "0");
        }
        run.update(FunctionEntry::Rethrow("main".into(), "main.l@1".into()));
        assert!(run.run.state().is_over());
        let ledger = LedgerFold::of(&run.history).finish(&[], None, &|_| false);
        assert_eq!(ledger.open_items().count(), items, "{body} {goes_on}");
    }
}

#[test]
fn function_in_an_end_handler_gets_the_signals_that_it_uses() {
    let body = edited(
        &edited(MAIN, "{go: {}}", "{go: {}, other: {}}"),
        "result:",
        "handlers: {exit: [{id: last, function: f}]}\nresult:",
    );
    let mut run = started(&body);
    run.dispatch("main.@1");
    let token = run.returns("main", "1").dispatch("on:exit.last.@1");
    let send = |name: &str| SendSignal { name: name.into(), payload: json("7"), dedup_id: None };
    assert!(run.run.handle(run.now_ms, send("other")).is_err_and(|error| error.code() == "EXECUTION_FINISHED"));
    run.signal("go", "7").handle(UpdateFunction::new(&token, adding("on:exit.last.w@1", WAIT, "null")));
    assert_eq!(run.run.state().unit("on:exit.last.w@1").unwrap().output, Some(json("7")));
    run.handle(UpdateFunction::new(&token, adding("on:exit.last.w@2", WAIT, "null")));
    assert_eq!(run.signal("go", "8").status("on:exit.last.w@2"), Status::Succeeded);
    run.handle(UpdateFunction::new(&token, FunctionEntry::Return("on:exit.last".into(), json("null"))));
    assert_eq!(run.output(), "1");
    assert!(run.run.handle(run.now_ms, send("go")).is_err());
}

#[test]
fn surplus_signal_of_an_end_handler_is_an_item_although_the_run_was_cancelled() {
    let mut run = started(&edited(MAIN, "result:", "handlers: {cancel: [{id: last, function: f}]}\nresult:"));
    run.handle(Cancel { reason: String::new(), force: false });
    let token = run.dispatch("on:cancel.last.@1");
    run.signal("go", "1");
    assert!(may_open_item(&run.history.last().unwrap().event, &run.run.facts(0)));
    run.handle(UpdateFunction::new(&token, FunctionEntry::Return("on:cancel.last".into(), json("null"))));
    let ledger = LedgerFold::of(&run.history).finish(&[], None, &|_| false);
    assert_eq!(ledger.open_items().filter(|item| item.signal.is_some()).count(), 1);
}

#[test]
fn dropped_signal_that_the_code_may_have_used_is_not_delivered_again() {
    let report = adding("main.unhandled_signal@g0", r#"{"kind":"value"}"#, r#""main.a@1.w@1""#);
    for end in [report, FunctionEntry::Cancel("main.a@1".into())] {
        // The signal reaches a step outside its block, or only the input of the next run.
        for has_paid in [true, false] {
            let mut run = activated();
            run.add("main.a@1", SCOPE).add("main.a@1.w@1", WAIT).signal("go", "1");
            if has_paid {
                run.add("main.debit@1", TASK).succeed("main.debit@1", "0");
            }
            run.update(end.clone()).add("main.next@1", r#"{"kind":"continue_as_new"}"#);
            let ledger = LedgerFold::of(&run.history).finish(&[], None, &|_| false);
            let item = ledger.open_items().next().unwrap();
            let received = run.history.iter().find(|it| Some(it.seq) == item.signal).unwrap();
            let refusal = Redeliver::new(&run.run, &ledger, item, received, run.run.definition()).unwrap_err();
            assert!(format!("{refusal:?}").contains("may have used the signal"), "{end:?} {has_paid}: {refusal:?}");
        }
    }
}

#[test]
fn update_of_attributes_uses_the_signal_before_it() {
    let mut run = started(&format!("attributes: {{stage: {{type: string, mutable: true}}}}{MAIN}"));
    run.dispatch("main.@1");
    run.add("main.s@1", SCOPE).wait("main.s@1.w@1").signal("go", "1");
    run.update(adding("main.s@1.set@1", r#"{"kind":"attributes"}"#, r#"{"stage":"a"}"#));
    let update = run.history.iter().find_map(|recorded| crate::attributes::attribute_update(&recorded.event));
    assert_eq!(update, Some(&json(r#"{"stage":"a"}"#)));
    assert_eq!(run.update_after(0, FunctionEntry::Cancel("main.s@1".into())).buffer(), [""; 0]);
}
