//! The `orbit` binary. Its commands are in [`orbit_node::cli`], one per file.

use std::process::ExitCode;

/// The binary uses jemalloc, because a node allocates and frees thousands of actors and log entries per second. The
/// system allocator would take a tenth of the node's CPU time.
#[cfg(all(feature = "jemalloc", target_os = "linux"))]
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

fn main() -> ExitCode {
    orbit_node::cli::run()
}
