//! Work that ends early, because its stop flag is set.

use crate::backtest::backtest;
use crate::command::SendSignal;
use crate::command::fixture::TestRun;
use crate::document::fixture::definition;
use crate::preview::preview;
use crate::state::RunStatus;
use crate::stop::stopped;
use crate::value::Payload;

const BODY: &str =
    "signals: {go: {}}\nsteps: [{id: a, await: {signal: go}}, {id: b, after: [a], compute: input.price}]";

#[test]
fn stopped_backtest_reports_no_differences() {
    let candidate = definition(BODY);
    let history = TestRun::start(BODY).history;
    assert!(stopped(|| backtest(&candidate, "x", &history)).unwrap_err().contains("takes too long"));
    assert_eq!(backtest(&candidate, "x", &history), Ok(vec![]));
}

#[test]
fn stopped_preview_is_truncated_and_shows_no_failure() {
    let run = TestRun::start(BODY).run;
    let signal = SendSignal { name: "go".to_owned(), payload: Payload::stored("{}"), dedup_id: None };
    let shown = stopped(|| preview(run, 0, signal)).unwrap().1;
    assert_eq!((shown.truncated, shown.head.status, shown.effects.len()), (true, RunStatus::Running, 0));
}

#[test]
fn costly_validation_ends_after_a_stop() {
    let definition = definition(&BODY.replace("go: {}", "go: {type: array, items: {type: integer}}"));
    let payload = Payload::stored(&format!("{:?}", vec![1; 20_000]));
    let is_valid = || definition.signals["go"].accept(payload.clone()).is_ok();
    assert!(!stopped(is_valid) && is_valid());
}
