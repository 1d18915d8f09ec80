//! Properties of backtests and reruns, over random documents and command sequences.

use std::sync::Arc;

use serde_json::{Value as Json, json};
use workflow::command::{Batch, Run, Start};
use workflow::event::{Event, Recorded};
use workflow::internal::{Rerun, backtest, plan_rerun};
use workflow::key;
use workflow::state::{Execution, Status};

use super::closings::{self, ClosingTarget};
use super::coverage::Coverage;
use super::tape::Tape;
use super::world::{ID, Order, Reply, World, compile, give, payload};
use super::{run_side_by_side, seeds};

const RUNS: u64 = 200;
/// Reasons to refuse a rerun on the same version.
const REFUSALS: [&str; 3] = ["handler", "concurrency", "may have taken effect"];

#[test]
fn backtest_reports_exactly_the_edit() {
    let coverage = run_side_by_side(&seeds(&[], RUNS), "analysis::backtest", backtest_case);
    assert_covers(&coverage, "changed inputs");
}

#[test]
fn rerun_finishes_without_repeating_kept_work() {
    let coverage = run_side_by_side(&seeds(&[], RUNS), "analysis::rerun", rerun_case);
    assert_covers(&coverage, "kept calls");
    assert_covers(&coverage, "open containers");
}

fn assert_covers(coverage: &Coverage, what: &str) {
    let count = coverage.counts.get(what).copied().unwrap_or(0);
    println!("{count} {what}");
    assert!(count >= 20 || (seeds(&[], RUNS).len() as u64) < RUNS, "only {count} {what}");
}

fn backtest_case(seed: u64, mut tape: Tape) -> Result<Coverage, String> {
    let (document, mut world) = started(seed, &mut tape);
    let open = drive(&mut world, &mut tape)?;
    // Insert a skipped step, which changes no behaviour but shifts the sequence numbers.
    let mut shifted = document.clone();
    shifted["steps"].as_array_mut().unwrap().insert(0, json!({"id": "extra", "when": "false", "sleep": "1s"}));
    for candidate in [Arc::clone(&world.definition), compile(&shifted)] {
        for history in [&world.history[..open], &world.history[..]] {
            assert_eq!(backtest(&candidate, ID, history), Ok(vec![]), "{document}\n{}", lines(history));
        }
    }
    let id = random_step(&world, &mut tape);
    let mut edited = document.clone();
    edit_step(&mut edited, &id, &|step| {
        if step.get("task").is_some_and(|task| task == "work") {
            step["input"]["extra"] = json!(1);
        }
    });
    let is_call = |at: &Recorded| match &at.event {
        Event::StepScheduled(call) => !key::is_undo(&call.step) && World::id_of(&call.step) == id,
        _ => false,
    };
    let is_changed = edited != document && world.history.iter().any(is_call);
    let expected = Vec::from_iter(is_changed.then(|| format!("would now run `{id}` with a different input")));
    let found: Vec<_> = backtest(&compile(&edited), ID, &world.history)?.into_iter().map(|one| one.message).collect();
    assert_eq!(found, expected, "{edited}\n{}", lines(&world.history));
    // The backtest must also handle an unrelated document, which uses the same step ids for other steps.
    backtest(&compile(&random_documents::random(&mut tape)), ID, &world.history)?;
    world.coverage.count("changed inputs", u64::from(is_changed));
    Ok(world.coverage)
}

fn rerun_case(seed: u64, mut tape: Tape) -> Result<Coverage, String> {
    let (document, mut origin) = started(seed, &mut tape);
    let other = random_documents::random(&mut tape);
    drive(&mut origin, &mut tape)?;
    for target in [&document, &document, &other] {
        let mut world = World::new(target);
        let from = random_step(&world, &mut tape);
        let plan = match plan_rerun(origin.run.state(), &origin.definition, &world.definition, &from) {
            Ok(plan) => plan,
            Err(reason) if *target != document || REFUSALS.iter().any(|text| reason.contains(text)) => {
                continue;
            }
            Err(reason) => return Err(reason),
        };
        assert!(!plan.kept_steps.contains(&from));
        let (count, input) = (plan.events.len() + 1, origin.run.state().head.input.clone().unwrap());
        world.run = Run::new(Arc::clone(&world.definition), "again");
        let batch = world.run.handle(world.now_ms, Rerun { start: Start::with_input(input), kept: plan.events });
        record(&mut world, batch.unwrap().1);
        let kept = Execution::fold(&world.history[..count]);
        let checked = drive(&mut world, &mut tape).and_then(|_| check_rerun(origin.run.state(), &kept, &world));
        checked.map_err(|fault| format!("{fault}\nfrom {from} of {target}\n{}", lines(&world.history)))?;
        for (_, unit) in kept.units.iter() {
            origin.coverage.count("kept calls", u64::from(unit.idempotency_key.is_some()));
            origin.coverage.count("open containers", u64::from(unit.status == Status::Open));
        }
    }
    Ok(origin.coverage)
}

fn check_rerun(origin: &Execution, kept: &Execution, world: &World) -> Result<(), String> {
    let mut faults = [kept.check(), world.run.state().check()].concat();
    let compensated = origin.undos.iter().filter(|(_, undo)| undo.outcome.is_some());
    let compensated: Vec<_> = compensated.filter_map(|(key, _)| origin.unit(key)?.idempotency_key.as_ref()).collect();
    for (key, unit) in kept.units.iter() {
        // A finished block is kept together with its `always` compensations.
        let undo = world.definition.step_named(World::id_of(key)).and_then(|step| step.compensate.as_ref());
        let is_released =
            undo.is_some_and(|undo| undo.always) && kept.undos.get(key).is_some_and(|undo| undo.outcome.is_some());
        if unit.work.is_some()
            || !is_released && unit.idempotency_key.as_ref().is_some_and(|key| compensated.contains(&key))
        {
            faults.push(format!("{key} has a recipient, or was compensated"));
        }
        if unit.is_resolved() && world.run.state().unit(key).map(|later| later.done) != Some(unit.done) {
            faults.push(format!("{key} was kept and ran again"));
        }
    }
    faults.extend(workflow::replay::replay(&world.definition, "again", &world.history).err().map(|e| format!("{e:?}")));
    faults.extend(backtest(&world.definition, "again", &world.history)?.into_iter().map(|one| one.message));
    if faults.is_empty() { Ok(()) } else { Err(faults.join("\n")) }
}

fn started(seed: u64, tape: &mut Tape) -> (Json, World) {
    let document = match seed % 3 {
        0 => closings::document(tape, ClosingTarget::of(seed / 3)),
        _ => random_documents::random(tape),
    };
    let mut world = World::new(&document);
    perform(&mut world, &Order::Start(payload("{}")));
    (document, world)
}

/// Gives random commands, then finishes the run. Returns the number of events after the random commands.
fn drive(world: &mut World, tape: &mut Tape) -> Result<usize, String> {
    for _ in 0..tape.below(80) {
        let order = world.by_chance(tape);
        perform(world, &order);
    }
    let events = world.history.len();
    for turn in 0..300 {
        let order = world.forward();
        let state = world.run.state();
        if state.is_over() {
            return Ok(events);
        }
        if order.is_none() && !state.units.unresolved().any(|(key, _)| world.definition.awaits(key)) {
            return Err("the run waits for nothing".to_owned());
        }
        let fallback = if turn < 100 { Order::Signal("go", payload(r#"{"n": 2}"#)) } else { Order::Cancel(false) };
        perform(world, &order.unwrap_or(fallback));
    }
    perform(world, &Order::Cancel(true));
    Ok(events)
}

/// Applies a command without the world's checker, which does not know kept results.
fn perform(world: &mut World, order: &Order) {
    let Ok((reply, batch)) = give(&mut world.run, world.now_ms, order) else { return };
    if let (Order::Dispatch(unit), Reply::Token(token)) = (order, reply) {
        world.tokens.push((unit.clone(), token));
    }
    record(world, batch);
}

fn record(world: &mut World, mut batch: Batch) {
    while batch.unfinished {
        world.history.append(&mut batch.events);
        batch = world.run.proceed(world.now_ms);
    }
    world.history.append(&mut batch.events);
}

fn random_step(world: &World, tape: &mut Tape) -> String {
    world.definition.steps[tape.below(world.definition.steps.len())].id.clone()
}

fn edit_step(json: &mut Json, id: &str, edit: &dyn Fn(&mut Json)) {
    if json.get("id").is_some_and(|found| found == id) {
        return edit(json);
    }
    match json {
        Json::Array(items) => items.iter_mut().for_each(|item| edit_step(item, id, edit)),
        Json::Object(members) => members.values_mut().for_each(|member| edit_step(member, id, edit)),
        _ => {}
    }
}

fn lines(history: &[Recorded]) -> String {
    history.iter().map(|at| format!("{} {} {}", at.seq, at.timestamp_ms, at.event)).collect::<Vec<_>>().join("\n")
}
