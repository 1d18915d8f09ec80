//! The builder that redrives an execution.

use futures::future::BoxFuture;
use orbit_wire::api::RedriveExecutionRequest;
use serde::{Deserialize, Serialize};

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
    input: Option<serde_json::Result<Vec<u8>>>,
    change_compensations: bool,
    end_attempt: bool,
}

impl Redrive {
    pub(super) fn new(execution: Execution) -> Self {
        Self {
            execution,
            steps: Vec::new(),
            action: None,
            output: None,
            input: None,
            change_compensations: false,
            end_attempt: false,
        }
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

    /// Replaces the workflow's input. Nodes up to 0.8.0 ignore it.
    pub fn input(self, input: impl Serialize) -> Self {
        Self { input: Some(json::encode(input)), ..self }
    }

    /// Lets the [`input`](Self::input) change the compensation of work that began with the old input.
    pub fn change_compensations(self) -> Self {
        Self { change_compensations: true, ..self }
    }

    /// First ends the running attempts of the selected units, with an unknown outcome. Nodes up to 0.8.0 ignore it.
    pub fn end_attempt(self) -> Self {
        Self { end_attempt: true, ..self }
    }

    /// Fails suspended units permanently.
    pub fn fail(self) -> Self {
        Self { action: Some("fail"), output: None, ..self }
    }
}

/// The part of the response that is logged, such as a warning about finished work that runs again.
#[derive(Default, Deserialize)]
struct Report {
    #[serde(default)]
    warnings: Vec<String>,
}

impl IntoFuture for Redrive {
    type Output = Result<(), Error>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            let id = self.execution.id;
            let request = RedriveExecutionRequest {
                execution_id: id.clone(),
                steps: self.steps,
                action: self.action.map(Into::into),
                output: self.output.transpose()?.map(Into::into),
                input: self.input.transpose()?.map(Into::into),
                change_compensations: self.change_compensations,
                end_attempt: self.end_attempt,
                ..Default::default()
            };
            let response = rpc!(self.execution.client, redrive_execution, request, IfUnapplied)?;
            // The redrive has succeeded, so an error would be misleading.
            let Report { warnings } = serde_json::from_slice(&response.state).unwrap_or_default();
            for warning in warnings {
                tracing::warn!(execution = id, "redrive: {warning}");
            }
            Ok(())
        })
    }
}
