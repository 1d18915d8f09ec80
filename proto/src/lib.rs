//! The protobuf messages and gRPC services of release 0.7.0. These types never change, and work with every later node.
//!
//! - [`store`]: log entries and state rows
//! - [`history`]: stored events
//! - [`peer`]: Raft traffic between nodes
//! - [`engine`]: the values of the engine's rows
//! - [`worker`]: the worker API
//! - [`api`]: the client API
//! - [`node`]: calls between nodes, above Raft
//!
//! The files in `proto/` document every field. To use fields and methods that were added after 0.7.0, generate your own
//! code from [`PUBLIC`].

#![warn(missing_docs)]

pub use generated::api::v1 as api;
pub use generated::engine::v1 as engine;
pub use generated::history::v1 as history;
pub use generated::node::v1 as node;
pub use generated::peer::v1 as peer;
pub use generated::store::v1 as store;
pub use generated::worker::v1 as worker;

/// The `.proto` files of release 0.7.0 as an encoded `FileDescriptorSet` without comments.
pub const DESCRIPTORS: &[u8] = include_bytes!("../../compat/0.7.0/descriptor.binpb");

/// The current `.proto` files of workers and clients, with their import paths. They import no other files.
pub const PUBLIC: [(&str, &str); 2] = [
    ("orbit/worker/v1/worker.proto", include_str!("../proto/orbit/worker/v1/worker.proto")),
    ("orbit/api/v1/orbit.proto", include_str!("../proto/orbit/api/v1/orbit.proto")),
];

/// The modules nest like the packages, because generated code refers to other packages through `super`.
#[allow(missing_docs, missing_debug_implementations, clippy::all)]
mod generated {
    pub mod store {
        pub mod v1 {
            tonic::include_proto!("orbit.store.v1");
        }
    }
    pub mod history {
        pub mod v1 {
            tonic::include_proto!("orbit.history.v1");
        }
    }
    pub mod peer {
        pub mod v1 {
            tonic::include_proto!("orbit.peer.v1");
        }
    }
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
