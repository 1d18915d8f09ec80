//! The `orbit` binary. Its commands are in [`orbit_node::cli`], one per file.

use std::process::ExitCode;

#[cfg(feature = "jemalloc")]
use orbit_allocator as _;

fn main() -> ExitCode {
    orbit_node::cli::run()
}
