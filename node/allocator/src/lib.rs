//! Makes jemalloc the allocator of a binary that has `use orbit_allocator as _`. Libraries must not name this crate.
//!
//! A node allocates and frees thousands of actors and log entries per second. The system allocator would take a tenth
//! of its CPU time.
//!
//! Every allocation passes through functions that are compiled in the crate that declares the allocator. This crate is
//! optimized even where the binary's own crate is not.

#[cfg(target_os = "linux")]
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;
