//! Items that only Orbit's own crates use. They are not covered by the compatibility promise.

pub use crate::backup::{GroupRebuild, RowChunk, export_rows};
pub use crate::disk::blocking::block_in_place;
pub use crate::disk::rocks_options::StorageOptions;
pub use crate::group::membership::MembershipChange;
pub use crate::handle::BlockingPool;
pub use crate::handle::group::GroupHandle;
pub use crate::handle::node::{CallerHandle, NodeHandle, start_production};
pub use crate::handle::snapshot::{PendingSnapshot, SnapshotHandle};
pub use crate::identity::directory::create_data_dir;
pub use crate::log_retention::ArchivePin;
pub use crate::network::grpc::GrpcConnector;
pub use crate::node::options::NodeOptions;
pub use crate::part_kind::PartKind;
pub use crate::registry::{ReplicaRecord, record as replica_record};
