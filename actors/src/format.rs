//! The cluster format ensures that every node can read what any node writes.
//!
//! ```text
//!   format  since   what it adds
//!   1       0.2.0   a node by itself: tables 1 to 16, 32 to 34
//!   2       0.3.0   clusters: table 35, the nodes, and with it every message between nodes
//!   3       0.6.0   definitions with expression extensions or `check_formats`; a row for a large input
//!   4       0.8.0   backups: tables 17 and 37, the epochs in messages between shards, and the key seeds of children;
//!                   schedules: table 18 and their messages; delayed starts; definitions with calendar functions;
//!                   batches: table 19, notes, and filters by problem, error code, parent and id prefix;
//!                   rows for large payloads and consumed signals, and references to them in events and rows;
//!                   compressed log entries of shards;
//!                   migrations: annotations of runs, batches that migrate, withdrawn versions, and definitions with a
//!                   version for the next run or a default `on_failure`;
//!                   limits: tables 20, 21 and 38, and their messages; retry delays that workers request;
//!                   callbacks: tables 22 to 24 and 39, the messages of topics, deferred tasks, and definitions with
//!                   correlation keys or queries of running work;
//!                   placement: table 40, generations in member ids, and reads of shards on other nodes
//!   5       0.9.0   rules 2, and the lanes of ready rows; fair limits; drained workers; children that continue;
//!                   successors; marks of uncertain runs; the problem index; the sender's context in messages;
//!                   definitions with a `priority` or a `fairness_key`; durable functions, their event and rows;
//!                   schemas with an older draft, look-around or numbers beyond 2^53;
//!                   runs that receive their carried signals, or stop their children, in several commits;
//!                   in table 37, the backup policy, the record of a resume, and the last time that the cluster ran;
//!                   table 25, the watermarks of single receivers; batches that filter by the problem `stalled`;
//!                   batches that delete children; id patterns of webhooks; confined and locked limits;
//!                   table 26, the activity of workflows; batches that retry now, rerun or compare attributes
//!   6       0.10.0  table 27, the marks of effect ledgers; late results and settlements; signals that are delivered
//!                   again; corrected items; reruns that release their origin; definitions with `retain_open_items`;
//!                   batches that test their selection in the commit that acts, and that skip repeats;
//!                   rules 3; the deadlines of children and signals; table 28, tombstones; definitions with
//!                   `stable_keys` or relative schema references; retained executions; batches that retain, or
//!                   filter by `finished_until`; counts of cancelled runs; table 29, the change feed; definitions with
//!                   mutable attributes or expected failures; counts by error code; batches that filter by lists;
//!                   offers of keyed signals with their times; the version that a child's parent has named last
//! ```
//!
//! The format is in the cluster record in the metadata group. A new cluster starts with the newest. An operator
//! upgrades it ([`Engine::upgrade_format`](crate::engine::Engine::upgrade_format)) once every node supports it. Until
//! then, nodes can be rolled back. A node that does not support the format of its data exits, and peers reject it.
//!
//! Add each new table to `TABLES` with the format that introduces it. `Formats` checks every proposal against that
//! list. Code that writes or sends anything new must first call `Formats::allows`, and fall back to the old behaviour
//! if the call fails.

use std::sync::Arc;

use bytes::Bytes;
use orbit_raft::failpoint::named as failpoints;
use orbit_raft::{FormatGate, GroupId, Part, SupportedFormats};
use orbit_wire::engine::ClusterRecord;
use orbit_wire::store::write::Op;
use prost::Message;
use tokio::sync::watch;
use workflow::decide::RULES;
use workflow::internal::CompiledDocument;
use workflow::internal::working::NEWEST_RULES;

use crate::error::{Code, Error, Result};
use crate::failure::of_storage;

/// The newest format that this version supports, used for new clusters.
pub const NEWEST: u32 = 6;
/// The format of clusters whose record has none.
const FIRST: u32 = 1;
/// The version that introduced each format.
const SINCE: [&str; NEWEST as usize] = ["0.2.0", "0.3.0", "0.6.0", "0.8.0", "0.9.0", "0.10.0"];
/// The first format that allows more than one node.
pub(crate) const CLUSTERS: u32 = 2;
/// The first format whose definitions may use expression extensions.
const EXPRESSION_EXTENSIONS: u32 = 3;
/// The first format that stores a large input of a run in a row of its own.
pub(crate) const INPUT_ROWS: u32 = 3;
/// The first format that can be backed up.
pub(crate) const BACKUPS: u32 = 4;
/// The first format that stores the backup policy and the error of automatic pruning.
pub(crate) const BACKUP_POLICY: u32 = 5;
/// The first format whose backups may be encrypted with a key of several lines.
pub(crate) const WHOLE_BACKUP_KEYS: u32 = 5;
/// The first format with schedules, delayed starts and calendar functions.
pub(crate) const SCHEDULES: u32 = 4;
/// The first format whose batches may have ids, a note or [`Conditions`](crate::api::query::Conditions).
pub(crate) const BATCH_OPTIONS: u32 = 4;
/// The first format that stores each large payload once per run, and consumed signals in rows of their own.
pub(crate) const PAYLOAD_ROWS: u32 = 4;
/// The first format with migrations, reruns and withdrawn versions.
pub(crate) const MIGRATIONS: u32 = 4;
/// The first format with concurrency and rate limits, and with retry delays that workers request.
pub(crate) const LIMITS: u32 = 4;
/// The first format with correlation keys, deferred tasks, webhooks and queries of running work.
pub(crate) const CALLBACKS: u32 = 4;
/// The first format in which a node may store only some of the shards.
pub(crate) const PLACEMENT: u32 = 4;
/// The first format with rules 2, and with keys of scheduled executions that depend only on the occurrence.
pub(crate) const STABLE_KEYS: u32 = 5;
/// The first format whose messages between executions carry the sender's identity and start options.
pub(crate) const MESSAGE_CONTEXT: u32 = 5;
/// The first format in which redrives continue children, reruns supersede their origins, and queued tasks take a fix.
pub(crate) const SAFE_RECOVERY: u32 = 5;
/// The first format whose definitions may have a `priority` or a `fairness_key`.
const DOCUMENT_DISPATCH_ORDER: u32 = 5;
/// The first format with durable functions.
pub(crate) const FUNCTIONS: u32 = 5;
/// The format that introduces replies to signals.
pub(crate) const REPLIES: u32 = 5;
/// The format that introduces corrected inputs, and attempts that an operator ends.
pub(crate) const CORRECTIONS: u32 = 5;
/// The format that introduces debouncing, patterns and timeouts for workflow limits.
pub(crate) const DEBOUNCE: u32 = 5;
/// The first format whose schemas may have an older draft, look-around or numbers beyond 2^53.
const SCHEMA_FEATURES: u32 = 5;
/// The first format in which a run may receive the signals of the run before it in several commits.
pub(crate) const SPLIT_CARRY_OVER: u32 = 5;
/// The first format in which a run may stop its children in several commits.
pub(crate) const SPLIT_STOPS: u32 = 5;
/// The first format in which the rows of a pause, a resume or a forced cancel may follow in later commits.
pub(crate) const SPLIT_ROWS: u32 = 5;
/// The first format in which workflow limits wait for the requests of older executions.
pub(crate) const CREATION_ORDER: u32 = 5;
/// The first format in which a webhook's rejected or expired signal can be sent again.
pub(crate) const RESENT_SIGNALS: u32 = 5;
/// The first format with limit keys of any length, and with limits that evaluate their key for each run.
pub(crate) const LIMIT_KEYS: u32 = 5;
/// The first format whose backfills may keep the live occurrences of their schedule.
pub(crate) const KEPT_OCCURRENCES: u32 = 5;
/// The first format that stores the progress and the report of a resume, and its extension of timeouts.
pub(crate) const RESUME_RECORDS: u32 = 5;
/// The first format that stores the last time at which the cluster ran.
pub(crate) const CLOCK_RECORD: u32 = 5;
/// The first format in which a receiver of messages may have its own watermark.
pub(crate) const RECEIVER_WATERMARKS: u32 = 5;
/// The first format that indexes the executions in which a unit ended with an unknown outcome.
pub(crate) const UNCERTAIN_RUNS: u32 = 5;
/// The first format that marks the executions that may be retrying.
pub(crate) const PROBLEM_INDEX: u32 = 5;
/// The starts of schedules stay in the outbox for a moment after their delivery. An older checker would report them.
pub(crate) const LINGERING_STARTS: u32 = 5;
/// The first format with fair limits and drained workers, in which a task without a worker returns its permits.
pub(crate) const FAIR_DISPATCH: u32 = 5;
/// The first format whose batches may filter by the problem `stalled`.
pub(crate) const STALLED_FILTER: u32 = 5;
/// The first format in which children and keyed signals can be deleted on request.
pub(crate) const DEEP_DELETES: u32 = 5;
/// The first format whose webhooks may be confined to ids, and whose limits may be confined to workflows or locked.
pub(crate) const TEAM_SCOPES: u32 = 5;
/// The first format whose batches may retry now or rerun, and filter by comparisons, a step or the end time.
pub(crate) const BULK_RECOVERY: u32 = 5;
/// The first format in which all nodes can tell whether a failed child was replaced.
pub(crate) const REPLACED_FAILURES: u32 = 5;
/// The first format that counts the activity of workflows.
pub(crate) const ACTIVITY: u32 = 5;
/// The first format whose batches may exclude the executions that need attention.
pub(crate) const NO_ATTENTION_FILTER: u32 = 5;
/// The first format whose webhooks may have a priority, a fairness key, `start_input`, `slack` or `twilio`.
pub(crate) const WEBHOOK_OPTIONS: u32 = 5;
/// The first format whose batches send a precondition with each command, and may skip commands that need consent.
pub(crate) const BATCH_CONDITIONS: u32 = 6;

/// The first format that marks the runs with open items, and stores late results, settlements and corrected items.
pub(crate) const LEDGER: u32 = 6;
/// The first format with rules 3, and whose children and signals carry a deadline.
pub(crate) const DEADLINES: u32 = 6;
/// The first format with `stable_keys` and tombstones.
pub(crate) const TOMBSTONES: u32 = 6;
/// The first format that retains single executions, and whose batches may filter by an upper bound of the end time.
pub(crate) const RETAINED_EXECUTIONS: u32 = 6;
/// The first format that counts cancelled runs in the activity of workflows.
pub(crate) const CANCEL_COUNTS: u32 = 6;
/// The first format with the change feed.
pub(crate) const CHANGE_FEED: u32 = 6;
/// The first format with mutable attributes and expected failures, and whose batches may filter by lists of values.
pub(crate) const BUSINESS_STATE: u32 = 6;
/// The first format whose schemas may have references that are relative to a base URI.
pub(crate) const RELATIVE_REFERENCES: u32 = 6;
/// The first format in which a child's start record has the version that its parent has named last.
pub(crate) const CHILD_VERSIONS: u32 = 6;

/// The rules versions that this binary supports. They are part of the format: supporting a format implies supporting
/// all rules that its runs may use.
const RULES_KNOWN: [u32; 3] = [RULES, 2, NEWEST_RULES];

/// Each table's id, and the format that introduced it.
const TABLES: [(u8, u32); 38] = [
    (1, 1),
    (2, 1),
    (3, 1),
    (4, 1),
    (5, 1),
    (6, 1),
    (7, 1),
    (8, 1),
    (9, 1),
    (10, 1),
    (11, 1),
    (12, 1),
    (13, 1),
    (14, 1),
    (15, 1),
    (16, 1),
    (17, BACKUPS),
    (18, SCHEDULES),
    (19, BATCH_OPTIONS),
    (20, LIMITS),
    (21, LIMITS),
    (22, CALLBACKS),
    (23, CALLBACKS),
    (24, CALLBACKS),
    (25, RECEIVER_WATERMARKS),
    (26, ACTIVITY),
    (27, LEDGER),
    (28, TOMBSTONES),
    (29, CHANGE_FEED),
    (32, 1),
    (33, 1),
    (34, 1),
    (35, CLUSTERS),
    // Cached registrations, which may be missing. Earlier releases of this format replicate them without reading them.
    (36, CLUSTERS),
    (37, BACKUPS),
    (38, LIMITS),
    (39, CALLBACKS),
    (40, PLACEMENT),
];

/// The leading byte of the cluster record in format 1. Later formats use [`FENCED`], so that Orbit versions without
/// format checks fail to read the record.
const PLAIN: u8 = 1;
/// The leading byte of the cluster record from format 2 on. It never changes, so that any later version can read the
/// format number and report what to do.
const FENCED: u8 = 2;

/// The version, format and rules of this binary, as sent to peers and stored in its node row.
#[must_use]
pub fn knows() -> SupportedFormats {
    SupportedFormats { version: env!("CARGO_PKG_VERSION").to_owned(), format: NEWEST, rules: RULES_KNOWN.to_vec() }
}

/// The rules version of the runs that begin under a format.
pub(crate) fn rules_of(format: u32) -> u32 {
    match format {
        _ if failpoints::is_active(failpoints::HANDLER_KEY_BY_POSITION) => RULES,
        DEADLINES.. => NEWEST_RULES,
        STABLE_KEYS => 2,
        _ => RULES,
    }
}

/// True if a redriven unit keeps its child under a format.
pub(crate) fn continues_children(format: u32) -> bool {
    format >= SAFE_RECOVERY && !failpoints::is_active(failpoints::CHILD_RESTARTED)
}

/// Checks that this binary supports a run's rules version.
///
/// # Errors
/// `CLUSTER_FORMAT`.
pub(crate) fn check_rules(rules: u32) -> Result<()> {
    if RULES_KNOWN.contains(&rules) {
        return Ok(());
    }
    let message = format!(
        "this execution uses rules {rules}, but this version ({}) supports {RULES_KNOWN:?}: start this node with the \
         version that started the execution, or a newer one",
        env!("CARGO_PKG_VERSION")
    );
    Err(Error::new(Code::ClusterFormat, message))
}

/// Checks that every node of a cluster can compile a definition. `cluster` is the row of the cluster record.
///
/// # Errors
/// `CLUSTER_FORMAT`, with the function or syntax that needs a newer format.
pub(crate) fn check_definition(document: &CompiledDocument, cluster: Option<&[u8]>) -> Result<()> {
    let (definition, extras) = (&document.compiled.definition, &document.extras);
    let format = format_of_row(cluster)?;
    let used = definition.expression_extension().or(extras.check_formats.then_some("`check_formats`"));
    let calendar = definition.calendar_function().map(|function| (function, SCHEDULES));
    let next_version = extras.next_version.as_ref().map(|_| ("a `version` in `continue_as_new`", MIGRATIONS));
    let on_failure = extras.has_default_on_failure.then_some(("a default `on_failure`", MIGRATIONS));
    let key = extras.has_keyed_waits().then_some("a `key` in `await`");
    let callbacks = key.or(definition.progress_member()).map(|used| (used, CALLBACKS));
    let dispatch_order = extras.dispatch_order_field().map(|field| (field, DOCUMENT_DISPATCH_ORDER));
    let schema = extras.newer_schema_feature.map(|feature| (feature, SCHEMA_FEATURES));
    let functions = (!extras.functions.is_empty()).then_some(("`functions`", FUNCTIONS));
    let retention = extras.retains_open_items.then_some(("`retain_open_items`", LEDGER));
    let keys = extras.has_stable_keys.then_some(("`stable_keys`", TOMBSTONES));
    let references = extras.has_relative_references.then_some(("a relative `$ref`", RELATIVE_REFERENCES));
    let mutable = (!extras.mutable_attributes.is_empty()).then_some(("a mutable attribute", BUSINESS_STATE));
    let expected = (!extras.expected_failures.is_empty()).then_some(("`expected_failures`", BUSINESS_STATE));
    let newest = mutable.or(expected).or(keys).or(references).or(retention).or(functions);
    let newest = newest.or(extras.has_replies.then_some(("`reply_to`", REPLIES)));
    let newest = newest.or(schema).or(dispatch_order).or(callbacks).or(next_version).or(on_failure).or(calendar);
    let newest = newest.or(used.map(|extension| (extension, EXPRESSION_EXTENSIONS)));
    let Some((extension, needed)) = newest.filter(|(_, needed)| format < *needed) else {
        return Ok(());
    };
    let message = format!(
        "{} {} uses {extension}, which needs cluster format {needed}, but the cluster has format \
         {format}; once every node runs version {} or a newer one, run: orbit cluster raise",
        definition.name,
        definition.version,
        SINCE[needed as usize - 1]
    );
    Err(Error::new(Code::ClusterFormat, message))
}

/// Like [`Formats::allows`], for the row of the cluster record.
pub(crate) fn require(format: u32, cluster: Option<&[u8]>) -> Result<()> {
    check_at_least(format_of_row(cluster)?, format)
}

fn format_of_row(cluster: Option<&[u8]>) -> Result<u32> {
    Ok(cluster.map(parse).transpose()?.as_ref().map_or(FIRST, format_of))
}

fn check_at_least(current: u32, needed: u32) -> Result<()> {
    if current >= needed {
        return Ok(());
    }
    let message = format!(
        "the cluster has format {current}, but this operation needs {needed}; once every node runs a version that \
         supports it, run: orbit cluster raise"
    );
    Err(Error::new(Code::ClusterFormat, message))
}

/// The reason why a node is incompatible with the cluster, if any. `who` names it in the message.
pub(crate) fn incompatibility(who: &str, knows: &SupportedFormats, cluster: &ClusterRecord) -> Option<Error> {
    let (format, theirs) = (format_of(cluster), knows.format.max(FIRST));
    let version = if knows.version.is_empty() { "unknown" } else { &knows.version };
    if theirs < format {
        let message = format!(
            "{who} (version {version}) supports formats up to {theirs}, but the cluster needs format {format}: start \
             it with version {} or a newer one",
            since(cluster)
        );
        return Some(Error::new(Code::ClusterFormat, message));
    }
    let unknown = (RULES..=rules_of(format)).find(|rules| !knows.rules.contains(rules))?;
    let message = format!(
        "{who} (version {version}) does not support rules {unknown}, which executions in this cluster may use: start \
         it with version {} or a newer one",
        since(cluster)
    );
    Some(Error::new(Code::ClusterFormat, message))
}

/// The record of a new or upgraded cluster, with the newest format in `knows`.
pub(crate) fn newest(shards: u32, knows: &SupportedFormats) -> ClusterRecord {
    let since = SINCE.get(knows.format as usize - 1).copied().unwrap_or(&knows.version);
    ClusterRecord { shards, format: knows.format, format_since: since.to_owned() }
}

/// The format in the record of a cluster.
pub(crate) fn format_of(record: &ClusterRecord) -> u32 {
    record.format.max(FIRST)
}

fn since(record: &ClusterRecord) -> &str {
    match SINCE.get(format_of(record) as usize - 1) {
        Some(since) => since,
        None => &record.format_since,
    }
}

/// Encodes the cluster record for storage.
pub(crate) fn encode(record: &ClusterRecord) -> Bytes {
    let mut bytes = vec![if format_of(record) == FIRST { PLAIN } else { FENCED }];
    bytes.extend(record.encode_to_vec());
    bytes.into()
}

/// Reads a cluster record that any version wrote with [`encode`].
fn parse(row: &[u8]) -> Result<ClusterRecord> {
    match row.split_first() {
        Some((&(PLAIN | FENCED), record)) => ClusterRecord::decode(record).map_err(of_storage),
        _ => Err(of_storage("the cluster record is corrupt, or was written by a much newer version")),
    }
}

/// Reads a cluster record whose format `knows` supports.
///
/// # Errors
/// `CLUSTER_FORMAT` for an unsupported format, `STORAGE_ERROR` otherwise.
fn decode(row: &[u8], knows: &SupportedFormats) -> Result<ClusterRecord> {
    let record = parse(row)?;
    let (format, since) = (format_of(&record), &record.format_since);
    if format <= knows.format {
        return Ok(record);
    }
    let message = format!(
        "the data has format {format}, introduced in version {since}; this is {}, which supports formats up to {}: \
         start this node with version {since} or a newer one; the data was not modified",
        knows.version, knows.format
    );
    Err(Error::new(Code::ClusterFormat, message))
}

/// The cluster format known to this node, checked before every write. Clones share the state.
#[derive(Clone, Debug)]
pub(crate) struct Formats(Arc<watch::Sender<u32>>);

impl Formats {
    /// Allows only the first format until the cluster record has been read.
    pub(crate) fn new() -> Self {
        Self(Arc::new(watch::Sender::new(FIRST)))
    }

    pub(crate) fn update(&self, record: &ClusterRecord) {
        self.0.send_if_modified(|known| {
            let format = format_of(record);
            std::mem::replace(known, format) != format
        });
    }

    pub(crate) fn current(&self) -> u32 {
        *self.0.borrow()
    }

    /// Checks that the features of a format may be used.
    ///
    /// # Errors
    /// `CLUSTER_FORMAT`, with instructions for the upgrade.
    pub(crate) fn allows(&self, format: u32) -> Result<()> {
        check_at_least(self.current(), format)
    }

    /// Drops the seed of a child's idempotency keys while an older node, which would ignore it, may lead a shard.
    pub(crate) fn storable_key_seed(&self, key_seed: Option<u64>) -> Option<u64> {
        key_seed.filter(|_| self.current() >= BACKUPS)
    }

    fn of_table(&self, number: u8) -> Option<String> {
        match TABLES.iter().find(|(table, _)| *table == number) {
            Some((_, format)) => self.allows(*format).err().map(|error| error.message),
            None => Some(format!("table {number} belongs to no format of a cluster")),
        }
    }
}

impl FormatGate for Formats {
    fn format(&self) -> u32 {
        self.current()
    }

    fn refusal(&self, _: GroupId, parts: &[Part]) -> Option<String> {
        let set = parts.iter().flat_map(|part| &part.writes).filter_map(|write| match &write.op {
            Some(Op::Put(put)) => put.key.first(),
            // Check only puts: deletes are allowed in any table.
            _ => None,
        });
        set.copied().find_map(|table| self.of_table(table))
    }
}

/// The record of the cluster in this replica.
pub(crate) fn stored(row: Option<Bytes>, knows: &SupportedFormats) -> Result<Option<ClusterRecord>> {
    row.map(|row| decode(&row, knows)).transpose()
}

#[cfg(test)]
mod tests;
