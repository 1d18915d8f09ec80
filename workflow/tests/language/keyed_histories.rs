//! Keyed waits in replays, backtests, migrations, reruns, previews and diffs.

use workflow::command::{Pause, Redrive, Resume, SendSignal};
use workflow::event::{Event, RedriveAction};
use workflow::internal::{Migrate, backtest, check_next_run, diff_definitions, plan_rerun, preview};
use workflow::replay::{Error, replay};

use super::keyed_waits::{document, key_of, signal, waiting};
use super::support::{Driven, definition, json};

const FAN_OUT: &str = "{id: nap, sleep: 1s}, \
    {id: w, after: [nap], for: {each: '[5, 6]'}, await: {signal: s, key: '${item}'}}, \
    {id: last, compute: steps.w.output}";

/// A finished run whose younger wait got the first signal, during a pause.
fn finished() -> Driven {
    let mut driven = Driven::start(&document(FAN_OUT));
    driven.fire("nap");
    driven.tell(Pause).unwrap();
    driven.tell(signal("w[1]", "2")).unwrap();
    driven.tell(Resume).unwrap();
    driven.tell(signal("w[0]", "1")).unwrap();
    driven
}

fn differences(driven: &Driven, body: &str) -> Vec<String> {
    backtest(&definition(body), "x", &driven.history).unwrap().into_iter().map(|found| found.message).collect()
}

fn obstacles(driven: &mut Driven, body: &str, redrive: Option<Redrive>) -> String {
    let check = driven.tell(Migrate { definition: definition(body), drop_compensations: false, redrive }).unwrap();
    check.obstacles.into_iter().map(|found| found.message).collect()
}

#[test]
fn replay_accepts_a_delivery_only_to_an_open_wait() {
    let Driven { run, mut history, .. } = finished();
    replay(run.definition(), "x", &history).unwrap();
    let last = history.iter_mut().rfind(|recorded| recorded.event.name() == "SignalConsumed").unwrap();
    let seq = last.seq;
    if let Event::SignalConsumed(consumed) = &mut last.event {
        consumed.step = "w[1]".into();
    }
    assert!(matches!(replay(run.definition(), "x", &history), Err(Error::Difference(found)) if found.seq == seq));
}

#[test]
fn backtest_delivers_to_the_recorded_unit_once_it_waits() {
    let (driven, body) = (finished(), document(FAN_OUT));
    assert_eq!(differences(&driven, &body), [""; 0]);
    assert_eq!(differences(&driven, &body.replace("1s", "1h")), ["would now wait for a different time at `nap`"]);
    assert_eq!(differences(&driven, &body.replace("integer", "string"))[0], "would now refuse the signal `s`");
}

#[test]
fn buffered_signal_cannot_become_keyed() {
    let keyed = document("{id: a, task: t}, {id: w, after: [a], await: {signal: s, key: k}}");
    let mut driven = Driven::start(&document("{id: a, task: t}, {id: next, after: [a], continue_as_new: {input: {}}}"));
    driven.tell(SendSignal { name: "s".to_owned(), payload: json("1"), dedup_id: None }).unwrap();
    let obstacle = "a signal `s` is buffered, but would be awaited by key";
    assert_eq!(obstacles(&mut driven, &keyed, None), obstacle);
    assert_eq!(differences(&driven, &keyed), ["would now refuse the signal `s`"]);
    driven.succeed("a", "1");
    assert_eq!(check_next_run(&driven.run, &definition(&keyed)).unwrap_err(), obstacle);
}

#[test]
fn migration_keeps_the_key_and_signals_of_an_open_wait() {
    let (keyed, unkeyed) = (waiting("key: x"), waiting("timeout: 1h"));
    for (old, new, change) in [
        (&keyed, &unkeyed, "gains or loses its `key`"),
        (&unkeyed, &keyed, "gains or loses its `key`"),
        (&keyed, &waiting("key: other"), "would wait for another key"),
        (&keyed, &keyed.replace("signal: s", "signal: [s, u]"), "would await other signals by key"),
        (&keyed, &waiting("key: '${input.k}'"), "its `key` or `until` would have another result"),
    ] {
        assert_eq!(obstacles(&mut Driven::start(old), new, None), format!("`w` is open, but {change}"));
    }
    assert_eq!(obstacles(&mut Driven::start(&keyed), &waiting("key: '${execution.id}', timeout: 1h"), None), "");
}

#[test]
fn redriven_wait_evaluates_its_new_key() {
    let retry = || Some(Redrive { steps: None, action: RedriveAction::Retry, output: None });
    let mut driven = Driven::start(&waiting("key: k, timeout: 1h"));
    driven.fire("w");
    assert_eq!(obstacles(&mut driven, &waiting("key: '${input.k}'"), retry()), "");
    assert_eq!(driven.last_of("WorkflowFailed")["error"]["code"], "EXPRESSION_ERROR");
    assert_eq!(obstacles(&mut driven, &waiting("key: fixed"), retry()), "");
    assert_eq!(key_of(&driven, "w").as_deref(), Some("fixed"));
}

#[test]
fn rerun_preview_and_diff_cover_keyed_waits() {
    let run = finished().run;
    assert_eq!(plan_rerun(run.state(), run.definition(), run.definition(), "last").unwrap().kept_steps, ["nap", "w"]);
    let ((), shown) = preview(Driven::start(&waiting("key: k")).run, 1_000, signal("w", "1")).unwrap();
    assert_eq!(shown.effects.iter().map(|effect| effect.kind).collect::<Vec<_>>(), ["complete", "end"]);
    assert_eq!(
        diff_definitions(&definition(&waiting("key: a")), &definition(&waiting("key: b")), usize::MAX).changes[0].field,
        "await.key"
    );
}
