//! Consistency checks. They recompute what a shard must contain at one log index, and compare that with the stored
//! rows.
//!
//! - `checker`: coordinates a check across shards and nodes; `replica_hash`: hashes replicas
//! - `reads`: lookups on other shards; `report`: the result of a check on another node
//! - `scan`: reads a shard in chunks, so that the check can yield
//! - `run`: checks one run's history and rows, and that the run is not stuck; `payloads`: its large payloads
//! - `index`: missing and orphaned index rows
//! - `messages`: outbox messages and inbox watermarks; `schedules`: schedules and their due index
//! - `limits`: claims, holders and waiters; `callbacks`: correlation keys and completion tokens
//!
//! A missing row means lost work. An extra row means wasted work at every start. Nothing here repairs data.

use orbit_raft::internal::GroupHandle;

use crate::api::{CHECK_RULES, Finding};
use crate::definitions::Definitions;
use crate::error::Result;
use crate::routing::ReadRegistry;
use scan::Scan;

mod activity;
mod batches;
mod callbacks;
mod changes;
mod checker;
mod cluster_rows;
mod index;
mod ledger;
mod limits;
mod messages;
mod payloads;
mod reads;
mod replica_hash;
mod report;
mod run;
mod scan;
mod schedules;
mod tombstones;
mod webhooks;

pub(crate) use checker::Checker;
pub(crate) use replica_hash::Replicas;

/// Maximum findings listed per shard. Further findings are only counted.
const LISTED_MAX: usize = 50;
/// Maximum length of each text in a finding.
const TEXT_BYTES_MAX: usize = 400;

pub(crate) fn register(registry: &mut ReadRegistry) {
    registry.add::<checker::CheckShard>();
    registry.add::<reads::AppliedIndex>();
    registry.add::<reads::FilterUnits>();
    registry.add::<reads::ExistingKeys>();
    registry.add_scatter::<reads::Watermarks>();
    registry.add_scatter::<reads::SeparateWatermarks>();
    registry.add::<callbacks::FindCounterparts>();
    registry.add::<limits::MatchPermits>();
    registry.add::<limits::PendingMessages>();
}

/// A checked invariant, with a name and advice for violations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Rule {
    /// Events are numbered 1..n and can be read, and the stored history position is n.
    History,
    /// The head, units and all other rows of a run equal the result of folding its history.
    Fold,
    /// Counters and timers of a state agree with its units.
    State,
    /// Every running execution waits for something and has no decision left to make.
    Cause,
    /// The queues hold exactly the tasks that are waiting for a worker.
    Ready,
    /// The timer table holds exactly the active timers.
    Timers,
    /// The in-flight rows match the dispatched units exactly.
    InFlight,
    /// The list and the search index match the states.
    List,
    /// Undelivered messages are in the right outbox slot, and the receiver would drop none of them as a duplicate.
    Outbox,
    /// No inbox watermark marks a message as received that was not sent yet.
    Inbox,
    /// Every unit that waits for another execution will get an answer.
    Awaited,
    /// Replicas at the same applied index have the same rows.
    Replicas,
    /// The stored state has the events of every applied log entry. Findings use the rule name `history`.
    LostWrite,
    /// Every running child has a parent that waits for it or is stopping it. Findings use the rule name `awaited`.
    Orphan,
    /// Schedules are readable and match their due index. Findings use the rule name `timers`.
    Schedule,
    /// Batches are readable and have their ids. Findings use the rule name `list`.
    Batch,
    /// Claims match their executions, and the owners of limit keys match the claims. Findings use the rule name `held`.
    Permit,
    /// The limits are readable, and no row refers to a later revision. Findings use the rule name `held`.
    Limit,
    /// The rows of correlation keys and completion tokens agree. Findings use the rule name `awaited`.
    Callback,
    /// Webhooks are usable, and their deliveries expire. Findings use the rule name `list`.
    Webhook,
    /// The placement rows are valid and cover each slot once. Findings use the rule name `replicas`.
    Placement,
    /// Due work happens. Findings use the rule name `cause`.
    Progress,
    /// The counts for charts are readable. Findings use the rule name `list`.
    Activity,
    /// The change feed is readable and in order. Findings use the rule name `list`.
    Changes,
}

impl Rule {
    fn name(self) -> &'static str {
        match self {
            Self::LostWrite => Self::History.name(),
            Self::Orphan | Self::Callback => Self::Awaited.name(),
            Self::Schedule => Self::Timers.name(),
            Self::Batch | Self::Webhook | Self::Activity | Self::Changes => Self::List.name(),
            Self::Permit | Self::Limit => Self::InFlight.name(),
            Self::Placement => Self::Replicas.name(),
            Self::Progress => Self::Cause.name(),
            rule => CHECK_RULES[rule as usize],
        }
    }

    fn advice(self) -> &'static str {
        match self {
            Self::Activity => "only the charts of this workflow are affected; report this finding",
            Self::Changes => "readers of the change feed may need a new cursor; report this finding",
            Self::Batch => "stop the batch if it is running, start it again, and report this finding",
            Self::History | Self::Fold | Self::State => {
                "compare the replicas (rule `replicas`): if one differs, replace that node; if all are equal, keep the \
                 output of `orbit history ID --output json` and report it; the execution can be cancelled with --force"
            }
            Self::Progress => {
                "no data is lost, and the work continues once the cause is gone; check the cluster's health, the \
                 leader's log and `orbit show ID --explain`"
            }
            Self::Cause => "redrive the execution, or cancel it with --force and start it again; report it",
            Self::Ready | Self::Timers | Self::InFlight | Self::List => {
                "compare the replicas (rule `replicas`): if one differs, replace that node; otherwise pause and resume \
                 the execution, which rewrites its index rows, and report it"
            }
            Self::Outbox | Self::Inbox | Self::Awaited => {
                "inspect both executions; one that is stuck can be cancelled with --force or redriven; report it"
            }
            Self::Orphan => "no parent will receive this child's result; cancel it or let it finish, and report it",
            Self::Schedule => {
                "compare the replicas (rule `replicas`): if one differs, replace that node; otherwise pause and resume \
                 the schedule, which rewrites its index row, and report it"
            }
            Self::Permit => {
                "compare the replicas (rule `replicas`): if one differs, replace that node; otherwise delete the limit \
                 and set it again, which counts its work afresh, pause and resume a stuck execution, and report it"
            }
            Self::Limit | Self::Webhook | Self::Placement => {
                "if the check passes on another node, replace this one; otherwise report it"
            }
            Self::Callback => {
                "compare the replicas (rule `replicas`): if one differs, replace that node; otherwise cancel a stuck \
                 execution, start it again, and report it"
            }
            Self::LostWrite => {
                "this node has lost acknowledged writes; if the check passes on another node, start this one with an \
                 empty data directory and remove its old id with `orbit leave --node N --lost`; otherwise keep the \
                 data, and check which of the execution's tasks ran before you start it again"
            }
            Self::Replicas => {
                "while every shard has a quorum without that node, start it with an empty data directory and remove \
                 its old id with `orbit leave --node N --lost`; replace one node at a time"
            }
        }
    }
}

/// The shard, execution or run that a finding concerns.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Scope<'a> {
    pub(crate) id: Option<&'a str>,
    pub(crate) run: Option<u32>,
}

impl<'a> Scope<'a> {
    pub(crate) fn run(id: &'a str, run: u32) -> Self {
        Self { id: Some(id), run: Some(run) }
    }

    pub(crate) fn id(id: &'a str) -> Self {
        Self { id: Some(id), run: None }
    }

    pub(crate) const SHARD: Scope<'static> = Scope { id: None, run: None };
}

/// The first findings, and the total count.
#[derive(Debug, Default)]
pub(crate) struct Findings {
    pub(crate) listed: Vec<Finding>,
    pub(crate) total: u64,
}

impl Findings {
    pub(crate) fn add(
        &mut self,
        rule: Rule,
        at: Scope<'_>,
        place: impl ToString,
        found: impl ToString,
        expected: impl ToString,
    ) {
        self.total += 1;
        if self.listed.len() < LISTED_MAX {
            self.listed.push(Finding {
                rule: rule.name(),
                execution_id: at.id.map(str::to_owned),
                run: at.run,
                place: truncated(place.to_string()),
                found: truncated(found.to_string()),
                expected: truncated(expected.to_string()),
                advice: rule.advice(),
            });
        }
    }

    /// Counts further findings without listing them.
    pub(crate) fn count(&mut self, more: u64) {
        self.total += more;
    }
}

fn truncated(mut text: String) -> String {
    if text.len() > TEXT_BYTES_MAX {
        let end = (0..=TEXT_BYTES_MAX).rev().find(|at| text.is_char_boundary(*at)).unwrap_or(0);
        text.truncate(end);
        text.push('…');
    }
    text
}

/// Runs all single-shard checks without pausing.
///
/// # Errors
/// `STORAGE_ERROR`: the disk cannot be read.
pub(crate) fn check(group: &GroupHandle, shard: (u16, u16), definitions: &Definitions) -> Result<Vec<String>> {
    group.read(|reader| {
        let mut walk = Scan::new(shard);
        while walk.next_chunk(reader, definitions)? {
            walk.awaited.clear();
            walk.parents.clear();
            walk.limits.links.clear();
        }
        let line = |finding: &Finding| serde_json::to_string(finding).unwrap_or_default();
        Ok(walk.findings.listed.iter().map(line).collect())
    })
}
