//! Updates that are applied in part, lost or refused.

use orbit_wire::worker::UpdateFunctionRequest;
use serde_json::json;
use tonic::Code;

use super::{all, await_entries, step};
use crate::fixture::{Fixture, Step, ensure};
use crate::function::Mode;
use crate::situations::Verdict;

pub(super) async fn partial(kit: &mut Fixture) -> Verdict {
    let keys = ["f.a@1", "f.b@1", "f.c@1"];
    kit.function(|function| function.mode = Mode::Paused);
    kit.start_function(&[all(&["a", "b", "c"].map(|name| vec![step("task", name, 1)]))]).await?;
    await_entries(kit).await?;
    kit.function(|function| function.mode = Mode::ApplyOne);
    kit.expect_added(&keys).await?;
    kit.echo(&keys);
    kit.expect_return(&json!([[[1], [1], [1]]])).await?;
    Ok("waited during a pause, and added three steps in three commits".to_owned())
}

pub(super) async fn reconnect(kit: &mut Fixture) -> Verdict {
    kit.function(|function| function.mode = Mode::Hold);
    let task = kit.start_function(&[all(&["a", "b"].map(|name| vec![step("task", name, 1)]))]).await?;
    let lost = await_entries(kit).await?;
    kit.await_heartbeats(1).await?;
    kit.cluster.lock().updates.clear();
    kit.reconnect(&[&task]).await?;
    expect_resent(kit, &lost, "a reconnect").await?;
    kit.function(|function| function.mode = Mode::ApplyAll);
    kit.expect_added(&["f.a@1", "f.b@1"]).await?;
    kit.await_poll().await?;
    kit.cluster.lock().updates.clear();
    kit.reconnect(&[&task]).await?;
    kit.echo(&["f.a@1", "f.b@1"]);
    kit.expect_return(&json!([[[1], [1]]])).await?;
    Ok("resent its entries, and later its request for results".to_owned())
}

pub(super) async fn errors(kit: &mut Fixture) -> Verdict {
    kit.function(|function| function.mode = Mode::Hold);
    kit.start_function(&[step("task", "a", 1)]).await?;
    let refused = await_entries(kit).await?;
    for (grpc, code) in
        [(Code::Unavailable, "NO_LEADER"), (Code::ResourceExhausted, "OVERLOADED"), (Code::Unknown, "OUTCOME_UNKNOWN")]
    {
        kit.cluster.lock().refuse_updates(grpc, code);
        expect_resent(kit, &refused, code).await?;
    }
    kit.cluster.lock().refuse_updates(Code::InvalidArgument, "INVALID_REQUEST");
    kit.await_activation_failure().await?;
    kit.expect_idle().await?;
    Ok("resent its entries three times, and failed the activation after INVALID_REQUEST".to_owned())
}

async fn expect_resent(kit: &mut Fixture, first: &UpdateFunctionRequest, cause: &str) -> Step {
    let again =
        kit.await_update(&format!("the entries to be resent after {cause}"), |it| !it.entries.is_empty()).await?;
    ensure(again.entries.starts_with(&first.entries), format!("sent other entries after {cause}"))
}
