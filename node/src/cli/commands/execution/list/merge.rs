//! Lists with several statuses. A node filters by one status, so this merges one list per status.
//!
//! A node's cursor is valid only for its own list. A merged list therefore has its own: the position of the last
//! execution shown.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use chrono::DateTime;
use serde_json::value::RawValue;

use super::{LIMIT_OF_ALL, List, STATUSES};
use crate::cli::Error;
use crate::client::responses::{ExecutionPage, Summary};
use crate::client::{self, Client};

/// Page size without `--limit`, as on a node.
const LIMIT_DEFAULT: u32 = 50;

/// Position in list order: newest first, then by id.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Position {
    created_at_ms: Reverse<u64>,
    id: String,
}

impl Position {
    fn of(execution: &RawValue) -> Result<Self, client::Error> {
        let summary: Summary = serde_json::from_str(execution.get())
            .map_err(|error| client::Error::NotUnderstood { why: error.to_string() })?;
        Ok(Self { created_at_ms: Reverse(summary.created_at_ms), id: summary.execution_id })
    }

    fn from_cursor(cursor: &str) -> Result<Self, Error> {
        let position = cursor
            .split_once(':')
            .and_then(|(time, id)| Some(Self { created_at_ms: Reverse(time.parse().ok()?), id: id.to_owned() }));
        position.ok_or_else(|| Error::Usage("--cursor is not from a list with several statuses".to_owned()))
    }

    fn cursor(&self) -> String {
        format!("{}:{}", self.created_at_ms.0, self.id)
    }
}

/// One page of the merged list, or all of it with `--all`.
pub(super) async fn page(list: &List, client: &Client) -> Result<ExecutionPage, Error> {
    let after = list.cursor.as_deref().map(Position::from_cursor).transpose()?;
    let limit = if list.all { usize::MAX } else { list.limit.unwrap_or(LIMIT_DEFAULT).min(LIMIT_OF_ALL) as usize };
    let until = until(list.until.as_deref(), after.as_ref());
    let (mut merged, mut has_more, mut as_of_ms) = (BTreeMap::new(), false, u64::MAX);
    for status in in_lifecycle_order(&list.status) {
        let (call, mut cursor, mut found) = (list.call(Some(&status), until.as_ref()), None, 0);
        loop {
            let page: ExecutionPage = client.send(&call.clone().query("cursor", cursor)).await?.read()?;
            for execution in page.executions {
                let position = Position::of(&execution)?;
                if after.as_ref().is_none_or(|after| *after < position) {
                    // An execution that changed its status meanwhile appears once, with the later one.
                    merged.insert(position, execution);
                    found += 1;
                }
            }
            (cursor, as_of_ms) = (page.next_cursor, as_of_ms.min(page.as_of_ms));
            if cursor.is_none() || found >= limit {
                break;
            }
        }
        has_more |= cursor.is_some();
    }
    has_more |= merged.len() > limit;
    let next_cursor = merged.keys().nth(limit - 1).filter(|_| has_more).map(Position::cursor);
    Ok(ExecutionPage { executions: merged.into_values().take(limit).collect(), next_cursor, as_of_ms })
}

/// The distinct statuses. Unfinished ones come first, so that an execution that finishes between two requests is not
/// missed. The node refuses unknown ones.
fn in_lifecycle_order(statuses: &[String]) -> impl Iterator<Item = String> {
    let ranked = statuses.iter().map(|status| status.trim().to_ascii_lowercase());
    let ranked = ranked.map(|status| (STATUSES.iter().position(|known| *known == status), status));
    ranked.collect::<BTreeSet<_>>().into_iter().map(|(_, status)| status)
}

/// The `until` filter, lowered to skip the earlier pages. The node refuses an invalid one.
fn until(given: Option<&str>, after: Option<&Position>) -> Option<String> {
    let Some(bound_ms) = after.map(|after| after.created_at_ms.0.saturating_add(1)) else {
        return given.map(str::to_owned);
    };
    let parse_ms = |text: &str| {
        text.parse().ok().or_else(|| u64::try_from(DateTime::parse_from_rfc3339(text).ok()?.timestamp_millis()).ok())
    };
    match given {
        Some(given) if parse_ms(given).is_none_or(|given_ms: u64| given_ms < bound_ms) => Some(given.to_owned()),
        _ => Some(bound_ms.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use super::{Position, until};

    #[test]
    fn a_cursor_never_widens_the_time_filter() {
        let after = Position::from_cursor("5000:a:b").unwrap();
        assert_eq!(after.cursor(), "5000:a:b");
        let lowered = |given| until(given, Some(&after)).unwrap();
        for later in [None, Some("9000"), Some("2026-01-31T12:00:00Z")] {
            assert_eq!(lowered(later), "5001");
        }
        for kept in ["4000", "1970-01-01T00:00:01Z", "yesterday"] {
            assert_eq!(lowered(Some(kept)), kept);
        }
    }
}
