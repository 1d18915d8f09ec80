//! The current protobuf messages and gRPC services, generated from the files in `proto/proto/`.
//!
//! This crate is internal: its Rust types change whenever a message gains a field or a service gains a method. On the
//! wire and on disk, a released field never changes its number, type or meaning. `orbit-proto` has the released types.
//!
//! - [`store`]: log entries and state rows
//! - [`peer`]: Raft traffic between nodes
//! - [`engine`]: the values of the engine's rows
//! - [`worker`]: the worker API
//! - [`api`]: the client API
//! - [`node`]: calls between nodes, above Raft
//!
//! [`store`] and [`peer`] cannot grow, because public signatures of `orbit-raft` contain them. They carry the other
//! messages as opaque bytes.

pub use generated::api::v1 as api;
pub use generated::engine::v1 as engine;
pub use generated::node::v1 as node;
pub use generated::worker::v1 as worker;
pub use orbit_proto::{PUBLIC, peer, store};

/// All `.proto` files as an encoded `FileDescriptorSet`. Only the client API keeps its comments.
pub const DESCRIPTORS: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/descriptors.binpb"));

/// The modules nest like the packages, because generated code refers to other packages through `super`.
#[allow(missing_docs, missing_debug_implementations, clippy::all)]
mod generated {
    pub mod engine {
        pub mod v1 {
            tonic::include_proto!("orbit.engine.v1");
        }
    }
    pub mod worker {
        pub mod v1 {
            tonic::include_proto!("orbit.worker.v1");
        }
    }
    pub mod api {
        pub mod v1 {
            tonic::include_proto!("orbit.api.v1");
        }
    }
    pub mod node {
        pub mod v1 {
            tonic::include_proto!("orbit.node.v1");
        }
    }
}
