//! The audit log: one record per requested change, written once its outcome is known.

use std::collections::HashSet;
use std::fs::File;
use std::hash::BuildHasher;
use std::io::{self, Write};
use std::net::SocketAddr;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

use jiff::Timestamp;
use orbit_actors::error::Code;
use orbit_actors::internal::{DeletionAudit, DeletionCause};
use serde::Serialize;
use serde_json::{Value, json};

use crate::config::SecurityOptions;
use crate::operation::Spec;
use crate::reload::Reloader;
use crate::util::unix_time;

/// The audit actions that are always written to the node's log, because they are irreversible or affect many
/// executions.
const ALWAYS_LOGGED: &[&str] = &[
    "erase",
    "delete-signals",
    "force-cancel",
    "retain",
    "delete",
    "settle",
    "batch-start",
    "batch-stop",
    "withdraw",
    "reinstate",
    "limit-set",
    "limit-delete",
    "webhook-create",
    "webhook-update",
    "webhook-rotate",
    "webhook-delete",
    "leave",
    "transfer",
    "raise",
    "replicas-set",
    "drain",
    "backup-prune",
    "restore",
    "resume-cluster",
];
/// Maximum length of a value in an audit record. Longer values are truncated. The longest valid id has 1,000 bytes.
const VALUE_BYTES_MAX: usize = 4_096;

/// The action of a read of payloads.
const READ: &str = "read";
/// Maximum number of reads that are remembered per minute. Further ones are recorded every time.
const READS_MAX: usize = 20_000;

/// The description of a requested change in an audit record. It never includes a payload.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Change {
    pub(crate) action: &'static str,
    /// The operation that read payloads.
    pub(crate) operation: Option<&'static str>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) with_children: bool,
    pub(crate) execution_id: Option<String>,
    /// The execution whose deletion with children has removed this one.
    pub(crate) ancestor_id: Option<String>,
    pub(crate) workflow: Option<String>,
    /// The version that is migrated to, withdrawn or tested.
    pub(crate) version: Option<String>,
    /// The execution that a rerun starts.
    pub(crate) new_execution_id: Option<String>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) dry_run: bool,
    /// True if a redrive or rerun has corrected the input. The history has the value.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) with_input: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) end_attempt: bool,
    /// The comma-separated ids of the first open items that the request names.
    pub(crate) items: Option<String>,
    pub(crate) signal: Option<String>,
    pub(crate) batch_id: Option<String>,
    pub(crate) schedule_id: Option<String>,
    pub(crate) webhook: Option<String>,
    pub(crate) worker: Option<String>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) undo: bool,
    /// The name of a limit. The next five fields are its requested settings.
    pub(crate) limit: Option<String>,
    pub(crate) task: Option<String>,
    pub(crate) concurrency: Option<u32>,
    pub(crate) rate: Option<String>,
    pub(crate) within: Option<String>,
    /// False only if the request unlocks the limit.
    pub(crate) locked: Option<bool>,
    /// The id of a backup, or the comma-separated ids of the pruned backups.
    pub(crate) backup_id: Option<String>,
    /// The action that a batch applies to each execution.
    pub(crate) of_each: Option<&'static str>,
    pub(crate) group: Option<String>,
    /// A node's name, or the id of the node that a leadership is transferred to.
    pub(crate) node: Value,
    /// The requested number of replicas per shard.
    pub(crate) replicas: Option<u32>,
    pub(crate) log_level: Option<String>,
    /// The request path. Set only if the request was refused before its target was known.
    pub(crate) path: Option<String>,
}

impl Change {
    pub(crate) fn of(spec: &Spec) -> Self {
        Self { action: spec.audit.unwrap_or(spec.id), ..Self::default() }
    }

    pub(crate) fn of_execution(spec: &Spec, id: &str) -> Self {
        Self { execution_id: Some(id.to_owned()), ..Self::of(spec) }
    }

    pub(crate) fn of_read(spec: &Spec) -> Self {
        Self { action: READ, operation: Some(spec.id), ..Self::default() }
    }

    pub(crate) fn of_node(spec: &Spec, node: impl Into<Value>) -> Self {
        Self { node: node.into(), ..Self::of(spec) }
    }
}

pub(super) struct Origin<'a> {
    pub(super) caller: &'a str,
    pub(super) subject: Option<&'a str>,
    pub(super) from: Option<SocketAddr>,
}

#[derive(Debug, Default)]
pub(crate) struct AuditLog {
    file: Option<Arc<Mutex<File>>>,
    /// True if every change is written to the node's log. This is the case if the node has credentials but no audit
    /// file.
    logs_all: bool,
    /// `None` unless reads are audited.
    reads: Option<Mutex<RecentReads>>,
}

/// The reads that were recorded in one minute.
#[derive(Debug, Default)]
struct RecentReads {
    minute: u64,
    /// Keyed hashes of the caller, the target and the outcome.
    recorded: HashSet<u64>,
}

fn append_to(path: &Path) -> io::Result<File> {
    File::options().create(true).append(true).mode(0o600).open(path)
}

impl AuditLog {
    pub(crate) fn open(options: &SecurityOptions, reloader: &mut Reloader) -> Result<Self, String> {
        let reads = options.audit_reads.then(Mutex::default);
        let Some(path) = options.audit_file.clone() else {
            return Ok(Self { file: None, logs_all: options.has_credentials(), reads });
        };
        let file = append_to(&path).map_err(|error| format!("audit.file: cannot open {}: {error}", path.display()))?;
        let file = Arc::new(Mutex::new(file));
        let current = Arc::clone(&file);
        // Reopen the file at every poll, to follow log rotation. If that fails, the old file stays in use.
        reloader.poll(move || {
            if let Ok(reopened) = append_to(&path) {
                *current.lock().unwrap_or_else(PoisonError::into_inner) = reopened;
            }
        });
        Ok(Self { file: Some(file), logs_all: false, reads })
    }

    pub(super) fn records_reads(&self) -> bool {
        self.reads.is_some()
    }

    /// Records a read of payloads, unless the caller has had the same outcome for its target in this minute.
    pub(super) fn write_read(&self, origin: &Origin<'_>, read: &Change, created_at_ms: u64, outcome: &str) {
        let Some(reads) = &self.reads else { return };
        let target =
            (&read.execution_id, created_at_ms, &read.path, read.operation.filter(|_| read.execution_id.is_none()));
        let (mut recent, minute) = (reads.lock().unwrap_or_else(PoisonError::into_inner), unix_time().as_secs() / 60);
        if recent.minute != minute {
            *recent = RecentReads { minute, recorded: HashSet::new() };
        }
        let key = recent.recorded.hasher().hash_one((origin.caller, origin.subject, target, outcome));
        if recent.recorded.contains(&key) {
            return;
        }
        if recent.recorded.len() < READS_MAX {
            recent.recorded.insert(key);
        }
        drop(recent);
        self.write(origin, read, outcome);
    }

    pub(super) fn write(&self, origin: &Origin<'_>, change: &Change, outcome: &str) {
        if self.logs_all || ALWAYS_LOGGED.contains(&change.action) || (change.action == READ && self.file.is_none()) {
            log(origin, change, outcome);
        } else {
            log_activity(change, outcome);
        }
        let Some(file) = &self.file else { return };
        let record = json_line(origin, change, outcome);
        if let Err(error) = file.lock().unwrap_or_else(PoisonError::into_inner).write_all(record.as_bytes()) {
            tracing::error!(%error, record, "cannot write to audit.file");
        }
    }
}

impl DeletionAudit for AuditLog {
    fn record(&self, id: &str, cause: &DeletionCause, error: Option<Code>) {
        let mut change = Change { action: "deleted", execution_id: Some(id.to_owned()), ..Change::default() };
        match cause.clone() {
            DeletionCause::Batch(batch) => change.batch_id = Some(batch),
            DeletionCause::Ancestor(ancestor) => change.ancestor_id = Some(ancestor),
        }
        self.write(&Origin { caller: "node", subject: None, from: None }, &change, error.map_or("DONE", Code::as_str));
    }
}

fn cut(text: &str) -> &str {
    &text[..text.floor_char_boundary(VALUE_BYTES_MAX)]
}

fn json_line(origin: &Origin<'_>, change: &Change, outcome: &str) -> String {
    let time = format!("{:.3}", Timestamp::from_millisecond(unix_time().as_millis() as i64).unwrap_or_default());
    let Origin { caller, subject, from } = origin;
    let parts =
        [json!({"time": time, "caller": caller, "subject": subject, "from": from, "outcome": outcome}), json!(change)];
    let fields = parts.iter().filter_map(Value::as_object).flatten().filter(|(_, value)| !value.is_null());
    let fields =
        fields.map(|(name, value)| (name, value.as_str().map_or_else(|| value.clone(), |text| cut(text).into())));
    format!("{}\n", Value::from_iter(fields))
}

/// A short line for a developer's terminal. It is off unless the log level names its target.
fn log_activity(change: &Change, outcome: &str) {
    tracing::info!(
        target: "orbit::activity",
        execution = change.execution_id.as_deref().map(cut),
        workflow = change.workflow.as_deref().map(cut),
        version = change.version.as_deref().map(cut),
        signal = change.signal.as_deref().map(cut),
        schedule = change.schedule_id.as_deref().map(cut),
        dry_run = change.dry_run.then_some(true),
        refused = (outcome != "DONE").then_some(outcome),
        "{}",
        change.action
    );
}

fn log(origin: &Origin<'_>, change: &Change, outcome: &str) {
    let (number, name) = (change.node.as_u64(), change.node.as_str());
    let node: &dyn tracing::Value = if number.is_some() { &number } else { &name };
    tracing::info!(
        target: "orbit::audit",
        action = change.action,
        operation = change.operation,
        with_children = change.with_children.then_some(true),
        of_each = change.of_each,
        execution_id = change.execution_id.as_deref().map(cut),
        ancestor_id = change.ancestor_id.as_deref().map(cut),
        workflow = change.workflow.as_deref().map(cut),
        version = change.version.as_deref().map(cut),
        new_execution_id = change.new_execution_id.as_deref().map(cut),
        dry_run = change.dry_run.then_some(true),
        with_input = change.with_input.then_some(true),
        end_attempt = change.end_attempt.then_some(true),
        signal = change.signal.as_deref().map(cut),
        batch_id = change.batch_id.as_deref().map(cut),
        schedule_id = change.schedule_id.as_deref().map(cut),
        webhook = change.webhook.as_deref().map(cut),
        limit = change.limit.as_deref().map(cut),
        task = change.task.as_deref().map(cut),
        concurrency = change.concurrency,
        rate = change.rate.as_deref().map(cut),
        within = change.within.as_deref().map(cut),
        locked = change.locked,
        backup_id = change.backup_id.as_deref().map(cut),
        group = change.group,
        node,
        replicas = change.replicas,
        log_level = change.log_level.as_deref().map(cut),
        path = change.path.as_deref().map(cut),
        caller = %origin.caller,
        outcome,
        subject = origin.subject,
        from = origin.from.map(display),
    );
}
