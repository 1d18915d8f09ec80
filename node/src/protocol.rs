//! Names in the public API that both the node and the CLI use.

/// The version of the API. Every HTTP response has it.
pub const API_VERSION: &str = "orbit-api/1";

/// Header of health responses that names the node's gRPC port.
pub(crate) const GRPC_PORT_HEADER: &str = "x-orbit-grpc-port";

/// Header that tells a worker why ready tasks may not be dispatched. An empty poll has no body for a field.
pub(crate) const WARNING_HEADER: &str = "orbit-warning";
