//! `orbit backup restore --into`: divides a backup among the data directories of several stopped nodes.

use std::path::PathBuf;
use std::str::FromStr;

use orbit_actors::format;
use orbit_actors::internal::{BackupStore, Restore, Selection};
use orbit_raft::{Identity, NodeId, PeerAddress, Production, SupportedFormats, restore_staging};
use orbit_server::config;
use orbit_wire::engine::NodeRecord;
use uuid::Uuid;

use crate::cli::Error;
use crate::cli::args::values::now_ms;
use crate::cli::output::Output;

/// A node of the new cluster.
#[derive(Clone, Debug)]
pub(super) struct NewNode {
    name: String,
    address: String,
    data_dir: PathBuf,
    incarnation: Uuid,
}

impl FromStr for NewNode {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let fields: Vec<_> = text.splitn(3, ',').filter(|field| !field.is_empty()).collect();
        let [name, address, data_dir] = fields[..] else {
            return Err("expected NAME,ADDRESS,DIR, such as orbit-1,orbit-1.internal:7402,/mnt/orbit-1".to_owned());
        };
        for (key, value) in [("node.name", name), ("peer.advertise", address)] {
            config::find(key).into_iter().try_for_each(|key| (key.set)(&mut config::Config::default(), value))?;
        }
        Ok(Self { name: name.into(), address: address.into(), data_dir: data_dir.into(), incarnation: Uuid::now_v7() })
    }
}

impl NewNode {
    fn record(&self) -> NodeRecord {
        let SupportedFormats { version, format, rules } = format::knows();
        let (name, address) = (self.name.clone(), self.address.clone());
        let incarnation = self.incarnation.as_bytes().to_vec().into();
        NodeRecord { name, address, incarnation, joined_at_ms: now_ms(), left_at_ms: None, version, format, rules }
    }
}

fn failed(error: impl ToString) -> Error {
    Error::NotRestored(error.to_string())
}

pub(super) async fn run(
    store: &dyn BackupStore,
    selection: &Selection,
    nodes: &[NewNode],
    output: &mut Output,
) -> Result<(), Error> {
    create_directories(nodes)?;
    if let Err(error) = stage(store, selection, nodes, output).await {
        // Ignore a failure: the next restore or start deletes the files.
        nodes.iter().for_each(|node| drop(restore_staging::discard(&node.data_dir)));
        return Err(error);
    }
    // Commit node 1 last. It is the only voter of the metadata group, so an incomplete cluster can never run.
    let committed = nodes.iter().rev().try_for_each(|node| restore_staging::commit(&node.data_dir));
    committed.map_err(|error| Error::System(format!("{error}; then empty the directories and restore again")))
}

/// Creates missing directories, and checks that all are empty and that the nodes differ.
fn create_directories(nodes: &[NewNode]) -> Result<(), Error> {
    let mut seen: Vec<(&NewNode, PathBuf)> = Vec::new();
    for node in nodes {
        let dir = &node.data_dir;
        if !restore_staging::is_unused(dir).map_err(failed)? {
            return Err(Error::Usage(format!("{} is not empty, and was not changed", dir.display())));
        }
        let path = orbit_raft::internal::create_data_dir(dir).and_then(|()| dir.canonicalize());
        let path = path.map_err(|error| failed(format!("{} cannot be created: {error}", dir.display())))?;
        if seen
            .iter()
            .any(|(other, at)| other.name == node.name || other.address == node.address || path.starts_with(at))
        {
            return Err(Error::Usage("each --into needs its own name, address and directory".to_owned()));
        }
        seen.push((node, path));
    }
    Ok(())
}

async fn stage(
    store: &dyn BackupStore,
    selection: &Selection,
    nodes: &[NewNode],
    output: &mut Output,
) -> Result<(), Error> {
    let (cluster, records) = (Uuid::now_v7(), nodes.iter().map(NewNode::record).collect::<Vec<_>>());
    for (id, node) in (1..).map(NodeId).zip(nodes) {
        output.note(format_args!("writing node {id} ({}) to {}", node.name, node.data_dir.display()));
        let identity = Identity { cluster, node: id, incarnation: node.incarnation };
        let storage = restore_staging::begin(&node.data_dir, identity).map_err(failed)?;
        let (log, state, address) = (&storage.log, &storage.state, &PeerAddress(node.address.clone()));
        let restore = Restore::<Production> { store, selection, log, state, address, on_progress: &|_, _| {} };
        restore.run_share(id, &records).await.map_err(|error| failed(error.message))?;
    }
    Ok(())
}
