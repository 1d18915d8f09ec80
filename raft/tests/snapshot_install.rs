//! A follower that is killed during a snapshot installation keeps either the old state or the new one, and then
//! recovers fully.
//!
//! The follower is this test binary, started again with `ORBIT_CHILD` set. It aborts itself at a named point.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use orbit_raft::network::GrpcPeerService;
use orbit_raft::state_store::StateHash;
use orbit_raft::{NodeId, RaftNode, Settings, Storage};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::net::TcpListener;
use tokio::process::{Child, Command};
use tokio_stream::wrappers::TcpListenerStream;

use crate::support;
use crate::support::real::{HookedDisk, Point};
use crate::support::{GROUP, Served, get, leads, open_storage, parts, put, within};

/// The follower that is killed.
const KILLED: u64 = 3;
/// Number of rows written while the follower is down. Together they fill more than one snapshot chunk.
const ROWS: usize = 60;
const ROW_BYTES: usize = 64 << 10;

/// The points at which the follower aborts. `amid N` is N microseconds into the installation.
const POINTS: [&str; 6] = ["receiving", "received", "installing", "amid 1000", "amid 6000", "installed"];

/// Aborts the process, without closing or flushing anything.
fn abort() -> ! {
    println!("\nhit");
    std::process::abort()
}

fn abort_at(disk: &mut HookedDisk, name: &str) {
    let (point, after_us) = match name.split_once(' ').unwrap_or((name, "")) {
        ("never", _) => return,
        ("receiving", _) => (Point::Receiving, None),
        ("received", _) => (Point::Received, None),
        ("installing", _) => (Point::Installing, None),
        ("amid", after_us) => (Point::Installing, Some(after_us.parse().unwrap())),
        ("installed", _) => (Point::Installed, None),
        (other, _) => panic!("{other}"),
    };
    disk.set_hook(point, move || async move {
        let Some(after_us) = after_us else { abort() };
        #[allow(clippy::disallowed_methods, reason = "a thread of its own, that ends the process at some moment")]
        std::thread::spawn(move || {
            std::thread::sleep(Duration::from_micros(after_us));
            abort()
        });
        Ok(())
    });
}

fn settings() -> Settings {
    Settings { snapshot_every: 40, log_kept: 0, purge_batch: 1, ..Settings::default() }
}

/// The follower's entry point. Does nothing unless `ORBIT_CHILD` is set.
#[tokio::test(flavor = "multi_thread")]
async fn child() {
    let Ok(order) = std::env::var("ORBIT_CHILD") else { return };
    let [path, address, point] = order.split('|').collect::<Vec<_>>().try_into().unwrap();
    let mut parts = parts(open_storage(Path::new(path), KILLED), settings());
    parts.state.always_uses_wal = true;
    abort_at(&mut parts.state, point);
    let node = RaftNode::start(parts).await.unwrap();
    let _group = node.open_group(GROUP).await.unwrap();
    let incoming = TcpListenerStream::new(TcpListener::bind(address).await.unwrap());
    let service = GrpcPeerService::service(node.peer_server());
    tonic::transport::Server::builder().add_service(service).serve_with_incoming(incoming).await.unwrap();
}

struct Cluster {
    dir: TempDir,
    address: String,
    others: Vec<Served>,
    rng: SmallRng,
}

impl Cluster {
    async fn start() -> Cluster {
        let (dir, mut addresses, mut listeners) = (tempfile::tempdir().unwrap(), BTreeMap::new(), Vec::new());
        for id in 1..=3 {
            let listener = support::private_listener().await;
            addresses.insert(id, listener.local_addr().unwrap().to_string());
            listeners.push(listener);
        }
        // Free the third port for the child process.
        drop(listeners.pop());
        let mut others = Vec::new();
        for (id, listener) in (1..).zip(listeners) {
            others.push(Served::start(&dir.path().join(id.to_string()), id, listener, settings()).await);
        }
        others[0].group.initialize(support::members(&addresses)).await.unwrap();
        Cluster { dir, address: addresses[&KILLED].clone(), others, rng: SmallRng::seed_from_u64(3) }
    }

    fn path(&self) -> PathBuf {
        self.dir.path().join(KILLED.to_string())
    }

    async fn leader(&self) -> &Served {
        let waits = self.others.iter().map(|served| Box::pin(async move { (leads(&served.group).await, served).1 }));
        within(20, "an election", futures::future::select_all(waits)).await.0
    }

    fn start_follower(&self, point: &str) -> Child {
        Command::new(std::env::current_exe().unwrap())
            .args(["snapshot_install::child", "--exact", "--nocapture"])
            .env("ORBIT_CHILD", format!("{}|{}|{point}", self.path().display(), self.address))
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .kill_on_drop(true)
            .spawn()
            .unwrap()
    }

    /// Writes until the leader has purged the entries that the follower needs next.
    async fn write_past(&mut self, had: StateHash) -> StateHash {
        let group = self.leader().await.group.clone();
        for n in 0..ROWS {
            // Use random data, so that the snapshot does not compress to a single chunk.
            let value: String = (0..ROW_BYTES / 16).map(|_| format!("{:016x}", self.rng.random::<u64>())).collect();
            within(20, "a proposal", group.propose(vec![put(&format!("k{n}"), &value)])).await.unwrap();
        }
        // Add a margin, because the follower's log may have entries beyond its applied index.
        let behind = index(had) + ROWS as u64 / 6;
        let purged = group.wait_for(|status| status.purged.is_some_and(|purged| purged.index > behind));
        within(20, "purging", purged).await.unwrap();
        self.leader_hash().await
    }

    async fn leader_hash(&self) -> StateHash {
        let group = &self.leader().await.group;
        within(20, "a read", group.read_index()).await.unwrap();
        group.state_hash().unwrap()
    }

    /// Hashes the stopped follower's state, without serving peers.
    async fn follower_hash(&self) -> StateHash {
        let storage = Storage::open(&self.path(), Some(support::CLUSTER)).unwrap();
        let scratch = std::fs::read_dir(self.path().join("state/scratch")).unwrap().count();
        assert_eq!(scratch, 0, "what came half is removed");
        let node = RaftNode::start(parts(storage, settings())).await.unwrap();
        let group = node.open_group(GROUP).await.unwrap();
        let held = group.state_hash().unwrap();
        drop(group);
        node.shutdown().await.unwrap();
        held
    }

    /// Runs the follower until it has caught up with the leader.
    async fn catch_up(&self) {
        let mut child = self.start_follower("never");
        let group = &self.leader().await.group;
        let last = group.status().last_index;
        let whole = group.wait_for(|status| status.matched.get(&NodeId(KILLED)).copied() >= last);
        within(30, "catching up", whole).await.unwrap();
        child.kill().await.unwrap();
    }
}

/// The applied index of a replica.
fn index(held: StateHash) -> u64 {
    held.applied.map_or(0, |applied| applied.log_id.index)
}

/// Waits for the child to exit. Returns true if it aborted at the chosen point.
async fn hit(mut child: Child) -> bool {
    let (mut lines, mut hit) = (BufReader::new(child.stdout.take().unwrap()).lines(), false);
    while let Some(line) = lines.next_line().await.unwrap() {
        hit |= line == "hit";
    }
    child.wait().await.unwrap();
    hit
}

#[tokio::test(flavor = "multi_thread")]
async fn follower_killed_during_a_snapshot_install_keeps_the_old_or_the_new_state() {
    let mut cluster = Cluster::start().await;
    within(20, "a proposal", cluster.leader().await.group.propose(vec![put("first", "1")])).await.unwrap();
    cluster.catch_up().await;
    let logged = cluster.leader_hash().await;
    let mut installed = 0;
    for point in POINTS {
        let had = cluster.follower_hash().await;
        let new = cluster.write_past(had).await;
        let child = cluster.start_follower(point);
        assert!(within(30, point, hit(child)).await, "{point}");
        let now = cluster.follower_hash().await;
        // The follower may have stopped before it learned that its last entry was committed. It can apply that now.
        let had = if now == logged && index(logged) > index(had) { logged } else { had };
        assert!(now == had || now == new, "{point}: it had {had:?}, the leader has {new:?}, now it has {now:?}");
        if ["receiving", "received", "installing"].contains(&point) {
            assert_eq!(now, had, "{point}");
        }
        installed += usize::from(now == new);
    }
    assert!(installed > 0, "the last kill comes after the rows are replaced");

    // After all these kills, the follower still catches up.
    let had = cluster.follower_hash().await;
    assert!(index(had) < index(cluster.write_past(had).await));
    cluster.catch_up().await;
    assert_eq!(cluster.follower_hash().await, cluster.leader_hash().await);
    assert_eq!(get(&cluster.leader().await.group, "first").as_deref(), Some("1"));
    for served in cluster.others {
        served.stop().await;
    }
}
