//! The description of an API operation. Routing, access control, the audit log and the documentation all read it.

use crate::auth::Right;
use crate::error::Code;

/// One operation, on both protocols.
#[derive(Debug)]
pub(crate) struct Spec {
    /// The OpenAPI `operationId`. Generated clients name a method after it, so it never changes.
    pub(crate) id: &'static str,
    pub(crate) summary: &'static str,
    /// Method and path, such as `POST /v1/executions/{id}/pause`. The last parameter may have a suffix like `:start`.
    pub(crate) http: &'static str,
    /// Paths of the gRPC methods.
    pub(crate) grpc: &'static [&'static str],
    pub(crate) permission: Permission,
    pub(crate) payloads: Payloads,
    /// The action in the audit log. Every operation that changes something has one.
    pub(crate) audit: Option<&'static str>,
    /// The error codes specific to this operation, in addition to those that any request can get.
    pub(crate) errors: &'static [Code],
}

/// The users' data in an operation's responses and errors. It decides what a client with `payloads = false` gets, and
/// which reads are audited.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Payloads {
    /// There is none, so the response is passed on unchanged.
    None,
    /// Such a client gets only the fields that `api::redaction` lists.
    Redacted,
    /// The operation returns payloads or computes on them, so such a client is refused.
    Needed,
}

/// The callers that may use an operation. The permission is checked before the request's body is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Permission {
    Public,
    /// No credential is needed, but the handler requires a completion token. The request path may contain that token,
    /// so the path must be treated as secret.
    CompletionToken,
    Authenticated,
    Needs(Right),
}

impl Permission {
    /// True if the request's credential is neither needed nor checked.
    pub(crate) fn is_anonymous(self) -> bool {
        matches!(self, Self::Public | Self::CompletionToken)
    }
}

impl Spec {
    /// A placeholder spec for requests that match no operation.
    pub(crate) const fn unknown(permission: Permission) -> Self {
        Self {
            id: "",
            summary: "",
            http: "",
            grpc: &[],
            permission,
            payloads: Payloads::None,
            audit: None,
            errors: &[],
        }
    }

    pub(crate) fn method(&self) -> &'static str {
        self.http.split_once(' ').map_or("", |(method, _)| method)
    }

    pub(crate) fn path(&self) -> &'static str {
        self.http.split_once(' ').map_or("", |(_, path)| path)
    }

    /// The names of the path's parameters.
    pub(crate) fn path_parameters(&self) -> impl Iterator<Item = &'static str> {
        self.path().split('{').skip(1).filter_map(|rest| rest.split_once('}')).map(|(name, _)| name)
    }
}
