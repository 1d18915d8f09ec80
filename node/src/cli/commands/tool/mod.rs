//! Commands about the program itself, and the benchmark.

pub(crate) mod bench;
pub(crate) mod completion;
pub(crate) mod man;
pub(crate) mod proto;
pub(crate) mod version;
