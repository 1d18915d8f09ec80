//! Reruns and backtests of functions.

use super::*;
use crate::backtest::backtest;
use crate::command::DeliveryResult;
use crate::command::fixture::start_run;
use crate::command::recovery::Recovery;
use crate::command::start::StartRun;
use crate::key;
use crate::rerun::plan_rerun;

impl TestRun {
    pub(super) fn rerun(&self, body: &str, from: &str) -> Result<Self, String> {
        let kept = plan_rerun(self.run.state(), self.run.definition(), &definition(body), from)?.events;
        Ok(Self::start_with(body, "x", StartRun { kept, rules: self.run.rules(), ..start_run() }))
    }

    fn call(&mut self, step: &str, spec: &str) -> &mut Self {
        self.add(step, spec).succeed(step, "2")
    }

    fn journal(&self) -> Vec<String> {
        let state = self.run.state();
        let steps = state.journal("main", state.newest_cursor("main"), "", state.is_newest_build("main", "a"));
        steps.map(|step| format!("{}{}", step.key, if step.result.is_some() { "" } else { " (open)" })).collect()
    }
}

#[test]
fn rerun_keeps_what_cannot_depend_on_the_chosen_step() {
    let mut origin = activated();
    origin.add("main.now@1", r#"{"kind":"value"}"#).call("main.pay@1", PAY).add("main.ship@1", TASK);
    origin.add("main.ship@2", TASK).succeed("main.ship@1", "1").call("main.mail@1", TASK).succeed("main.ship@2", "1");
    let mut again = origin.returns("main", "1").rerun(MAIN, "main.ship@1").unwrap();
    assert_eq!(again.journal(), ["main.now@1", "main.pay@1", "main.ship@2"]);
    let [before, after] = [&origin, &again].map(|run| {
        let (state, call) = (run.run.state(), run.run.state().input_unit("main.@2").unwrap().clone());
        (call.input, call.idempotency_key, state.unit("main.now@1").unwrap().finished_at_ms)
    });
    assert_eq!(before, after);
    again.dispatch("main.@2");
    again.update(FunctionEntry::Fail("main".into(), failure()));
    let key = origin.run.state().unit("main.pay@1").unwrap().idempotency_key.clone().unwrap();
    assert!(again.input_of("compensate:main.pay@1").contains(&format!(r#"{key}","input":1,"output":2"#)));
    assert!(origin.rerun(MAIN, "ship").err().unwrap().contains("several steps"));
    assert!(origin.rerun(MAIN, "main").unwrap().journal().is_empty());
    let changed = edited(MAIN, "undo: {version: 1", "undo: {version: 2");
    assert!(origin.rerun(&changed, "mail").err().unwrap().contains("compensation undo"));
}

#[test]
fn rerun_keeps_a_skipped_step_and_the_work_after_it() {
    let mut origin = activated();
    origin.add("main.fraud@1", r#"{"kind":"value","digest":"skipped"}"#).call("main.pack@1", TASK);
    let again = origin.call("main.ship@1", TASK).returns("main", "1").rerun(MAIN, "ship").unwrap();
    assert_eq!(again.journal(), ["main.fraud@1", "main.pack@1"]);
    assert_eq!(again.run.state().unit("main.fraud@1").unwrap().status, Status::Skipped);
}

#[test]
fn rerun_resumes_a_loop_at_the_chosen_step() {
    let mut origin = activated();
    origin.add("main.l@1", r#"{"kind":"repeat"}"#);
    for number in 1..=3 {
        origin.call(&format!("main.l@1#{number}.a@1"), PAY).call(&format!("main.l@1#{number}.b@1"), TASK);
        origin.returns(&format!("main.l@1#{number}"), &format!(r#"{{"done":{}}}"#, number == 3));
    }
    let again = origin.returns("main", "1").rerun(MAIN, "main.l@1#2.b@1").unwrap();
    assert_eq!(
        again.journal(),
        ["main.l@1 (open)", "main.l@1#1", "main.l@1#1.a@1", "main.l@1#1.b@1", "main.l@1#2.a@1"]
    );
}

#[test]
fn rerun_repeats_compensated_steps_but_no_other_effect_unasked() {
    let mut origin = activated();
    origin.call("main.price@1", TASK).call("main.pay@1", PAY).call("main.mail@1", TASK).add("main.ship@1", TASK);
    origin.fail("main.ship@1", "NO").update(FunctionEntry::Fail("main".into(), failure()));
    origin.succeed("compensate:main.pay@1", "1");
    assert!(origin.rerun(MAIN, "ship").err().unwrap().contains("rerun from `main.mail@1`"));
    assert_eq!(origin.rerun(MAIN, "mail").unwrap().journal(), ["main.price@1"]);
}

#[test]
fn rerun_keeps_nothing_after_the_compensated_step_of_a_scope_that_it_resumes() {
    let mut origin = activated();
    origin.call("main.a@1", TASK).add("main.z@1", TASK).add("main.s@1", r#"{"kind":"scope"}"#);
    origin.call("main.s@1.pay@1", PAY).add("main.s@1.ship@1", TASK).fail("main.s@1.ship@1", "NO");
    origin.succeed("main.z@1", "1").update(FunctionEntry::Fail("main.s@1".into(), failure()));
    origin.succeed("compensate:main.s@1.pay@1", "1").call("main.last@1", TASK).returns("main", "1");
    assert_eq!(origin.rerun(MAIN, "z").unwrap().journal(), ["main.a@1", "main.s@1 (open)"]);
}

#[test]
fn tombstone_renews_the_random_values_of_a_function_only_if_none_of_its_work_stands() {
    for has_mailed in [false, true] {
        let mut run = activated();
        if has_mailed {
            run.call("main.mail@1", TASK);
        }
        run.call("main.pay@1", PAY).add("main.ship@1", TASK).fail("main.ship@1", "NO");
        run.update(FunctionEntry::Fail("main".into(), failure())).succeed("compensate:main.pay@1", "1");
        let ledger = crate::ledger::LedgerFold::of(&run.history).finish(&[], None, &|_| false);
        let retired = run.run.tombstone(&ledger, false).retired_keys;
        let key_of = |unit| run.run.state().unit(unit).unwrap().idempotency_key.clone().unwrap();
        let is_retired = |unit| retired.contains(&key::child_key_seed(&key_of(unit), 0));
        assert_eq!(["main.pay@1", "main.@1", "main.ship@1"].map(is_retired), [true, !has_mailed, !has_mailed]);
    }
}

#[test]
fn rerun_keeps_a_finished_function_with_its_compensations() {
    let body = edited(MAIN, "'}]", "'}, {id: last, task: t, after: [main]}]");
    let mut origin = TestRun::start(&body);
    origin.dispatch("main.@1");
    origin.call("main.pay@1", PAY).returns("main", "1").succeed("last", "1");
    let mut again = origin.rerun(&body, "last").unwrap();
    assert_eq!(again.scheduled(), ["last"]);
    assert_eq!(again.fail("last", "NO").scheduled(), ["compensate:main.pay@1"]);
}

#[test]
fn backtest_trusts_the_code_and_judges_the_document() {
    let mut run = activated();
    run.call("main.pay@1", PAY).returns("main", "1");
    for (from, to, message) in [
        ("${steps.main.output}", "7", "would now return a different result"),
        ("${input}", "7", "would now run `main` with a different input"),
        ("[t, undo]", "[t]", "would now refuse the step `pay`"),
        ("t: {version: 1", "t: {version: 2", "would now run `pay` with a different target"),
    ] {
        let found = backtest(&definition(&edited(MAIN, from, to)), "x", &run.history).unwrap();
        assert_eq!(Vec::from_iter(found.iter().map(|it| &it.message)), [message]);
    }
}

#[test]
fn unknown_outcome_passes_through_scopes_and_reruns() {
    for (kind, scope) in [("scope", "main.s@1"), ("race", "main.s@1"), ("repeat", "main.s@1#1")] {
        for is_dispatched in [false, true] {
            let (mut run, pay) = (activated(), format!("{scope}.pay@1"));
            run.add("main.s@1", &format!(r#"{{"kind":"{kind}"}}"#)).add(&pay, TASK);
            let token = is_dispatched.then(|| run.dispatch(&pay));
            run.update(FunctionEntry::Fail(scope.into(), failure()));
            token
                .iter()
                .for_each(|token| _ = run.run.handle(0, Uncertain { token, reason: UncertainReason::WorkerLost }));
            let again = run.call("main.z@1", TASK).returns("main", "1").rerun(MAIN, "z").unwrap();
            for state in [run.run.state(), again.run.state()] {
                assert_eq!(
                    state.has_unknown_outcome("main.s@1", state.unit("main.s@1").unwrap()),
                    is_dispatched,
                    "{kind}"
                );
            }
        }
    }
}

#[test]
fn rerun_from_the_loser_of_a_race_names_the_race() {
    let mut origin = activated();
    origin.add("main.r@1", r#"{"kind":"race"}"#).add("main.r@1.wait@1", r#"{"kind":"await","target":"go"}"#);
    origin.call("main.r@1.fast@1", TASK).returns("main", "1");
    assert!(origin.rerun(MAIN, "wait").err().unwrap().ends_with("rerun from `main.r@1`"));
    assert!(origin.rerun(MAIN, "main.r@1").unwrap().journal().is_empty());
}

#[test]
fn rerun_records_the_lasting_effect_of_a_loser_and_undoes_nothing_twice() {
    let mut origin = activated();
    origin.add("main.r@1", r#"{"kind":"race"}"#).add("main.r@1.slow@1", r#"{"kind":"scope"}"#);
    origin.call("main.r@1.slow@1.pay@1", PAY).call("main.r@1.slow@1.mail@1", TASK).call("main.r@1.fast@1", TASK);
    let before = origin.succeed("compensate:main.r@1.slow@1.pay@1", "1").journal();
    let mut again = origin.call("main.z@1", TASK).returns("main", "1").rerun(MAIN, "z").unwrap();
    assert_eq!(again.journal(), before);
    again.dispatch("main.@2");
    again.update(FunctionEntry::Fail("main".into(), failure()));
    assert!(again.run.state().is_over());
    assert!(again.rerun(MAIN, "pay").err().unwrap().ends_with("rerun from `main.r@1`"));
    assert!(again.rerun(MAIN, "fast").err().unwrap().contains("mail@1` may have taken effect"));
}

#[test]
fn failed_child_may_have_taken_effect() {
    let body = edited(MAIN, "signals: [go]}}}", "workflows: [c]}}}\nworkflows: {c: {version: 1.0.0}}");
    let (mut run, unit) = (TestRun::start(&body), "main.c@1");
    run.dispatch("main.@1");
    run.add(unit, r#"{"kind":"workflow","target":"c"}"#);
    run.handle(DeliveryResult { unit, attempt: 1, result: Err(failure()) });
    assert!(run.run.state().has_unknown_outcome(unit, run.run.state().unit(unit).unwrap()));
}

#[test]
fn migration_warns_that_an_open_child_keeps_its_version() {
    let body = edited(MAIN, "signals: [go]}}}", "workflows: [c]}}}\nworkflows: {c: {version: 1.0.0}}");
    let mut run = TestRun::start(&body);
    run.dispatch("main.@1");
    run.add("main.c@1", r#"{"kind":"workflow","target":"c"}"#);
    let mut warnings = |version: &str| {
        let definition = definition(&edited(&body, "c: {version: 1", &format!("c: {{version: {version}")));
        let check = run.handle(Migrate { definition, drop_compensations: false, recovery: None });
        Vec::from_iter(check.warnings.into_iter().map(|warning| warning.message))
    };
    assert_eq!(warnings("2"), ["`main` has the open step `c`, which keeps version 1.0.0 of c"]);
    assert_eq!(warnings("1"), [""; 0]);
}

#[test]
fn redrive_by_a_parent_warns_that_a_failed_child_keeps_its_version() {
    let body = edited(MAIN, "signals: [go]}}}", "workflows: [c]}}}\nworkflows: {c: {version: 1.0.0}}");
    let mut run = TestRun::start(&body);
    run.dispatch("main.@1");
    run.add("main.c@1", r#"{"kind":"workflow","target":"c"}"#);
    run.handle(DeliveryResult { unit: "main.c@1", attempt: 1, result: Err(failure()) });
    run.update(FunctionEntry::Fail("main".into(), failure()));
    let warnings = |body: &str| {
        let recovery = Some(Recovery::ByParent(2));
        let command = Migrate { definition: definition(body), drop_compensations: false, recovery };
        command.affected_work(&run.run, 0).unwrap().uncorrected.concat()
    };
    assert!(warnings(&edited(&body, "c: {version: 1", "c: {version: 2")).contains("keeps its version"));
    assert_eq!(warnings(&body), "");
}

#[test]
fn migration_wakes_a_parked_function() {
    let mut run = activated();
    run.add("main.wait@1", r#"{"kind":"await","target":"go"}"#).update(FunctionEntry::Park(0));
    let definition = definition(&edited(MAIN, "f: {version: 1", "f: {version: 2"));
    run.handle(Migrate { definition, drop_compensations: false, recovery: None });
    assert_eq!(run.scheduled(), ["main.@2"]);
}

#[test]
fn rerun_with_an_input_passes_it_to_the_function_that_it_resumes() {
    let (mut origin, input) = (activated(), Payload::stored(r#"{"zip":"new"}"#));
    origin.call("main.pay@1", PAY).call("main.ship@1", TASK).returns("main", "1");
    let (plan, _) = crate::rerun::correction::plan_corrected_rerun(
        &origin.run,
        &origin.history,
        &definition(MAIN),
        "ship",
        &input,
        false,
    )
    .unwrap();
    let again = TestRun::start_with(MAIN, "x", StartRun { kept: plan.events, ..start_run() });
    assert_eq!(again.journal(), ["main.pay@1"]);
    assert_eq!(again.run.state().input_unit("main.@2").unwrap().input, Some(input));
}

#[test]
fn journal_is_sampled_only_for_the_build_of_the_newest_step() {
    let mut run = activated();
    run.add("main.l@1", r#"{"kind":"repeat"}"#);
    for number in 1..=9 {
        for instance in (1..=2).filter(|_| number <= 4) {
            let scope = format!("main.l@1#{number}.s@{instance}");
            run.add(&scope, r#"{"kind":"scope"}"#).call(&format!("{scope}.pay@1"), TASK).returns(&scope, "1");
        }
        run.call(&format!("main.l@1#{number}.poll@1"), TASK);
        run.returns(&format!("main.l@1#{number}"), r#"{"done":false}"#);
    }
    let all = run.journal();
    assert_eq!(all.len(), 1 + 9 * 2 + 4 * 2 * 2);
    for (index, after) in all.iter().map(|key| key.trim_end_matches(" (open)")).enumerate() {
        assert_eq!(run.run.state().journal("main", u64::MAX, after, false).count(), all.len() - index - 1);
    }
    run.add("main.z@1", r#"{"kind":"value","build_id":"a"}"#);
    let expected = [" (open)", "#3", "#4", "#4.poll@1", "#4.s@1", "#4.s@2", "#4.s@2.pay@1", "#8", "#9", "#9.poll@1"];
    assert_eq!(run.journal().split_last().unwrap().1, expected.map(|suffix| format!("main.l@1{suffix}")));
    assert!(run.add("main.z@2", r#"{"kind":"value","build_id":"b"}"#).journal().starts_with(&all));
    run.add("main.z@3", r#"{"kind":"value","build_id":"a"}"#).add("main.z@4", r#"{"kind":"value"}"#);
    assert!(run.journal().starts_with(&all));
}
