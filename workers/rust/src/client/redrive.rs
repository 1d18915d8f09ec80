//! The builder that redrives an execution.

use futures::future::BoxFuture;
use orbit_wire::api::RedriveExecutionRequest;
use serde::Serialize;

use super::Execution;
use crate::{Error, json};

/// A request from [`Execution::redrive`]. By default it retries all failed, cancelled and suspended units.
#[derive(Debug)]
#[must_use = "the redrive is sent only when this is awaited"]
pub struct Redrive {
    execution: Execution,
    steps: Vec<String>,
    action: Option<&'static str>,
    output: Option<serde_json::Result<Vec<u8>>>,
}

impl Redrive {
    pub(super) fn new(execution: Execution) -> Self {
        Self { execution, steps: Vec::new(), action: None, output: None }
    }

    /// Selects a unit, such as `charge` or `ship[3]`. Repeat it to select several.
    pub fn step(mut self, key: impl Into<String>) -> Self {
        self.steps.push(key.into());
        self
    }

    /// Marks the units as succeeded with this output, instead of running them.
    pub fn resolve(self, output: impl Serialize) -> Self {
        Self { action: Some("resolve"), output: Some(json::encode(output)), ..self }
    }

    /// Fails suspended units permanently.
    pub fn fail(self) -> Self {
        Self { action: Some("fail"), output: None, ..self }
    }
}

impl IntoFuture for Redrive {
    type Output = Result<(), Error>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            let request = RedriveExecutionRequest {
                execution_id: self.execution.id,
                steps: self.steps,
                action: self.action.map(Into::into),
                output: self.output.transpose()?.map(Into::into),
                ..Default::default()
            };
            rpc!(self.execution.client, redrive_execution, request, IfUnapplied).map(drop)
        })
    }
}
