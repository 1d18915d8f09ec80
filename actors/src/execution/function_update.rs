//! The update of a durable function, and its response.

use bytes::Bytes;
use orbit_wire::worker as pb;
use workflow::command::Token;
use workflow::event::TaskError;
use workflow::internal::working::{EntryDetails, FunctionEntry, StepAdded};
use workflow::key::Key;
use workflow::value::Payload;

use crate::api::Task;
use crate::error::{Code, Error, Result};
use crate::id::valid_id;

/// Maximum entries of one update.
const ENTRIES_MAX: usize = 1_000;
/// Longer than the key of any step.
const KEY_BYTES_MAX: usize = 4_096;

/// A validated request.
#[derive(Debug)]
pub struct FunctionUpdate {
    pub(crate) request: pb::UpdateFunctionRequest,
    pub(crate) token: Token,
    pub(super) entries: Vec<Entry>,
}

#[derive(Debug)]
pub(super) enum Entry {
    Change(FunctionEntry, EntryDetails),
    /// The success of an inline step.
    Complete(Token, Payload),
}

/// A response whose tasks may not be encoded yet.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct FunctionProgress {
    pub(crate) response: pb::UpdateFunctionResponse,
    pub(crate) tasks: Vec<Task>,
}

impl FunctionProgress {
    /// True if the response would tell the worker nothing.
    pub(crate) fn is_empty(&self) -> bool {
        self.tasks.is_empty() && self.response.steps.is_empty() && self.response.applied == 0 && !self.response.ended
    }
}

impl FunctionUpdate {
    /// Parses the tokens and payloads of a request.
    pub fn decode(request: pb::UpdateFunctionRequest) -> Result<Self> {
        if request.entries.len().max(request.only.len()) > ENTRIES_MAX {
            return Err(invalid(format!(
                "`entries` and `only` have at most {ENTRIES_MAX} items; send several updates"
            )));
        }
        if request.journal_after.is_some() && (!request.entries.is_empty() || request.wait_ms > 0) {
            return Err(invalid("a request with `journal_after` has no `entries` or `wait_ms`".to_owned()));
        }
        let entries = request.entries.iter().map(|entry| decode_entry(entry, request.cursor)).collect::<Result<_>>()?;
        Ok(Self { token: token(&request.token)?, entries, request })
    }
}

fn decode_entry(entry: &pb::FunctionEntry, cursor: u64) -> Result<Entry> {
    if entry.step.len().max(entry.cause.len()) > KEY_BYTES_MAX {
        return Err(invalid(format!("`step` and `cause` have at most {KEY_BYTES_MAX} bytes")));
    }
    let parse = |field, bytes: &Option<Bytes>| {
        let refusal = |cause: String| invalid(format!("the `{field}` of {:?} is not valid JSON: {cause}", entry.step));
        let text = bytes.as_deref().map(std::str::from_utf8).transpose().map_err(|it| refusal(it.to_string()))?;
        text.map(Payload::parse).transpose().map_err(|it| refusal(it.to_string()))
    };
    let (step, payload) = (Key::from(entry.step.as_str()), parse("payload", &entry.payload)?);
    let change = match entry.action.as_str() {
        "add" => FunctionEntry::Add(StepAdded {
            step,
            spec: parse("spec", &entry.spec)?.unwrap_or_default(),
            input: payload,
        }),
        "complete" => return Ok(Entry::Complete(token(&entry.token)?, payload.unwrap_or_default())),
        "cancel" => FunctionEntry::Cancel(step),
        "return" => FunctionEntry::Return(step, payload.unwrap_or_default()),
        "fail" if !entry.cause.is_empty() => FunctionEntry::Rethrow(step, entry.cause.as_str().into()),
        "fail" => {
            let error = TaskError::permanent(&entry.error_code, &entry.error_message);
            FunctionEntry::Fail(step, TaskError { details: payload, ..error })
        }
        "park" => FunctionEntry::Park(cursor),
        "restart" => FunctionEntry::Restart,
        _ => return Err(invalid("`action` must be add, complete, cancel, return, fail, park or restart".to_owned())),
    };
    Ok(Entry::Change(change, EntryDetails { seen: entry.seen, label: entry.label.clone() }))
}

fn token(text: &str) -> Result<Token> {
    let token = text.parse::<Token>().ok().filter(|token| valid_id(token.execution_id.clone()).is_ok());
    token.ok_or_else(|| invalid("`token` is not a task token".to_owned()))
}

fn invalid(message: String) -> Error {
    Error::new(Code::InvalidRequest, message)
}
