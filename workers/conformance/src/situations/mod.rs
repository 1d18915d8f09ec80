//! The situations (conformance scenarios). Each is a script that returns a description of the worker's behaviour: as
//! `Ok` if the behaviour was correct, and as `Err` otherwise.
//!
//! A slow or stalled machine must never make a correct worker fail. Scripts therefore order events with files and
//! heartbeats, and assert lower bounds on time. Where an upper bound is needed, the worker has to meet it in only one
//! of [`TRIALS`] trials.

mod cancellation;
mod connection;
mod delivery;
mod functions;
mod heartbeats;
mod results;
mod shutdown;

use std::fmt;

use futures::future::BoxFuture;

use crate::cluster::TASK_VERSION;
use crate::fixture::{Fixture, Step};
use crate::function::EXTENDED_VERSION;

const TRIALS: usize = 5;

type Verdict = Step<String>;

pub(crate) struct Situation {
    pub name: &'static str,
    pub expected: &'static str,
    pub script: fn(&mut Fixture) -> BoxFuture<'_, Verdict>,
}

/// The number of a situation, such as `14` or `F3`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Number {
    Worker(usize),
    Function(usize),
}

impl Number {
    pub fn is_function(self) -> bool {
        matches!(self, Self::Function(_))
    }

    /// The version of `interpret` that the situation needs, if any.
    pub fn function_version(self) -> Option<&'static str> {
        match self {
            Self::Worker(_) => None,
            Self::Function(number) if number <= functions::SITUATIONS.len() => Some(TASK_VERSION),
            Self::Function(_) => Some(EXTENDED_VERSION),
        }
    }
}

impl fmt::Display for Number {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Worker(number) => number.fmt(formatter),
            Self::Function(number) => write!(formatter, "F{number}"),
        }
    }
}

/// The situations of both protocols.
pub(crate) fn numbered() -> impl Iterator<Item = (Number, &'static Situation)> {
    let functions = functions::SITUATIONS.iter().chain(functions::EXTENDED_SITUATIONS);
    (1..).map(Number::Worker).zip(SITUATIONS).chain((1..).map(Number::Function).zip(functions))
}

/// The situations of the worker protocol. Each one's number is its position in this list, counted from 1.
pub(crate) const SITUATIONS: &[Situation] = &[
    Situation {
        name: "no-node",
        expected: "keeps trying to connect, with jitter",
        script: |kit| Box::pin(connection::no_node(kit)),
    },
    Situation {
        name: "hello-refused",
        expected: "exits with a non-zero status and prints the node's message",
        script: |kit| Box::pin(connection::hello_refused(kit)),
    },
    Situation {
        name: "node-killed",
        expected: "resumes its session on the other node and lists all tokens",
        script: |kit| Box::pin(connection::node_killed(kit)),
    },
    Situation {
        name: "unknown-session",
        expected: "registers without a session id and lists all tokens",
        script: |kit| Box::pin(connection::unknown_session(kit)),
    },
    Situation {
        name: "drain",
        expected: "moves to the other node and runs its task once",
        script: |kit| Box::pin(connection::drain(kit)),
    },
    Situation {
        name: "silent-stream",
        expected: "leaves a silent stream, unless the node sent no limit headers",
        script: |kit| Box::pin(connection::silent_stream(kit)),
    },
    Situation {
        name: "backoff",
        expected: "lengthens its pauses while streams end right after the welcome",
        script: |kit| Box::pin(connection::backoff(kit)),
    },
    Situation {
        name: "receipt",
        expected: "sends a receipt within 2 s while a handler blocks",
        script: |kit| Box::pin(delivery::receipt(kit)),
    },
    Situation {
        name: "slots",
        expected: "offers exactly its free slots, also after reconnects",
        script: |kit| Box::pin(delivery::slots(kit)),
    },
    Situation {
        name: "duplicate-token",
        expected: "runs a task once if its token arrives again, and returns the slot",
        script: |kit| Box::pin(delivery::duplicate_token(kit)),
    },
    Situation {
        name: "unknown-task",
        expected: "reports NO_HANDLER for an unknown task or version",
        script: |kit| Box::pin(delivery::unknown_task(kit)),
    },
    Situation {
        name: "invalid-input",
        expected: "reports a final INVALID_INPUT that names the field",
        script: |kit| Box::pin(delivery::invalid_input(kit)),
    },
    Situation {
        name: "large-integer",
        expected: "returns 64-bit integers and non-ASCII text unchanged",
        script: |kit| Box::pin(delivery::large_integer(kit)),
    },
    Situation {
        name: "lost-ack",
        expected: "resends the same bytes after a reconnect",
        script: |kit| Box::pin(results::lost_ack(kit)),
    },
    Situation {
        name: "retryable-ack",
        expected: "pauses and resends after NO_LEADER, OVERLOADED and OUTCOME_UNKNOWN",
        script: |kit| Box::pin(results::retryable_ack(kit)),
    },
    Situation {
        name: "rejected-result",
        expected: "forgets the token of a result that was not accepted",
        script: |kit| Box::pin(results::rejected_result(kit)),
    },
    Situation {
        name: "large-output",
        expected: "reports OUTPUT_TOO_LARGE once for an output above the node's limit",
        script: |kit| Box::pin(results::large_output(kit)),
    },
    Situation {
        name: "split-results",
        expected: "splits large results over messages within the node's limit",
        script: |kit| Box::pin(results::split_results(kit)),
    },
    Situation {
        name: "invalid-output",
        expected: "reports INVALID_OUTPUT for an output that is not JSON",
        script: |kit| Box::pin(results::invalid_output(kit)),
    },
    Situation {
        name: "exception",
        expected: "reports a retryable UNHANDLED_ERROR with an unknown outcome",
        script: |kit| Box::pin(results::exception(kit)),
    },
    Situation {
        name: "typed-failure",
        expected: "reports every field of a failure unchanged",
        script: |kit| Box::pin(results::typed_failure(kit)),
    },
    Situation {
        name: "heartbeat-tokens",
        expected: "lists running and unacknowledged tasks in heartbeats",
        script: |kit| Box::pin(heartbeats::heartbeat_tokens(kit)),
    },
    Situation {
        name: "blocked-handler",
        expected: "keeps sending heartbeats while a handler blocks",
        script: |kit| Box::pin(heartbeats::blocked_handler(kit)),
    },
    Situation {
        name: "last-details",
        expected: "sends the last details no later than the failure, and passes them on",
        script: |kit| Box::pin(heartbeats::last_details(kit)),
    },
    Situation {
        name: "cancel",
        expected: "cancels the handler within 1 s and reports STOPPED",
        script: |kit| Box::pin(cancellation::cancel(kit)),
    },
    Situation {
        name: "ignored-cancel",
        expected: "keeps the slot of a handler that ignores a cancel, and reports its success",
        script: |kit| Box::pin(cancellation::ignored_cancel(kit)),
    },
    Situation {
        name: "local-timeout",
        expected: "cancels a handler after timeout_ms without a node",
        script: |kit| Box::pin(cancellation::local_timeout(kit)),
    },
    Situation {
        name: "shutdown",
        expected: "on SIGTERM offers no slots, finishes, awaits acks, unregisters and exits with 0",
        script: |kit| Box::pin(shutdown::shutdown(kit)),
    },
    Situation {
        name: "shutdown-offline",
        expected: "on SIGTERM without a node exits with 0 after the grace period",
        script: |kit| Box::pin(shutdown::shutdown_offline(kit)),
    },
    Situation {
        name: "session-file",
        expected: "resumes its session with no tokens after SIGKILL",
        script: |kit| Box::pin(shutdown::session_file(kit)),
    },
    Situation {
        name: "proxy-error",
        expected: "keeps trying after a status without an Orbit error code",
        script: |kit| Box::pin(connection::proxy_error(kit)),
    },
    Situation {
        name: "retry-after",
        expected: "reports the delay that a failure requests",
        script: |kit| Box::pin(results::retry_after(kit)),
    },
];
