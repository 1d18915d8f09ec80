//! Unit tests that span several layers.

mod extensions;
mod function;
mod stop;
