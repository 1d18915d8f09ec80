//! Cursors of execution lists.
//!
//! A cursor is the last scanned position plus a digest of the filters, in hexadecimal. It is valid on any node and
//! unaffected by new executions.

use xxhash_rust::xxh3::xxh3_64;

use crate::api::ListExecutions;
use crate::api::query::{Comparison, Conditions, ExecutionQuery, ProblemFilter};
use crate::error::{Code, Error, Result};
use crate::storage::search_index::ListPosition;

/// Maximum cursor length: the header and the longest id, in hexadecimal.
const CURSOR_MAX: usize = 2 * (16 + 1_000);

/// The digest of the filters. Clients hold cursors across upgrades, so the hashed text must not change.
fn digest(query: &ExecutionQuery) -> u64 {
    let ListExecutions { workflow, version, since_ms, until_ms, attention, attributes, .. } = &query.filter;
    let statuses = query.distinct_statuses();
    let status = if statuses.len() > 1 { format!("{statuses:?}") } else { format!("{:?}", statuses.first()) };
    let text = format!("{status} {workflow:?} {version:?} {since_ms:?} {until_ms:?} {attention} {attributes:?}");
    if query.conditions.is_empty() && !query.oldest_first {
        return xxh3_64(text.as_bytes());
    }
    let Conditions {
        problem,
        error_code,
        parent,
        id_prefix,
        without_attention,
        comparisons,
        step,
        finished_since_ms,
        finished_until_ms,
        workflows,
    } = &query.conditions;
    let pairs: Vec<_> = comparisons.iter().map(Comparison::to_pair).collect();
    let text =
        if query.conditions.has_newer() { format!("{text} {pairs:?} {step:?} {finished_since_ms:?}") } else { text };
    let text = if *without_attention { format!("{text} without_attention") } else { text };
    let text = finished_until_ms.map_or(text.clone(), |ms| format!("{text} finished_until {ms}"));
    let text = if workflows.is_empty() { text } else { format!("{text} workflows {workflows:?}") };
    let problem = problem.map(ProblemFilter::name);
    xxh3_64(format!("{text} {problem:?} {error_code:?} {parent:?} {id_prefix:?} {}", query.oldest_first).as_bytes())
}

pub(super) fn encode(position: &ListPosition, query: &ExecutionQuery) -> String {
    let (newest_first, digest) = (position.newest_first.to_be_bytes(), digest(query).to_be_bytes());
    hex::encode([&newest_first[..], &digest, position.id.as_bytes()].concat())
}

/// The position after which the query continues, if it has a cursor.
pub(super) fn decode(query: &ExecutionQuery) -> Result<Option<ListPosition>> {
    let Some(text) = &query.filter.cursor else { return Ok(None) };
    let invalid = || Error::new(Code::InvalidRequest, "invalid cursor for this list; start again without one");
    if text.len() > CURSOR_MAX {
        return Err(invalid());
    }
    if query.statuses.len() > 1 && text.contains(':') {
        return decode_merged(text).map(Some).ok_or_else(invalid);
    }
    let bytes = hex::decode(text).map_err(|_| invalid())?;
    let (newest_first, rest) = bytes.split_first_chunk::<8>().ok_or_else(invalid)?;
    let (filters, id) = rest.split_first_chunk::<8>().ok_or_else(invalid)?;
    if u64::from_be_bytes(*filters) != digest(query) {
        let message = "the cursor belongs to other filters; use the same filters, or start without a cursor";
        return Err(Error::new(Code::InvalidRequest, message));
    }
    let id = std::str::from_utf8(id).ok().filter(|id| !id.contains('\0')).ok_or_else(invalid)?;
    Ok(Some(ListPosition { newest_first: u64::from_be_bytes(*newest_first), id: id.to_owned() }))
}

/// Decodes `<created_at_ms>:<id>`, the cursor that the CLI of 0.7.0 prints for a list with several statuses.
fn decode_merged(text: &str) -> Option<ListPosition> {
    let (created_at_ms, id) = text.split_once(':').filter(|(_, id)| !id.contains('\0'))?;
    Some(ListPosition::new(created_at_ms.parse().ok()?, id))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::StatusWord;

    fn query(statuses: &[StatusWord], cursor: Option<&str>) -> ExecutionQuery {
        let (workflow, cursor) = (Some("pay".to_owned()), cursor.map(str::to_owned));
        let filter = ListExecutions { workflow, cursor, limit: 10, ..ListExecutions::default() };
        ExecutionQuery { filter, statuses: statuses.to_vec(), ..ExecutionQuery::default() }
    }

    fn position() -> ListPosition {
        ListPosition::new(7, "a:b")
    }

    #[test]
    fn cursor_is_valid_only_for_its_own_filter() {
        let text = encode(&position(), &query(&[], None));
        assert_eq!(decode(&query(&[], Some(&text))).unwrap(), Some(position()));
        assert_eq!(decode(&query(&[], None)).unwrap(), None);
        for bad in ["", "zz", "00", &text[1..], &format!("{text}00"), "é"] {
            assert!(decode(&query(&[], Some(bad))).is_err(), "{bad}");
        }
        let mut other = query(&[], Some(&text));
        other.filter.workflow = None;
        assert_eq!(decode(&other).unwrap_err().code, Code::InvalidRequest);
    }

    #[test]
    fn cursor_depends_on_the_set_of_statuses() {
        let text = encode(&position(), &query(&["RUNNING", "FAILED"], None));
        assert_eq!(decode(&query(&["FAILED", "RUNNING", "FAILED"], Some(&text))).unwrap(), Some(position()));
        for other in [&[][..], &["FAILED"], &["RUNNING", "PAUSED"], &["RUNNING", "FAILED", "PAUSED"]] {
            assert!(decode(&query(other, Some(&text))).is_err(), "{other:?}");
        }
    }

    #[test]
    fn cursors_issued_by_earlier_releases_are_accepted() {
        for (status, hashed) in [
            (None, r#"None Some("pay") None None None false {}"#),
            (Some("FAILED"), r#"Some("FAILED") Some("pay") None None None false {}"#),
        ] {
            let released = format!("fffffffffffffff8{:016x}613a62", xxh3_64(hashed.as_bytes()));
            let mut by_filter = query(&[], Some(&released));
            by_filter.filter.status = status;
            for query in [by_filter, query(status.as_slice(), Some(&released))] {
                assert_eq!(decode(&query).unwrap(), Some(position()), "{query:?}");
            }
        }
    }

    #[test]
    fn cursor_printed_by_the_0_7_cli_is_accepted_only_with_several_statuses() {
        let several = ["RUNNING", "FAILED"];
        assert_eq!(decode(&query(&several, Some("7:a:b"))).unwrap(), Some(position()));
        assert!(decode(&query(&["RUNNING"], Some("7:a:b"))).is_err());
        for bad in [":a", "-7:a", "x:a", "7:a\0", "18446744073709551616:a"] {
            assert!(decode(&query(&several, Some(bad))).is_err(), "{bad}");
        }
    }
}
