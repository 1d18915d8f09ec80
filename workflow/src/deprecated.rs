//! Former names of public items. Each is re-exported at its original path.

#![allow(deprecated)]

#[deprecated(since = "0.5.0", note = "use `command::CommandContext`")]
#[doc(hidden)]
pub type Turn<'r> = crate::command::CommandContext<'r>;

#[deprecated(since = "0.5.0", note = "use `command::DispatchTask`")]
#[doc(hidden)]
pub type OfferTaken<'a> = crate::command::DispatchTask<'a>;

#[deprecated(since = "0.5.0", note = "use `command::DeliveryResult`")]
#[doc(hidden)]
pub type Answered<'a> = crate::command::DeliveryResult<'a>;

#[deprecated(since = "0.5.0", note = "use `state::Dispatch`")]
#[doc(hidden)]
pub type HandOver = crate::state::Dispatch;

#[deprecated(since = "0.5.0", note = "use `state::ConsumedSignal`")]
#[doc(hidden)]
pub type Taken = crate::state::ConsumedSignal;

#[deprecated(since = "0.5.0", note = "use `decide::WorkQueue`")]
#[doc(hidden)]
pub type Agenda = crate::decide::WorkQueue;

#[deprecated(since = "0.5.0", note = "use `decide::DecisionCost`")]
#[doc(hidden)]
pub type Work = crate::decide::DecisionCost;

#[deprecated(since = "0.5.0", note = "use `case::TimelineEvent`")]
#[doc(hidden)]
pub type Moment = crate::case::TimelineEvent;

#[deprecated(since = "0.5.0", note = "use `failpoint`")]
#[doc(hidden)]
pub mod plant {
    pub use crate::failpoint::{Failpoint as Plant, NAMES, is_active as planted};
}

impl crate::command::Run {
    #[deprecated(since = "0.5.0", note = "use `dispatch_of`")]
    #[doc(hidden)]
    #[must_use]
    pub fn hand_over(&self, token: &crate::command::Token) -> Option<&HandOver> {
        self.dispatch_of(token)
    }
}

impl crate::definition::Definition {
    #[deprecated(since = "0.8.0", note = "read `check_formats` from `normal_form`")]
    #[doc(hidden)]
    #[must_use]
    pub fn checks_formats(&self) -> bool {
        crate::definition::extras::DefinitionExtras::rebuild(self).check_formats
    }
}
