//! A handler's side of deferred completion.

use std::fmt;

use crate::{Client, Context, Error, Failure};

/// The origin of a task's completion token.
#[derive(Clone, Default)]
pub(crate) enum TokenSource {
    Cluster {
        client: Client,
        task_token: String,
    },
    #[default]
    Test,
}

/// Omits the task token.
impl fmt::Debug for TokenSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TokenSource").finish_non_exhaustive()
    }
}

#[derive(Debug, Default)]
pub(crate) struct Deferral {
    pub(crate) source: TokenSource,
    has_token: bool,
    is_requested: bool,
}

impl Context {
    /// Requests a secret with which an outside system can complete or fail this attempt.
    ///
    /// Every delivery of the attempt gets the same one. Transient errors are retried for 30 s.
    pub async fn completion_token(&self) -> Result<String, Error> {
        let source = self.progress().deferral.source.clone();
        let token = match source {
            TokenSource::Cluster { client, task_token } => client.create_completion_token(task_token).await?,
            TokenSource::Test => "test".to_owned(),
        };
        self.progress().deferral.has_token = true;
        Ok(token)
    }

    /// Leaves the task open when the handler returns `Ok`: its slot is freed, and its output is ignored.
    ///
    /// Fails with `NO_COMPLETION_TOKEN` unless [`completion_token`](Self::completion_token) has succeeded.
    pub fn defer(&self) -> Result<(), Failure> {
        let mut progress = self.progress();
        if !progress.deferral.has_token {
            let message = "get the completion token and hand it over before deferring the task";
            return Err(Failure::new("NO_COMPLETION_TOKEN", message).non_retryable().unknown());
        }
        progress.deferral.is_requested = true;
        Ok(())
    }

    pub(crate) fn is_deferred(&self) -> bool {
        self.progress().deferral.is_requested
    }
}
