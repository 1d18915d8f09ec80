//! The reasons with which a workflow limit cancels an execution. A history has only their text.

use std::fmt;

const SKIPPED: &str = "skipped because ";
const REPLACED: &str = "replaced by a newer execution under ";
const WAITED: &str = "waited for ";
const LIMIT: &str = "the limit ";
const SUCCESSOR: &str = "; its successor is ";

/// A cancel by the limit that `limit` describes, beginning with its name.
#[derive(Debug)]
#[allow(missing_docs)]
pub enum LimitCancel<'a> {
    Skipped { limit: &'a str },
    Replaced { limit: &'a str, successor: Option<&'a str> },
    TimedOut { limit: &'a str, queue_timeout: &'a str },
}

impl fmt::Display for LimitCancel<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Skipped { limit } => write!(f, "{SKIPPED}{LIMIT}{limit} is full"),
            Self::Replaced { limit, successor: None } => write!(f, "{REPLACED}{LIMIT}{limit}"),
            Self::Replaced { limit, successor: Some(id) } => write!(f, "{REPLACED}{LIMIT}{limit}{SUCCESSOR}{id}"),
            Self::TimedOut { limit, queue_timeout } => {
                write!(f, "{WAITED}{LIMIT}{limit} longer than its queue_timeout of {queue_timeout}")
            }
        }
    }
}

pub(crate) fn is_by_limit(reason: &str) -> bool {
    [SKIPPED, REPLACED, WAITED].iter().any(|verb| reason.strip_prefix(verb).is_some_and(|it| it.starts_with(LIMIT)))
}

/// The id of the execution that has replaced the one with this cancel reason.
#[must_use]
pub fn replacement_in(reason: &str) -> Option<&str> {
    let (_, id) = reason.strip_prefix(REPLACED)?.rsplit_once(SUCCESSOR)?;
    // A limit's key is quoted, and may contain the same words.
    (!id.contains('"')).then_some(id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn successor_is_read_back_whatever_the_key_says() {
        let limit = r#"mail (key "; its successor is other")"#;
        for successor in [None, Some("order-2")] {
            let reason = LimitCancel::Replaced { limit, successor }.to_string();
            assert!(is_by_limit(&reason));
            assert_eq!(replacement_in(&reason), successor);
        }
        assert!(!is_by_limit("waited for too long"));
    }
}
