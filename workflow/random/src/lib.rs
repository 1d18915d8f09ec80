//! Random workflow documents that cover every step kind and attribute, for the property tests of `workflow` and for
//! cluster simulations.

#![warn(missing_docs)]

#[doc(hidden)]
pub mod business;
mod document;
pub mod schema;
#[doc(hidden)]
pub mod sizes;
mod tape;

pub use document::{compensate, frame, random};
pub use tape::Tape;
