//! Errors of API requests, and the table of their codes.
//!
//! The API has its own codes, because the engine's `Code` enum is public and cannot gain variants. The table below
//! defines the HTTP and gRPC statuses, the OpenAPI responses and both error tables of the manual.

use std::fmt;

use http::StatusCode;
use orbit_actors::internal::BackupFault;
use serde_json::Value;

/// Seconds that a caller should wait after `OVERLOADED`.
pub const RETRY_AFTER_SECONDS: u64 = 1;

/// Each row has a meaning, a variant, a name, an HTTP status, a gRPC status, and optionally the keys of `details`.
macro_rules! codes {
    ($(
        $(#[doc = $meaning:literal])+ $variant:ident $name:literal $http:literal $grpc:ident $($details:literal)?;
    )+) => {
        /// The code of a failed request.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Code {
            $($(#[doc = $meaning])+ $variant,)+
        }

        impl Code {
            pub(crate) const ALL: &[Self] = &[$(Self::$variant,)+];

            fn row(self) -> (&'static str, u16, tonic::Code) {
                match self {
                    $(Self::$variant => ($name, $http, tonic::Code::$grpc),)+
                }
            }

            /// The meaning and the details, for the manual.
            #[cfg(test)]
            pub(crate) fn documentation(self) -> (&'static str, &'static str) {
                match self {
                    $(Self::$variant => (concat!($($meaning),+).trim(), concat!($($details)?)),)+
                }
            }
        }
    };
}

codes! {
    /// A field, a parameter or the body is invalid. The message says which.
    InvalidRequest "INVALID_REQUEST" 400 InvalidArgument;
    /// The workflow document has validation errors.
    InvalidIr "INVALID_IR" 400 InvalidArgument "`faults`: list of {`message`, `line`, `column`, `path`}";
    /// The workflow uses child workflows that are not registered.
    ChildNotRegistered "CHILD_NOT_REGISTERED" 400 FailedPrecondition "`children`: list of {`name`, `version`}";
    /// The input does not match the workflow's schema, or an attribute cannot be evaluated.
    InvalidInput "INVALID_INPUT" 400 InvalidArgument "`faults`: list of {`message`, `path`}";
    /// The id is too long, consists only of dots, or has characters outside `A-Z a-z 0-9 - _ . :`.
    InvalidExecutionId "INVALID_EXECUTION_ID" 400 InvalidArgument;
    /// The payload does not match the signal's schema.
    InvalidSignal "INVALID_SIGNAL" 400 InvalidArgument "`faults`: list of {`message`, `path`}";
    /// A worker tried to register for a built-in `orbit.…` task.
    ReservedTask "RESERVED_TASK" 400 InvalidArgument;
    /// The credential is missing or invalid.
    Unauthenticated "UNAUTHENTICATED" 401 Unauthenticated;
    /// The caller lacks a permission, or the `Host` or `Origin` header is not allowed.
    Forbidden "FORBIDDEN" 403 PermissionDenied;
    /// The execution, run, batch, backup, node, shard or route does not exist.
    NotFound "NOT_FOUND" 404 NotFound;
    /// The workflow or version is not registered, or is withdrawn.
    WorkflowNotFound "WORKFLOW_NOT_FOUND" 404 NotFound "`reason`: `WITHDRAWN`, and `version`, for a withdrawn version";
    /// The schedule does not exist.
    ScheduleNotFound "SCHEDULE_NOT_FOUND" 404 NotFound;
    /// The limit does not exist.
    LimitNotFound "LIMIT_NOT_FOUND" 404 NotFound;
    /// The webhook does not exist.
    WebhookNotFound "WEBHOOK_NOT_FOUND" 404 NotFound;
    /// The worker session does not exist. Register again and list all held tokens.
    UnknownSession "UNKNOWN_SESSION" 404 NotFound;
    /// The workflow does not declare this signal. The message lists the declared ones.
    UnknownSignal "UNKNOWN_SIGNAL" 404 NotFound;
    /// The workflow does not declare this query. The message lists the declared ones.
    UnknownQuery "UNKNOWN_QUERY" 404 NotFound;
    /// The route does not support this method (see the `allow` header), or the gRPC method does not exist.
    MethodNotAllowed "METHOD_NOT_ALLOWED" 405 Unimplemented;
    /// This workflow name and version are already registered with different content.
    DefinitionConflict "DEFINITION_CONFLICT" 409 AlreadyExists;
    /// An execution with this id has a different workflow, version or input.
    ExecutionExists "EXECUTION_EXISTS" 409 AlreadyExists;
    /// The execution has finished or is finishing, so it cannot be cancelled, paused or signalled.
    ExecutionFinished "EXECUTION_FINISHED" 409 FailedPrecondition;
    /// The execution has not finished, so it cannot be deleted or rerun.
    ExecutionRunning "EXECUTION_RUNNING" 409 FailedPrecondition;
    /// An earlier signal had the same `dedup_id` and a different payload.
    DedupConflict "DEDUP_CONFLICT" 409 AlreadyExists;
    /// A schedule with this id has other settings, or the given revision is stale.
    ScheduleConflict "SCHEDULE_CONFLICT" 409 FailedPrecondition;
    /// The limit does not have the given revision.
    LimitConflict "LIMIT_CONFLICT" 409 FailedPrecondition;
    /// A webhook with this name exists, or the given revision is stale.
    WebhookConflict "WEBHOOK_CONFLICT" 409 FailedPrecondition;
    /// The requested redrive is not possible. The message says why.
    NotRedrivable "NOT_REDRIVABLE" 409 FailedPrecondition;
    /// The execution cannot move to this version. The message names the step and the reason.
    NotMigratable "NOT_MIGRATABLE" 409 FailedPrecondition "`obstacles`: list of {`step?`, `message`}";
    /// This node or one of its seeds already belongs to a cluster or is creating one.
    ClusterExists "CLUSTER_EXISTS" 409 AlreadyExists;
    /// The operation needs a newer cluster format, or the format cannot be upgraded yet.
    ClusterFormat "CLUSTER_FORMAT" 409 FailedPrecondition;
    /// A node started from an old copy of its data, or two processes run from copies of the same data.
    StaleData "STALE_DATA" 409 FailedPrecondition;
    /// The change feed no longer has all changes after this cursor.
    CursorExpired "CURSOR_EXPIRED" 410 OutOfRange "`reason`: `RETENTION` or `OTHER_CLUSTER`";
    /// A payload or the request exceeds a size limit.
    PayloadTooLarge "PAYLOAD_TOO_LARGE" 413 OutOfRange;
    /// The content type is wrong for this route, or the body is compressed.
    UnsupportedMediaType "UNSUPPORTED_MEDIA_TYPE" 415 InvalidArgument;
    /// The query's expression failed on the current state.
    ExpressionError "EXPRESSION_ERROR" 422 FailedPrecondition;
    /// A file of a backup is truncated or altered, or the node lacks its key.
    BackupDamaged "BACKUP_DAMAGED" 422 DataLoss;
    /// A queue or disk is full, or the caller is over its limit. The request had no effect.
    Overloaded "OVERLOADED" 429 ResourceExhausted "`reason`: `DISK_FULL`, for a full disk";
    /// The node hit an internal error. See its log.
    Internal "INTERNAL" 500 Internal;
    /// Stored data cannot be read.
    StorageError "STORAGE_ERROR" 500 Internal;
    /// The backup target is unreachable or full, refuses the request, or is not shared by all nodes.
    BackupTarget "BACKUP_TARGET" 502 FailedPrecondition;
    /// The shard has no leader, the node is starting, stopping or cut off, or the caller's permissions have just
    /// changed. The request had no effect.
    NoLeader "NO_LEADER" 503 Unavailable;
    // Use the gRPC status `Unknown`, because gRPC libraries retry `Unavailable` automatically, which is unsafe for a
    // request without an id.
    /// The request may or may not have taken effect.
    OutcomeUnknown "OUTCOME_UNKNOWN" 503 Unknown "`execution_id`";
}

impl Code {
    pub fn as_str(self) -> &'static str {
        self.row().0
    }

    pub(crate) fn http(self) -> StatusCode {
        StatusCode::from_u16(self.row().1).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
    }

    pub(crate) fn grpc(self) -> tonic::Code {
        self.row().2
    }
}

impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl From<orbit_actors::error::Code> for Code {
    fn from(code: orbit_actors::error::Code) -> Self {
        Self::ALL.iter().copied().find(|known| known.as_str() == code.as_str()).unwrap_or(Self::Internal)
    }
}

/// A failed request. It had no effect, unless the code is [`Code::OutcomeUnknown`].
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
#[error("{code}: {message}")]
pub struct Error {
    pub code: Code,
    /// The problem and its remedy, for people.
    pub message: String,
    /// A JSON object for programs.
    pub(crate) details: Option<Box<Value>>,
}

impl Error {
    pub fn new(code: Code, message: impl Into<String>) -> Self {
        Self { code, message: message.into(), details: None }
    }

    pub(crate) fn invalid(message: impl Into<String>) -> Self {
        Self::new(Code::InvalidRequest, message)
    }
}

impl From<orbit_actors::error::Error> for Error {
    fn from(error: orbit_actors::error::Error) -> Self {
        match BackupFault::of(&error) {
            Some(BackupFault::Target | BackupFault::Missing) => Self::new(Code::BackupTarget, error.message),
            Some(BackupFault::Damaged | BackupFault::Purged) => Self::new(Code::BackupDamaged, error.message),
            None => Self { code: error.code.into(), message: error.message, details: error.details },
        }
    }
}

pub(crate) type Result<T, E = Error> = std::result::Result<T, E>;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn api_error_codes_include_every_engine_error_code() {
        let released = Code::ALL.iter().filter_map(|code| orbit_actors::error::Code::of_wire(code.as_str()));
        assert_eq!(released.filter(|code| Code::from(*code).as_str() == code.as_str()).count(), 32);
    }
}
