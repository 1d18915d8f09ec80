//! The operations that change workflows and executions. Each is audited.

use orbit_actors::api::{ExecutionState, Redrive, RegisteredWorkflow, SendSignal, Signalled, StartExecution, Started};
use orbit_actors::error::{Code, Error, Result};
use orbit_raft::Environment;
use workflow::document::Format;
use workflow::value::Payload;

use super::audit::Change;
use super::caller::{Action, Caller};
use super::service::Service;
use super::validate;

#[allow(missing_docs)] // each is the operation of the engine with the same name
impl<E: Environment> Service<E> {
    pub async fn deploy(&self, _: Caller, source: &str, format: Format) -> Result<Vec<RegisteredWorkflow>> {
        self.check_documents(source, format).await?;
        let registered = self.engine().deploy(source, format).await?;
        for workflow in &registered {
            let workflow = Some(format!("{} {}", workflow.name, workflow.version));
            self.access().audit(&Change { workflow, ..Change::new("deploy") }, Ok(()))?;
        }
        Ok(registered)
    }

    pub async fn start(&self, _: Caller, request: StartExecution) -> Result<Started> {
        let (workflow, requested_id) = (Some(request.workflow.clone()), request.execution_id.clone());
        let started = match self.check_start(&request) {
            Ok(()) => self.engine().start(request).await,
            Err(error) => Err(error),
        };
        let execution_id = started.as_ref().map_or(requested_id, |started| Some(started.execution_id.clone()));
        self.access().audit(&Change { execution_id, workflow, ..Change::new("start") }, started)
    }

    fn check_start(&self, request: &StartExecution) -> Result<()> {
        validate::start(request)?;
        self.check_workflow(&request.workflow)?;
        self.payload("input", &request.input)
    }

    pub async fn signal(&self, _: Caller, request: SendSignal) -> Result<Signalled> {
        let (signal, workflow) =
            (Some(request.signal.clone()), request.start.as_ref().map(|start| start.workflow.clone()));
        let change = Change { signal, workflow, ..Change::of_execution("signal", &request.execution_id) };
        self.access().audit(&change, self.send_signal(request).await)
    }

    async fn send_signal(&self, request: SendSignal) -> Result<Signalled> {
        if let Some(start) = &request.start {
            self.access().require(Action::Start)?;
            validate::new_id(&request.execution_id)?;
            self.check_start(start)?;
        }
        match self.check_execution(&request.execution_id).await {
            Err(Error { code: Code::NotFound, .. }) if request.start.is_some() => {}
            checked => checked?,
        }
        validate::signal("signal", &request.signal)?;
        if let Some(dedup_id) = &request.dedup_id {
            validate::signal("dedup_id", dedup_id)?;
        }
        self.payload("payload", &request.payload)?;
        self.engine().signal(request).await
    }

    /// Runs a command if the caller may access the execution.
    async fn command<T>(&self, action: &'static str, id: &str, command: impl Future<Output = Result<T>>) -> Result<T> {
        let result = match self.check_execution(id).await {
            Ok(()) => command.await,
            Err(error) => Err(error),
        };
        self.access().audit(&Change::of_execution(action, id), result)
    }

    pub async fn cancel(&self, _: Caller, id: &str, reason: &str, force: bool) -> Result<ExecutionState> {
        let cancel = async {
            validate::text("reason", reason)?;
            self.engine().cancel(id, reason, force).await
        };
        Ok(self.redacted(self.command(if force { "force-cancel" } else { "cancel" }, id, cancel).await?))
    }

    pub async fn delete(&self, _: Caller, id: &str) -> Result<()> {
        self.command("delete", id, self.engine().delete(id)).await
    }

    pub async fn pause(&self, _: Caller, id: &str) -> Result<ExecutionState> {
        Ok(self.redacted(self.command("pause", id, self.engine().pause(id)).await?))
    }

    pub async fn resume(&self, _: Caller, id: &str) -> Result<ExecutionState> {
        Ok(self.redacted(self.command("resume", id, self.engine().resume(id)).await?))
    }

    pub async fn redrive(&self, _: Caller, request: Redrive) -> Result<ExecutionState> {
        let id = request.execution_id.clone();
        let redrive = async {
            self.is_redrive(request.steps.as_deref(), request.output.as_ref())?;
            self.engine().redrive(request).await
        };
        Ok(self.redacted(self.command("redrive", &id, redrive).await?))
    }

    pub(super) fn is_redrive(&self, steps: Option<&[String]>, output: Option<&Payload>) -> Result<()> {
        steps.map_or(Ok(()), validate::steps)?;
        output.map_or(Ok(()), |output| self.payload("output", output))
    }
}
