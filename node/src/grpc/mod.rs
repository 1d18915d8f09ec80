//! Serves operations over gRPC.
//!
//! - `router`: routing, and the steps that every call passes
//! - `codec`: decodes and encodes messages and their payloads
//! - `error`: errors as statuses
//! - `json_text`: variants of the services with payloads as strings
//! - `descriptors`: the schema of the API, and reflection
//! - [`health`]: the standard health service

mod codec;
mod descriptors;
mod error;
pub(crate) mod health;
mod json_text;
mod router;

pub(crate) use codec::{Replies, json, payload, streaming, unary, within_budget};
pub use descriptors::DescriptorError;
#[cfg(test)]
pub(crate) use descriptors::public_methods;
pub(crate) use descriptors::{descriptor, messages_of, reflection};
pub(crate) use error::{from_transport, response as error_response, status};
pub(crate) use router::{Method, router};
