//! Normalizes a worker's failure report: truncates a long message and replaces an invalid code. Rejecting the report
//! instead would leave the task running until it times out.

use std::collections::BTreeMap;

use orbit_actors::api::Fail;
use serde_json::value::{RawValue, to_raw_value};
use workflow::value::Payload;

use super::validate::{self, NAME_BYTES_MAX, TEXT_BYTES_MAX};
use crate::error::{Code, Error, Result};

/// The error code that is used in place of a malformed or reserved one.
const TASK_FAILED: &str = "TASK_FAILED";

/// Truncates the message. Replaces a malformed or reserved code, and keeps the original in the details. Fails if the
/// code is blank.
pub(super) fn normalize(mut fail: Fail) -> Result<Fail> {
    truncate(&mut fail.error_message, TEXT_BYTES_MAX);
    match validate::error_code(&fail.error_code) {
        Ok(()) => {}
        Err(error) if fail.error_code.trim().is_empty() => return Err(error),
        Err(_) => {
            let mut code = std::mem::replace(&mut fail.error_code, TASK_FAILED.to_owned());
            truncate(&mut code, NAME_BYTES_MAX);
            let details = with_code(fail.details.as_ref(), &code);
            fail.details =
                Some(details.map_err(|error| Error::new(Code::InvalidRequest, format!("`details`: {error}")))?);
        }
    }
    Ok(fail)
}

fn truncate(text: &mut String, bytes_max: usize) {
    if text.len() > bytes_max {
        text.truncate(text.floor_char_boundary(bytes_max - '…'.len_utf8()));
        text.push('…');
    }
}

/// Adds the key `error_code` to the details. If the details are not an object or already have that key, they are first
/// wrapped as `{"details": …}`.
fn with_code(details: Option<&Payload>, code: &str) -> serde_json::Result<Payload> {
    let text = details.map_or("{}", Payload::as_str);
    let mut fields = match serde_json::from_str::<BTreeMap<String, Box<RawValue>>>(text) {
        Ok(fields) if !fields.contains_key("error_code") => fields,
        _ => BTreeMap::from([("details".to_owned(), serde_json::from_str(text)?)]),
    };
    fields.insert("error_code".to_owned(), to_raw_value(code)?);
    serde_json::from_str(&serde_json::to_string(&fields)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn adding_the_error_code_keeps_the_workers_details() {
        for (details, expected) in [
            (r#"{"n":18446744073709551617}"#, r#"{"error_code":"e","n":18446744073709551617}"#),
            ("[1]", r#"{"details":[1],"error_code":"e"}"#),
            (r#"{"error_code":5}"#, r#"{"details":{"error_code":5},"error_code":"e"}"#),
        ] {
            assert_eq!(with_code(Some(&Payload::parse(details).unwrap()), "e").unwrap().as_str(), expected);
        }
    }
}
