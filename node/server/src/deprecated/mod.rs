//! Released names that Orbit's own code no longer uses. Each is re-exported at its original path.
#![allow(deprecated, missing_docs)]

use std::collections::BTreeMap;

use orbit_actors::error::{Code, Error};

use crate::server::{self, Server};

#[deprecated(since = "0.8.0", note = "use the API or the SDK, or `server::Server` to embed a node")]
pub mod gateway;
#[deprecated(since = "0.8.0", note = "it lists only the routes of 0.7.0; read `/v1/openapi.json`")]
pub mod route;
mod service;

/// Converts an API error to the released error type. A code that the released enum lacks becomes `Internal`.
fn released_error(error: crate::error::Error) -> Error {
    let code = Code::of_wire(error.code.as_str()).unwrap_or(Code::Internal);
    Error { code, message: error.message, details: error.details }
}

impl Server {
    #[deprecated(since = "0.5.0", note = "renamed to `drain_requested`")]
    #[doc(hidden)]
    pub async fn told_to_drain(&self) {
        self.drain_requested().await;
    }

    #[deprecated(since = "0.5.0", note = "renamed to `fatal_error`")]
    #[doc(hidden)]
    pub async fn outgrown(&self) -> server::Error {
        self.fatal_error().await
    }
}

#[deprecated(since = "0.5.0", note = "renamed to `misspelled_variables`")]
#[doc(hidden)]
pub fn doubtful(environment: &BTreeMap<String, String>) -> Vec<(String, String)> {
    crate::config::misspelled_variables(environment)
}
