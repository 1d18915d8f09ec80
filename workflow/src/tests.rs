//! Unit tests that span several layers.

mod extensions;
mod function;
mod stop;

/// Tests allocate many small values, for which jemalloc is faster than the system allocator.
#[cfg(target_os = "linux")]
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;
