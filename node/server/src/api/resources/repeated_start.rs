//! A start that is repeated after its response was lost.
//!
//! The execution id prevents a second execution only until retention removes the first. A repeat that may be too late
//! for that only finds the execution.

use std::time::Duration;

use orbit_actors::api::{ExecutionState, StartExecution, Started};
use serde::Deserialize;
use serde_json::Value;

use crate::api::Service;
use crate::error::{Code, Error, Result};

/// Allows for the time between the sending of a repeat and its commit, and for clock skew.
const MARGIN: Duration = Duration::from_secs(30);

/// The execution of a repeat that must not create one. `None` if the repeat is safe as an ordinary start.
pub(super) async fn find(service: &Service, request: &StartExecution, age: Duration) -> Result<Option<Started>> {
    let Some(id) = request.execution_id.as_deref() else { return Ok(None) };
    if age.saturating_add(MARGIN) < retention(service, request).await? {
        return Ok(None);
    }
    let state = service.engine().show(id, None).await.map_err(|error| explain(error.into(), id))?;
    if let Some(field) = difference(&state, request) {
        let message = format!("execution {id} exists with another {field}; choose another id");
        return Err(Error::new(Code::ExecutionExists, message));
    }
    Ok(Some(Started { execution_id: id.to_owned(), run: state.summary.run, created: false }))
}

async fn retention(service: &Service, request: &StartExecution) -> Result<Duration> {
    #[derive(Deserialize)]
    struct NormalForm {
        retention: Option<u64>,
    }
    let workflow = service.engine().workflow(&request.workflow, request.version.as_deref()).await?;
    let own_ms = serde_json::from_str::<NormalForm>(&workflow.normal_form).ok().and_then(|form| form.retention);
    Ok(own_ms.map_or(service.node().retention, Duration::from_millis))
}

fn explain(error: Error, id: &str) -> Error {
    if error.code != Code::NotFound {
        return error;
    }
    let message = format!(
        "execution {id} does not exist, but an earlier attempt of this start may have run it, and it may have expired; \
         check its effects before you start it again"
    );
    Error::new(Code::NotFound, message)
}

/// The field that shows that another start created the execution. Only the first run has the start's version and input.
fn difference(state: &ExecutionState, request: &StartExecution) -> Option<&'static str> {
    if state.summary.workflow != request.workflow {
        return Some("workflow");
    }
    if state.summary.run != 1 {
        return None;
    }
    if request.version.as_ref().is_some_and(|version| *version != state.summary.version) {
        return Some("version");
    }
    let stored: Value = serde_json::from_str(state.input.as_ref()?.as_str()).ok()?;
    let sent: Value = serde_json::from_str(request.input.as_str()).ok()?;
    (!contains(&stored, &sent)).then_some("input")
}

/// True if `stored` is `sent`, apart from additional members, which may be defaults.
fn contains(stored: &Value, sent: &Value) -> bool {
    match (stored, sent) {
        (Value::Object(stored), Value::Object(sent)) => {
            sent.iter().all(|(name, sent)| stored.get(name).is_some_and(|stored| contains(stored, sent)))
        }
        (Value::Array(stored), Value::Array(sent)) => {
            stored.len() == sent.len() && stored.iter().zip(sent).all(|(stored, sent)| contains(stored, sent))
        }
        (Value::Number(stored), Value::Number(sent)) if stored.is_f64() || sent.is_f64() => {
            stored.as_f64() == sent.as_f64()
        }
        _ => stored == sent,
    }
}
