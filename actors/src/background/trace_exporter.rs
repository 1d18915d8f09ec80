//! Follows the applied log of a shard while this node leads it, and exports each span once its last event is applied.
//!
//! The engine never waits for the exporter, because the log serves as the queue between them. After an export, the
//! exporter appends a checkpoint: a log entry part that writes no rows. The next leader resumes from the last
//! checkpoint, so spans may be repeated but are not skipped.

use std::sync::Arc;
use std::time::Duration;

use opentelemetry_sdk::trace::SpanData;
use orbit_raft::internal::{GroupHandle, PartKind};
use orbit_raft::{LogId, Part};
use tokio::time::Instant;

use crate::context::Context;
use crate::error::{Code, Error, Result};
use crate::failure::of_storage;
use crate::shard::Shard;
use crate::telemetry::trace::Tracing;
use crate::telemetry::trace::runs::ActiveRuns;

/// Bytes of log read at a time.
const CHUNK_BYTES: usize = 256 << 10;
/// Number of collected spans at which reading stops for an export.
const SPANS_MAX: usize = 512;
/// Entries searched at a time for a checkpoint, going backwards.
const SEARCH_ENTRIES: u64 = 256;
const FLUSH_TIME_MAX: Duration = Duration::from_secs(2);

/// Exports the remaining spans of a shard at shutdown, unless another leader has taken over.
pub(crate) async fn flush(shard: &Shard) {
    let Context { group, telemetry, trace_progress: progress, .. } = &*shard.context;
    let exports = telemetry.tracing.is_some() && shard.is_leader() && !shard.context.pause.is_paused();
    if exports && let Ok(last) = applied(group) {
        progress.flush.notify_one();
        let mut exported = progress.exported.subscribe();
        let _ = tokio::time::timeout(FLUSH_TIME_MAX, exported.wait_for(|next| *next > last.index)).await;
    }
}

/// Exports spans whenever this node leads the shard. The task is dropped together with the engine.
pub(crate) async fn run(shard: Arc<Shard>, tracing: Tracing) {
    // Export nothing while a restored cluster is paused. It may be a restore drill, whose spans would be mixed into the
    // traces of the original cluster.
    shard.context.pause.ended().await;
    let mut leads = shard.leads.subscribe();
    while leads.wait_for(|leads| *leads).await.is_ok() {
        tokio::select! {
            Err(error) = follow(&shard.context, &tracing) => {
                tracing::warn!(shard = shard.context.shard, %error, "cannot read the log for traces; retrying");
                tokio::time::sleep(tracing.interval * 10).await;
            }
            _ = leads.changed() => {}
        }
    }
}

async fn blocking<T: Send + 'static>(context: &Context, job: impl FnOnce() -> Result<T> + Send + 'static) -> Result<T> {
    let result = context.group.blocking_pool().run(job).await;
    result.unwrap_or_else(|| Err(Error::new(Code::Internal, "the trace exporter panicked")))
}

async fn follow(context: &Context, tracing: &Tracing) -> Result<()> {
    let group = context.group.clone();
    let runs = ActiveRuns::new(group.clone(), context.definitions.clone(), tracing.clone());
    let mut cursor =
        blocking(context, move || Ok(Cursor { next: resume_index(&group)?, group, runs, needs_checkpoint: true }))
            .await?;
    let mut end = 0;
    loop {
        // Write a checkpoint only after entries other than checkpoints, so that an idle shard writes nothing.
        if cursor.needs_checkpoint && !context.is_read_only() {
            cursor.needs_checkpoint = context.group.propose(vec![encode_checkpoint(cursor.next)]).await.is_err();
        }
        context.trace_progress.exported.send_replace(cursor.next);
        if cursor.next >= end {
            let _ = tokio::time::timeout(tracing.interval, context.trace_progress.flush.notified()).await;
        }
        end = applied(&context.group)?.index + 1;
        let next_checkpoint = Instant::now() + tracing.interval;
        while cursor.next < end && Instant::now() < next_checkpoint {
            let spans;
            (spans, cursor) = blocking(context, move || Ok((cursor.read(end)?, cursor))).await?;
            if !spans.is_empty() {
                tracing.sink.export(spans).await;
            }
        }
        cursor.runs.evict_idle();
    }
}

fn applied(group: &GroupHandle) -> Result<LogId> {
    let applied = group.read(|reader| reader.applied()).map_err(of_storage)?;
    Ok(applied.ok_or_else(|| of_storage("the leader has applied no entry"))?.log_id)
}

struct Cursor {
    group: GroupHandle,
    runs: ActiveRuns,
    /// The first unread log index.
    next: u64,
    /// True if entries other than checkpoints were read since the last checkpoint.
    needs_checkpoint: bool,
}

impl Cursor {
    /// Reads until `end`, or until there are enough spans for an export.
    fn read(&mut self, end: u64) -> Result<Vec<SpanData>> {
        let mut spans = Vec::new();
        while self.next < end && spans.len() < SPANS_MAX {
            let entries = self.group.read_log(self.next..end, CHUNK_BYTES).map_err(of_storage)?;
            let skipped = entries.first().map_or(end, |first| first.id.index) - self.next;
            if skipped > 0 {
                let group = self.group.id().get();
                tracing::warn!(group, skipped, "log entries were purged before their spans were exported");
            }
            self.next = entries.last().map_or(end, |last| last.id.index + 1);
            for part in entries.iter().flat_map(|entry| &entry.parts) {
                self.needs_checkpoint |= decode_checkpoint(part).is_none();
                if let Err(error) = self.runs.apply(part, &mut spans) {
                    let execution = String::from_utf8_lossy(&part.execution_id);
                    tracing::warn!(%execution, %error, "cannot derive spans from a history");
                }
            }
        }
        Ok(spans)
    }
}

/// The log index at which the export resumes, taken from the last checkpoint. If there is no checkpoint, tracing was
/// off until now, and the export starts at the first entry of the current term.
fn resume_index(group: &GroupHandle) -> Result<u64> {
    let last = applied(group)?;
    let retained = group.status().purged.map_or(0, |purged| purged.index + 1);
    let (mut end, mut term_start, mut checkpoint) = (last.index + 1, last.index + 1, None);
    while end > retained && checkpoint.is_none() {
        let start = end.saturating_sub(SEARCH_ENTRIES).max(retained);
        let mut next = start;
        while next < end {
            let entries = group.read_log(next..end, CHUNK_BYTES).map_err(of_storage)?;
            next = entries.last().map_or(end, |last| last.id.index + 1);
            for entry in entries {
                if entry.id.term == last.term {
                    term_start = term_start.min(entry.id.index);
                }
                checkpoint = entry.parts.iter().filter_map(decode_checkpoint).chain(checkpoint).max();
            }
        }
        end = start;
    }
    Ok(checkpoint.unwrap_or(term_start))
}

/// Encodes a checkpoint at `index`, the first log index not yet exported. `Part` has no field for an index, so the
/// index is stored in `execution_id`, in decimal.
fn encode_checkpoint(index: u64) -> Part {
    Part { kind: PartKind::TraceCheckpoint.into(), execution_id: index.to_string().into(), ..Part::default() }
}

/// The log index of a checkpoint, or `None` for any other part.
fn decode_checkpoint(part: &Part) -> Option<u64> {
    if part.kind != u32::from(PartKind::TraceCheckpoint) {
        return None;
    }
    std::str::from_utf8(&part.execution_id).ok()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn checkpoint_encoding_matches_the_released_format() {
        let released = Part { kind: 9, execution_id: "300".into(), ..Part::default() };
        assert_eq!(encode_checkpoint(300), released);
        assert_eq!(decode_checkpoint(&released), Some(300));
        assert_eq!(decode_checkpoint(&Part { kind: 1, ..released }), None);
    }
}
