//! The command line, and the released names of the node that it starts.
//!
//! The binary is made of these crates. Each depends only on those listed after it:
//!
//! - this crate has the commands, in [`cli`]
//! - `orbit-bench`, in `bench/`, measures a node from outside
//! - `orbit-client`, in `client/`, is the HTTP client of the commands
//! - `orbit-server`, in `server/`, is the node. [`server`], [`config`] and [`builtin`] are its modules.
//!
//! They are separate so that a build optimizes only the code that serves or generates load, and so that an edit of a
//! command compiles nothing else. Generic and `async` functions are compiled in the crate that calls them, so a command
//! enters the server and the benchmark only through functions that are neither.

#![warn(unreachable_pub)]

pub mod cli;

#[allow(deprecated)]
#[doc(hidden)]
pub use orbit_server::gateway;
pub use orbit_server::{builtin, config, server};
