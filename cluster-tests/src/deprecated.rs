//! Former names of public items. Each is re-exported at its original path.

#![allow(deprecated)]

#[deprecated(since = "0.5.0", note = "use `history::TaskToken`")]
#[doc(hidden)]
pub type HandOver = crate::history::TaskToken;

#[deprecated(since = "0.5.0", note = "use `replica::LogPosition`")]
#[doc(hidden)]
pub type Place = crate::replica::LogPosition;

#[deprecated(since = "0.5.0", note = "use `check_generic`")]
#[doc(hidden)]
pub use crate::check_generic as whatever_it_does;

#[deprecated(since = "0.5.0", note = "use `dispatch`")]
#[doc(hidden)]
pub mod hand_over {
    pub use crate::dispatch::*;
}

#[deprecated(since = "0.5.0", note = "use `timeouts`")]
#[doc(hidden)]
pub mod patience {
    pub use crate::timeouts::*;
}

#[deprecated(since = "0.5.0", note = "use `messages`")]
#[doc(hidden)]
pub mod post {
    pub use crate::messages::*;
}
