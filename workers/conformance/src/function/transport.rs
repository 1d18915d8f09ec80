//! Keeps updates open until they have a response, and sends it on the stream or as the reply of `UpdateFunction`.

use std::time::Duration;

use orbit_wire::worker::result::Result as Outcome;
use orbit_wire::worker::{Ack, NodeMessage, UpdateFunctionRequest, UpdateFunctionResponse};
use tokio::sync::oneshot;
use tokio::time::Instant;
use tonic::{Code, Status};

use crate::cluster::{Cluster, status};
use crate::transcript::{describe_response, describe_update, token_of};

/// Shortens `wait_ms`, so that a worker that awaits an empty response stays within the kit's time limits.
const WAIT_MS_MAX: u64 = 1_000;
const REFUSAL: &str = "the kit refuses this update";

pub(crate) enum Responder {
    Stream(usize),
    Unary(oneshot::Sender<Result<UpdateFunctionResponse, Status>>),
}

/// A request without a response so far.
pub(crate) struct OpenUpdate {
    pub request: UpdateFunctionRequest,
    responder: Responder,
    expires: Instant,
}

impl OpenUpdate {
    pub fn has_entries(&self) -> bool {
        !self.request.entries.is_empty()
    }
}

impl Cluster {
    pub fn receive_update(&mut self, request: UpdateFunctionRequest, responder: Responder) {
        if self.violation.is_some() || !self.function.has_started() {
            return;
        }
        self.respond_to_updates();
        self.transcript.record(format!("worker: {}", describe_update(&request)));
        if self.function.is_current(&request.token)
            && let Err(rule) = self.function.check(&request, &self.updates)
        {
            self.violate(rule);
            return;
        }
        let expires = Instant::now() + Duration::from_millis(request.wait_ms.min(WAIT_MS_MAX));
        self.updates.push(OpenUpdate { request, responder, expires });
        self.respond_to_updates();
    }

    /// Acknowledges a result if it is that of an activation or inline step.
    pub fn receive_function_result(&mut self, stream: usize, outcome: &Outcome) {
        if self.function.report(outcome) {
            let ack = Ack { token: token_of(outcome).to_owned(), accepted: true, ..Ack::default() };
            self.send(stream, NodeMessage { acks: vec![ack], ..NodeMessage::default() });
        }
    }

    /// Sends all responses that are due. It runs after every message, so heartbeats serve as the timer for `wait_ms`.
    pub fn respond_to_updates(&mut self) {
        let mut updates = std::mem::take(&mut self.updates);
        updates.retain(|update| match &update.responder {
            Responder::Stream(index) => self.streams[*index].is_open(),
            Responder::Unary(sender) => !sender.is_closed(),
        });
        // Entries go first, so that the other requests see their results.
        updates.sort_by_key(|update| !update.has_entries());
        for update in updates {
            match self.function.update(&update.request) {
                Ok(Some(response)) if !is_empty(&response) || Instant::now() >= update.expires => {
                    self.respond(update, response);
                }
                Ok(_) => self.updates.push(update),
                Err(rule) => drop(self.violate(rule)),
            }
        }
    }

    /// Responds to all open requests with an error.
    pub fn refuse_updates(&mut self, grpc: Code, code: &'static str) {
        for update in std::mem::take(&mut self.updates) {
            if let Responder::Unary(sender) = update.responder {
                self.transcript.record(format!("node: fails UpdateFunction with {code}"));
                let _ = sender.send(Err(status(grpc, code, REFUSAL)));
            } else {
                let (error_code, error_message) = (Some(code.to_owned()), Some(REFUSAL.to_owned()));
                self.respond(update, UpdateFunctionResponse { error_code, error_message, ..Default::default() });
            }
        }
    }

    fn respond(&mut self, update: OpenUpdate, mut response: UpdateFunctionResponse) {
        response.request_id = update.request.request_id;
        match update.responder {
            Responder::Stream(index) => {
                self.send(index, NodeMessage { function_responses: vec![response], ..NodeMessage::default() });
            }
            Responder::Unary(sender) => {
                self.transcript.record(format!("node: {}", describe_response(&response)));
                let _ = sender.send(Ok(response));
            }
        }
    }
}

fn is_empty(response: &UpdateFunctionResponse) -> bool {
    response.steps.is_empty() && response.tasks.is_empty() && response.applied == 0 && !response.ended
}
