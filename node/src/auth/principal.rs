//! Authenticated callers and their rights.

use std::num::NonZeroU32;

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

    pub(crate) fn matches(&self, name: &str) -> bool {
        self.0.iter().any(|pattern| matches(pattern, name))
    }
}

pub(super) fn matches(pattern: &str, name: &str) -> bool {
    let mut parts = pattern.split('*');
    let (Some(first), Some(last)) = (parts.next(), parts.next_back()) else { return pattern == name };
    let middle = name.strip_prefix(first).and_then(|rest| rest.strip_suffix(last));
    middle.and_then(|middle| parts.try_fold(middle, |rest, part| Some(rest.split_once(part)?.1))).is_some()
}

#[cfg(test)]
mod tests {
    fn reference(pattern: &[char], name: &[char]) -> bool {
        match pattern.split_first() {
            None => name.is_empty(),
            Some(('*', rest)) => (0..=name.len()).any(|skipped| reference(rest, &name[skipped..])),
            Some((first, rest)) => name.first() == Some(first) && reference(rest, &name[1..]),
        }
    }

    #[test]
    fn all_short_patterns_agree_with_a_backtracking_matcher() {
        let word =
            |length, number: usize| (0..length).map(|at| ['a', 'é', '*'][number / 3_usize.pow(at) % 3]).collect();
        let words: Vec<Vec<char>> =
            (0..=5).flat_map(|length| (0..3_usize.pow(length)).map(move |n| word(length, n))).collect();
        for pattern in &words {
            for name in &words {
                let found = super::matches(&String::from_iter(pattern), &String::from_iter(name));
                assert_eq!(found, reference(pattern, name), "{pattern:?} {name:?}");
            }
        }
    }
}
