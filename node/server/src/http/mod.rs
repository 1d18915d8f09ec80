//! Serves operations over HTTP.
//!
//! - `router`: routing, and the processing common to all requests
//! - `call`, [`json`], `query`, `number`: request parsing
//! - [`transcode`]: protobuf messages as JSON
//! - [`response`], `compression`, [`sse`]: response encoding
//! - [`cors`]: requests from the pages of other origins
//! - [`ui`]: the files of the web UI

mod call;
mod compression;
pub(crate) mod cors;
pub(crate) mod json;
mod number;
mod query;
pub(crate) mod response;
mod router;
pub(crate) mod sse;
pub(crate) mod transcode;
pub(crate) mod ui;

pub(crate) use call::{BodyKind, Call};
pub(crate) use number::Number;
pub(crate) use query::Empty;
#[cfg(test)]
pub(crate) use query::read as read_query;
pub(crate) use router::{Route, router};
