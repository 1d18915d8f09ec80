//! Puts a fresh store under load, cuts its power repeatedly, and checks it after each cut.

use std::sync::Arc;

use futures::future::try_join_all;
use orbit_harness::power::{self, DamagedFile};
use orbit_harness::{Disk, Launch, Node, World};
use rand::rngs::SmallRng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use tokio::time::Instant;

use super::large::{self, LargeLoad};
use super::{Figures, Profile, Trigger};
use crate::cluster::scene::{Scene, launch, options, until};
use crate::support::load::CALLERS;
use crate::support::workload;

const WORKERS: usize = 3;

pub struct Store<'a> {
    scene: Scene<'a>,
    profile: &'a Profile,
    launch: Launch,
    large: Option<Arc<LargeLoad>>,
    random: SmallRng,
}

impl<'a> Store<'a> {
    pub async fn start(world: &'a World, names: &[&str], profile: &'a Profile, seed: u64) -> Self {
        let nodes = world.add_cluster(names, &options().disk(Disk::Image { mib: 4_096 }));
        let launch = match profile.snapshot_every {
            Some(entries) => launch().env("ORBIT_SNAPSHOT_EVERY", entries.to_string()),
            None => launch(),
        };
        let mut scene = Scene::bootstrap(world, nodes.unwrap_or_else(|error| panic!("{error}")), &launch).await;
        scene.load.deploy(large::DOCUMENT).await;
        scene.load.deploy(workload::DOCUMENTS).await;
        scene.load.spread_workers(WORKERS);
        scene.load.call(seed);
        let mut random = SmallRng::seed_from_u64(seed);
        let large = profile.large_inputs.then(|| LargeLoad::new(&scene.load.shared, &mut random));
        Self { scene, profile, launch, large, random }
    }

    /// Cuts the power of some or all nodes, restarts them and runs `admin check`.
    pub async fn cut_and_check(&mut self, trigger: Trigger, figures: &mut Figures) {
        let (nodes, began) = (self.pick_nodes(), Instant::now());
        let writers = self.large.as_ref().map(|large| large.spawn(figures.cuts, &mut self.random));
        trigger.wait(&nodes[0], &self.scene.load.shared, &mut self.random).await;
        let loaded = began.elapsed();
        let files = power::cut(&nodes, self.profile.damages, &mut self.random).await;
        drop(writers);
        figures.cuts += 1;
        let names: Vec<_> = nodes.iter().map(Node::name).collect();
        println!("cut {} of {names:?} at {trigger:?} after {loaded:.1?} of load", figures.cuts);
        self.record(&files.unwrap_or_else(|error| panic!("{error}")), figures);

        let restarted = Instant::now();
        nodes.iter().for_each(|node| node.start(&self.launch).unwrap());
        try_join_all(nodes.iter().map(Node::ready)).await.unwrap_or_else(|error| panic!("{error}"));
        let restart = restarted.elapsed();
        figures.restart_max_ms = figures.restart_max_ms.max(restart.as_millis());

        // Pause the callers by clearing the list of node addresses. This frees the CPU for the check and keeps the
        // store small.
        let addresses = self.scene.load.shared.at.send_replace(Vec::new());
        self.scene.admin_check(&nodes[0]).await;
        self.scene.load.shared.at.send_replace(addresses);
        let surprises = self.scene.load.shared.surprises();
        assert!(surprises.is_empty(), "unexpected responses: {surprises:#?}");
        println!("  restart {restart:.1?}, check {:.1?}, total {:.1?}", restarted.elapsed() - restart, began.elapsed());
    }

    /// Picks the nodes whose power will be cut. Most cuts hit all nodes, because a surviving replica can hide data
    /// loss.
    fn pick_nodes(&mut self) -> Vec<Node> {
        let mut nodes = self.scene.nodes.clone();
        nodes.shuffle(&mut self.random);
        if self.random.random() {
            nodes.truncate(self.random.random_range(1..=nodes.len()));
        }
        nodes
    }

    fn record(&self, files: &[DamagedFile], figures: &mut Figures) {
        for DamagedFile { path, durable_bytes, unsynced_bytes, damage } in files {
            figures.unsynced_wals += usize::from(path.extension().is_some_and(|kind| kind == "log"));
            figures.unsynced_tables += usize::from(path.extension().is_some_and(|kind| kind == "sst"));
            // Do not print RocksDB's text log, which it never syncs or reads.
            if !path.ends_with("LOG") {
                let path = path.strip_prefix(self.scene.world.dir()).unwrap().display();
                println!("  {path}: {damage:?} on {unsynced_bytes} unsynced bytes at offset {durable_bytes}");
            }
        }
    }

    /// Lets all executions end and compares their histories with the ledgers.
    pub async fn finish(mut self, figures: &mut Figures) {
        // Wait until more executions have started than there are callers. The final check requires this much load, even
        // if the store had only one power cut.
        until("enough starts", async || self.scene.load.shared.ledger().starts.len() > CALLERS).await;
        let large = async {
            match &self.large {
                Some(large) => large.verify().await,
                None => 0,
            }
        };
        let (large, histories) = tokio::join!(large, self.scene.end());
        figures.large_executions += large;
        figures.executions += large + histories.len();
    }
}
