//! Replay of a journal.

use orbit_wire::worker::Task;
use serde_json::{Value, json};

use super::{all, block, step};
use crate::fixture::{Fixture, Step, ensure};
use crate::function::{Ending, Mode};
use crate::situations::Verdict;

pub(super) async fn journal(kit: &mut Fixture) -> Verdict {
    let calls = (3..=6).map(|input| step("task", "c", input));
    let steps: Vec<_> = [step("inline", "z", 1), step("inline", "y", 2)].into_iter().chain(calls).collect();
    let first = kit.start_function(&steps).await?;
    kit.expect_added(&["f.z@1", "f.y@1", "f.c@1"]).await?;
    let later = [
        Task { redelivery: true, ..first.clone() },
        Task { attempt: 2, ..first.clone() },
        Task { step_id: "f.@2".to_owned(), ..first },
    ];
    for (number, task) in (1..).zip(later) {
        kit.revoke().await?;
        kit.echo(&[&format!("f.c@{number}")]);
        kit.reactivate(task).await?;
        kit.expect_added(&[&format!("f.c@{}", number + 1)]).await?;
    }
    kit.echo(&["f.c@4"]);
    kit.expect_return(&json!([1, 2, 3, 4, 5, 6])).await?;
    kit.expect_runs(&["z", "y"])?;
    Ok("replayed up to three pages in three activations, and ran each body once".to_owned())
}

/// All branches continue with a step of one name, so the keys of those steps reveal the order of delivery.
pub(super) async fn order(kit: &mut Fixture) -> Verdict {
    let branch = |name, input| vec![step("task", name, 0), step("task", "next", input)];
    let steps = [all(&[branch("a", 2), branch("b", 1), branch("c", 5), branch("d", 3), branch("e", 4)])];
    let next = ["f.next@1", "f.next@2", "f.next@3", "f.next@4", "f.next@5"];
    let expect_inputs = |kit: &Fixture, n| (1..=n).zip(next).try_for_each(|(n, key)| kit.expect_input(key, &json!(n)));
    kit.start_function(&steps).await?;
    kit.expect_added(&["f.a@1", "f.b@1", "f.c@1", "f.d@1", "f.e@1"]).await?;
    kit.echo(&["f.b@1", "f.a@1"]);
    kit.expect_added(&next[..2]).await?;
    expect_inputs(kit, 2)?;
    kit.revoke().await?;
    kit.echo(&["f.d@1", "f.e@1", "f.c@1"]);
    kit.replay(&steps).await?;
    kit.expect_added(&next[2..]).await?;
    expect_inputs(kit, 5)?;
    kit.echo(&next);
    kit.expect_return(&json!([[[0, 2], [0, 1], [0, 5], [0, 3], [0, 4]]])).await?;
    Ok("delivered new and recorded results in history order".to_owned())
}

pub(super) async fn divergence(kit: &mut Fixture) -> Verdict {
    // The code requests the scheduled inline step before it diverges, so a worker could ask for its task too early.
    let code = |last: &[Value]| [all(&[vec![step("inline", "i", 1)], [&[step("task", "a", 2)], last].concat()])];
    let original = code(&[step("task", "b", 3)]);
    kit.function(|function| function.withholds_tasks = true);
    kit.start_function(&original).await?;
    kit.expect_added(&["f.i@1", "f.a@1"]).await?;
    kit.echo(&["f.a@1"]);
    kit.expect_added(&["f.b@1"]).await?;
    kit.revoke().await?;

    kit.function(|function| function.mode = Mode::Diverged);
    expect_divergence(kit, "another input", &code(&[step("task", "b", 4)])).await?;
    expect_divergence(kit, "a renamed step", &code(&[step("task", "c", 3)])).await?;
    expect_divergence(kit, "a removed step", &code(&[])).await?;
    expect_divergence(kit, "an early return", &[]).await?;
    for (field, other, recorded) in [("kind", "workflow", "task"), ("target", "big", "echo")] {
        set_spec(kit, "f.b@1", field, other);
        expect_divergence(kit, &format!("another {field}"), &original).await?;
        set_spec(kit, "f.b@1", field, recorded);
    }

    kit.function(|function| (function.mode, function.withholds_tasks) = (Mode::ApplyAll, false));
    kit.echo(&["f.b@1"]);
    kit.replay(&original).await?;
    kit.expect_return(&json!([[[1], [2, 3]]])).await?;
    kit.expect_runs(&["i"])?;
    Ok("reported six changes, and finished with the original code".to_owned())
}

fn set_spec(kit: &Fixture, key: &str, field: &str, value: &str) {
    if let Some(step) = kit.cluster.lock().function.journal.steps.get_mut(key) {
        step.spec[field] = value.into();
    }
}

pub(super) async fn expect_divergence(kit: &mut Fixture, change: &str, steps: &[Value]) -> Step {
    let check = async {
        kit.replay(steps).await?;
        expect_diverged(kit).await
    };
    check.await.map_err(|observed| format!("with {change}: {observed}"))
}

async fn expect_diverged(kit: &mut Fixture) -> Step {
    let code = kit.await_activation_failure().await?.error_code;
    ensure(code == "FUNCTION_DIVERGED", format!("reported {code} instead of FUNCTION_DIVERGED"))
}

pub(super) async fn scope(kit: &mut Fixture) -> Verdict {
    let open = block("scope", "t", &[step("inline", "b", 2), step("task", "c", 3)]);
    let steps = [block("scope", "s", &[step("inline", "a", 1)]), open];
    kit.start_function(&steps).await?;
    kit.expect_added(&["f.s@1", "f.s@1.a@1", "f.t@1", "f.t@1.b@1", "f.t@1.c@1"]).await?;
    kit.revoke().await?;
    kit.replay(&steps).await?;
    kit.await_poll().await?;
    kit.echo(&["f.t@1.c@1"]);
    kit.expect_return(&json!([[1], [2, 3]])).await?;
    kit.expect_runs(&["s", "a", "t", "b", "t"])?;
    Ok("entered only the open scope again".to_owned())
}

pub(super) async fn moved_step(kit: &mut Fixture) -> Verdict {
    let code = |scope: &[Value], iteration: &[Value]| {
        [block("scope", "s", scope), block("repeat", "r", iteration), step("task", "b", 2), step("inline", "a", 3)]
    };
    let original = [step("inline", "a", 1)];
    kit.start_function(&code(&original, &original)).await?;
    kit.expect_added(&["f.s@1", "f.s@1.a@1", "f.r@1", "f.r@1#1.a@1", "f.r@1#2.a@1", "f.r@1#3.a@1", "f.b@1"]).await?;
    kit.revoke().await?;
    kit.echo(&["f.b@1"]);

    kit.function(|function| (function.mode, function.journal.has_finished_blocks) = (Mode::Diverged, true));
    expect_divergence(kit, "a step that has left a scope", &code(&[], &original)).await?;
    expect_divergence(kit, "a step that has left a repeat", &code(&original, &[])).await?;

    kit.function(|function| function.mode = Mode::ApplyAll);
    let extended = [step("inline", "new", 4), step("inline", "a", 5)];
    kit.replay(&code(&extended, &extended)).await?;
    // The new step may be a pending one that has moved into the block, so the worker may report it.
    let is_reported = matches!(kit.await_ending("the end of the activation").await?, Ending::Result(_));
    if is_reported {
        expect_diverged(kit).await?;
        kit.expect_added(&[]).await?;
        kit.replay(&code(&extended[1..], &extended[1..])).await?;
    }
    kit.expect_added(&["f.a@1"]).await?;
    kit.expect_return(&json!([[1], 3, 2, 3])).await?;
    let verb = if is_reported { "reported" } else { "accepted" };
    Ok(format!("reported two moves, {verb} a new step in finished blocks, and accepted another input there"))
}

pub(super) async fn repeat(kit: &mut Fixture) -> Verdict {
    let steps = [block("repeat", "r", &[step("task", "a", 1)])];
    kit.start_function(&steps).await?;
    kit.expect_added(&["f.r@1", "f.r@1#1.a@1"]).await?;
    kit.expect_spec("f.r@1", "kind", "repeat")?;
    for (finished, next) in [("f.r@1#1.a@1", "f.r@1#2.a@1"), ("f.r@1#2.a@1", "f.r@1#3.a@1")] {
        kit.echo(&[finished]);
        kit.expect_added(&[next]).await?;
    }
    kit.revoke().await?;
    kit.echo(&["f.r@1#3.a@1"]);
    kit.replay(&steps).await?;
    kit.expect_return(&json!([3])).await?;
    kit.expect_runs(&["r 0", "r 1", "r 2", "r 2"])?;
    Ok("resumed at iteration 3 with the state of iteration 2".to_owned())
}
