//! Authenticated callers and their rights.

use std::num::NonZeroU32;

use orbit_actors::internal::matches_pattern;
use serde::Deserialize;

/// A permission to call a group of operations. The callers file calls it an action.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Right {
    Start,
    Read,
    List,
    Signal,
    Query,
    Cancel,
    Pause,
    Redrive,
    Correct,
    Settle,
    Retain,
    Delete,
    Deploy,
    Inspect,
    Backup,
    Schedule,
    Migrate,
    Limit,
    Webhook,
    /// The right to act as a worker. Clients cannot be granted it.
    Work,
    /// The right to administer the cluster. Only admins have it.
    Administer,
}

/// The rights that a client can be granted, by their names in the callers file.
pub(crate) const CLIENT_RIGHTS: &[(&str, Right)] = &[
    ("start", Right::Start),
    ("read", Right::Read),
    ("list", Right::List),
    ("signal", Right::Signal),
    ("query", Right::Query),
    ("cancel", Right::Cancel),
    ("pause", Right::Pause),
    ("redrive", Right::Redrive),
    ("delete", Right::Delete),
    ("deploy", Right::Deploy),
    ("inspect", Right::Inspect),
    ("backup", Right::Backup),
    ("schedule", Right::Schedule),
    ("migrate", Right::Migrate),
    ("limit", Right::Limit),
    ("webhook", Right::Webhook),
    ("correct", Right::Correct),
    ("settle", Right::Settle),
    ("retain", Right::Retain),
];

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Principal {
    /// The name in the audit log: `admin`, `worker`, or a role and an id such as `client:shop`.
    pub(crate) name: String,
    pub(crate) role: Role,
    /// Limit of requests per second on each node.
    pub(super) rate: Option<NonZeroU32>,
    /// Limit of open connections to each node.
    pub(super) connections: Option<NonZeroU32>,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Role {
    Admin,
    Client(ClientScope),
    /// The holder of the shared worker token, which may use any worker id and serve any task.
    AnyWorker,
    Worker(WorkerScope),
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct ClientScope {
    pub(crate) workflows: Patterns,
    pub(super) actions: Vec<Right>,
    /// Tasks that the client's workflow documents may use.
    pub(super) tasks: Patterns,
    /// HTTP-task secrets that the client's workflow documents may use.
    pub(super) secrets: Patterns,
    /// If true, the client's workflow documents may signal any execution.
    pub(super) signal_steps: bool,
    /// If false, payloads are hidden from the client.
    pub(crate) payloads: bool,
    /// The ids and names that the client may create. `None` allows all.
    pub(crate) ids: Option<Patterns>,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct WorkerScope {
    pub(crate) id: String,
    pub(crate) tasks: Patterns,
    pub(crate) runtime: Option<String>,
}

impl Role {
    pub(crate) fn allows(&self, right: Right) -> bool {
        match self {
            Self::Admin => true,
            Self::Client(client) => client.actions.contains(&right),
            Self::AnyWorker | Self::Worker(_) => right == Right::Work,
        }
    }
}

/// Name patterns, in which `*` matches any characters.
#[derive(Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(transparent)]
pub(crate) struct Patterns(pub(crate) Vec<String>);

impl Patterns {
    pub(super) fn all() -> Self {
        Self(vec!["*".to_owned()])
    }

    pub(crate) fn is_all(&self) -> bool {
        self.0.iter().any(|pattern| pattern == "*")
    }

    /// The patterns that match some name which `other` matches too.
    pub(super) fn shared_with<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = &'a String> {
        self.0.iter().filter(|own| other.0.iter().any(|pattern| overlap(own, pattern)))
    }

    pub(crate) fn matches(&self, name: &str) -> bool {
        self.0.iter().any(|pattern| matches_pattern(pattern, name))
    }
}

fn overlap(one: &str, other: &str) -> bool {
    let ends = [one, other].map(|pattern| Some((pattern.split_once('*')?.0, pattern.rsplit_once('*')?.1)));
    let [Some((start, end)), Some((other_start, other_end))] = ends else {
        return matches_pattern(one, other) || matches_pattern(other, one);
    };
    (start.starts_with(other_start) || other_start.starts_with(start))
        && (end.ends_with(other_end) || other_end.ends_with(end))
}
