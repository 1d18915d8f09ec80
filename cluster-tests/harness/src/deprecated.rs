//! Former names of public items. Each is re-exported at its original path.

#![allow(deprecated)]

#[deprecated(since = "0.5.0", note = "use `load::RetryingClient`")]
#[doc(hidden)]
pub type Patient = crate::load::RetryingClient;

#[deprecated(since = "0.5.0", note = "use `load::Response`")]
#[doc(hidden)]
pub type Answer = crate::load::Response;
