//! Grants the permits of the limit keys that a shard owns, while this node leads it. Requests that arrive during a
//! commit share the next one.

use std::sync::Arc;
use std::time::Duration;

use super::permit_barrier::Barrier;
use crate::context::PermitRequests;
use crate::error::{Code, Result};
use crate::failure::not_leader;
use crate::permits::{self, Ledger, LedgerCommit, Outcome, Progress};
use crate::routing::Router;
use crate::shard::Shard;

/// Maximum sleep, so that the loop notices a jump of the clock.
const SLEEP_MAX: Duration = Duration::from_secs(30);
const RETRY_DELAY: Duration = Duration::from_millis(200);

/// Runs whenever this node leads the shard. The engine aborts this task at shutdown.
pub(super) async fn run(router: Arc<Router>, shard: Arc<Shard>) {
    let work = || async {
        let barrier = Barrier::default();
        tokio::join!(serve(&shard, &barrier), barrier.run(&router, &shard.context));
    };
    shard.while_leader(work).await;
}

async fn serve(shard: &Shard, barrier: &Barrier) {
    let (context, mut progress) = (&shard.context, Progress::default());
    loop {
        let wait = Duration::from_millis(progress.due_ms.saturating_sub(context.group.now_ms()));
        tokio::select! {
            biased;
            () = context.limits.requested.notified() => {}
            () = barrier.passed.notified() => {}
            () = context.definitions.limits_changed(progress.revision) => {}
            () = tokio::time::sleep(wait.min(SLEEP_MAX)) => {}
        }
        context.until_writable().await;
        let batches = context.limits.take();
        let committed = commit(shard, barrier, &batches, progress).await;
        for batch in batches {
            let _ = batch.reply.send(committed.clone().map(drop));
        }
        progress = committed.clone().unwrap_or_default();
        if let Err(error) = committed {
            if error.code == Code::StorageError {
                tracing::error!(shard = context.shard, %error, "the permits cannot be read");
            }
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }
}

async fn commit(shard: &Shard, barrier: &Barrier, batches: &[PermitRequests], progress: Progress) -> Result<Progress> {
    let context = &shard.context;
    let messages = batches.iter().flat_map(|batch| &batch.messages);
    let revisions = messages.filter_map(|(_, message)| permits::revision_of(message));
    let revision = revisions.fold(context.group.read(Ledger::revision)?, u64::max);
    let catalog = context.definitions.limits_since(revision).await?;
    let decide = || {
        context.group.read(|reader| {
            let mut ledger =
                Ledger::open(reader, &catalog, context.formats.current(), context.group.now_ms(), progress)?;
            for PermitRequests { source, messages, .. } in batches {
                messages.iter().try_for_each(|(number, message)| ledger.receive(*source, *number, message))?;
            }
            ledger.pass_barrier(barrier.take_ordered())?;
            ledger.finish()
        })
    };
    let LedgerCommit { part, progress, outcomes, unordered } = context.budgets.reads.for_execution(decide).await?;
    // The barrier overlaps with the commit, because it depends only on what the senders have committed.
    barrier.request(unordered);
    if let Some(part) = part {
        let applied = shard.propose_and_wake(vec![part]).await;
        if crate::failure::of_commit("", applied).is_some() {
            return Err(not_leader());
        }
    }
    let metrics = &context.telemetry.metrics.limits;
    for (name, outcome) in outcomes {
        match outcome {
            Outcome::Granted { waited_ms } => metrics.granted(&name, waited_ms),
            Outcome::Cancelled => metrics.cancelled(&name),
        }
    }
    Ok(progress)
}
