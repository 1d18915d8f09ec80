//! Converts errors to gRPC statuses, which carry the error code both in `google.rpc.ErrorInfo` and in the metadata.

use std::collections::HashMap;
use std::time::Duration;

use axum::response::Response;
use tonic::metadata::{MetadataMap, MetadataValue};
use tonic::{Code as Grpc, Status};
use tonic_types::{ErrorDetails, StatusExt};

use crate::error::{Code, Error, RETRY_AFTER_SECONDS};

/// The metadata key of an error code.
const CODE_METADATA: &str = "orbit-error-code";
/// The `domain` of `ErrorInfo`.
const DOMAIN: &str = "orbit";
/// Longest message. Statuses are sent in headers, whose size is limited.
const MESSAGE_BYTES_MAX: usize = 2_048;
const DETAILS_BYTES_MAX: usize = 3_072;

/// The response to a call that failed.
pub(crate) fn response(error: &Error) -> Response {
    with_code(status(error).into_http())
}

pub(crate) fn status(error: &Error) -> Status {
    let mut information = HashMap::new();
    if let Some(text) = error.details.as_ref().map(ToString::to_string).filter(|text| text.len() <= DETAILS_BYTES_MAX) {
        information.insert("details".to_owned(), text);
    }
    let mut details = ErrorDetails::new();
    details.set_error_info(error.code.as_str(), DOMAIN, information);
    if error.code == Code::Overloaded {
        details.set_retry_info(Some(Duration::from_secs(RETRY_AFTER_SECONDS)));
    }
    let mut metadata = MetadataMap::new();
    metadata.insert(CODE_METADATA, MetadataValue::from_static(error.code.as_str()));
    Status::with_error_details_and_metadata(error.code.grpc(), cut(&error.message), details, metadata)
}

fn cut(message: &str) -> String {
    match message.char_indices().find(|(at, _)| *at >= MESSAGE_BYTES_MAX) {
        Some((at, _)) => format!("{}…", &message[..at]),
        None => message.to_owned(),
    }
}

/// Stores the error [`Code`] of a failed response in the response's extensions. An error from tonic itself, such as a
/// malformed frame, has no Orbit code, so it is converted first.
pub(super) fn with_code(mut response: Response) -> Response {
    let Some(failed) = Status::from_header_map(response.headers()).filter(|status| status.code() != Grpc::Ok) else {
        return response;
    };
    if !response.headers().contains_key(CODE_METADATA) {
        response = from_transport(&failed).into_http();
    }
    let name = response.headers().get(CODE_METADATA);
    let code = Code::ALL.iter().find(|code| name.is_some_and(|name| name == code.as_str()));
    response.extensions_mut().insert(code.copied().unwrap_or(Code::Internal));
    response
}

/// Converts an error that tonic generated to a status with an Orbit error code.
pub(crate) fn from_transport(cause: &Status) -> Status {
    if cause.metadata().contains_key(CODE_METADATA) {
        return cause.clone();
    }
    let message = cause.message();
    let (code, message) = match cause.code() {
        Grpc::Unimplemented if message.is_empty() => (Code::MethodNotAllowed, "there is no such method".to_owned()),
        Grpc::Unimplemented => (Code::UnsupportedMediaType, format!("the message cannot be read: {message}")),
        Grpc::OutOfRange | Grpc::ResourceExhausted => {
            (Code::PayloadTooLarge, format!("the message is too large: {message}"))
        }
        Grpc::Cancelled => (Code::InvalidRequest, "the request was cancelled".to_owned()),
        // Any other status means that tonic could not read the request. Orbit's own errors never get here.
        _ => (Code::InvalidRequest, format!("the message cannot be read: {message}")),
    };
    status(&Error::new(code, message))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn grpc_status_has_the_error_code_in_its_metadata_and_its_details() {
        let error = Error { details: Some(json!({"a": 1}).into()), ..Error::new(Code::Overloaded, "later") };
        let status = status(&error);
        assert_eq!(status.code(), Grpc::ResourceExhausted);
        assert_eq!(status.metadata().get(CODE_METADATA).unwrap(), "OVERLOADED");
        let details = status.get_error_details();
        let info = details.error_info().unwrap();
        assert_eq!((info.reason.as_str(), info.domain.as_str()), ("OVERLOADED", "orbit"));
        assert_eq!(info.metadata["details"], "{\"a\":1}");
        assert!(details.retry_info().is_some());
    }

    #[test]
    fn long_messages_and_details_are_cut_to_fit_into_headers() {
        let long = "ä".repeat(10_000);
        let error = Error { details: Some(json!({"faults": long}).into()), ..Error::new(Code::InvalidIr, &long) };
        let status = status(&error);
        assert!(status.message().len() <= MESSAGE_BYTES_MAX + 4);
        assert!(status.get_error_details().error_info().unwrap().metadata.is_empty());
    }
}
