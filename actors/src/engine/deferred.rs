//! Operations on tasks that an outside system completes.

use workflow::command::Token;
use workflow::value::Payload;

use super::EngineCore;
use super::workers::{parse, task_error};
use crate::api::{Fail, ResultAnswer};
use crate::error::{Code, Error, Result};
use crate::execution::request::{Callback, TaskOutcome};
use crate::execution::{Request, Response};
use crate::failure::unexpected_response;
use crate::format;
use crate::storage::completions::CompletionToken;

impl EngineCore {
    /// Returns the completion token of a running task, and creates it if the attempt has none.
    pub async fn completion_token(&self, token: &str) -> Result<String> {
        let token = self.deferrable(token)?.ok_or_else(|| Error::new(Code::NotFound, "unknown task token"))?;
        let id = token.execution_id.clone();
        match self.shard(&id)?.request(&id, Request::CreateCompletionToken(token)).await? {
            Response::CompletionToken(token) => Ok(token),
            _ => Err(unexpected_response()),
        }
    }

    /// Reports that a task was handed to an outside system.
    pub async fn defer(&self, token: &str) -> Result<ResultAnswer> {
        self.router()?.send_result(self.deferrable(token)?, None, 0, |token, _| Request::Defer(token)).await
    }

    /// Completes a task by its completion token.
    pub async fn complete_deferred(&self, token: &str, output: Payload) -> Result<ResultAnswer> {
        self.send_callback(token, TaskOutcome::Success(output)).await
    }

    /// Fails a task by its completion token.
    pub async fn fail_deferred(&self, request: Fail) -> Result<ResultAnswer> {
        let outcome = TaskOutcome::Failure { error: task_error(&request)?, unknown: request.unknown };
        self.send_callback(&request.token, outcome).await
    }

    fn deferrable(&self, token: &str) -> Result<Option<Token>> {
        let Some(token) = parse(token)? else { return Ok(None) };
        self.shard(&token.execution_id)?.require_format(format::CALLBACKS).map(|()| Some(token))
    }

    async fn send_callback(&self, token: &str, outcome: TaskOutcome) -> Result<ResultAnswer> {
        let token = CompletionToken::parse(token)?;
        let id = token.attempt.execution_id.clone();
        let shard = self.shard(&id)?;
        // Callbacks need no credential, so a wrong token must not reach the shard actor, which would load the
        // execution.
        shard.verify_completion_token(&token).await?;
        match shard.request(&id, Request::Callback(Box::new(Callback { token, outcome }))).await? {
            Response::Result(answer) => Ok(ResultAnswer { tasks: None, ..answer }),
            _ => Err(unexpected_response()),
        }
    }
}
