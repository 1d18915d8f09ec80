//! Concurrency and rate limits: the work that each applies to, its keys and their capacities (decision 0317).
//!
//! - `settings`: validation of requests, and the API form; `rate`: rates as text

use std::cmp::Reverse;

use orbit_wire::engine::{Capacity, LimitKey, LimitRecord, WhenFull};
use sha2::{Digest, Sha256};
use workflow::decide::StartScope;
use workflow::internal::restore_digits;
use workflow::internal::working::Run;
use workflow::value::{Payload, Value};

pub(crate) mod rate;
pub(crate) mod settings;

/// The fallback key for all work whose key expression fails.
pub(crate) const INVALID_KEY: &str = "(invalid)";
/// Maximum size of a stored key.
pub(crate) const KEY_BYTES_MAX: usize = 256;
/// A longer key is stored as this many of its bytes, the separator and its hash. Both are part of the format.
const KEY_PREFIX_BYTES: usize = 64;
const HASH_SEPARATOR: &str = "...sha256:";
const KEY_ERROR_CHARS_MAX: usize = 200;
/// Number of addresses per limit. Keys share them, so that their messages travel in batches. It is part of the format.
const ADDRESSES: u64 = 32;

/// The work that needs permits.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Target<'a> {
    Task(&'a str),
    Workflow(&'a str),
}

#[derive(Clone, Debug)]
pub(crate) struct Limit {
    pub(crate) name: String,
    pub(crate) record: LimitRecord,
}

impl Limit {
    pub(crate) fn new(name: String, record: LimitRecord) -> Self {
        Self { name, record }
    }

    pub(crate) fn applies_to(&self, target: Target<'_>) -> bool {
        let (pattern, name) = match target {
            Target::Workflow(name) => (&self.record.workflow, name),
            Target::Task(name) => (&self.record.task, name),
        };
        pattern.as_deref().is_some_and(|it| it.strip_suffix('*').map_or(it == name, |prefix| name.starts_with(prefix)))
    }

    /// The pattern of the workflows that the limit affects. `None` stands for all.
    pub(crate) fn workflows(&self) -> Option<&str> {
        self.record.workflow.as_deref().or(self.record.within.as_deref())
    }

    pub(crate) fn covers(&self, workflow: &str) -> bool {
        self.workflows().is_none_or(|pattern| crate::pattern::matches_pattern(pattern, workflow))
    }

    /// The values that apply to a key, with its override.
    pub(crate) fn capacity(&self, key: &str) -> Capacity {
        let default = self.record.capacity.unwrap_or_default();
        self.record.overrides.get(key).map_or(default, |own| Capacity {
            concurrency: own.concurrency.or(default.concurrency),
            rate: own.rate.or(default.rate),
            burst: own.burst.or(default.burst),
        })
    }

    /// Evaluates the key for a task's or run's input. A value other than a string counts as its JSON text.
    pub(crate) fn key_of(&self, run: &Run, input: Option<&Payload>) -> Result<String, String> {
        let Some(text) = &self.record.key else { return Ok(String::new()) };
        let head = &run.state().head;
        let scope = StartScope {
            input: input.map_or(Value::Null, Payload::value),
            execution_id: run.execution_id(),
            run: head.run,
            started_at_ms: head.started_at_ms.unwrap_or(head.created_at_ms),
            scheduled_at_ms: head.scheduled_at_ms,
            parent_id: head.parent.as_ref().map(|parent| parent.execution_id.as_str()),
            definition: run.definition(),
        };
        match crate::expression_cache::compiled(text)?.evaluate(&scope) {
            Err(error) => Err(error.message.chars().take(KEY_ERROR_CHARS_MAX).collect()),
            Ok(Value::Null) => Err("the key is null".to_owned()),
            Ok(value) => {
                // Integers beyond 2^63 are evaluated as doubles, so neighbours would share a key.
                let rounded = Payload::from(value);
                let key = input.map_or(Ok(rounded.clone()), |input| restore_digits(rounded, input))?;
                Ok(key.value().as_str().unwrap_or(key.as_str()).to_owned())
            }
        }
    }

    /// The sort key for the order in which permits are acquired. Narrow limits come first, so that work waiting for its
    /// own workflows or key holds no permit that others need.
    /// The relative order of two limits never changes, which
    /// rules out deadlocks. A debounce precedes all others, because it must see each execution as it arrives.
    fn order(&self) -> impl Ord + '_ {
        let record = &self.record;
        let breadth = |pattern: Option<&String>| Some(Reverse(pattern?.strip_suffix('*')?.len()));
        let workflows = record.workflow.as_ref().or(record.within.as_ref());
        let team = (workflows.is_none(), breadth(workflows));
        let target = breadth(record.task.as_ref().or(record.workflow.as_ref()));
        (record.quiet_period_ms.is_none(), team, record.key.is_none(), target, &self.name)
    }
}

/// All limits at one revision.
#[derive(Debug, Default)]
pub(crate) struct Catalog {
    pub(crate) revision: u64,
    /// In the order of acquisition.
    pub(crate) limits: Vec<Limit>,
}

impl Catalog {
    pub(crate) fn new(revision: u64, mut limits: Vec<Limit>) -> Self {
        limits.sort_by(|one, other| one.order().cmp(&other.order()));
        Self { revision, limits }
    }

    /// A warning that a limit may skip a new execution of this workflow, or cancel another for it.
    pub(crate) fn start_warning(&self, workflow: &str, subject: &str) -> Option<String> {
        let effect = self.matching(Target::Workflow(workflow)).find_map(|limit| match limit.record.when_full() {
            WhenFull::Skip => Some("is cancelled at once"),
            WhenFull::CancelRunning => Some("cancels the oldest execution with the same key"),
            WhenFull::Debounce => Some("replaces the waiting execution with the same key, and can be replaced"),
            _ => None,
        })?;
        Some(format!("{subject} counts as a new start: if the limit of its workflow is full, it {effect}"))
    }

    pub(crate) fn by_id(&self, id: u64) -> Option<&Limit> {
        self.limits.iter().find(|limit| limit.record.id == id)
    }

    pub(crate) fn matching(&self, target: Target<'_>) -> impl Iterator<Item = &Limit> {
        self.limits.iter().filter(move |limit| limit.applies_to(target))
    }
}

/// The stored form of a key. A key that looks like a hashed one is hashed too, so that the two cannot be equal.
pub(crate) fn shorten(key: String) -> String {
    if key.len() <= KEY_BYTES_MAX && !key.contains(HASH_SEPARATOR) {
        return key;
    }
    let prefix = &key[..key.floor_char_boundary(KEY_PREFIX_BYTES)];
    format!("{prefix}{HASH_SEPARATOR}{}", hex::encode(Sha256::digest(&key)))
}

/// The receiver of the messages about a key. Like an execution id, it determines a shard. No id contains a slash.
pub(crate) fn address(key: &LimitKey) -> String {
    format!("limit/{}/{}", key.limit_id, xxhash_rust::xxh3::xxh3_64(key.key.as_bytes()) % ADDRESSES)
}
