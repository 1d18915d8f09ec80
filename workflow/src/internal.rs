//! Items that only Orbit's own crates use. They are not covered by the compatibility promise.

pub use crate::rfc3339::parse_rfc3339_ms;
