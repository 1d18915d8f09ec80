//! Names in the public API that both the node and the CLI use.

/// The version of the API, which every HTTP response carries in a header.
pub const API_VERSION: &str = "orbit-api/1";

/// Header of health responses that names the node's gRPC port.
pub const GRPC_PORT_HEADER: &str = "x-orbit-grpc-port";

/// The header that tells a worker why ready tasks may not be dispatched. The warning is a header because the response
/// to an empty poll has no body.
pub const WARNING_HEADER: &str = "orbit-warning";

/// Header of a repeated start: the milliseconds since the first attempt that may have reached a node.
pub const RETRY_AGE_HEADER: &str = "orbit-retry-age-ms";

/// Header of a start that a step sends: the step's idempotency key.
pub(crate) const START_KEY_HEADER: &str = "orbit-start-key";

/// The name of the sender of a webhook scheme, if that sender issues the secret itself.
pub fn secret_issuer(scheme: &str) -> Option<&'static str> {
    ["Stripe", "Slack", "Twilio"].into_iter().find(|sender| sender.eq_ignore_ascii_case(scheme))
}
