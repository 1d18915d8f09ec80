//! Derives the records of the change feed from a commit.

use orbit_raft::Write;
use orbit_wire::engine::{ChangeKind, ChangeRow, ListRow, Status};
use workflow::internal::working::{Event, Recorded, Run};

use super::commit_batch::CommitBatch;
use super::loaded::LoadedRun;
use crate::context::Context;
use crate::format;
use crate::storage::changes;
use crate::storage::read::state::failure_code;

/// Adds changes to a commit, if the cluster has the feed.
pub(super) fn add(
    context: &Context,
    commit: &mut CommitBatch,
    writes: &mut Vec<Write>,
    rows: impl FnOnce() -> Vec<ChangeRow>,
) {
    if context.formats.current() >= format::CHANGE_FEED {
        let rows = rows();
        commit.effects.has_changes |= !rows.is_empty();
        writes.extend(rows.iter().map(changes::append));
    }
}

/// A change of the run in its current state, without a status.
pub(super) fn of_run(kind: ChangeKind, run: &Run, time_ms: u64) -> ChangeRow {
    let head = &run.state().head;
    ChangeRow {
        kind: kind.into(),
        time_ms,
        execution_id: run.execution_id().to_owned(),
        created_at_ms: head.first_created_at_ms,
        run: head.run,
        seq: head.seq,
        workflow: run.definition().name.clone(),
        version: run.definition().version.to_string(),
        ..ChangeRow::default()
    }
}

/// A change for each end of the run in `events`, and one for its new list row `after` unless the last end shows that.
pub(super) fn of_commit(context: &Context, loaded: &LoadedRun, after: &ListRow, events: &[Recorded]) -> Vec<ChangeRow> {
    let mut rows = Vec::from_iter(events.iter().filter_map(|recorded| of_end(&loaded.run, recorded)));
    let kind = match (&loaded.list_row, rows.is_empty()) {
        (_, false) if loaded.run.state().is_over() => return rows,
        (None, _) | (_, false) => ChangeKind::Status,
        (Some(before), _) if (before.run, before.status) != (after.run, after.status) => ChangeKind::Status,
        (Some(before), _) if (before.attention > 0) != (after.attention > 0) => ChangeKind::Attention,
        (Some(before), _) if before.version != after.version => ChangeKind::Version,
        (Some(_), _) => return rows,
    };
    let time_ms = events.last().map_or_else(|| context.group.now_ms(), |recorded| recorded.timestamp_ms);
    rows.push(ChangeRow { status: after.status, attention: after.attention > 0, ..of_run(kind, &loaded.run, time_ms) });
    rows
}

fn of_end(run: &Run, recorded: &Recorded) -> Option<ChangeRow> {
    let status = match recorded.event {
        Event::WorkflowCompleted(_) => Status::Completed,
        Event::WorkflowFailed(_) => Status::Failed,
        Event::WorkflowCancelled(_) => Status::Cancelled,
        Event::WorkflowTimedOut(_) => Status::TimedOut,
        Event::WorkflowContinuedAsNew(_) => Status::Continued,
        _ => return None,
    };
    let code = failure_code(&recorded.event);
    Some(ChangeRow {
        seq: recorded.seq,
        status: status.into(),
        error_code: code.map(str::to_owned),
        expected_failure: code.is_some_and(|code| run.definition().extras.expected_failures.contains(code)),
        ..of_run(ChangeKind::Status, run, recorded.timestamp_ms)
    })
}
