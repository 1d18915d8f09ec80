//! The identity of a data directory.
//!
//! ```text
//!   <data>/IDENTITY    "ORBITID" │ format u8 = 1 │ length u32 │ protobuf │ XXH3-64 of all before, u64    big-endian
//!   <data>/STARTS      the start count, in decimal; then the UUIDs of the latest processes, newest first
//!   <data>/STALE       the reason why a peer rejected this data as stale; blocks further starts
//!   <data>/log/        RocksDB, with the same record in a row of its own
//!   <data>/state/      RocksDB, with the same record in a row of its own
//! ```
//!
//! A node's votes and entries are on its disk, so the disk defines the node. The identity is stored in a file and in
//! both databases, and the directory is not opened unless all three agree. Nothing is ever deleted or recreated as a
//! repair: a missing file counts as damage.
//!
//! Creation writes the file `CREATING`, then the databases, then `IDENTITY`, and finally removes `CREATING`. A
//! directory with `CREATING` but no `IDENTITY` may be created again, because it holds no votes or entries yet.

pub(crate) mod directory;
pub(crate) mod staging;

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use orbit_proto::store;
use prost::Message;
use uuid::Uuid;
use xxhash_rust::xxh3::xxh3_64;

use self::directory::{is_empty, read_if_there, write_synced};
use crate::advice::REPLACE_NODE;
use crate::disk::{Batch, Disk, IfMissing, RocksDisk, RocksRole, StorageOptions, View};
use crate::log_store::key::{decode, encode};
use crate::state_store::key;
use crate::types::NodeId;

pub use crate::start::Start;

const MAGIC: &[u8; 8] = b"ORBITID\x01";

/// The identity of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Identity {
    /// The cluster.
    pub cluster: Uuid,
    /// The node id.
    pub node: NodeId,
    /// The incarnation. A node that lost its disk gets a new one and counts as a different node, even under the same
    /// name.
    pub incarnation: Uuid,
}

/// Maximum number of process ids that a node stores.
const REMEMBERED_MAX: usize = 64;

/// A data directory cannot be opened or created. Nothing in it was changed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// There is no data.
    #[error("{path} contains no Orbit data; create it first, or check the path")]
    Missing {
        /// The directory.
        path: PathBuf,
    },
    /// The directory is not empty, but has no identity.
    #[error(
        "{path} is not empty and has no readable IDENTITY; check the path, because a new node needs an empty \
         directory. If it holds a node's data, that data is damaged: {REPLACE_NODE}"
    )]
    NotEmpty {
        /// The directory.
        path: PathBuf,
    },
    /// The identity cannot be read.
    #[error("{} {}", .path.display(), describe_damage(.reason))]
    Damaged {
        /// The file or database.
        path: PathBuf,
        /// A description of the problem.
        reason: String,
    },
    /// The data belongs to another cluster.
    #[error("{path} belongs to cluster {found}, not to {expected}; check the path, or the cluster to join")]
    OtherCluster {
        /// The directory.
        path: PathBuf,
        /// The cluster that the data belongs to.
        found: Uuid,
        /// The expected cluster.
        expected: Uuid,
    },
    /// A database belongs to a different node than its directory.
    #[error(
        "{path} belongs to node {found:?}, but its parent directory belongs to {expected:?}; check the mounts. If \
         this node's own database is gone: {REPLACE_NODE}"
    )]
    Mixed {
        /// The database.
        path: PathBuf,
        /// The identity in the database.
        found: Identity,
        /// The identity of the directory.
        expected: Identity,
    },
    /// The directory already holds a node's data.
    #[error("{path} already contains the data of node {}; open it instead", .found.node)]
    Exists {
        /// The directory.
        path: PathBuf,
        /// The identity of that node.
        found: Identity,
    },
    /// A database cannot be opened.
    #[error("{path} cannot be opened: {source}")]
    Disk {
        /// The database.
        path: PathBuf,
        /// The cause.
        source: crate::disk::Error,
    },
    /// The data is stale: a peer has seen this node run with newer data.
    #[error("STALE_DATA: {0}")]
    Stale(String),
    /// A file cannot be read or written.
    #[error("{path} cannot be read or written: {source}; check the disk, its free space and permissions")]
    Io {
        /// The file.
        path: PathBuf,
        /// The cause.
        source: io::Error,
    },
}

/// The reason in [`Error::Damaged`] that marks an interrupted recovery. It is not a variant of its own, because the
/// released enum cannot grow.
const INTERRUPTED_RECOVERY: &str = "a recovery was interrupted";

/// The error for a directory whose recovery must be completed. `nodes` lists the survivors, if there are several.
pub(crate) fn interrupted_recovery(path: &Path, nodes: Option<&str>) -> Error {
    let others = nodes.map(|nodes| format!(", and with exactly the directories of nodes {nodes}")).unwrap_or_default();
    Error::Damaged { path: path.to_owned(), reason: format!("{INTERRUPTED_RECOVERY}{others}") }
}

fn describe_damage(reason: &str) -> String {
    match reason.strip_prefix(INTERRUPTED_RECOVERY) {
        Some(others) => format!(
            "is incomplete, because {INTERRUPTED_RECOVERY}; delete nothing, and run `orbit cluster recover` on it \
             again, without --dry-run{others}"
        ),
        None => format!("is damaged ({reason}); {REPLACE_NODE}"),
    }
}

/// The open databases of a node, with verified identities.
#[derive(Debug)]
pub struct Storage {
    /// The node's identity.
    pub identity: Identity,
    /// The log database.
    pub log: RocksDisk,
    /// The state database.
    pub state: RocksDisk,
}

impl Storage {
    /// Creates the data of a new node in an empty or missing directory.
    pub fn create(path: &Path, identity: Identity) -> Result<Self, Error> {
        StorageOptions::default().create(path, identity)
    }

    /// Opens the data of a node. If `cluster` is given, the data must belong to that cluster.
    pub fn open(path: &Path, cluster: Option<Uuid>) -> Result<Self, Error> {
        StorageOptions::default().open(path, cluster)
    }

    /// Opens existing data, or creates it with `identity` if the directory is empty or missing.
    pub fn open_or_create(path: &Path, identity: impl FnOnce() -> Identity) -> Result<Self, Error> {
        StorageOptions::default().open_or_create(path, identity)
    }
}

impl StorageOptions {
    /// See [`Storage::create`].
    pub fn create(self, path: &Path, identity: Identity) -> Result<Storage, Error> {
        staging::install_restore(path)?;
        if let Some(found) = read_identity(path)? {
            return Err(Error::Exists { path: path.to_owned(), found });
        }
        let creating = path.join("CREATING");
        if !is_empty(path)? && !creating.exists() {
            return Err(Error::NotEmpty { path: path.to_owned() });
        }
        let failed = |source| Error::Io { path: path.to_owned(), source };
        directory::create_data_dir(path).map_err(failed)?;
        staging::discard_restore(path)?;
        write_synced(&creating, b"")?;
        let open = |name: &str, role| {
            let path = path.join(name);
            let open = || {
                let disk = RocksDisk::open_with(&path, role, IfMissing::Create, self)?;
                let mut batch = Batch::default();
                batch.put(key::identity(), encode(&record(&identity)));
                disk.write(batch)?;
                futures::executor::block_on(disk.sync())?;
                Ok(disk)
            };
            open().map_err(|source| Error::Disk { path: path.clone(), source })
        };
        let (log, state) = (open("log", RocksRole::Log)?, open("state", RocksRole::State)?);
        write_synced(&path.join("IDENTITY"), &file(&identity))?;
        fs::remove_file(&creating).map_err(failed)?;
        Ok(Storage { identity, log, state })
    }

    /// See [`Storage::open`].
    pub fn open(self, path: &Path, cluster: Option<Uuid>) -> Result<Storage, Error> {
        staging::install_restore(path)?;
        if let Some((_, nodes)) = staging::prepared_recovery(path)? {
            return Err(interrupted_recovery(path, Some(&nodes)));
        }
        let Some(identity) = read_identity(path)? else {
            let path = path.to_owned();
            if staging::interrupted_swap(&path)?.is_some() {
                return Err(interrupted_recovery(&path, None));
            }
            let nothing = is_empty(&path)? || path.join("CREATING").exists();
            return Err(if nothing { Error::Missing { path } } else { Error::NotEmpty { path } });
        };
        if let Some(expected) = cluster.filter(|expected| *expected != identity.cluster) {
            return Err(Error::OtherCluster { path: path.to_owned(), found: identity.cluster, expected });
        }
        let open = |name: &str, role| {
            let path = path.join(name);
            let failed = |source| Error::Disk { path: path.clone(), source };
            let disk = RocksDisk::open_with(&path, role, IfMissing::Fail, self).map_err(failed)?;
            let row = disk.get(&key::identity()).map_err(failed)?;
            let damaged = |reason: String| Error::Damaged { path: path.clone(), reason };
            let row = row.ok_or_else(|| damaged("it has no identity record".into()))?;
            let found = decode("identity", row).map_err(|e| damaged(e.to_string()))?;
            let found = identity_of(&found).ok_or_else(|| damaged("its identity is not complete".into()))?;
            if found == identity {
                Ok(disk)
            } else {
                Err(Error::Mixed { path: path.clone(), found, expected: identity })
            }
        };
        Ok(Storage { identity, log: open("log", RocksRole::Log)?, state: open("state", RocksRole::State)? })
    }

    /// See [`Storage::open_or_create`].
    pub fn open_or_create(self, path: &Path, identity: impl FnOnce() -> Identity) -> Result<Storage, Error> {
        match self.open(path, None) {
            Err(Error::Missing { .. }) => self.create(path, identity()),
            other => other,
        }
    }
}

/// Durably increments the start count. Call this before contacting any peer.
///
/// # Errors
/// Fails if the data is marked as stale, or if the count cannot be read or written.
pub fn count_start(path: &Path) -> Result<Start, Error> {
    if let Some(why) = read_if_there(&path.join("STALE"))? {
        return Err(Error::Stale(why.trim().to_owned()));
    }
    let path = path.join("STARTS");
    let text = read_if_there(&path)?.unwrap_or_else(|| "0".to_owned());
    let damaged = |reason: &str| Error::Damaged { path: path.clone(), reason: reason.to_owned() };
    let mut lines = text.lines();
    let before: u64 =
        lines.next().unwrap_or_default().trim().parse().map_err(|_| damaged("the start count is not a number"))?;
    let processes: Result<Vec<Uuid>, _> = lines.map(|line| line.trim().parse()).collect();
    let start = Start {
        number: before + 1,
        process: Uuid::now_v7(),
        before: processes.map_err(|_| damaged("a process id is invalid"))?,
    };
    let processes = std::iter::once(&start.process).chain(&start.before).take(REMEMBERED_MAX);
    let lines: String = processes.map(|process| format!("{process}\n")).collect();
    write_synced(&path, format!("{}\n{lines}", start.number).as_bytes())?;
    Ok(start)
}

/// Records that a peer rejected the data as stale, so that every later start fails.
///
/// # Errors
/// Fails if the marker cannot be written.
pub fn mark_stale(path: &Path, why: &str) -> Result<(), Error> {
    write_synced(&path.join("STALE"), format!("{why}\n").as_bytes())
}

pub(crate) fn record(identity: &Identity) -> store::Identity {
    store::Identity {
        cluster: identity.cluster.as_bytes().to_vec().into(),
        node_id: identity.node.0,
        incarnation: identity.incarnation.as_bytes().to_vec().into(),
    }
}

fn identity_of(record: &store::Identity) -> Option<Identity> {
    Some(Identity {
        cluster: Uuid::from_slice(&record.cluster).ok()?,
        node: NodeId(record.node_id),
        incarnation: Uuid::from_slice(&record.incarnation).ok()?,
    })
}

/// Encodes the `IDENTITY` file.
pub(crate) fn file(identity: &Identity) -> Vec<u8> {
    let body = record(identity).encode_to_vec();
    let mut bytes = MAGIC.to_vec();
    bytes.extend((body.len() as u32).to_be_bytes());
    bytes.extend(body);
    bytes.extend(xxh3_64(&bytes).to_be_bytes());
    bytes
}

/// Reads the `IDENTITY` file of a data directory, if it has one.
#[doc(hidden)]
pub fn read_identity(path: &Path) -> Result<Option<Identity>, Error> {
    let path = path.join("IDENTITY");
    let bytes = match fs::read(&path) {
        Ok(bytes) => bytes,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(source) => return Err(Error::Io { path, source }),
    };
    parse(&bytes).map(Some).map_err(|reason| Error::Damaged { path, reason: reason.to_owned() })
}

fn parse(bytes: &[u8]) -> Result<Identity, &'static str> {
    let (content, hash) = bytes.split_last_chunk::<8>().ok_or("it is too short")?;
    if xxh3_64(content).to_be_bytes() != *hash {
        return Err("its checksum is wrong");
    }
    let body = content.strip_prefix(MAGIC).ok_or("its format is unknown")?;
    let (length, body) = body.split_first_chunk::<4>().ok_or("it is too short")?;
    if u32::from_be_bytes(*length) as usize != body.len() {
        return Err("its length is wrong");
    }
    let record = store::Identity::decode(Bytes::copy_from_slice(body)).map_err(|_| "it cannot be decoded")?;
    identity_of(&record).ok_or("it is not complete")
}
