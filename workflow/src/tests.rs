//! Unit tests that span several layers.

mod extensions;
mod function;
mod stop;

// Tests allocate many small values, for which jemalloc is faster than the system allocator.
use orbit_allocator as _;
