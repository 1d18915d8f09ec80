//! The parts of the released API that have released events. They omit newer events and fields, so Orbit itself uses
//! none of them. Each is re-exported at its released path.

pub(crate) mod engine;
pub(crate) mod history;
