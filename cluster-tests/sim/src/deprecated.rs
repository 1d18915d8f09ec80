//! Former names of public items. Each is re-exported at its original path.

#![allow(deprecated)]

#[deprecated(since = "0.5.0", note = "use `faults::ScheduledFault`")]
#[doc(hidden)]
pub type Trouble = crate::faults::ScheduledFault;

#[deprecated(since = "0.5.0", note = "use `environment`")]
#[doc(hidden)]
pub mod ground {
    pub use crate::environment::*;
}
