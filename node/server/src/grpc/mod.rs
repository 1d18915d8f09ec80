//! Serves operations over gRPC.
//!
//! - `router`: routing, and the processing common to all calls
//! - `codec`: decodes and encodes messages and their payloads
//! - `error`: errors as statuses
//! - `json_text`: variants of the services with payloads as strings
//! - `reflection`: describes the services to clients
//! - [`health`]: the standard health service

mod codec;
pub(crate) mod error;
pub(crate) mod health;
mod json_text;
mod reflection;
mod router;

pub(crate) use codec::{EncodedResponse, Replies, json, payload, server_streaming, streaming, unary, within_budget};
pub(crate) use error::{from_transport, response as error_response, status};
pub use reflection::DescriptorError;
pub(crate) use reflection::reflection;
pub(crate) use router::{Method, router};

/// A list that may be absent. Protobuf cannot tell an empty list from an absent one, so a flag does.
pub(crate) fn list(items: Vec<String>, is_present: bool) -> Option<Vec<String>> {
    (is_present || !items.is_empty()).then_some(items)
}
